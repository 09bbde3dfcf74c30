/**
 * Decides which controller reads a host's VMs again and again, and when it spares Nova. Listing VMs is
 * expensive for Nova, which is at its busiest during an evacuation.
 *
 * All controllers derive the same follower from KV, so no lock is needed, and another one takes over
 * as soon as Consul has lost the follower. Two followers would only cost requests. Without any,
 * the VMs go on counting as down, which raises an alert.
 */

import { heartbeatsKey } from '../../decide/host/heartbeats.ts';
import { liveViews } from '../../decide/host/state.ts';
import { timersMs } from '../../model/timers.ts';
import type { View } from '../../model/view.ts';
import type { VmList } from '../../model/vm-list.ts';
import type { World } from '../../model/world.ts';

/** The view of a dead controller outlives it, by minutes if the hub has had no leader meanwhile. */
export function isLost(name: string, { reads, settings }: World): boolean {
	const hub = reads[settings.hub];
	if (!hub?.ok) return false;
	return hub.servers.has(name) ? !hub.liveVoters.has(name) : hub.nodes.get(name)?.health === 'down';
}

/** Returns 0 for a controller that can both read and start VMs, and more the less it can. */
function handicapOf(name: string, { mode, networkErrors }: View, world: World): number {
	const { stored } = world;
	if (isLost(name, world)) return 4;
	if (stored.annotations.heartbeats[heartbeatsKey]?.value.away_for?.includes(name)) return 3;
	if (stored.notifyFaults[name]) return 2;
	return Number(mode === 'observe' || Object.values(networkErrors).some(Boolean));
}

/** Whether this controller sees more of the cloud than another, which may have stopped. */
export function isFitterThan(other: string, world: World): boolean {
	const views = new Map(liveViews(world));
	const handicap = (name: string) => {
		const view = views.get(name);
		return view ? handicapOf(name, view, world) : Infinity;
	};
	return handicap(world.self) < handicap(other);
}

/** Whether this controller follows the host. The hosts are spread over the fittest controllers. */
export function isFollower(host: string, world: World): boolean {
	const handicaps = new Map(
		liveViews(world).map(([name, view]) => [name, handicapOf(name, view, world)]),
	);
	const least = Math.min(...handicaps.values());
	const fittest = [...handicaps.keys()].filter((name) => handicaps.get(name) === least).sort();
	const hash = [...host].reduce((sum, character) => sum + character.charCodeAt(0), 0);
	return (fittest[hash % fittest.length] ?? world.self) === world.self;
}

/**
 * Whether the cycles leave a list to the processes that wait longer for an answer. Nova goes on working
 * on a request that has timed out, so asking again every few seconds would only lengthen its queue.
 */
export const isBackingOff = (list: VmList | undefined, { now }: Pick<World, 'now'>): boolean =>
	Math.abs(now - (list?.timed_out_at ?? -Infinity)) < timersMs.vmReadingAge;
