import { maxName } from '../limits.ts';
import * as shape from '../shape.ts';

/** A text that a person wrote, and others read in the middle of a line. */
const line = { ...shape.text, allOf: [shape.matching('^\\P{Cc}*$', 'text on one line')] };

/** What an operator said, and until when (ms since the epoch); without an end it holds until taken back. */
export type Override = shape.TypeOf<typeof overrideShape>;
const overrideShape = shape.object({
	who: shape.name,
	why: line,
	at: shape.time,
	until: shape.optional(shape.time),
});

/** KV `maintenance/<host>` and `recover/<host>`. */
export type HostOverride = shape.TypeOf<typeof hostOverrideShape>;

export const hostOverrideShape = shape.kvValue(overrideShape.properties);

/** KV `paused`: all pauses by name. */
export type Pauses = shape.TypeOf<typeof pausesShape>;

export const pausesShape = shape.kvValue({ pauses: shape.recordOf(overrideShape) });

/** By host, where its agent was last up: `10.0.0.5`, or `10.0.0.5:8311` where the port is not 8301. */
const doors = shape.recordOf({ ...shape.string, maxLength: maxName });

/**
 * KV `networks/<network>`: what one network said. A host is in one of the first five, `maintenance` and
 * `servers` are beside them. All names are lower-cased and sorted.
 */
export type Snapshot = shape.TypeOf<typeof snapshotShape>;

export const snapshotShape = shape.kvValue({
	up: doors,
	down: doors,
	/** Stays until the host is seen again: gossip forgets who left within a day, a restarted server at once. */
	left: doors,
	/** Known before, gone without a leave: a restarted server does not know dead members. */
	vanished: doors,
	/** Catalog and gossip have disagreed about it ever since it appeared. */
	unknown: doors,
	/** Hosts that gossip has at another address: since when the old one has been silent (wall ms). */
	moving: shape.recordOf(shape.time),
	/** Hosts in `consul maint`; stays until a read shows the host without it. */
	maintenance: shape.listOf(shape.name),
	/** Raft's peers, and former ones until they are seen alive as clients. */
	servers: shape.listOf(shape.name),
});

/** What a host's BMC says of its power, as one controller has read it. Times are its own seconds since boot. */
export type Power = shape.TypeOf<typeof powerShape>;
const powerShape = shape.object({
	/** `nothing`: it does not answer. */
	says: shape.oneOf('on', 'off', 'nothing'),
	/** Since when it has said so, without a break. */
	since: shape.time,
	/** When it was last asked and said so. */
	read: shape.time,
});

/** What one controller thinks of one host. Times are its own seconds since boot. */
export type HostState = shape.TypeOf<typeof hostStateShape>;
const hostStateShape = shape.object({
	/** Since when this controller itself has the host due: the matrix wants it recovered. Null if it has not. */
	fell: shape.orNull(shape.number),
	/** When that outage began, which may have been before this controller knew of it, or even booted: below 0 then. */
	began: shape.orNull(shape.number),
	/** The same in wall ms, for people, and for this controller after a reboot. */
	fell_at: shape.orNull(shape.time),
	/** When all hosts were last looked at before that, wall ms. Only people are told. */
	seen_at: shape.orNull(shape.time),
	/** When the first outage began of those that followed each other within minutes, in seconds since boot again. */
	first: shape.orNull(shape.number),
	/** When it was last back: the matrix began to leave it alone. Null if it has not been. */
	back: shape.orNull(shape.number),
	/** Since when the verdict has been undecided; null while it is clear. The other fields are from before that. */
	unsure: shape.orNull(shape.number),
	/** The host is in maintenance, or left: somebody wanted its outage. */
	planned: shape.boolean,
	/** Its agent answered this controller's knock, and so the matrix leaves it alone. */
	answered: shape.boolean,
	/** By network that it left or lost: since when Consul has shown it alive on another one all the same. */
	lives_on: shape.recordOf(shape.time),
	/** What its BMC says; null where nobody asks it, or the last answer is too old. */
	power: shape.orNull(powerShape),
	/** Which outage it is: by network, the catalog's index of the write that made it critical, or a mark of `outage.ts`. */
	outage: shape.recordOf(shape.count),
	/** Why it is not recovered, by the gate that says so. Decisions rest on the keys: the sentences are only shown. */
	held: shape.recordOf(shape.text),
});

/** A controller that leaves acting to others for a while. */
export type Yield = shape.TypeOf<typeof yieldShape>;
const yieldShape = shape.object({
	/** Seconds since boot. */
	until: shape.time,
	reason: shape.text,
	/** It ends earlier if this host turns out to be notified: its POST has no known end. */
	host: shape.optional(shape.name),
});

/** KV `controllers/<name>`: all that a controller remembers, and all that the others know of it. */
export type View = shape.TypeOf<typeof viewShape>;

export const viewShape = shape.kvValue({
	/** Times of another boot mean nothing. */
	boot_id: shape.name,
	/** Digest of the configuration, `mode` aside. */
	configuration: shape.name,
	mode: shape.oneOf('act', 'observe'),
	/** By network: null, or why this controller cannot read it. */
	networks: shape.recordOf(shape.orNull(shape.text)),
	/** Hosts that fell, here or for another controller, and those with an open incident. */
	hosts: shape.recordOf(hostStateShape),
	stands_back: shape.orNull(yieldShape),
	/** By watch: what it looks at, and since when a change of that waits for its handler, or null. Also `networks/gaps.ts`. */
	watches: shape.recordOf(shape.object({ saw: shape.count, changed: shape.orNull(shape.time) })),
});

/** KV `handlers/<controller>`: when its watches' handlers last ran to their end, and what they saw. */
export type HandlerRuns = shape.TypeOf<typeof handlerRunsShape>;

export const handlerRunsShape = shape.kvValue({
	boot_id: shape.name,
	ran: shape.recordOf(shape.object({ at: shape.time, saw: shape.count })),
});

/** KV `bmcs/<controller>`: what this controller last found wrong with BMCs, by host. */
export type BmcFaults = shape.TypeOf<typeof bmcFaultsShape>;

export const bmcFaultsShape = shape.kvValue({ faults: shape.recordOf(shape.text) });

/**
 * The fault of a BMC that is another host's, whose word proves nothing. This is a value of KV's format, and never changes:
 * release 0.2.0 writes and looks for exactly these bytes. What people read of it is in `words/`.
 */
export const foreignBmc = "its BMC says off, but it is up: it is another host's BMC";

/** KV `notifiers/<controller>`: what keeps this controller from telling Masakari of a dead host. Absent if nothing does. */
export type Notifier = shape.TypeOf<typeof notifierShape>;

export const notifierShape = shape.kvValue({ faults: shape.listOf(shape.text) });

/** KV `totals`: what all controllers together have done, by its result. Only metrics are made of it. */
export type Totals = shape.TypeOf<typeof totalsShape>;

export const totalsShape = shape.kvValue({
	/** Attempts to tell Masakari of a dead host. */
	notifications: shape.recordOf(shape.count),
	recoveries: shape.recordOf(shape.count),
	fencing: shape.recordOf(shape.count),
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
