/** What the check `room` keeps and finds. It is never critical: nothing is broken while no host dies. */

import * as is from '../../shape.ts';
import { hostOf } from '../names.ts';
import { outlookShape } from '../room/forecast.ts';
import { type Finding, finding } from './finding.ts';
import { gauge, type Metric } from './metrics.ts';

/** Why nobody can tell whether VMs would find room. */
export type Doubt = is.TypeOf<typeof doubtShape>;
const doubtShape = is.object({
	kind: is.among(
		'not-read',
		'outdated',
		'unlisted',
		'refused',
		'not-admin',
		'unreadable',
		'slow',
		'silent-cell',
		'left-out',
	),
	/** A service, a request with its error, or hosts. */
	about: is.listOf(is.string),
});

/** The end of one reading: either an `outlook` or a `doubt`. This is `room` of `status --json`. */
export type RoomReport = is.TypeOf<typeof roomReportShape>;
export const roomReportShape = is.object({
	/** Wall ms; null before the first reading. */
	read_at: is.orNull(is.time),
	outlook: is.orNull(outlookShape),
	doubt: is.orNull(doubtShape),
});

/** The report that nobody can tell. */
export const inDoubt = (doubt: Doubt, read_at: number | null): RoomReport => ({
	read_at,
	outlook: null,
	doubt,
});

/** A report is believed for this long, ms. By then the check has missed three runs. */
const believedMs = 40 * 60_000;

/** What a kept report is worth now. */
export function currentReport(kept: RoomReport, now: number): RoomReport {
	const { read_at } = kept;
	const isOld = read_at !== null && Math.abs(now - read_at) > believedMs;
	return isOld ? inDoubt({ kind: 'outdated', about: [] }, read_at) : kept;
}

/** Hosts whose VMs would most likely find no room. A doubt is no finding: recoveries work without the forecast. */
export const findShortages = ({ outlook }: RoomReport): Finding[] =>
	(outlook?.short ?? [])
		.filter(({ without_room }) => without_room > 0)
		.map(({ host: name, ...counts }) => finding('no-room', 1, { name, ...counts }));

/** The report in numbers. Only hosts that lack room have a series. */
export function roomMetrics({ read_at, outlook }: RoomReport): Metric[] {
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
