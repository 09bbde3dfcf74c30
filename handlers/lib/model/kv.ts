/**
 * The values that controllers and operators store in the hub's KV, except views (`view.ts`),
 * incidents (`incident.ts`) and annotations (`annotations.ts`). A value that has its shape here is
 * stored as it is, so its keys cannot be renamed.
 */

import { maxNameLength } from '../base/limits.ts';
import * as shape from '../base/shape.ts';
import type { EpochMs } from '../base/time.ts';

/**
 * Free text from an operator. It is printed inside other lines, so it has no control characters.
 */
const singleLineText = { ...shape.text, allOf: [shape.matching('^\\P{Cc}*$', 'text on one line')] };

/**
 * An operator's pause, maintenance or `recover`: who set it, why, when (`at`) and until when.
 * Without `until` it lasts until it is cleared.
 */
export type Override = shape.TypeOf<typeof overrideShape>;
const overrideShape = shape.object({
	who: shape.name,
	why: singleLineText,
	at: shape.epochMs,
	until: shape.optional(shape.epochMs),
});

/** KV `maintenance/<host>` and `recover/<host>`. */
export type HostOverride = shape.TypeOf<typeof hostOverrideShape>;

export const hostOverrideShape = shape.kvValue({
	...overrideShape.properties,
	/** Of a maintenance: those that other operators have set for the same host, and that end no later. */
	others: shape.optional(shape.listOf(overrideShape)),
	/** Of a `recover --power-off`. `outages` identifies the outage that it is for, as in an incident. */
	power_off: shape.optional(shape.object({ outages: shape.recordOf(shape.count) })),
	/** Of a `recover` that must erase no local disk. */
	keeps_disks: shape.optional(shape.boolean),
});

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
	/** Those of `vanished` that were `down` when they disappeared. */
	vanished_down: shape.optional(shape.listOf(shape.name)),
	/** Hosts on which catalog and gossip have disagreed ever since they appeared. */
	unknown: addressesByHost,
	/** For hosts that gossip lists at a new address: since when the old one has not answered. */
	moving: shape.recordOf(shape.epochMs),
	/** Hosts in `consul maint`. An entry stays until a read shows the host without it. */
	maintenance: shape.listOf(shape.name),
	/** The Raft peers, and former peers until they are seen alive as clients. */
	servers: shape.listOf(shape.name),
});

/**
 * KV `handlers/<controller>`: by watch, when its handler last completed (`at`), and the fingerprint
 * of the data that it handled (`saw`).
 */
export type HandlerRuns = shape.TypeOf<typeof handlerRunsShape>;

export const handlerRunsShape = shape.kvValue({
	boot_id: shape.name,
	ran: shape.recordOf(shape.object({ at: shape.uptimeSeconds, saw: shape.count })),
});

/** By host, the fault that one controller last found with its BMC. */
export interface BmcFaults {
	readonly faults: Readonly<Record<string, BmcFault>>;
}

export type BmcFault = (WrongBmc | UnusableBmc) & {
	/** Identifies the devices that the host's entry in the fencing file named at that time. */
	readonly entry?: string | undefined;
};

/** A BMC whose answers are known to be false for its host. */
export type WrongBmc = (
	| /** It has the identity of `owner`, which is another host or `unknownMachine`. */
	{ readonly kind: 'foreign'; readonly owner: string }
	/** It has said "off" while the host ran. `isOwn`: it has that host's identity, so the entry is right. */
	| { readonly kind: 'false-off'; readonly isOwn?: true | undefined }
) & {
	/** The BMC no longer answers this controller, which therefore cannot see the fault end. */
	readonly isUnanswered?: true | undefined;
};

/** What holds and findings say of a wrong BMC. Without either fact, it has said "off", and has no known owner. */
export interface WrongBmcFacts {
	readonly owner?: string | undefined;
	readonly isOwn?: true | undefined;
}

export const wrongBmcFacts = (wrong: WrongBmc): WrongBmcFacts =>
	wrong.kind === 'foreign' ? { owner: wrong.owner } : { ...(wrong.isOwn && { isOwn: true }) };

/** A BMC that does not answer, or for which something else would prevent a power-off. */
export interface UnusableBmc {
	readonly kind: 'unusable';
	readonly error: string;
	/** When it first failed to answer although its host was up. It has not said "on" since. */
	readonly silentSince?: EpochMs | undefined;
	/** That was still so `timers.maxBmcSilence` later. */
	readonly isLongSilent?: true | undefined;
}

/** Why a BMC's "off" confirms nothing. `decide/host/bmc-trust.ts` has the rules. */
export type BmcDistrust = WrongBmc | { readonly kind: 'long-silent' };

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
	/** The Consul session that has locked the key. */
	readonly session?: string;
}

/** A KV value that does not parse. It is reported, and neither acted on nor overwritten (I8). */
export interface Unreadable {
	/** The key below the prefix, such as `hosts/n1`. */
	readonly key: string;
	readonly error: string;
	readonly role: KeyRole;
	/** The session that has locked the key. For a view, it shows that the controller is alive. */
	readonly session?: string;
	/** A later release wrote the value. It is not corrupt, and must not be deleted. */
	readonly isFromLaterRelease?: boolean;
}

/** What a KV value is for, as far as a decision depends on it. */
export type KeyRole =
	| { readonly kind: 'pauses' | 'view' | 'other' }
	/** `network` is in lower case. */
	| { readonly kind: 'snapshot'; readonly network: string }
	| { readonly kind: 'ledger'; readonly controller: string }
	/** The host's incident, maintenance or `recover`. */
	| { readonly kind: 'host'; readonly host: string };
