/**
 * Decides which controller reads a host's VMs again and again, and when it spares Nova. Listing VMs is
 * expensive for Nova, which is at its busiest during an evacuation.
 *
 * All controllers derive the same follower from KV, so no lock is needed, and another one takes over
 * as soon as the follower's view has expired. Two followers would only cost requests. Without any,
 * the VMs go on counting as down, which raises an alert.
 */

import { timersMs } from '../../model/timers.ts';
import type { View } from '../../model/view.ts';
import type { VmList } from '../../model/vm-list.ts';
import type { Stored, World } from '../../model/world.ts';
import { heartbeatsKey } from '../host/heartbeats.ts';
import { liveViews } from '../host/state.ts';

/** Returns 0 for a controller that can both read and start VMs, and more the less it can. */
function handicapOf(name: string, { mode, networkErrors }: View, stored: Stored): number {
	if (stored.annotations.heartbeats[heartbeatsKey]?.value.away_for?.includes(name)) return 3;
	if (stored.notifyFaults[name]) return 2;
	return Number(mode === 'observe' || Object.values(networkErrors).some(Boolean));
}

/** Whether this controller follows the host. The hosts are spread over the fittest controllers. */
export function isFollower(
	host: string,
	{ stored, self }: Pick<World, 'stored' | 'self'>,
): boolean {
	const handicaps = new Map(
		liveViews({ stored }).map(([name, view]) => [name, handicapOf(name, view, stored)]),
	);
	const least = Math.min(...handicaps.values());
	const fittest = [...handicaps.keys()].filter((name) => handicaps.get(name) === least).sort();
	const hash = [...host].reduce((sum, character) => sum + character.charCodeAt(0), 0);
	return (fittest[hash % fittest.length] ?? self) === self;
}

/**
 * Whether the cycles leave a list to the processes that wait longer for an answer. Nova goes on working
 * on a request that has timed out, so asking again every few seconds would only lengthen its queue.
 */
export const isBackingOff = (list: VmList | undefined, { now }: Pick<World, 'now'>): boolean =>
	Math.abs(now - (list?.timed_out_at ?? -Infinity)) < timersMs.vmReadingAge;
