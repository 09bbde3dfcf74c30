/**
 * The findings and metrics of the capacity check, whose public name is `room`. It is never
 * critical, because a shortage does no harm until a host fails.
 */

import type { CapacityReport, UnknownReason } from '../../capacity/report.ts';
import type { Finding } from '../../model/finding.ts';
import { hostIdOf } from '../../model/names.ts';
import { timersMs } from '../../model/timers.ts';
import { finding } from '../findings/findings.ts';
import { gauge } from '../metrics/metrics.ts';
import type { Metric } from '../metrics/prometheus.ts';

export const reportWithoutForecast = (
	reason: UnknownReason,
	read_at: number | null,
): CapacityReport => ({
	read_at,
	outlook: null,
	doubt: reason,
});

export function reportUnlessOutdated(cached: CapacityReport, now: number): CapacityReport {
	const { read_at } = cached;
	const isOld = read_at !== null && Math.abs(now - read_at) > timersMs.forecastLifetime;
	return isOld ? reportWithoutForecast({ kind: 'outdated', about: [] }, read_at) : cached;
}

/**
 * Reports hosts whose VMs would most likely not all fit elsewhere. A missing forecast is not a
 * finding, because recoveries work without it.
 */
export const shortageFindings = ({ outlook: forecast }: CapacityReport): Finding[] =>
	(forecast?.short ?? [])
		.filter(({ without_room }) => without_room > 0)
		.map(({ host: name, ...counts }) => finding('no-room', 1, { name, ...counts }));

/** Returns the metrics of a report. Only hosts with a shortage get a series of their own. */
export function capacityMetrics({ read_at, outlook: forecast }: CapacityReport): Metric[] {
	const samplesOf = (value: number | undefined) => (value === undefined ? [] : [{ value }]);
	const shortages = (forecast?.short ?? []).map(({ host, without_room }) => {
		return { labels: { host: hostIdOf(host) }, value: without_room };
	});
	return [
		gauge('room_known', samplesOf(forecast ? 1 : 0)),
		gauge(
			'room_read_timestamp_seconds',
			read_at === null ? [] : samplesOf(Math.round(read_at / 1000)),
		),
		gauge('hosts_to_spare', samplesOf(forecast?.hosts_to_spare)),
		gauge('vms_without_room', shortages),
		gauge('vms_never_moved', samplesOf(forecast?.vms_never_moved)),
	];
}
