/** The figures of a year, rounded as the manual shows them. */

import { type FaultGroup, type FaultKind, faultGroups, type Wiring } from './faults.ts';
import { type Result, tally } from './tally.ts';

/** The samples of a year, by their kind of fault. */
export type Year = ReadonlyMap<FaultKind, readonly Result[]>;

export function figuresOf(byKind: Year) {
	const year = tally([...byKind.values()].flat());
	const minutesOf = (group: FaultGroup) =>
		tally([...byKind].flatMap(([kind, results]) => (kind.group === group ? results : [])))
			.downMinutes;
	const tenths = (value: number) => Math.round(10 * value) / 10;
	return {
		downMinutes: Math.round(year.downMinutes),
		needlessRestarts: tenths(year.needlessRestarts),
		twiceMinutes: Math.round(year.twiceMinutes),
		twoWritersMinutes: Math.round(year.twoWritersMinutes),
		pages: Math.round(year.pages),
		downMinutesByGroup: Object.fromEntries(
			faultGroups.map((group) => [group, Math.round(minutesOf(group))]),
		),
	};
}
export type Figures = ReturnType<typeof figuresOf>;

/** By the name of a row. */
export type Published = Record<string, Partial<Record<Wiring, Figures>>>;
