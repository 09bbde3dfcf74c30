import { maxName } from '../limits.ts';
import * as is from '../shape.ts';

/** A text that a person wrote, and others read in the middle of a line. */
const line = { ...is.text, allOf: [is.matching('^\\P{Cc}*$', 'text on one line')] };

/** What an operator said, and until when (ms since the epoch); without an end it holds until taken back. */
export type Override = is.TypeOf<typeof overrideShape>;
const overrideShape = is.object({
	who: is.name,
	why: line,
	at: is.time,
	until: is.optional(is.time),
});

/** KV `maintenance/<host>` and `recover/<host>`. */
export type HostOverride = is.TypeOf<typeof hostOverrideShape>;

export const hostOverrideShape = is.kvValue(overrideShape.properties);

/** KV `paused`: all pauses by name. */
export type Pauses = is.TypeOf<typeof pausesShape>;

export const pausesShape = is.kvValue({ pauses: is.recordOf(overrideShape) });

/** By host, where its agent was last up: `10.0.0.5`, or `10.0.0.5:8311` where the port is not 8301. */
const doors = is.recordOf({ ...is.string, maxLength: maxName });

/**
 * KV `networks/<network>`: what one network said. A host is in one of the first five, `maintenance` and
 * `servers` are beside them. All names are lower-cased and sorted.
 */
export type Snapshot = is.TypeOf<typeof snapshotShape>;

export const snapshotShape = is.kvValue({
	up: doors,
	down: doors,
	/** Stays until the host is seen again: gossip forgets who left within a day, a restarted server at once. */
	left: doors,
	/** Known before, gone without a leave: a restarted server does not know dead members. */
	vanished: doors,
	/** Catalog and gossip have disagreed about it ever since it appeared. */
	unknown: doors,
	/** Hosts that gossip has at another address: since when the old one has been silent (wall ms). */
	moving: is.recordOf(is.time),
	/** Hosts in `consul maint`; stays until a read shows the host without it. */
	maintenance: is.listOf(is.name),
	/** Raft's peers, and former ones until they are seen alive as clients. */
	servers: is.listOf(is.name),
});

/** What a host's BMC says of its power, as one controller has read it. Times are its own seconds since boot. */
export type Power = is.TypeOf<typeof powerShape>;
const powerShape = is.object({
	/** `nothing`: it does not answer. */
	says: is.among('on', 'off', 'nothing'),
	/** Since when it has said so, without a break. */
	since: is.time,
	/** When it was last asked and said so. */
	read: is.time,
});

/** What one controller thinks of one host. Times are its own seconds since boot. */
export type Opinion = is.TypeOf<typeof opinionShape>;
const opinionShape = is.object({
	/** Since when this controller itself has the host due: the matrix wants it recovered. Null if it has not. */
	fell: is.orNull(is.number),
	/** When that outage began, which may have been before this controller knew of it, or even booted: below 0 then. */
	began: is.orNull(is.number),
	/** The same in wall ms, for people, and for this controller after a reboot. */
	fell_at: is.orNull(is.time),
	/** When all hosts were last looked at before that, wall ms. Only people are told. */
	seen_at: is.orNull(is.time),
	/** When the first outage began of those that followed each other within minutes, in seconds since boot again. */
	first: is.orNull(is.number),
	/** When it was last back: the matrix began to leave it alone. Null if it has not been. */
	back: is.orNull(is.number),
	/** Since when the verdict has been undecided; null while it is clear. The other fields are from before that. */
	unsure: is.orNull(is.number),
	/** The host is in maintenance, or left: somebody wanted its outage. */
	planned: is.boolean,
	/** Its agent answered this controller's knock, and so the matrix leaves it alone. */
	answered: is.boolean,
	/** By network that it left or lost: since when Consul has shown it alive on another one all the same. */
	lives_on: is.recordOf(is.time),
	/** What its BMC says; null where nobody asks it, or the last answer is too old. */
	power: is.orNull(powerShape),
	/** Which outage it is: by network, the catalog's index of the write that made it critical, or a mark of `outage.ts`. */
	outage: is.recordOf(is.count),
	/** Why it is not recovered, by the gate that says so. Decisions rest on the keys: the sentences are only shown. */
	held: is.recordOf(is.text),
});

/** A controller that leaves acting to others for a while. */
export type StandBack = is.TypeOf<typeof standBackShape>;
const standBackShape = is.object({
	/** Seconds since boot. */
	until: is.time,
	reason: is.text,
	/** It ends earlier if this host turns out to be notified: its POST has no known end. */
	host: is.optional(is.name),
});

/** KV `controllers/<name>`: all that a controller remembers, and all that the others know of it. */
export type View = is.TypeOf<typeof viewShape>;

export const viewShape = is.kvValue({
	/** Times of another boot mean nothing. */
	boot_id: is.name,
	/** Digest of the configuration, `mode` aside. */
	configuration: is.name,
	mode: is.among('act', 'observe'),
	/** By network: null, or why this controller cannot read it. */
	networks: is.recordOf(is.orNull(is.text)),
	/** Hosts that fell, here or for another controller, and those with an open incident. */
	hosts: is.recordOf(opinionShape),
	stands_back: is.orNull(standBackShape),
	/** By watch: what it looks at, and since when a change of that waits for its handler, or null. Also `networks/gaps.ts`. */
	watches: is.recordOf(is.object({ saw: is.count, changed: is.orNull(is.time) })),
});

/** KV `handlers/<controller>`: when its watches' handlers last ran to their end, and what they saw. */
export type HandlerRuns = is.TypeOf<typeof handlerRunsShape>;

export const handlerRunsShape = is.kvValue({
	boot_id: is.name,
	ran: is.recordOf(is.object({ at: is.time, saw: is.count })),
});

/** KV `bmcs/<controller>`: what this controller last found wrong with BMCs, by host. */
export type BmcFaults = is.TypeOf<typeof bmcFaultsShape>;

export const bmcFaultsShape = is.kvValue({ faults: is.recordOf(is.text) });

/**
 * The fault of a BMC that is another host's, whose word proves nothing. This is a value of KV's format, and never changes:
 * release 0.2.0 writes and looks for exactly these bytes. What people read of it is in `words/`.
 */
export const foreignBmc = "its BMC says off, but it is up: it is another host's BMC";

/** KV `notifiers/<controller>`: what keeps this controller from telling Masakari of a dead host. Absent if nothing does. */
export type Notifier = is.TypeOf<typeof notifierShape>;

export const notifierShape = is.kvValue({ faults: is.listOf(is.text) });

/** KV `totals`: what all controllers together have done, by its result. Only metrics are made of it. */
export type Totals = is.TypeOf<typeof totalsShape>;

export const totalsShape = is.kvValue({
	/** Attempts to tell Masakari of a dead host. */
	notifications: is.recordOf(is.count),
	recoveries: is.recordOf(is.count),
	fencing: is.recordOf(is.count),
});

/** A KV value that parsed, with the index that a `cas` of it needs. */
export interface Entry<T> {
	readonly value: T;
	readonly index: number;
	/** Session that holds the key. */
	readonly session?: string;
}

/** A KV value that is there and does not parse: reported, never acted on, never overwritten. */
export interface Unreadable {
	/** Key below the prefix, e.g. `hosts/n1`. */
	readonly key: string;
	readonly error: string;
	/** Session that holds the key: a controller's view that its controller keeps alive. */
	readonly session?: string;
	/** A later release wrote it. It is not broken, and nobody may delete it. */
	readonly isLater?: boolean;
}
