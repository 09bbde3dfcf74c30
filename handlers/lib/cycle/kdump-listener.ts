/**
 * The loop of the executable `listen-kdump`. A host that is writing a crash dump sends messages
 * with `fence_kdump_send`, which prove that its VMs have stopped. This loop stores those messages
 * in KV. Then it runs cycles itself, because no Consul watch fires for them. The rules are in
 * `decide/host/crash-kernel.ts`.
 */

import type { Seconds, UptimeSeconds } from '../base/time.ts';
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
	maxSeconds: Seconds,
): Promise<void> {
	const { clock, log } = context;
	const endsAt = clock.uptime() + maxSeconds;
	const storedAt = new Map<string, UptimeSeconds>();
	// Masakari is read only for its clock. If this controller's clock is wrong, messages are stored
	// with Masakari's time, so that the other controllers judge their age correctly. The empty set
	// says that no host's entry in Masakari has to be current.
	const masakari = await readMasakari(context, new Set());
	while (clock.uptime() < endsAt) {
		// Neither Nova nor probes are needed to find the hosts that are down in Consul. So this passes
		// no client for Nova, the earlier answer of Masakari, and an empty set of probes to reuse.
		const world = await observe({ ...context, nova: null }, { reads: {}, masakari }, {});
		const candidates = kdumpCandidatesByAddress(world);
		if (candidates.size === 0) return;
		const messages = await receive(candidates, timersMs.crashKernelPoll);
		// A crash kernel repeats its message. Each host's message is stored only once in
		// `timers.crashKernelRenewal`, to limit the writes to KV.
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
				// The time of arrival is an uptime, and is converted to the wall clock.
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
