import type { Annotations } from './annotations.ts';
import type { ReachChecks, Reads, Vector } from './health.ts';
import type { Cause } from './hold.ts';
import type { ClosedIncident, HeldOutage, Incident } from './incident.ts';
import type {
	BmcFaults,
	Entry,
	HandlerRuns,
	HostOverride,
	HostState,
	Notifier,
	Override,
	Pauses,
	Snapshot,
	Totals,
	Unreadable,
	View,
} from './kv.ts';
import type { Verdict } from './matrix.ts';
import type { MasakariFacts, NotifyPermissions, VmsOnHost } from './openstack.ts';
import type { Settings } from './settings.ts';
import { timersMs } from './timers.ts';

/** Whether writing `b` over `a` would be a write for nothing. */
export const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);

/** Everything under the prefix, read at once and consistently. Maps are by lower-cased name. */
export interface Stored {
	/** `X-Consul-Index` of the read, for a blocking query. */
	readonly index: number;
	readonly snapshots: Readonly<Record<string, Entry<Snapshot>>>;
	readonly views: Readonly<Record<string, Entry<View>>>;
	readonly runs: Readonly<Record<string, Entry<HandlerRuns>>>;
	readonly bmcs: Readonly<Record<string, Entry<BmcFaults>>>;
	readonly notifiers: Readonly<Record<string, Entry<Notifier>>>;
	readonly incidents: Readonly<Record<string, Entry<Incident>>>;
	readonly history: Readonly<Record<string, Entry<ClosedIncident>>>;
	/** What else the history holds: hosts that gates held until they came back. */
	readonly held: Readonly<Record<string, Entry<HeldOutage>>>;
	readonly maintenance: Readonly<Record<string, Entry<HostOverride>>>;
	readonly recover: Readonly<Record<string, Entry<HostOverride>>>;
	readonly annotations: Annotations;
	readonly paused: Entry<Pauses> | null;
	readonly notifyPermissions: Entry<NotifyPermissions> | null;
	readonly totals: Entry<Totals> | null;
	/** When whoever acts now took the lock (wall ms), by its own word; null if nobody has it. */
	readonly lockedAt: number | null;
	readonly unreadable: readonly Unreadable[];
	/** By today's key, the key under which 0.1.0 stored a host's value. Absent if none differs. */
	readonly legacyKeys?: ReadonlyMap<string, string>;
}

/** Where the value of this key is. A value stays under the key that it was first written to. */
export const keyIn = ({ legacyKeys: earlierKeys }: Stored, key: string): string =>
	earlierKeys?.get(key) ?? key;

/**
 * What came of knocking at a host's door. `refused`: a living kernel with a dead agent. `silent` proves nothing.
 * `none`: no knock counts, since the dead host's address changed, or another has it, or too many hosts fell at once.
 */
export type ProbeResult = 'answered' | 'refused' | 'silent' | 'none';

/** Everything that one decision is made of: nothing else may influence it. */
export interface World {
	readonly settings: Settings;
	/** Digest of the configuration, `mode` aside. */
	readonly digest: string;
	/** This controller: the hub agent's node name, lower-cased. */
	readonly self: string;
	readonly bootId: string;
	/** Seconds since boot when the networks' reads began: nothing they say is older. */
	readonly readAt: number;
	/** Seconds since boot when they were complete. */
	readonly uptime: number;
	/** Seconds since boot when the last knock was over: a process may have been stopped meanwhile. */
	readonly endedAt: number;
	/** When this controller's check last saw all hosts, wall ms. Only people are told. */
	readonly observedAt: number | null;
	/** Wall time, ms since the epoch: only for what operators, Masakari or other controllers stamped. */
	readonly now: number;
	readonly stored: Stored;
	readonly reads: Reads;
	/** By network, the snapshot as it stands after these reads. */
	readonly snapshots: Readonly<Record<string, Snapshot>>;
	/** By network and host; absent where nobody knocked. */
	readonly probes: Readonly<Record<string, ReadonlyMap<string, ProbeResult>>>;
	/** By the network on which hosts said it; absent where nobody was asked, null if it cannot be read. */
	readonly reachChecks: Readonly<Record<string, ReachChecks | null>>;
	/** Null where Masakari was not asked. */
	readonly masakari: MasakariFacts | null;
	/** By dead host. Nova is asked only with `vm_disks: ask`. */
	readonly vms?: ReadonlyMap<string, VmsOnHost>;
}

/** The world, and what this controller thinks of every host that fell. */
export type PlanContext = World & { readonly states: ReadonlyMap<string, HostState> };

/** One host over all networks, as this controller sees it now. */
export interface HostFacts {
	/** Lower-cased. */
	readonly host: string;
	/** As the hub's cluster spells it, or whoever else knows it. */
	readonly name: string;
	readonly vector: Vector;
	readonly verdict: Verdict;
	/** Networks on which it is up although Consul has lost its agent: by a knock, or by its own word. */
	readonly agentless: readonly string[];
	/** Its open incident. */
	readonly incident: Incident | undefined;
	/** What this controller thought of it at the last look. */
	readonly last: HostState | undefined;
	/** Networks that it left. */
	readonly left: readonly string[];
	/** Who has it in maintenance, and why; null where nobody does. */
	readonly maintenance: Cause<'maintenance' | 'consul-maint'> | null;
}

/** Who begins an attempt or a round of fencing, and when. */
export interface AttemptStart {
	readonly controller: string;
	/** Wall ms. */
	readonly now: number;
	readonly generatedTime: string;
}

/** A wall time from KV, or 0 if it is far ahead: its clock has been set back since, and nobody waits for it. */
export const unlessFarAhead = (at: number, now: number): number =>
	at - now > timersMs.maxFutureTime ? 0 : at;

/** Whether an override is still in force. Clocks may differ by 10 s, so it ends late rather than early. */
export function isInForce({ until }: Override, now: number): boolean {
	return until === undefined || now - timersMs.clockSkew < until;
}

/** Whether our clock is near enough to another, which tells whole seconds. Null: nothing tells it, and it counts as near. */
export function isClockOffsetAllowed(offsetMs: number | null): boolean {
	return (
		offsetMs === null ||
		(offsetMs >= -timersMs.maxClockBehind && offsetMs <= timersMs.maxClockAhead)
	);
}

/** Whether this controller's clock agrees with Masakari's. */
export function isClockInSync(masakari: MasakariFacts | null): boolean {
	return masakari?.ok === true && isClockOffsetAllowed(masakari.offsetMs);
}

/** This controller's wall clock (ms), or Masakari's where that shows that ours is wrong. */
export function wallTime(now: number, masakari: MasakariFacts | null): number {
	if (!masakari?.ok || isClockInSync(masakari)) return now;
	return now - (masakari.offsetMs ?? 0);
}
