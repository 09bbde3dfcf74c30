/**
 * The findings of the capacity check, whose public name is `room`. It is never
 * critical, because a shortage does no harm until a host fails.
 */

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

/**
 * Reports hosts whose VMs would most likely not all fit elsewhere. A missing forecast is not a
 * finding, because recoveries work without it.
 */
export const shortageFindings = ({ outlook: forecast }: CapacityReport): Finding[] =>
	(forecast?.short ?? [])
		.filter(({ without_room }) => without_room > 0)
		.map(({ host: name, ...counts }) => finding('no-room', levels.warning, { name, ...counts }));
