import type { CapacityReport, UnknownReason } from '../capacity/report.ts';

/** What the check `room` keeps and finds. It is never critical: nothing is broken while no host dies. */

import type { Finding } from '../model/finding.ts';
import { hostOf } from '../model/names.ts';
import { finding } from './findings.ts';
import { gauge } from './metrics.ts';
import type { Metric } from './prometheus.ts';

/** The report that nobody can tell. */
export const inDoubt = (doubt: UnknownReason, read_at: number | null): CapacityReport => ({
	read_at,
	outlook: null,
	doubt,
});

/** A report is believed for this long, ms. By then the check has missed three runs. */
const believedMs = 40 * 60_000;

/** What a kept report is worth now. */
export function currentReport(kept: CapacityReport, now: number): CapacityReport {
	const { read_at } = kept;
	const isOld = read_at !== null && Math.abs(now - read_at) > believedMs;
	return isOld ? inDoubt({ kind: 'outdated', about: [] }, read_at) : kept;
}

/** Hosts whose VMs would most likely find no room. A doubt is no finding: recoveries work without the forecast. */
export const findShortages = ({ outlook }: CapacityReport): Finding[] =>
	(outlook?.short ?? [])
		.filter(({ without_room }) => without_room > 0)
		.map(({ host: name, ...counts }) => finding('no-room', 1, { name, ...counts }));

/** The report in numbers. Only hosts that lack room have a series. */
export function capacityMetrics({ read_at, outlook }: CapacityReport): Metric[] {
	const one = (value: number | undefined) => (value === undefined ? [] : [{ value }]);
	const short = (outlook?.short ?? []).map(({ host, without_room }) => {
		return { labels: { host: hostOf(host) }, value: without_room };
	});
	return [
		gauge('room_known', one(outlook ? 1 : 0)),
		gauge('room_read_timestamp_seconds', read_at === null ? [] : one(Math.round(read_at / 1000))),
		gauge('hosts_to_spare', one(outlook?.hosts_to_spare)),
		gauge('vms_without_room', short),
		gauge('vms_never_moved', one(outlook?.vms_never_moved)),
	];
}
