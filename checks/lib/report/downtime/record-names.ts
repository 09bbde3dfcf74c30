/** The names of the records in the folder `downtime/`. They show a record's time and host without its value. */

import type { EpochMs } from '#core/base/time.ts';
import { timeText } from '#core/messages/text.ts';
import { escapeForKey } from '#core/model/names.ts';

/** The names sort by time: `20261122T120000Z-n1/`. The manual has that form, with its slash. */
export const nameOfRecord = (host: string, at: EpochMs): string =>
	`${timeText(at).replace(/[-:]/g, '')}-${escapeForKey(host)}/`;

export const nameOfCutOffRecord = (host: string, at: EpochMs): string =>
	nameOfRecord(`${host}-cut-off`, at);

/** Returns the start of a name up to its hour: `20261122T12`. */
export const hourOfName = (name: string): string => name.slice(0, 11);

/** Returns null for a key that is not named like a record. */
export function timeOfName(name: string): EpochMs | null {
	const [, ...parts] = /^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\dZ)-/.exec(name) ?? [];
	const at = Date.parse(`${parts.slice(0, 3).join('-')}:${parts.slice(3).join(':')}`);
	return Number.isNaN(at) ? null : at;
}

const withoutTime = (name: string) => name.slice(name.indexOf('-'));

/** Returns those of `names` that differ from one of `samples` only in their time. */
function namesLike(names: readonly string[], ...samples: string[]): string[] {
	const ends = samples.map(withoutTime);
	return names.filter((name) => ends.includes(withoutTime(name)));
}

/** Returns the names of the host's last failure, and of the last time that it was cut off. */
export const lastNamesOfHost = (host: string, names: readonly string[]): string[] =>
	[nameOfRecord(host, 0), nameOfCutOffRecord(host, 0)].flatMap((sample) =>
		namesLike(names, sample).sort().slice(-1),
	);

export const namesOfHost = (host: string, names: readonly string[]): string[] =>
	namesLike(names, nameOfRecord(host, 0), nameOfCutOffRecord(host, 0));

/**
 * Returns prefixes that together select each of these sorted names once, and none of which selects more than
 * `maxCount`. `length` is that of the start which all of them share.
 */
export function prefixesOf(names: readonly string[], maxCount: number, length = 0): string[] {
	if (names.length === 0) return [];
	// Every name below a prefix that is itself a name would be read twice.
	if (names.length <= maxCount || names[0]?.length === length)
		return [names[0]?.slice(0, length) ?? ''];
	const groups = Map.groupBy(names, (name) => name[length]);
	return [...groups.values()].flatMap((group) => prefixesOf(group, maxCount, length + 1));
}
