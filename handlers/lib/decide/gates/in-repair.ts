/**
 * Decides whether a host may still be under repair although its maintenance has expired, and when the
 * annotation `in-repair` records that.
 */

import type { EpochMs } from '../../base/time.ts';
import type { AnnotationValues } from '../../model/annotations.ts';
import { isUpNowhere } from '../../model/health.ts';
import type { Override } from '../../model/kv.ts';
import { timers, timersMs } from '../../model/timers.ts';
import { type HostState, includesBoot } from '../../model/view.ts';
import { type HostFacts, isInForce, type World } from '../../model/world.ts';
import { wallTimeMs } from '../host/ledger-sources.ts';
import { observationGapsOn } from '../host/observation-gaps.ts';
import { failedAtMs, lastOutageStart } from '../host/state.ts';

/**
 * Whether a failed host may have been down since before the end of a maintenance that expires by
 * itself. Such a host is probably still being repaired, and must not be recovered (I4).
 */
export const mayBeInRepair = (host: string, state: HostState | undefined, world: World): boolean =>
	mayBeInRepairUnder(world.stored.maintenance[host]?.value, host, state, world);

/** The same for a given maintenance, because a host can have one of each operator. */
export function mayBeInRepairUnder(
	maintenance: Override | undefined,
	host: string,
	state: HostState | undefined,
	{ stored, now }: Pick<World, 'stored' | 'now'>,
): boolean {
	if (maintenance?.until === undefined) return false;
	const isAnnotated = stored.annotations['in-repair'][host]?.value.until === maintenance.until;
	// Gossip detects a failure late, so the host may have gone down up to `detectionSkew` before its
	// recorded failure. A failure that has no recorded time is dated now.
	return (
		isAnnotated || isInForce(maintenance, (failedAtMs(state) ?? now) - timers.detectionSkew * 1000)
	);
}

/**
 * Returns since when the host may have been down unobserved, or null if its failure was observed. It
 * was not if this controller has seen it only during or just after a gap on each network that it has
 * lost. A gap that includes the controller's boot has no known start, and is taken to have lasted a
 * day: an expired maintenance stays in KV, and must not hold its host after every later power cut.
 */
function unobservedSinceMs(
	{ vector }: HostFacts,
	state: HostState | undefined,
	world: World,
): EpochMs | null {
	const seenAt = lastOutageStart(state) ?? world.uptime;
	const starts = Object.keys(vector)
		.filter((network) => vector[network] !== 'up')
		.map((network) => {
			const gap = observationGapsOn(network, world).find(
				({ began, ended }) => began <= seenAt && seenAt - (ended ?? seenAt) <= timers.stormWindow,
			);
			if (gap === undefined) return Infinity;
			return wallTimeMs(gap.began, world) - (includesBoot(gap) ? timersMs.followAfterReturn : 0);
		});
	const since = Math.max(...starts);
	return Number.isFinite(since) ? since : null;
}

/**
 * Returns the `in-repair` annotation that has to be written for a host, or null if none is needed.
 * The annotation records that the host was down during its maintenance, which a controller would
 * otherwise forget when it reboots. An unreachable host counts as down while its verdict is
 * undecided, because the verdict may become `recovery` only after the maintenance has ended. So does
 * a host whose maintenance has ended while nobody could observe it.
 */
export function missingRepairAnnotation(
	facts: HostFacts,
	state: HostState | undefined,
	world: World,
): AnnotationValues['in-repair'] | null {
	const { host, vector, verdict } = facts;
	const maintenance = world.stored.maintenance[host]?.value;
	const isDown = verdict === 'recovery' || (verdict === 'undecided' && isUpNowhere(vector));
	if (!isDown || maintenance?.until === undefined || world.stored.annotations['in-repair'][host])
		return null;
	const unobservedSince = unobservedSinceMs(facts, state, world);
	const hasEndedUnobserved = unobservedSince !== null && isInForce(maintenance, unobservedSince);
	return hasEndedUnobserved || mayBeInRepair(host, state, world)
		? { version: 1, until: maintenance.until }
		: null;
}
