/** The phrases for times and hosts that all parts of the report share. */

import { countText } from '#core/messages/text.ts';
import { compareNaturally } from '../cli/racks.ts';

/** Rounds a duration, because real times vary by some seconds. */
const roughDuration = (seconds: number): [count: number, unit: string] =>
	seconds < 100
		? [Math.max(5, Math.round(seconds / 5) * 5), 's']
		: [Math.round(seconds / 60), 'min'];

export const roughDurationText = (seconds: number): string => roughDuration(seconds).join(' ');

export function durationRangeText(times: readonly number[]): string {
	const [first, firstUnit] = roughDuration(Math.min(...times));
	const [last, unit] = roughDuration(Math.max(...times));
	if (firstUnit !== unit) return `${first} ${firstUnit} to ${last} ${unit}`;
	return first === last ? `${last} ${unit}` : `${first} to ${last} ${unit}`;
}

/** Describes when hosts were reported. Reports that follow a long pause are listed separately. */
export function reportTimesText(
	reports: readonly { readonly after: number | null }[],
	verb = 'reported',
): string {
	const times = reports.map(({ after }) => after ?? 0).sort((a, b) => a - b);
	const gap = times.findIndex((after, i) => after - (times[i - 1] ?? after) > 180);
	const late = gap < 0 ? [] : times.splice(gap);
	const text = `${countText(times.length, 'host')} ${verb} after ${durationRangeText(times)}`;
	return gap < 0 ? text : `${text}, ${late.length} after ${durationRangeText(late)}`;
}

export function namesText(hosts: readonly string[]): string {
	const sorted = hosts.toSorted(compareNaturally);
	return hosts.length > 2 ? `${sorted[0]} and ${hosts.length - 1} more` : sorted.join(' and ');
}
