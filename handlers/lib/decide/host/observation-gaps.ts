/**
 * An observation gap is a period in which this controller could not determine which hosts were down
 * on a network. During it, a switch may have failed and come back unobserved, with all its hosts. A
 * host whose port is slow to return would then look like a single failure, and be evacuated. So the
 * gate `gap` holds the hosts that fail during a gap or soon after it.
 *
 * While this controller cannot read the hub (the Consul cluster that holds our KV), it runs no
 * cycle. That is a gap on all networks, and so is a reboot during which the hub may have been down.
 * The gaps are kept in this controller's view, which is its state in KV.
 */

import { timers } from '../../model/timers.ts';
import { gapSinceBoot, includesBoot, type ObservationGap, type View } from '../../model/view.ts';
import type { HubOutage, World } from '../../model/world.ts';
import { evaluateHost } from './evaluate.ts';
import { isPlannedOutage, probeAddress } from './probes.ts';
import { ownView } from './state.ts';

/**
 * Returns the period in which the hub was unreadable, after one more read of it has failed. The
 * previous period is extended, and not replaced, in two cases: no view has stored it yet, or it was
 * long and has only just ended. Otherwise a short leader election right after a long outage would
 * hide that outage, and the hosts that failed in it would not be held.
 */
export function withFailedRead(last: HubOutage | null, { began, ended }: HubOutage): HubOutage {
	const { minObservationGap: min } = timers;
	const isResumed = last && last.ended - last.began >= min && began - last.ended < min;
	return { began: last && (!last.isStored || isResumed) ? last.began : began, ended };
}

/** Returns the gap in which no cycle ran, if this is the first cycle after it. */
function gapWithoutCycles(world: World): ObservationGap | null {
	const { stored, self, bootId, uptime, hubOutage } = world;
	// If the view of the previous boot is still in KV, the hub may have been down too. If it is gone,
	// the hub was running to expire its session, so the reboot does not count as a gap.
	const view = stored.views[self]?.value;
	if (view !== undefined && view.bootId !== bootId) return gapSinceBoot(uptime);
	if (hubOutage === null) return null;
	// The hub was lost some time between the last good cycle and the first that failed, so the gap
	// begins one interval earlier. It begins at 1 or later, because 0 marks a gap that includes the
	// boot.
	const began = Math.max(1, Math.floor(hubOutage.began - timers.checkInterval));
	if (hubOutage.ended - began < timers.minObservationGap) return null;
	return { began, ended: Math.min(uptime, hubOutage.ended + timers.checkInterval) };
}

/** Adds a gap, and merges it with those that it overlaps. */
function withGap(gaps: readonly ObservationGap[], added: ObservationGap | null) {
	if (added === null) return gaps;
	const earlier = gaps.filter(({ ended }) => ended !== null && ended < added.began);
	const began = Math.min(added.began, gaps[earlier.length]?.began ?? Infinity);
	const isOpen = gaps.some(({ ended }) => ended === null);
	return [...earlier, { began, ended: isOpen ? null : added.ended }];
}

/**
 * Whether this controller has failed to send a probe to a host with a valid address and an
 * unplanned outage, as for lack of file descriptors. Probes that were skipped because of the limit
 * `maxProbes` cause no gap, because the failures of those hosts are still dated.
 */
function hasUnsentProbes(network: string, world: World): boolean {
	for (const [host, probe] of world.probes[network] ?? []) {
		// The results are in the order of probing, so all later hosts were skipped too.
		if (probe === 'skipped') break;
		if (probe !== 'unsent' || probeAddress(host, network, world) === null) continue;
		if (!isPlannedOutage(evaluateHost(host, world))) return true;
	}
	return false;
}

/**
 * Returns the network's current gap, if it has one, and those that ended within
 * `timers.stormCooldown`. A gap that has ended is dropped if it was shorter than
 * `timers.minObservationGap`, unless it includes the boot.
 */
export function observationGapsOn(network: string, world: World): readonly ObservationGap[] {
	const { reads, uptime } = world;
	// A restarted container keeps its host's boot id, but its uptime starts again at 0.
	const stored = (ownView(world)?.gaps[network] ?? []).filter(
		({ began, ended }) => (ended ?? began) <= uptime,
	);
	const known = withGap(stored, gapWithoutCycles(world));
	const isUnobservable = !reads[network]?.ok || hasUnsentProbes(network, world);
	const gaps = isUnobservable
		? withGap(known, { began: Math.floor(uptime), ended: null })
		: known.map(({ began, ended }) => ({ began, ended: ended ?? uptime }));
	return gaps.filter((gap) => {
		const { began, ended } = gap;
		if (ended === null) return true;
		const isLong = includesBoot(gap) || ended - began >= timers.minObservationGap;
		return isLong && uptime - ended < timers.stormCooldown;
	});
}

/**
 * Whether the network is in a gap, or has left one so recently that Consul may not have detected a
 * power-off yet. A host that is `up` there may then be off all the same.
 */
export const isInOrJustAfterGap = (network: string, world: World): boolean =>
	observationGapsOn(network, world).some(
		({ ended }) => ended === null || world.uptime - ended < timers.powerOffDetection,
	);

export function observationGaps(world: World): View['gaps'] {
	const all = world.settings.networks.map((n) => [n, observationGapsOn(n, world)] as const);
	return Object.fromEntries(all.filter(([, gaps]) => gaps.length > 0));
}
