/** The writer's access to the folder `downtime/`: it keeps the index true, and the folder within its limits. */

import { isDeepStrictEqual } from 'node:util';
import type { EpochMs } from '#core/base/time.ts';
import type { Context } from '#core/context.ts';
import { changeLastingKey } from '#core/kv/reports.ts';
import { countText } from '#core/messages/text.ts';
import { mapWithLimit, maxParallelRequests } from '#core/model/selection.ts';
import { downtimeFolder } from '#core/schema/kv/report-keys.ts';
import { type DowntimeIndex, downtimeLimits } from '../model/downtime.ts';
import {
	closedNamesByHour,
	type Deletion,
	isHarmless,
	newIndex,
	nextDeletion,
	withCountedHour,
	withDeletedRecords,
	withFoundLosses,
} from '../report/downtime/folder-index.ts';
import {
	parseDowntimeIndex,
	readDowntimeIndex,
	readRecordNames,
	readRecords,
} from '../stored-downtime.ts';

export interface DowntimeFolder {
	/** The names of its keys. Whoever adds or deletes a key changes this set too. */
	readonly names: Set<string>;
	index: DowntimeIndex;
	/** Stores `index` if it has changed. Returns false if somebody else has changed it meanwhile. */
	saveIndex(): Promise<boolean>;
}

/** Each write wakes the other controllers, so `inspected_at` alone is renewed no more often than this. */
const inspectionPrecisionMs = 3_600_000;

/** A damaged index is made anew. One of a later release is never overwritten. */
export async function openDowntimeFolder({ kv }: Context, now: EpochMs): Promise<DowntimeFolder> {
	let saved = await readDowntimeIndex(kv);
	const names = await readRecordNames(kv);
	const found = withFoundLosses(saved.index ?? newIndex(names, now), names, now);
	const isDateCurrent = Math.abs(now - found.inspected_at) < inspectionPrecisionMs;
	const folder: DowntimeFolder = {
		names: new Set(names),
		index: isDateCurrent ? found : { ...found, inspected_at: now },
		saveIndex: async () => {
			if (saved.isOfLaterRelease || isDeepStrictEqual(saved.index, folder.index)) return true;
			const value = parseDowntimeIndex.stringify(folder.index);
			if (!(await changeLastingKey(kv, { key: downtimeFolder, value, before: saved.entry })))
				return false;
			// The next write needs the key's new `ModifyIndex`.
			saved = await readDowntimeIndex(kv);
			return isDeepStrictEqual(saved.index, folder.index);
		},
	};
	return folder;
}

/** Makes the summaries that are missing or too low: of hours in which records were deleted, or added without the index. */
async function countHours(folder: DowntimeFolder, { kv }: Context, hasTime: () => boolean) {
	for (const [hour, names] of closedNamesByHour(folder.index, [...folder.names])) {
		if (folder.index.hours[hour]?.count === names.length) continue;
		if (!hasTime()) return false;
		const { entries, records } = await readRecords(kv, names);
		const unreadable = [...entries.keys()].filter((name) => !records.has(name));
		folder.index = withCountedHour(folder.index, hour, records, unreadable);
	}
	return true;
}

/** The index is stored first, so that it never promises a record that is gone. */
async function deleteRecords(
	folder: DowntimeFolder,
	{ hour, kind }: Deletion,
	{ kv, log }: Context,
) {
	const names = closedNamesByHour(folder.index, [...folder.names]).get(hour) ?? [];
	const { entries, records } = await readRecords(kv, names);
	const chosen = new Map(
		[...records].filter(
			([, record]) => record.closed_at !== undefined && (kind !== 'harmless' || isHarmless(record)),
		),
	);
	folder.index = withDeletedRecords(folder.index, hour, [...chosen.values()]);
	if (!(await folder.saveIndex())) return false;
	if (kind !== 'expired')
		log(
			'warn',
			`The records of downtime exceed ${downtimeLimits.maxBytes / 1e6} MB. Deleting ${countText(chosen.size, 'record')} of the hour ${hour}${kind === 'harmless' ? ', in which no VM is known to have stopped' : ''}`,
		);
	const results = await mapWithLimit([...chosen.keys()], maxParallelRequests, async (name) => {
		const change = { key: downtimeFolder + name, value: null, before: entries.get(name) };
		return (await changeLastingKey(kv, change)) && folder.names.delete(name);
	});
	return results.every(Boolean);
}

/** Deletes what exceeds `downtimeLimits`, and stores the index. Returns false if a later cycle must go on. */
export async function keepWithinLimits(
	folder: DowntimeFolder,
	context: Context,
	now: EpochMs,
	hasTime: () => boolean,
): Promise<boolean> {
	// Only with all summaries can we tell which records are the harmless ones.
	while (await countHours(folder, context, hasTime)) {
		const deletion = nextDeletion(folder.index, now);
		if (!deletion) return await folder.saveIndex();
		if (!hasTime()) break;
		if (!(await deleteRecords(folder, deletion, context))) return false;
	}
	await folder.saveIndex();
	return false;
}
