/**
 * Summarises how long each step took from a host's failure to the restart of its VM, over all
 * failures of one demo.
 */

import { systemClock } from '#core/io/clock.ts';
import type { Printer, Timeline } from './terminal.ts';

/** The column heading for each event of a timeline. */
const columnHeadings = {
	detected: 'detected by gossip',
	proven_off: 'power-off confirmed',
	accepted: 'Masakari notified',
	vm_active: 'VM ACTIVE elsewhere',
};

/** How a host fails. The keys are values in the JSON output. */
export const failureLabels = { crashes: 'hangs', 'loses its power': 'loses power' } as const;

export type FailureKind = keyof typeof failureLabels;

/** For each event, the seconds since one host failed. */
export type MilestoneTimes = Map<string, number>;

/** Wraps a timeline so that it also records the time of each event in `seconds`. */
export function withRecordedTimes(timeline: Timeline, seconds: MilestoneTimes): Timeline {
	const log: Timeline['log'] = (event, text, fields, at = systemClock.uptime()) => {
		seconds.set(event, at - timeline.startUptime);
		timeline.log(event, text, fields, at);
	};
	return { ...timeline, log };
}

/** Returns the shortest, the median and the longest time until an event, in tenths of a second. */
export function minMedianMax(failures: readonly MilestoneTimes[], event: string) {
	const sorted = failures.flatMap((seconds) => seconds.get(event) ?? []).sort((a, b) => a - b);
	const at = (index: number) => sorted.at(index) ?? Number.NaN;
	const median = (at((sorted.length - 1) >> 1) + at(sorted.length >> 1)) / 2;
	return [at(0), median, at(-1)].map((seconds) => seconds.toFixed(1));
}

/**
 * Prints one line for each kind of failure, with the shortest, the median and the longest time
 * until each milestone.
 */
export function printTimings(
	printer: Printer,
	failures: ReadonlyMap<FailureKind, readonly MilestoneTimes[]>,
): void {
	const lineOf = (cells: readonly string[]) =>
		`  ${cells.map((cell) => cell.padEnd(21)).join('')}`.trimEnd();
	printer.heading('Seconds since the failure: minimum / median / maximum');
	printer.heading(lineOf(['', ...Object.values(columnHeadings)]));
	for (const [how, samples] of failures) {
		const spreads = Object.keys(columnHeadings).map(
			(event) => [event, minMedianMax(samples, event)] as const,
		);
		const cells = spreads.map(([, spread]) => spread.join(' / '));
		const numbers = spreads.map(([event, spread]) => [event, spread.map(Number)]);
		const fields = { how, deaths: samples.length, ...Object.fromEntries(numbers) };
		printer.logUntimed(
			'seconds',
			lineOf([`${failureLabels[how]} (${samples.length})`, ...cells]),
			fields,
		);
	}
}
