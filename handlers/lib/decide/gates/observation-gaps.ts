/**
 * An observation gap is a period in which this controller could not determine which hosts were down
 * on a network. All of them may have failed and come back unobserved. A switch port that is slow to
 * return then looks like a single failed host, so the gate `gap` holds it.
 *
 * While this controller cannot read the hub (the Consul cluster that holds our KV), it runs no
 * cycle. That is a gap on all networks, and so is a reboot during which the hub may have been down.
 */

import { timers } from '../../model/timers.ts';
import type { ObservationGap, View } from '../../model/view.ts';
import type { World } from '../../model/world.ts';
import { evaluateHost } from '../host/evaluate.ts';
import { isPlannedOutage, probeAddress } from '../host/probes.ts';
import { ownView } from '../host/state.ts';

function storedGap(network: string, world: World): ObservationGap | null {
	const gap = ownView(world)?.gaps[network];
	// A restarted container keeps its host's boot id, but its uptime starts again at 0.
	return gap === undefined || (gap.ended ?? gap.began) > world.uptime ? null : gap;
}

/** Returns the gap in which no cycle ran, if this is the first cycle after it. */
function gapWithoutCycles(world: World): ObservationGap | null {
	const { stored, self, bootId, uptime, hubOutage } = world;
	// If the view of the previous boot is still in KV, the hub may have been down too. If it is gone,
	// the hub was running to expire its session, so the reboot does not count as a gap.
	const view = stored.views[self]?.value;
	if (view !== undefined && view.bootId !== bootId) return { began: 0, ended: uptime };
	if (hubOutage === null) return null;
	// The hub was lost some time between the last good cycle and the first that failed.
	const began = Math.max(1, Math.floor(hubOutage.began - timers.checkInterval));
	if (hubOutage.ended - began < timers.minObservationGap) return null;
	return { began, ended: Math.min(uptime, hubOutage.ended + timers.checkInterval) };
}

function lastGap(network: string, world: World): ObservationGap | null {
	const [earlier, later] = [storedGap(network, world), gapWithoutCycles(world)];
	if (earlier === null || later === null) return earlier ?? later;
	const ended = earlier.ended && later.ended && Math.max(earlier.ended, later.ended);
	return { began: Math.min(earlier.began, later.began), ended };
}

/**
 * Whether more hosts have failed than can be probed. The rest get the probe result `none`, and
 * count as down only once others are back.
 */
function exceedsProbeLimit(network: string, world: World): boolean {
	return [...(world.probes[network] ?? [])].some(([host, probe]) => {
		if (probe !== 'none' || probeAddress(host, network, world) === null) return false;
		return !isPlannedOutage(evaluateHost(host, world));
	});
}

/**
 * Returns the network's current gap, or one that ended within `timers.stormCooldown`; else null.
 */
export function observationGap(network: string, world: World): ObservationGap | null {
	const { reads, uptime } = world;
	const last = lastGap(network, world);
	const isUnobservable = !reads[network]?.ok || exceedsProbeLimit(network, world);
	if (isUnobservable) return { began: last?.began ?? Math.floor(uptime), ended: null };
	if (last === null) return null;
	const ended = last.ended ?? uptime;
	const isLong = last.began === 0 || ended - last.began >= timers.minObservationGap;
	return isLong && uptime - ended < timers.stormCooldown ? { began: last.began, ended } : null;
}

export function observationGaps(world: World): View['gaps'] {
	const gaps = world.settings.networks.flatMap((network) => {
		const gap = observationGap(network, world);
		return gap ? [[network, gap] as const] : [];
	});
	return Object.fromEntries(gaps);
}
