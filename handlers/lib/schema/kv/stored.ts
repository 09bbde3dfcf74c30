/**
 * Every value below our KV prefix.
 *
 * Before you add a key or a word to a value, or a key to KV: 0.2.0 refuses all three, and then holds hosts. It runs beside
 * this release during an upgrade, and after it on the way back. So write nothing here that 0.2.0 does not know. A new
 * fact is a note (`notes.ts`), a KV key of its own that ends with `/`: 0.2.0 takes that for a folder, and passes it over.
 * `test/unit/released.test.ts` compares these schemas with those of 0.2.0.
 */

import type {
	Attempt,
	ClosedIncident,
	Fencing,
	HeldOutage,
	Incident,
	NovaTold,
	VmCount,
} from '../../decide/recovery/incident.ts';
import type { KnownRight, Refusal, RightToNotify } from '../../decide/recovery/notification.ts';
import type {
	BmcFaults,
	Entry,
	HandlerRuns,
	HostOverride,
	Notifier,
	Opinion,
	Override,
	Pauses,
	Power,
	Snapshot,
	StandBack,
	Stored,
	Totals,
	Unreadable,
	View,
} from '../../decide/world.ts';
import { LaterReleaseError, messageOf, ValueError } from '../../errors.ts';
import { type KvEntry, parseEntry } from '../answers/consul-answers.ts';
import { maxName } from '../limits.ts';
import { type Parse, versioned } from '../parse.ts';
import {
	count,
	generatedTime,
	health,
	line,
	listOf,
	name,
	recordOf,
	text,
	time,
	tolerant,
} from '../parts.ts';
import { valueAt } from '../validate.ts';
import {
	earlierClosedIncident,
	earlierHeldOutage,
	earlierIncident,
	earlierPauses,
	earlierSnapshot,
	earlierView,
} from './earlier-values.ts';
import { sortEntries } from './stored-keys.ts';
import { parseNotes, statement } from './stored-notes.ts';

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
		notes: parseNotes(entries, readAll),
		paused: single('paused', parsePauses),
		rightToNotify: single('right-to-notify', parseRightToNotify),
		totals: single('totals', parseTotals),
		lockedAt: lockedAt(entries.find(({ Key }) => Key === 'lock')),
		unreadable,
		...(earlierKeys.size > 0 && { earlierKeys }),
	};
}

const names = listOf(name);
const doors = recordOf({ type: 'string', maxLength: maxName });

/** KV `networks/<network>`. */
export const parseSnapshot = versioned<Snapshot>(
	'snapshot-1',
	{
		up: doors,
		down: doors,
		left: doors,
		vanished: doors,
		unknown: doors,
		moving: recordOf(time),
		maintenance: names,
		servers: names,
	},
	[],
	earlierSnapshot,
);

/** By gate, why it holds. */
const held = recordOf(text);
/** Seconds since boot; a host may have been reported before that. */
const moment = { type: 'number', nullable: true };

const power = tolerant<Power>({
	says: { type: 'string', enum: ['on', 'off', 'nothing'] },
	since: time,
	read: time,
});

const opinion = tolerant<Opinion>({
	fell: moment,
	began: moment,
	first: moment,
	fell_at: { ...time, nullable: true },
	seen_at: { ...time, nullable: true },
	back: moment,
	unsure: moment,
	planned: { type: 'boolean' },
	answered: { type: 'boolean' },
	lives_on: recordOf(time),
	power: { ...power, nullable: true },
	outage: recordOf(count),
	held,
});

/** KV `controllers/<name>`. */
export const parseView = versioned<View>(
	'view-1',
	{
		boot_id: name,
		configuration: name,
		mode: { type: 'string', enum: ['act', 'observe'] },
		networks: recordOf({ ...text, nullable: true }),
		hosts: recordOf(opinion),
		stands_back: {
			...tolerant<StandBack>({ until: time, reason: text, host: name }, ['host']),
			nullable: true,
		},
		watches: recordOf(
			tolerant<View['watches'][string]>({ saw: count, changed: { ...time, nullable: true } }),
		),
	},
	[],
	earlierView,
);

const attempt = tolerant<Attempt>(
	{
		number: count,
		controller: name,
		generated_time: generatedTime,
		committed_at: time,
		outcome: { type: 'string', enum: ['accepted', 'refused', 'unsent', 'ambiguous'] },
		error: text,
		look_ups: listOf(time),
	},
	['outcome', 'error'],
);

const fencing = tolerant<Fencing>(
	{
		mode: { type: 'string', enum: ['verify', 'off'] },
		round: count,
		controller: name,
		offs: count,
		off_at: time,
		readings: count,
		read_at: time,
		power: { type: 'string', enum: ['on', 'off'] },
		failures: count,
		error: text,
		next_try: time,
		proven_at: time,
		doubt: text,
	},
	['off_at', 'read_at', 'power', 'error', 'proven_at', 'doubt'],
);

const properties = {
	name,
	state: { type: 'string', enum: ['fencing', 'notifying', 'notified'] },
	vector: recordOf(health),
	fell_at: time,
	seen_at: time,
	opened_at: time,
	outages: recordOf(count),
	generated_times: listOf(generatedTime),
	attempt,
	next_try: time,
	fencing,
	nova: tolerant<NovaTold>(
		{ since: time, down_at: time, error: text, heard_at: time, reports: count },
		['down_at', 'error', 'heard_at', 'reports'],
	),
	notified_at: time,
	uuid: name,
	masakari_status: {
		type: 'string',
		enum: ['new', 'running', 'error', 'finished', 'failed', 'ignored'],
	},
	status_at: time,
	vms: tolerant<VmCount>(
		{
			total: count,
			running: count,
			failed: count,
			why: listOf(text),
			first_at: time,
			last_at: time,
		},
		['first_at', 'last_at'],
	),
	recover: statement,
	acknowledged: statement,
	forgotten: statement,
};
const optional = [
	'fell_at',
	'seen_at',
	'outages',
	'fencing',
	'nova',
	'notified_at',
	'uuid',
	'masakari_status',
	'status_at',
	'vms',
	'recover',
	'acknowledged',
	'forgotten',
] as const;

/** KV `hosts/<host>`. */
export const parseIncident = versioned<Incident>(
	'incident-1',
	properties,
	optional,
	earlierIncident,
);

/** KV `history/<time>-<host>` of an incident. */
export const parseClosedIncident = versioned<ClosedIncident>(
	'closed-incident-1',
	{
		...properties,
		closed_at: time,
		reason: { type: 'string', enum: ['returned', 'forgotten'] },
		served_at: time,
		started: tolerant<NonNullable<ClosedIncident['started']>>(
			{
				state: { type: 'string', enum: ['pending', 'accepted', 'refused'] },
				generated_time: generatedTime,
				tries: count,
				error: text,
			},
			['error'],
		),
	},
	[...optional, 'served_at', 'started'],
	earlierClosedIncident,
);

const parseHeldOutage = versioned<HeldOutage>(
	'held-outage-1',
	{
		name,
		reason: { const: 'held' },
		held,
		fell_at: time,
		closed_at: time,
	},
	[],
	earlierHeldOutage,
);

/** KV `history/<time>-<host>`: an incident, or a host that gates held. */
export const parseHistory: Parse<ClosedIncident | HeldOutage> = (value, key) =>
	['held', 'observed'].some((reason) => reason === valueAt(value, '/reason'))
		? parseHeldOutage(value, key)
		: parseClosedIncident(value, key);

const said = { who: name, why: line, at: time, until: time };

/** KV `maintenance/<host>` and `recover/<host>`. */
export const parseHostOverride = versioned<HostOverride>('host-override-1', said, ['until']);

/** KV `paused`. */
export const parsePauses = versioned<Pauses>(
	'pauses-1',
	{
		pauses: recordOf(tolerant<Override>(said, ['until'])),
	},
	[],
	earlierPauses,
);

const run = tolerant<HandlerRuns['ran'][string]>({ at: time, saw: count });

/** KV `handlers/<controller>`. */
export const parseHandlerRuns = versioned<HandlerRuns>('handler-runs-1', {
	boot_id: name,
	ran: recordOf(run),
});

/** KV `lock`: who acts, and since when. */
interface LockValue {
	readonly version: 1;
	readonly controller: string;
	readonly at: number;
}

const parseLock = versioned<LockValue>('lock-1', { controller: name, at: time });

/** KV `bmcs/<controller>`. */
export const parseBmcFaults = versioned<BmcFaults>('bmc-faults-1', { faults: recordOf(text) });

/** KV `notifiers/<controller>`. */
export const parseNotifier = versioned<Notifier>('notifier-1', { faults: listOf(text) });

const knownRight = tolerant<KnownRight>(
	{
		asked_at: time,
		refusal: { ...tolerant<Refusal>({ status: count, error: text }, ['status']), nullable: true },
		ends_at: { ...time, nullable: true },
	},
	['refusal'],
);

/** KV `right-to-notify`. */
export const parseRightToNotify = versioned<RightToNotify>('right-to-notify-1', {
	answers: recordOf(knownRight),
});

const counts = recordOf(count);

/** KV `totals`. */
export const parseTotals = versioned<Totals>('totals-1', {
	notifications: counts,
	recoveries: counts,
	fencing: counts,
});
