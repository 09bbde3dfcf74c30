/**
 * The findings of the capacity check, whose public name is `room`. It is never
 * critical, because a shortage does no harm until a host fails.
 */

import { longestStormHoldMs, type Settings } from '#core/model/settings.ts';
import { timersMs } from '#core/model/timers.ts';
import type { CapacityReport, UnknownReason } from '../../../model/capacity.ts';
import { type Finding, levels } from '../../../model/finding.ts';
import { finding } from '../findings.ts';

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

/** Reports hosts whose VMs would most likely not all fit elsewhere. */
export const shortageFindings = ({ outlook: forecast }: CapacityReport): Finding[] =>
	(forecast?.short ?? [])
		.filter(({ without_room }) => without_room > 0)
		.map(({ host: name, ...counts }) => finding('no-room', levels.warning, { name, ...counts }));

/** A missing forecast is a finding only if a storm's hold has a time limit, because nothing else waits for one. */
const missingForecastFindings = ({ doubt }: CapacityReport, settings: Settings): Finding[] =>
	doubt && longestStormHoldMs(settings) > 0 ? [finding('no-room', levels.warning, { doubt })] : [];

export const capacityFindings = (report: CapacityReport, settings: Settings): Finding[] => [
	...shortageFindings(report),
	...missingForecastFindings(report, settings),
];
