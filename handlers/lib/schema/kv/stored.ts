/**
 * Parses every value below our KV prefix. Their shapes are in `model/`, mostly in `kv.ts` and
 * `incident.ts`.
 *
 * Compat 0.2.0: do not add a field or an enum value to a stored value, or an ordinary key to KV.
 * That release rejects all three, and then holds hosts. It runs beside this release during an
 * upgrade, and after a rollback. Store a new fact as an annotation (`model/annotations.ts`)
 * instead: a separate KV key that ends with `/`, which 0.2.0 takes for a folder and ignores.
 * `released.test.ts` compares these schemas with those of 0.2.0.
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
	notifyFaultsShape,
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
import { type Parse, versionedParser } from '../parse.ts';
import { valueAt } from '../validate.ts';
import {
	upgradeClosedIncident,
	upgradeHeldOutage,
	upgradeIncident,
	upgradePauses,
	upgradeSnapshot,
	upgradeView,
} from './legacy.ts';
import { parseAnnotations } from './stored-annotations.ts';
import { groupEntries } from './stored-keys.ts';

type Folder<T> = Record<string, Entry<T>>;

/**
 * Returns when the lock was taken, or null if no session holds it. Returns 0 if the value is
 * invalid, which means that hostmonitor did not write it.
 */
function lockedAt(lock: KvEntry | undefined): number | null {
	if (!lock?.Session) return null;
	try {
		return parseEntry(lock, parseLock).at;
	} catch {
		return 0;
	}
}

/**
 * Parses all entries below the prefix. Their keys must not include the prefix. An invalid value is
 * listed in `unreadable`, and otherwise ignored.
 */
export function parseStored(entries: readonly KvEntry[], index: number): Stored {
	const unreadable: Unreadable[] = [];
	const parseOne = <T>(entry: KvEntry, parse: Parse<T>): Entry<T> | null => {
		const session = entry.Session ? { session: entry.Session } : {};
		try {
			return { value: parseEntry(entry, parse), index: entry.ModifyIndex, ...session };
		} catch (error) {
			const text = error instanceof ValueError ? error.why : messageOf(error);
			const laterFlag = error instanceof LaterReleaseError && { isFromLaterRelease: true };
			unreadable.push({ key: entry.Key, error: text, ...session, ...laterFlag });
			return null;
		}
	};
	const parseAll = <T>(
		entriesByName: ReadonlyMap<string, KvEntry> | undefined,
		parse: Parse<T>,
	) => {
		// No prototype, because a node may be called `constructor`.
		const found: Folder<T> = Object.create(null);
		for (const [name, entry] of entriesByName ?? []) {
			const value = parseOne(entry, parse);
			if (value) found[name] = value;
		}
		return found;
	};
	const networks = entries.filter(({ Key }) => Key.startsWith('networks/'));
	const snapshots = parseAll(groupEntries(networks).byFolder.get('networks'), parseSnapshot);
	const { byFolder, misspelled, legacyKeys } = groupEntries(entries, snapshots);
	unreadable.push(...misspelled);
	const folder = <T>(name: string, parse: Parse<T>) => parseAll(byFolder.get(name), parse);
	const history: Folder<ClosedIncident> = {};
	const held: Folder<HeldOutage> = {};
	for (const [key, entry] of Object.entries(folder('history', parseHistory))) {
		const { value } = entry;
		if (value.reason === 'held') held[key] = { ...entry, value };
		else history[key] = { ...entry, value };
	}
	const standalone = <T>(key: string, parse: Parse<T>) => folder(key, parse)[''] ?? null;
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
		annotations: parseAnnotations(entries, parseAll),
		paused: standalone('paused', parsePauses),
		notifyPermissions: standalone('right-to-notify', parseNotifyPermissions),
		totals: standalone('totals', parseTotals),
		lockedAt: lockedAt(entries.find(({ Key }) => Key === 'lock')),
		unreadable,
		...(legacyKeys.size > 0 && { legacyKeys }),
	};
}

export const parseSnapshot = versionedParser('snapshot-1', snapshotShape, upgradeSnapshot);
export const parseView = versionedParser('view-1', viewShape, upgradeView);
export const parseIncident = versionedParser('incident-1', incidentShape, upgradeIncident);
export const parseClosedIncident = versionedParser(
	'closed-incident-1',
	closedIncidentShape,
	upgradeClosedIncident,
);
const parseHeldOutage = versionedParser('held-outage-1', heldOutageShape, upgradeHeldOutage);
export const parsePauses = versionedParser('pauses-1', pausesShape, upgradePauses);
export const parseHostOverride = versionedParser('host-override-1', hostOverrideShape);
export const parseHandlerRuns = versionedParser('handler-runs-1', handlerRunsShape);
export const parseBmcFaults = versionedParser('bmc-faults-1', bmcFaultsShape);
export const parseNotifier = versionedParser('notifier-1', notifyFaultsShape);
export const parseNotifyPermissions = versionedParser('right-to-notify-1', notifyPermissionsShape);
export const parseTotals = versionedParser('totals-1', totalsShape);

/** KV `history/<time>-<host>`: a closed incident, or an outage during which gates held the host. */
export const parseHistory: Parse<ClosedIncident | HeldOutage> = (value, key) =>
	['held', 'observed'].some((reason) => reason === valueAt(value, '/reason'))
		? parseHeldOutage(value, key)
		: parseClosedIncident(value, key);

/** KV `lock`: the controller that holds the lock, and since when. */
const parseLock = versionedParser(
	'lock-1',
	shape.kvValue({ controller: shape.name, at: shape.time }),
);
