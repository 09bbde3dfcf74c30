/**
 * Maps the seconds of a failure to positions on the time slider, and back. The distance between two
 * events is logarithmic, so that a long wait takes little more space than a short one.
 */

import type { FailureReport } from '../../failure-report.ts';

/** The `max` of the slider in `body.html`. */
export const maxPosition = 1000;

export interface TimeScale {
	/** The seconds at which something happens, in ascending order. */
	readonly times: readonly number[];
	/** The position of each of these times, from 0 to `maxPosition`. */
	readonly positions: readonly number[];
}

export function timeScaleOf({ lines, comes: operatorArrivesAt }: FailureReport): TimeScale {
	const eventTimes = new Set([0, operatorArrivesAt, ...lines.map(({ at }) => at)]);
	const times = [...eventTimes].sort((a, b) => a - b);
	let total = 0;
	const distances = times.map((at, i) => {
		total += Math.log1p(at - (times[i - 1] ?? 0));
		return total;
	});
	return { times, positions: distances.map((distance) => (distance / total) * maxPosition) };
}

/** Maps a value linearly between two lists of matching points. Beyond the ends it is clamped. */
function interpolate(value: number, from: readonly number[], to: readonly number[]): number {
	const i = from.findIndex((point) => point >= value);
	if (i < 0) return to.at(-1) ?? 0;
	if (i === 0) return to[0] ?? 0;
	const [fromStart = 0, fromEnd = 0] = from.slice(i - 1);
	const [toStart = 0, toEnd = 0] = to.slice(i - 1);
	return toStart + ((toEnd - toStart) * (value - fromStart)) / (fromEnd - fromStart);
}

export const positionOf = (seconds: number, { times, positions }: TimeScale): number =>
	interpolate(seconds, times, positions);

export const secondsAt = (position: number, { times, positions }: TimeScale): number =>
	Math.round(interpolate(position, positions, times));
