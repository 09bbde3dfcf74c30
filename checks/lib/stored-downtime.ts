/**
 * Reads the records of downtime from KV. The folder can have many megabytes, so only `history` reads all of
 * it. No cycle reads any of it unless a list of VMs has changed.
 */

import { ConsulError, LaterReleaseError, messageOf, ValueError } from '#core/base/errors.ts';
import { storedAsIs } from '#core/codecs/codec.ts';
import type { Kv } from '#core/io/consul/kv.ts';
import { mapWithLimit, maxParallelRequests } from '#core/model/selection.ts';
import type { World } from '#core/model/world.ts';
import { type KvEntry, parseEntry } from '#core/schema/kv/entry.ts';
import { downtimeFolder } from '#core/schema/kv/report-keys.ts';
import { versionedParser } from '#core/schema/parse.ts';
import { type DowntimeRecord, downtimeIndexShape, downtimeRecordShape } from './model/downtime.ts';
import { newIndex, withFoundLosses } from './report/downtime/folder-index.ts';
import { namesOfHost, prefixesOf } from './report/downtime/record-names.ts';
import { withCurrentLists } from './report/downtime/records.ts';

export const parseDowntimeRecord = versionedParser('downtime-1', storedAsIs(downtimeRecordShape));
export const parseDowntimeIndex = versionedParser(
	'downtime-index-1',
	storedAsIs(downtimeIndexShape),
);

type Lists = Pick<World, 'stored' | 'settings' | 'now'>;

/** About a megabyte, which even a slow hub sends within the timeout of one request. */
const maxRecordsPerRequest = 64;

/** `index` is null if there is none, or if it does not parse. */
export async function readDowntimeIndex(kv: Kv) {
	const entry = (await kv.read(downtimeFolder)) ?? undefined;
	try {
		return { entry, index: entry ? parseEntry(entry, parseDowntimeIndex) : null };
	} catch (error) {
		return { entry, index: null, isOfLaterRelease: error instanceof LaterReleaseError };
	}
}

/** Lists the names in the folder, the oldest first. */
export const readRecordNames = async (kv: Kv): Promise<string[]> =>
	(await kv.readKeys(downtimeFolder)).flatMap((key) => key.slice(downtimeFolder.length) || []);

/** `records` and `entries` are by the name in the folder. A value that does not parse is only in `entries`. */
function parseRecords(found: readonly (KvEntry | null)[]) {
	const entries = new Map<string, KvEntry>();
	const records = new Map<string, DowntimeRecord>();
	const unreadable: { readonly key: string; readonly error: string }[] = [];
	for (const entry of found) {
		if (!entry || entry.Key === downtimeFolder) continue;
		const name = entry.Key.slice(downtimeFolder.length);
		entries.set(name, entry);
		try {
			records.set(name, parseEntry(entry, parseDowntimeRecord));
		} catch (error) {
			const why = error instanceof ValueError ? error.why : messageOf(error);
			unreadable.push({ key: entry.Key, error: why });
		}
	}
	return { entries, records, unreadable };
}

export type ReadRecords = ReturnType<typeof parseRecords>;

/** Reads the records with these names. One that does not exist is left out. */
export async function readRecords(kv: Kv, names: readonly string[]): Promise<ReadRecords> {
	const read = (name: string) => kv.read(downtimeFolder + name);
	return parseRecords(await mapWithLimit([...new Set(names)], maxParallelRequests, read));
}

/**
 * Reads all records, and adds what the lists of VMs have shown since those were written. The index says from
 * when on they are complete.
 */
export async function readAllDowntime(kv: Kv, world: Lists) {
	// The writer changes the index before it deletes, so in this order no record that it deletes is taken for lost.
	const names = await readRecordNames(kv);
	const { index: stored } = await readDowntimeIndex(kv);
	const read = (prefix: string) => kv.readFolder(downtimeFolder + prefix);
	const parts = await mapWithLimit(prefixesOf(names, maxRecordsPerRequest), 2, read);
	const { records, unreadable } = parseRecords(parts.flat());
	const current = withCurrentLists(records, world);
	const index = withFoundLosses(
		stored ?? newIndex([...current.keys()], world.now),
		names,
		world.now,
	);
	return { downtime: [...current.values()], unreadable, index };
}

/** The few records that a screen shows. With `error`, it has only what the lists of VMs show now. */
export interface SomeDowntime {
	readonly downtime: readonly DowntimeRecord[];
	/** Older records, or unreadable ones, were left out. */
	readonly isPartial: boolean;
	readonly error?: string;
}

async function readSome(
	kv: Kv,
	world: Lists,
	readNames: () => Promise<readonly string[]>,
	maxCount: number,
): Promise<SomeDowntime> {
	const current = (records: ReadRecords['records']) => [
		...withCurrentLists(records, world).values(),
	];
	try {
		const names = await readNames();
		const { records, unreadable } = await readRecords(kv, names.slice(-maxCount));
		const isPartial = names.length > maxCount || unreadable.length > 0;
		return { downtime: current(records), isPartial };
	} catch (error) {
		if (!(error instanceof ConsulError)) throw error;
		return { downtime: current(new Map()), isPartial: false, error: error.message };
	}
}

/** Reads the records of the outages that have ended last. */
export function readLastEndedDowntime(kv: Kv, world: Lists): Promise<SomeDowntime> {
	const readNames = async () =>
		(await readDowntimeIndex(kv)).index?.last_ended.map(({ name }) => name) ?? [];
	return readSome(kv, world, readNames, Infinity);
}

/** Reads the newest records. */
export const readRecentDowntime = (kv: Kv, world: Lists, maxCount: number): Promise<SomeDowntime> =>
	readSome(kv, world, () => readRecordNames(kv), maxCount);

/** Reads the newest records of one host. */
export const readDowntimeOfHost = (kv: Kv, world: Lists, host: string, maxCount: number) =>
	readSome(kv, world, async () => namesOfHost(host, await readRecordNames(kv)), maxCount);
