/**
 * Keeps the index of the folder `downtime/`, and decides by it which records are deleted. With the index, nobody
 * but `history` reads the whole folder. It also says from when on no record is missing.
 */

import type { EpochMs } from '#core/base/time.ts';
import {
	type DowntimeIndex,
	type DowntimeRecord,
	type DowntimeRecords,
	downtimeLimits,
	type HourOfRecords,
} from '../../model/downtime.ts';
import { cutOffPeriodsOf, isMomentary, mayHaveStoppedVms, periodsOf } from './periods.ts';
import { hourOfName, timeOfName } from './record-names.ts';

/** The writer looks at the folder once a day, even if nothing has happened. */
export const inspectionIntervalMs = 86_400_000;

/** `status` shows one, but hosts that failed together may end in the same second. */
const lastEndedCount = 3;

const emptyHour: HourOfRecords = { count: 0, bytes: 0, harmless_bytes: 0, closed_at: 0 };

/** Whether the record has no VM that is known to have stopped. It may have uncertain or cut-off minutes. */
export const isHarmless = (record: DowntimeRecord): boolean =>
	!periodsOf(record).some(({ isCertain }) => isCertain);

/** Records from before the index have all stops from the oldest on, but may lack the cut-off minutes. */
export function newIndex(names: readonly string[], now: EpochMs): DowntimeIndex {
	const from = names.reduce((oldest, name) => Math.min(oldest, timeOfName(name) ?? now), now);
	const dates = { complete_from: now, stops_complete_from: from, inspected_at: now };
	return { version: 1, ...dates, open: [], last_ended: [], hours: {} };
}

/** Notes that records of the time before `until` are missing, which may have had VMs that were stopped. */
export const withLoss = (index: DowntimeIndex, until: EpochMs): DowntimeIndex => ({
	...index,
	complete_from: Math.max(index.complete_from, until),
	stops_complete_from: Math.max(index.stops_complete_from, until),
});

/** An hour without a summary is counted anew. */
function withoutHour(index: DowntimeIndex, hour: string): DowntimeIndex {
	const { [hour]: _, ...hours } = index.hours;
	return { ...index, hours };
}

/** Returns by hour the names that its summary must count: those of all keys but the open records. */
export function closedNamesByHour({ open }: DowntimeIndex, names: readonly string[]) {
	const openNames = new Set(open);
	const closed = names.filter((name) => !openNames.has(name) && timeOfName(name) !== null);
	return Map.groupBy(closed, hourOfName);
}

/**
 * Returns the index with the losses that the folder's `names` show: somebody else has deleted records, or no
 * controller has kept them for days. A date in the future is that of a wrong clock.
 */
export function withFoundLosses(index: DowntimeIndex, names: readonly string[], now: EpochMs) {
	const byHour = closedNamesByHour(index, names);
	let result = now - index.inspected_at > 2 * inspectionIntervalMs ? withLoss(index, now) : index;
	for (const [hour, { count, closed_at }] of Object.entries(index.hours))
		if ((byHour.get(hour)?.length ?? 0) < count)
			result = withLoss(withoutHour(result, hour), closed_at);
	return {
		...result,
		complete_from: Math.min(now, result.complete_from),
		stops_complete_from: Math.min(now, result.stops_complete_from),
	};
}

/** Adds these records to the open ones. One that the folder has had as closed must leave its hour's summary. */
export function withOpenRecords(
	index: DowntimeIndex,
	opened: readonly string[],
	existing: ReadonlySet<string>,
): DowntimeIndex {
	const open = new Set(index.open);
	const reopened = opened.filter((name) => existing.has(name) && !open.has(name));
	const rest = reopened.map(hourOfName).reduce(withoutHour, index);
	return { ...rest, open: [...new Set([...open, ...opened])] };
}

function lastEndedOf({ last_ended }: DowntimeIndex, records: DowntimeRecords) {
	const ended = [...records].flatMap(([name, record]) => {
		const at = record.back_at ?? record.closed_at;
		const isOutage = !!record.cut_off || (mayHaveStoppedVms(record) && !isMomentary(record));
		return at !== undefined && isOutage ? { name, at } : [];
	});
	return [...last_ended.filter(({ name }) => !records.has(name)), ...ended]
		.sort((a, b) => b.at - a.at || a.name.localeCompare(b.name))
		.slice(0, lastEndedCount);
}

/**
 * Takes in records as KV has them now, none of which a summary has counted yet. The closed ones are added to
 * those of their hours. So are the values that do not parse, which are never deleted, and so take no room.
 */
export function withStoredRecords(
	index: DowntimeIndex,
	records: DowntimeRecords,
	unreadableNames: readonly string[] = [],
): DowntimeIndex {
	const [hours, open] = [{ ...index.hours }, new Set(index.open)];
	const count = (name: string, bytes = 0, harmlessBytes = 0, closedAt = 0) => {
		const sum = hours[hourOfName(name)] ?? emptyHour;
		open.delete(name);
		hours[hourOfName(name)] = {
			count: sum.count + 1,
			bytes: sum.bytes + bytes,
			harmless_bytes: sum.harmless_bytes + harmlessBytes,
			closed_at: Math.max(sum.closed_at, closedAt),
		};
	};
	for (const name of unreadableNames) count(name, 0, 0, timeOfName(name) ?? 0);
	for (const [name, record] of records) {
		const bytes = name.length + new TextEncoder().encode(JSON.stringify(record)).length;
		if (record.closed_at === undefined) open.add(name);
		else count(name, bytes, isHarmless(record) ? bytes : 0, record.closed_at);
	}
	return { ...index, hours, open: [...open], last_ended: lastEndedOf(index, records) };
}

/** Replaces an hour's summary by that of these records and values. */
export const withCountedHour = (
	index: DowntimeIndex,
	hour: string,
	records: DowntimeRecords,
	unreadableNames: readonly string[],
): DowntimeIndex => withStoredRecords(withoutHour(index, hour), records, unreadableNames);

/** The closed records of one hour that must go. Whole hours go, so that no outage keeps only half of its hosts. */
export interface Deletion {
	readonly hour: string;
	/** `expired` and `oldest` take all of them, and `harmless` only those that have stopped no VM. */
	readonly kind: 'expired' | 'harmless' | 'oldest';
}

/** Returns what goes next under `downtimeLimits`, or null. */
export function nextDeletion({ hours }: DowntimeIndex, now: EpochMs): Deletion | null {
	const oldestFirst = Object.entries(hours)
		.filter(([, { bytes }]) => bytes > 0)
		.sort(([a], [b]) => (a < b ? -1 : 1));
	const first = (kind: Deletion['kind'], matches: (sum: HourOfRecords) => boolean) => {
		const [hour] = oldestFirst.find(([, sum]) => matches(sum)) ?? [];
		return hour === undefined ? null : { hour, kind };
	};
	const expired = first('expired', ({ closed_at }) => now - closed_at > downtimeLimits.retentionMs);
	const totalBytes = oldestFirst.reduce((sum, [, { bytes }]) => sum + bytes, 0);
	if (expired || totalBytes <= downtimeLimits.maxBytes) return expired;
	return first('harmless', (sum) => sum.harmless_bytes > 0) ?? first('oldest', () => true);
}

/** Returns the index as it must be stored before these records of one hour are deleted. */
export function withDeletedRecords(
	index: DowntimeIndex,
	hour: string,
	deleted: readonly DowntimeRecord[],
): DowntimeIndex {
	let { complete_from, stops_complete_from } = index;
	for (const record of deleted) {
		const ends = [...periodsOf(record), ...cutOffPeriodsOf(record)].map(({ until }) => until ?? 0);
		// Nobody can tell for how long the VMs were down that Nova has not listed.
		const lacksVms = record.is_incomplete && (mayHaveStoppedVms(record) || !!record.cut_off);
		const until = Math.max(0, ...ends, lacksVms ? (record.back_at ?? record.closed_at ?? 0) : 0);
		complete_from = Math.max(complete_from, until);
		if (!isHarmless(record) || (lacksVms && !record.cut_off))
			stops_complete_from = Math.max(stops_complete_from, until);
	}
	return { ...withoutHour(index, hour), complete_from, stops_complete_from };
}
