/** The metrics of the capacity check. */

import { hostIdOf } from '#core/model/names.ts';
import type { CapacityReport } from '../model/capacity.ts';
import { gauge } from '../report/metrics/metrics.ts';
import type { Metric } from '../report/metrics/prometheus.ts';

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
