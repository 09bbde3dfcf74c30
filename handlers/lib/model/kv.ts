/**
 * The values that controllers and operators store in the hub's KV, except incidents (`incident.ts`)
 * and annotations (`annotations.ts`). Other releases read the same values, so no key can be
 * renamed. Where a key's name is unclear, its comment defines it.
 */

import { maxNameLength } from '../limits.ts';
import * as shape from '../shape.ts';

/**
 * Free text from an operator. It is printed inside other lines, so it has no control characters.
 */
const singleLineText = { ...shape.text, allOf: [shape.matching('^\\P{Cc}*$', 'text on one line')] };

/**
 * An operator's pause, maintenance or `recover`: who set it, why, when (`at`) and until when. Times
 * are wall time in ms. Without `until` it lasts until it is cleared.
 */
export type Override = shape.TypeOf<typeof overrideShape>;
const overrideShape = shape.object({
	who: shape.name,
	why: singleLineText,
	at: shape.time,
	until: shape.optional(shape.time),
});

/** KV `maintenance/<host>` and `recover/<host>`. */
export type HostOverride = shape.TypeOf<typeof hostOverrideShape>;

export const hostOverrideShape = shape.kvValue(overrideShape.properties);

/** KV `paused`: all pauses, by name. */
export type Pauses = shape.TypeOf<typeof pausesShape>;

export const pausesShape = shape.kvValue({ pauses: shape.recordOf(overrideShape) });

/**
 * By host, the address at which its agent was last up: `10.0.0.5`, or `10.0.0.5:8311` if the port
 * is not 8301. Empty if no address is known.
 */
const addressesByHost = shape.recordOf({ ...shape.string, maxLength: maxNameLength });

/**
 * KV `networks/<network>`: the last known health of all hosts on one network. Each host is in
 * exactly one of the first five maps, and may also be in the other fields. Names are lower-cased
 * and sorted.
 */
export type Snapshot = shape.TypeOf<typeof snapshotShape>;

export const snapshotShape = shape.kvValue({
	up: addressesByHost,
	down: addressesByHost,
	/**
	 * Hosts whose agent left gracefully. An entry stays until the host is seen again, because gossip
	 * forgets such a member within a day, and a restarted server at once.
	 */
	left: addressesByHost,
	/** Hosts that disappeared without leaving, as dead members do when the servers restart. */
	vanished: addressesByHost,
	/** Hosts on which catalog and gossip have disagreed ever since they appeared. */
	unknown: addressesByHost,
	/**
	 * For hosts that gossip lists at a new address: since when the old one has not answered, in wall
	 * ms.
	 */
	moving: shape.recordOf(shape.time),
	/** Hosts in `consul maint`. An entry stays until a read shows the host without it. */
	maintenance: shape.listOf(shape.name),
	/** The Raft peers, and former peers until they are seen alive as clients. */
	servers: shape.listOf(shape.name),
});

/**
 * A host's power state, as one controller has read it from the BMC. Times are seconds since that
 * controller booted.
 */
export type Power = shape.TypeOf<typeof powerShape>;
const powerShape = shape.object({
	/** The result of the reading. `nothing` means that the BMC did not answer. */
	says: shape.oneOf('on', 'off', 'nothing'),
	/** Since when every reading has had this result. */
	since: shape.time,
	/** When the last of these readings was taken: at its start in a storm, otherwise at its end. */
	read: shape.time,
});

/**
 * One controller's state of one host. `decide/host/transition.ts` computes it, and
 * `decide/host/state.ts` derives the phase from it. Times are seconds since that controller booted,
 * except `fell_at` and `seen_at`.
 */
export type HostState = shape.TypeOf<typeof hostStateShape>;
const hostStateShape = shape.object({
	/**
	 * When the grace period of the last failure started: this controller first got the verdict
	 * `recovery`, or the host then lost its last network. It is kept after the host is back from an
	 * unplanned failure. Null if no failure is recorded.
	 */
	fell: shape.orNull(shape.number),
	/**
	 * When that outage began, which the storm gate compares between hosts. It can be earlier than
	 * `fell`, and is negative if the outage began before the boot.
	 */
	began: shape.orNull(shape.number),
	/** When that outage began, in wall ms. It is shown to operators, and dates it after a reboot. */
	fell_at: shape.orNull(shape.time),
	/** When this controller last observed all hosts before the outage, in wall ms. Only shown. */
	seen_at: shape.orNull(shape.time),
	/**
	 * For a flapping host, when the first of its recent outages began. Otherwise equal to `began`.
	 */
	first: shape.orNull(shape.number),
	/**
	 * When the host last came back, that is, its verdict became `none`. The host is failed if `fell`
	 * is set and this is null or earlier.
	 */
	back: shape.orNull(shape.number),
	/**
	 * Since when the verdict has been `undecided`; null at other times. While it is set, the times
	 * above describe the last known phase.
	 */
	unsure: shape.orNull(shape.number),
	/**
	 * The outage is planned: when it began, the host was in maintenance or out of service, or an
	 * agent had left.
	 */
	planned: shape.boolean,
	/** The verdict is `none`, and an agent that Consul has lost answered this controller's probe. */
	answered: shape.boolean,
	/** For each network that the host left or lost: since when Consul has shown it up on another. */
	lives_on: shape.recordOf(shape.time),
	/** The last reading of the BMC; null if the BMC is not being read, or the reading has expired. */
	power: shape.orNull(powerShape),
	/**
	 * Identifies the outage: by network, the catalog index at which `serfHealth` became critical.
	 * Compat 0.2.0: the values 0 (regained) and 1 (undated) are marks, see `decide/host/outage.ts`.
	 */
	outage: shape.recordOf(shape.count),
	/** The closed gates, each with its message. Decisions use only the keys. */
	held: shape.recordOf(shape.text),
});

/**
 * After a failure, a controller yields: for a while it leaves recoveries to the other controllers.
 */
export type Yield = shape.TypeOf<typeof yieldShape>;
const yieldShape = shape.object({
	/** In seconds since boot. */
	until: shape.time,
	reason: shape.text,
	/**
	 * Set if the POST for this host got no answer. The yield ends early if Masakari did accept it.
	 */
	host: shape.optional(shape.name),
});

/**
 * KV `controllers/<name>`: one controller's view. It is both the controller's memory between
 * cycles, and the source from which the other controllers derive its votes.
 */
export type View = shape.TypeOf<typeof viewShape>;

export const viewShape = shape.kvValue({
	/** The kernel's boot id. Times since boot are meaningless if it has changed. */
	boot_id: shape.name,
	/** The digest of the configuration, without `mode`. */
	configuration: shape.name,
	mode: shape.oneOf('act', 'observe'),
	/** By network, why this controller cannot read it; null if it can. */
	networks: shape.recordOf(shape.orNull(shape.text)),
	/**
	 * The hosts that are not fully healthy, are failed for another controller, or have an incident.
	 */
	hosts: shape.recordOf(hostStateShape),
	/** Set while this controller yields to the others. */
	stands_back: shape.orNull(yieldShape),
	/**
	 * By Consul watch: a fingerprint of the watched data (`saw`), and since when a change of it has
	 * been waiting for the handler (`changed`, seconds since boot, or null).
	 *
	 * Compat 0.2.0: entries named `gap <network>` are observation gaps, with the start in `saw` and
	 * the end in `changed`. See `decide/gates/observation-gaps.ts`. Entries named `flaps <host>`
	 * count a host's failures. See `decide/host/flapping.ts`.
	 */
	watches: shape.recordOf(shape.object({ saw: shape.count, changed: shape.orNull(shape.time) })),
});

/**
 * KV `handlers/<controller>`: by watch, when its handler last completed (`at`, seconds since boot),
 * and the fingerprint of the data that it handled (`saw`).
 */
export type HandlerRuns = shape.TypeOf<typeof handlerRunsShape>;

export const handlerRunsShape = shape.kvValue({
	boot_id: shape.name,
	ran: shape.recordOf(shape.object({ at: shape.time, saw: shape.count })),
});

/** KV `bmcs/<controller>`: by host, the fault that this controller last found with its BMC. */
export type BmcFaults = shape.TypeOf<typeof bmcFaultsShape>;

export const bmcFaultsShape = shape.kvValue({ faults: shape.recordOf(shape.text) });

/**
 * The fault of a BMC that belongs to another host, so that its readings prove nothing.
 *
 * Compat 0.2.0: that release writes and compares exactly these bytes, so the text must not change.
 * The text that operators see is in `messages/`.
 */
export const foreignBmcFault = "its BMC says off, but it is up: it is another host's BMC";

/**
 * KV `notifiers/<controller>`: why this controller cannot notify Masakari. The key is absent while
 * it can.
 */
export type NotifyFaults = shape.TypeOf<typeof notifyFaultsShape>;

export const notifyFaultsShape = shape.kvValue({ faults: shape.listOf(shape.text) });

/** KV `totals`: counters of what all controllers have done, by result. Only metrics use them. */
export type Totals = shape.TypeOf<typeof totalsShape>;

export const totalsShape = shape.kvValue({
	/** Attempts to notify Masakari of a failed host. */
	notifications: shape.recordOf(shape.count),
	recoveries: shape.recordOf(shape.count),
	fencing: shape.recordOf(shape.count),
});

/** A parsed KV value, with the modify index that a check-and-set needs. */
export interface Entry<T> {
	readonly value: T;
	readonly index: number;
	/** The Consul session that holds the key. */
	readonly session?: string;
}

/** A KV value that does not parse. It is reported, and neither acted on nor overwritten (I8). */
export interface Unreadable {
	/** The key below the prefix, such as `hosts/n1`. */
	readonly key: string;
	readonly error: string;
	/** The session that holds the key. For a view, it shows that the controller is alive. */
	readonly session?: string;
	/** A later release wrote the value. It is not corrupt, and must not be deleted. */
	readonly isFromLaterRelease?: boolean;
}
