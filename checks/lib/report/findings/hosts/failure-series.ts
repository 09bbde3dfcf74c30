/**
 * Reports hosts that fail one after the other, as when a VM crashes each host that it is moved to.
 * `storm.per_hour` stops only a quick series, and each evacuation of a slow one is good news by itself.
 * This finding holds no host.
 */

import { unreturnedIncident } from '#core/decide/incident/return-to-service.ts';
import { hostOfRecord } from '#core/model/history.ts';
import { failureTimeMs, type Incident, isFencedInStorm } from '#core/model/incident.ts';
import { baselineOf, vmLists, vmsRunningBefore } from '#core/model/stored-vm-lists.ts';
import { timersMs } from '#core/model/timers.ts';
import { pausesInForce, type World } from '#core/model/world.ts';
import { type Finding, levels } from '../../../model/finding.ts';
import { finding } from '../findings.ts';

/** So many hosts within this time are a series. */
const [minHosts, periodMs] = [3, 86_400_000];

type Failure = readonly [host: string, incident: Incident];

/** Returns the hosts that have failed alone within the period and are still out of service, oldest first. */
function ownFailures({ stored, now }: World): Failure[] {
	const recent = [
		...Object.entries(stored.incidents).map(([host, { value }]): Failure => [host, value]),
		...Object.entries(stored.history).map(
			([key, { value }]): Failure => [hostOfRecord(key, value), value],
		),
	]
		.filter(([, one]) => now - failureTimeMs(one) < periodMs)
		.sort(([, a], [, b]) => failureTimeMs(a) - failureTimeMs(b));
	return recent.filter(([host, incident], i) => {
		const hasFailedWithOthers = [recent[i - 1], recent[i + 1]].some(
			(other) =>
				other &&
				Math.abs(failureTimeMs(other[1]) - failureTimeMs(incident)) <= timersMs.stormWindow,
		);
		if (hasFailedWithOthers || isFencedInStorm(incident)) return false;
		return (
			incident.state === 'notified' &&
			unreturnedIncident(host, stored)?.opened_at === incident.opened_at
		);
	});
}

/** Returns the VMs that ran on `minHosts` of the hosts. An unrelated failure on the same day must not hide them. */
function commonVms(failures: readonly Failure[], { stored }: World) {
	const counts = new Map<string, number>();
	for (const [host, incident] of failures) {
		// A list is deleted soon after its host has booted, but the baseline stays.
		const ids =
			vmsRunningBefore(host, incident, stored) ?? baselineOf(host, incident, stored)?.running;
		for (const id of ids ?? []) counts.set(id, (counts.get(id) ?? 0) + 1);
	}
	const names = new Map(
		vmLists(stored).flatMap(([, { vms = [] }]) => vms.map(({ id, name }) => [id, name] as const)),
	);
	const most = Math.max(minHosts, ...new Set(counts.values()));
	return [...counts].flatMap(([id, hosts]) =>
		hosts === most ? { id, name: names.get(id) ?? id, hosts } : [],
	);
}

/** A common VM makes it critical, because the next host is then in danger, and an operator can save it. */
export function failureSeriesFindings(world: World): Finding[] {
	const failures = ownFailures(world);
	if (failures.length < minHosts) return [];
	const suspects = commonVms(failures, world);
	const level =
		suspects.length > 0 && pausesInForce(world).length === 0 ? levels.critical : levels.warning;
	return [
		finding('failure-series', level, { names: failures.map(([, { name }]) => name), suspects }),
	];
}
