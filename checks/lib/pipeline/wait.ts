/** Decides between two cycles of the check `pipeline` whether its process waits, goes on or ends. */

import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Plan } from '#core/decide/plan.ts';
import { saveObservationTime } from '#core/io/clock.ts';
import { readCheckOutput } from '#core/io/consul/consul-client.ts';
import { waitForCriticalChange } from '#core/io/consul/consul-networks.ts';
import { readStored, renewViewSession } from '#core/kv/store.ts';
import { timersMs } from '#core/model/timers.ts';
import type { Stored, World } from '#core/model/world.ts';
import type { OpenedContext } from '#core/process/open-context.ts';
import type { NextAction } from '../run-check.ts';

let nextPauseMs = 0;

/**
 * Waits until KV changes below `folder`. Device locks do not count: the fencing checks take one for
 * each reading, and no cycle depends on them.
 */
async function waitForKvChange(
	{ kv, settings }: OpenedContext,
	stored: Stored,
	folder: string,
	{ end, signal }: { readonly end: number; readonly signal: AbortSignal },
): Promise<boolean> {
	const remainingMs = () => Math.max(1, end - performance.now());
	let { index } = stored;
	while (await kv.waitForChange(folder, index, remainingMs(), signal)) {
		if (folder !== '' || settings.fencing.mode === 'none') return true;
		const current = await readStored({ kv });
		if (!isDeepStrictEqual({ ...current, index: 0 }, { ...stored, index: 0 })) return true;
		index = current.index;
		await sleep(Math.min(timersMs.checkThrottle, remainingMs()), null, { signal });
		if (performance.now() >= end) return false;
	}
	return false;
}

/**
 * Waits until KV changes below `folder`, or the set of critical nodes changes. Returns false on a
 * timeout.
 */
async function waitForChange(
	context: OpenedContext,
	{ reads, stored }: World,
	folder: string,
	waitMs: number,
): Promise<boolean> {
	const { consulAgentOf } = context;
	const end = performance.now() + waitMs;
	const aborter = new AbortController();
	const { signal } = aborter;
	const changes = Object.entries(reads).flatMap(([network, reading]) =>
		reading.ok ? [waitForCriticalChange(consulAgentOf(network), reading, { waitMs, signal })] : [],
	);
	changes.push(waitForKvChange(context, stored, folder, { end, signal }));
	// After an error, wait out the time and report a change. A restarted agent is back by then;
	// otherwise the next cycle reports the error.
	let hasFailed = false;
	const fail = () => {
		hasFailed = true;
		return sleep(end - performance.now(), hasFailed, { signal });
	};
	const isChanged = await Promise.race(changes.map((change) => change.catch(fail)));
	aborter.abort();
	return isChanged || hasFailed;
}

/**
 * Waits, and returns what this process does next. Reusing it is cheaper than starting Node again.
 * It ends after `lifetimeMs`, or as soon as `text` differs from the output that the agent has.
 *
 * A change triggers a new cycle, but at a limited rate, because controllers with different
 * configurations overwrite each other in KV. While `isSteady` (no finding and no timer), no cycle
 * runs without a change. `session` holds the status keys, if this controller writes them.
 */
export async function waitForNext(
	text: string,
	lifetimeMs: number,
	context: OpenedContext,
	world: World,
	{ isSteady, session }: { readonly isSteady: boolean; readonly session?: string | undefined },
): Promise<NextAction> {
	const { consulAgentOf, clock, config, settings } = context;
	const remainingMs = lifetimeMs - process.uptime() * 1000;
	if (remainingMs <= 0) return 'end';
	const agentOutput = await readCheckOutput(
		consulAgentOf(settings.hub),
		'hostmonitor-pipeline',
	).catch(() => null);
	if (agentOutput !== text) return 'end';
	// The last cycle must begin within the lifetime too, because Consul kills the check after 90 s.
	const waitMs = Math.min(timersMs.checkInterval, remainingMs);
	const pauseMs = Math.min(nextPauseMs, waitMs);
	if (pauseMs > 0) await clock.sleep(pauseMs);
	const startedAt = performance.now();
	// Outside the steady state the check writes to KV itself, so it watches only the snapshots.
	const folder = isSteady ? '' : 'networks/';
	const isChanged = await waitForChange(context, world, folder, waitMs - pauseMs);
	nextPauseMs =
		isChanged && performance.now() - startedAt < timersMs.checkThrottle
			? timersMs.checkThrottle
			: 0;
	if (isChanged || !isSteady) return 'rerun';
	try {
		await renewViewSession(context, world.stored);
		if (session) await context.kv.renewSession(session);
	} catch {
		return 'rerun';
	}
	saveObservationTime(config.cacheDir, clock.now());
	return 'wait';
}

/**
 * Whether there is no disputed failure, address change, host state, incident or step. Time alone
 * can then change nothing.
 */
export function hasNothingPending({ view, world, steps }: Plan): boolean {
	const { reads, stored } = world;
	const hasNoDisputedFailure = Object.values(reads).every(
		(reading) =>
			reading.ok && ![...reading.nodes.values()].some(({ isFailureDisputed }) => isFailureDisputed),
	);
	const movingHosts = Object.values(world.snapshots).flatMap((snapshot) =>
		Object.keys(snapshot.moving),
	);
	const pending = [
		...steps,
		...movingHosts,
		...view.hosts.keys(),
		...Object.keys(stored.incidents),
	];
	return hasNoDisputedFailure && pending.length === 0;
}
