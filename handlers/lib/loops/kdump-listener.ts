/**
 * The loop of the executable `listen-kdump`. It stores the messages of crash kernels in KV, and then
 * runs cycles itself, because no watch fires for them. The rules are in `decide/host/crash-kernel.ts`.
 */

import type { Context } from '../context.ts';
import { type KdumpCandidate, kdumpCandidatesByAddress } from '../decide/host/crash-kernel.ts';
import type { ReceiveMessages } from '../io/kdump.ts';
import { putAnnotation } from '../kv/store.ts';
import { journalTexts } from '../messages/journal.ts';
import { timers, timersMs } from '../model/timers.ts';
import { observe, readMasakari } from '../observe/observe.ts';
import { runCyclesUntilIdle } from './aggregate-hosts.ts';

/** Listens until no failed host waits for its notification, or for `maxSeconds`. */
export async function listenForCrashKernels(
	context: Context,
	receive: ReceiveMessages<KdumpCandidate>,
	maxSeconds: number,
): Promise<void> {
	const { clock, log } = context;
	const end = clock.uptime() + maxSeconds;
	const storedAt = new Map<string, number>();
	// A message is stored with a time that the others share, also if our clock is wrong.
	const masakari = await readMasakari(context, new Set());
	while (clock.uptime() < end) {
		// Neither Nova nor probes are needed to find the hosts that are down in Consul.
		const world = await observe({ ...context, nova: null }, { reads: {}, masakari }, {});
		const candidates = kdumpCandidatesByAddress(world);
		if (candidates.size === 0) return;
		const messages = await receive(candidates, timersMs.crashKernelPoll);
		const due = messages.filter(
			({ sender }) =>
				clock.uptime() - (storedAt.get(sender.host) ?? -Infinity) >= timers.crashKernelRenewal,
		);
		for (const { sender, at } of due) {
			const { host, network, outage } = sender;
			if (!storedAt.has(host)) log('warn', journalTexts.crashKernelMessage(network), { host });
			storedAt.set(host, clock.uptime());
			const message = {
				version: 1,
				at: Math.round(world.now + 1000 * (at - world.uptime)),
				network,
				outage,
			} as const;
			await putAnnotation(context, world.stored, 'crash-kernel', host, message);
		}
		if (due.length > 0) await runCyclesUntilIdle(context, timers.crashKernelRenewal);
		else if (messages.length > 0) await clock.sleep(timersMs.minCycleInterval);
	}
}
