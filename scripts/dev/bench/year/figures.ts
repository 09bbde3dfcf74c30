/** The figures of a year, rounded as the manual shows them. */

import type { Wiring } from './faults.ts';
import type { Tally } from './tally.ts';

export function figuresOf(year: Tally) {
	const tenths = (value: number) => Math.round(10 * value) / 10;
	return {
		downMinutes: Math.round(year.downMinutes),
		needlessRestarts: tenths(year.needlessRestarts),
		twiceMinutes: Math.round(year.twiceMinutes),
		twoWritersMinutes: Math.round(year.twoWritersMinutes),
		pages: Math.round(year.pages),
	};
}
export type Figures = ReturnType<typeof figuresOf>;

/** By the name of a row. */
export type Published = Record<string, Partial<Record<Wiring, Figures>>>;
