/**
 * Parses every value below our KV prefix. Their shapes stand in `decide/`, most in `world.ts` and `recovery/incident.ts`.
 *
 * Before you add a key or a word to a value, or a key to KV: 0.2.0 refuses all three, and then holds hosts. It runs beside
 * this release during an upgrade, and after it on the way back. So write nothing here that 0.2.0 does not know. A new
 * fact is a note (`decide/notes.ts`), a KV key of its own that ends with `/`: 0.2.0 takes that for a folder, and passes it over.
 * `test/unit/released.test.ts` compares these schemas with those of 0.2.0.
 */

import { LaterReleaseError, messageOf, ValueError } from '../../errors.ts';
import {
	type ClosedIncident,
	closedIncidentShape,
	type HeldOutage,
	heldOutageShape,
	incidentShape,
} from '../../model/incident.ts';
import {
	bmcFaultsShape,
	type Entry,
	handlerRunsShape,
	hostOverrideShape,
	notifierShape,
	pausesShape,
	snapshotShape,
	totalsShape,
	type Unreadable,
	viewShape,
} from '../../model/kv.ts';
import { notifyPermissionsShape } from '../../model/openstack.ts';
import type { Stored } from '../../model/world.ts';
import * as shape from '../../shape.ts';
import { type KvEntry, parseEntry } from '../answers/consul-answers.ts';
import { type Parse, versioned } from '../parse.ts';
import { valueAt } from '../validate.ts';
import {
	legacyClosedIncident,
	legacyHeldOutage,
	legacyIncident,
	legacyPauses,
	legacySnapshot,
	legacyView,
} from './legacy.ts';
import { parseAnnotations } from './stored-annotations.ts';
import { sortEntries } from './stored-keys.ts';

type Folder<T> = Record<string, Entry<T>>;

/** When the lock was taken; 0 if its holder does not say, as we always do. Null if no session holds it. */
function lockedAt(lock: KvEntry | undefined): number | null {
	if (!lock?.Session) return null;
	try {
		return parseEntry(lock, parseLock).at;
	} catch {
		return 0;
	}
}

/** Everything below the prefix; keys without it. A value that does not parse is listed and nothing else. */
export function parseStored(entries: readonly KvEntry[], index: number): Stored {
	const unreadable: Unreadable[] = [];
	const read = <T>(entry: KvEntry, parse: Parse<T>): Entry<T> | null => {
		const session = entry.Session ? { session: entry.Session } : {};
		try {
			return { value: parseEntry(entry, parse), index: entry.ModifyIndex, ...session };
		} catch (error) {
			const text = error instanceof ValueError ? error.why : messageOf(error);
			const later = error instanceof LaterReleaseError && { isLater: true };
			unreadable.push({ key: entry.Key, error: text, ...session, ...later });
			return null;
		}
	};
	const readAll = <T>(named: ReadonlyMap<string, KvEntry> | undefined, parse: Parse<T>) => {
		// Without a prototype: a node may be called `constructor`.
		const found: Folder<T> = Object.create(null);
		for (const [name, entry] of named ?? []) {
			const value = read(entry, parse);
			if (value) found[name] = value;
		}
		return found;
	};
	const networks = entries.filter(({ Key }) => Key.startsWith('networks/'));
	const snapshots = readAll(sortEntries(networks).below.get('networks'), parseSnapshot);
	const { below, misspelled, earlierKeys } = sortEntries(entries, snapshots);
	unreadable.push(...misspelled);
	const folder = <T>(name: string, parse: Parse<T>) => readAll(below.get(name), parse);
	const history: Folder<ClosedIncident> = {};
	const held: Folder<HeldOutage> = {};
	for (const [key, entry] of Object.entries(folder('history', parseHistory))) {
		const { value } = entry;
		if (value.reason === 'held') held[key] = { ...entry, value };
		else history[key] = { ...entry, value };
	}
	const single = <T>(key: string, parse: Parse<T>) => folder(key, parse)[''] ?? null;
	return {
		index,
		snapshots,
		views: folder('controllers', parseView),
		runs: folder('handlers', parseHandlerRuns),
		bmcs: folder('bmcs', parseBmcFaults),
		notifiers: folder('notifiers', parseNotifier),
		incidents: folder('hosts', parseIncident),
		history,
		held,
		maintenance: folder('maintenance', parseHostOverride),
		recover: folder('recover', parseHostOverride),
		annotations: parseAnnotations(entries, readAll),
		paused: single('paused', parsePauses),
		notifyPermissions: single('right-to-notify', parseNotifyPermissions),
		totals: single('totals', parseTotals),
		lockedAt: lockedAt(entries.find(({ Key }) => Key === 'lock')),
		unreadable,
		...(earlierKeys.size > 0 && { legacyKeys: earlierKeys }),
	};
}

export const parseSnapshot = versioned('snapshot-1', snapshotShape, legacySnapshot);
export const parseView = versioned('view-1', viewShape, legacyView);
export const parseIncident = versioned('incident-1', incidentShape, legacyIncident);
export const parseClosedIncident = versioned(
	'closed-incident-1',
	closedIncidentShape,
	legacyClosedIncident,
);
const parseHeldOutage = versioned('held-outage-1', heldOutageShape, legacyHeldOutage);
export const parsePauses = versioned('pauses-1', pausesShape, legacyPauses);
export const parseHostOverride = versioned('host-override-1', hostOverrideShape);
export const parseHandlerRuns = versioned('handler-runs-1', handlerRunsShape);
export const parseBmcFaults = versioned('bmc-faults-1', bmcFaultsShape);
export const parseNotifier = versioned('notifier-1', notifierShape);
export const parseNotifyPermissions = versioned('right-to-notify-1', notifyPermissionsShape);
export const parseTotals = versioned('totals-1', totalsShape);

/** KV `history/<time>-<host>`: an incident, or a host that gates held. */
export const parseHistory: Parse<ClosedIncident | HeldOutage> = (value, key) =>
	['held', 'observed'].some((reason) => reason === valueAt(value, '/reason'))
		? parseHeldOutage(value, key)
		: parseClosedIncident(value, key);

/** KV `lock`: who acts, and since when. */
const parseLock = versioned('lock-1', shape.kvValue({ controller: shape.name, at: shape.time }));
