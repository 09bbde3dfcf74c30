/** Reads the records of downtime from KV. No cycle does that unless a list of VMs has changed. */

import { messageOf, ValueError } from '#core/base/errors.ts';
import { storedAsIs } from '#core/codecs/codec.ts';
import type { Kv } from '#core/io/consul/kv.ts';
import type { World } from '#core/model/world.ts';
import { type KvEntry, parseEntry } from '#core/schema/kv/entry.ts';
import { downtimeFolder } from '#core/schema/kv/report-keys.ts';
import { versionedParser } from '#core/schema/parse.ts';
import { type DowntimeRecord, downtimeRecordShape } from './model/downtime.ts';
import { withCurrentLists } from './report/downtime/records.ts';

export const parseDowntimeRecord = versionedParser('downtime-1', storedAsIs(downtimeRecordShape));

/** `records` and `entries` are by the name in the folder. A value that does not parse is only in `entries`. */
export async function readDowntime(kv: Kv) {
	const entries = new Map<string, KvEntry>();
	const records = new Map<string, DowntimeRecord>();
	const unreadable: { readonly key: string; readonly error: string }[] = [];
	for (const entry of await kv.readFolder(downtimeFolder)) {
		const name = entry.Key.slice(downtimeFolder.length);
		// Consul's web interface creates an empty key for a folder.
		if (name === '') continue;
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

/** Reads the records, and adds what the lists of VMs have shown since those were written. */
export async function readCurrentDowntime(kv: Kv, world: Pick<World, 'stored' | 'now'>) {
	const { records, unreadable } = await readDowntime(kv);
	return { downtime: [...withCurrentLists(records, world).values()], unreadable };
}
