/**
 * A gap is a time in which this controller could not tell who is down on a network. All its hosts may have fallen and come
 * back unseen, so a port that is late after the repair looks like a host that fell alone.
 */

import type { View } from '../../model/kv.ts';
import { timers } from '../../model/timers.ts';
import type { World } from '../../model/world.ts';
import { evaluateHost } from '../host/evaluate.ts';
import { isPlanned, probeAddress } from '../host/probes.ts';

/** Seconds since boot. `ended` is null while the gap lasts. */
export interface ObservationGap {
	readonly began: number;
	readonly ended: number | null;
}

/** A view has its gaps among its watches, since 0.2.0 refuses further keys. That release drops a watch that it does not know. */
const gapKey = (network: string): string => `gap ${network}`;

/** Whether this name among a view's watches stands for a gap. */
export const isGapKey = (name: string): boolean => name.startsWith(gapKey(''));

function lastGap(network: string, { stored, self, bootId, uptime }: World): ObservationGap | null {
	const view = stored.views[self]?.value;
	const kept = view?.boot_id === bootId ? view.watches[gapKey(network)] : undefined;
	// A container that was restarted has its host's boot id, and an uptime that begins anew.
	if (kept === undefined || (kept.changed ?? kept.saw) > uptime) return null;
	return { began: kept.saw, ended: kept.changed };
}

/** Whether more hosts have fallen than are knocked at. The rest is called down only when others are back. */
function isCrowded(network: string, world: World): boolean {
	return [...(world.probes[network] ?? [])].some(([host, probe]) => {
		if (probe !== 'none' || probeAddress(host, network, world) === null) return false;
		return !isPlanned(evaluateHost(host, world));
	});
}

/** The gap of this network that lasts, or that ended less than five minutes ago; null if there is none. */
export function observationGap(network: string, world: World): ObservationGap | null {
	const { reads, uptime } = world;
	const last = lastGap(network, world);
	const isBlind = !reads[network]?.ok || isCrowded(network, world);
	if (isBlind) return { began: last?.began ?? Math.floor(uptime), ended: null };
	if (last === null) return null;
	const ended = last.ended ?? uptime;
	const isKept =
		ended - last.began >= timers.minObservationGap && uptime - ended < timers.stormCooldown;
	return isKept ? { began: last.began, ended } : null;
}

/** The gaps of all networks, as a view has them. */
export function storedGaps(world: World): View['watches'] {
	const gaps = world.settings.networks.flatMap((network) => {
		const gap = observationGap(network, world);
		return gap ? [[gapKey(network), { saw: gap.began, changed: gap.ended }] as const] : [];
	});
	return Object.fromEntries(gaps);
}
