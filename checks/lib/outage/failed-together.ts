/** Finds the hosts that have failed together with another, so that they can share an event. */

import { failureTimeMs, hostOfRecord } from '#core/model/incident.ts';
import { vmLists } from '#core/model/stored-vm-lists.ts';
import { timersMs } from '#core/model/timers.ts';
import type { Stored } from '#core/model/world.ts';

/** Returns when each host's last outage began. A host without an incident is dated by the list of its VMs. */
const failureTimesOf = (stored: Stored): Map<string, number> =>
	new Map(
		[
			...Object.entries(stored.history).map(
				([key, { value }]) => [hostOfRecord(key, value), failureTimeMs(value)] as const,
			),
			...Object.entries(stored.incidents).map(
				([host, { value }]) => [host, failureTimeMs(value)] as const,
			),
			...vmLists(stored).map(([host, { at }]) => [host, at] as const),
		].sort(([, a], [, b]) => a - b),
	);

/** Returns the hosts whose last outage began at about the time of this host's, itself included. */
export function hostsFailedWith(host: string, stored: Stored): string[] {
	const times = failureTimesOf(stored);
	const failedAt = times.get(host) ?? Infinity;
	return [...times].flatMap(([other, at]) =>
		Math.abs(at - failedAt) <= timersMs.stormWindow ? other : [],
	);
}
