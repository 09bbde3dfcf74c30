/**
 * The input of a decision. `World` is everything that one cycle has observed, and `HostFacts` is
 * its evaluation for one host. The functions at the end interpret the wall times in that input,
 * which come from clocks that can differ or be set back.
 *
 * The invariants (I1, I2, …), which comments cite, are listed in `docs/development/invariants.md`.
 */

import type { EpochMs, UptimeSeconds } from '../base/time.ts';
import type { Annotations, Heartbeats } from './annotations.ts';
import type { NetworkReadings, ReachChecks, Vector } from './health.ts';
import type { HeldOutage, HistoryIndex } from './history.ts';
import type { Cause } from './hold.ts';
import type { ClosedIncident, Incident } from './incident.ts';
import type {
	BmcFaults,
	Entry,
	HandlerRuns,
	HostOverride,
	NotifyFaults,
	Override,
	Pauses,
	Snapshot,
	Totals,
	Unreadable,
} from './kv.ts';
import type { Ledger, LedgerIndex } from './ledger.ts';
import type { Verdict } from './matrix.ts';
import type { MigratingVm } from './migration.ts';
import type { ComputeServices, MasakariFacts, NotifyPermissions, VmsOnHost } from './openstack.ts';
import type { Settings } from './settings.ts';
import type { SharedFacts } from './shared-facts.ts';
import { addressIn, emptySnapshot, snapshotLists } from './snapshot.ts';
import { noStormHoldEnds, type StormHoldEnds } from './storm-hold-end.ts';
import { timersMs } from './timers.ts';
import type { HostState, View } from './view.ts';

/**
 * Whether two values serialise to the same JSON, so that replacing one in KV would be needless. It
 * is not for views, whose Maps JSON does not show.
 */
export const isSameJson = (a: unknown, b: unknown): boolean =>
	JSON.stringify(a) === JSON.stringify(b);

/** Everything under our KV prefix, from one consistent read. Maps are keyed by lower-cased name. */
export interface Stored {
	/** The `X-Consul-Index` of the read, for a blocking query. */
	readonly index: number;
	readonly snapshots: Readonly<Record<string, Entry<Snapshot>>>;
	readonly views: Readonly<Record<string, Entry<View>>>;
	/** By controller, the last runs of its watch handlers. */
	readonly runs: Readonly<Record<string, Entry<HandlerRuns>>>;
	/** By controller, the faults that it found with BMCs. */
	readonly bmcs: Readonly<Record<string, Entry<BmcFaults>>>;
	/** By controller, why it cannot notify Masakari. Absent for one that can. */
	readonly notifyFaults: Readonly<Record<string, Entry<NotifyFaults>>>;
	readonly incidents: Readonly<Record<string, Entry<Incident>>>;
	readonly history: Readonly<Record<string, Entry<ClosedIncident>>>;
	/** The same records, so that a question about one host does not search all of them. */
	readonly historyByHost: HistoryIndex;
	/** The other kind of history record: outages in which gates held the host until it came back. */
	readonly heldOutages: Readonly<Record<string, Entry<HeldOutage>>>;
	readonly maintenance: Readonly<Record<string, Entry<HostOverride>>>;
	readonly recover: Readonly<Record<string, Entry<HostOverride>>>;
	readonly annotations: Annotations;
	readonly paused: Entry<Pauses> | null;
	readonly notifyPermissions: Entry<NotifyPermissions> | null;
	readonly totals: Entry<Totals> | null;
	/** When the lock was taken, by the clock of the controller that took it; null if it is free. */
	readonly lockedAt: EpochMs | null;
	/** The locked keys of the processes that wait for a slow OpenStack. Absent if there are none. */
	readonly patientLocks?: readonly string[];
	readonly unreadable: readonly Unreadable[];
	/** Only for `actualKey` in `schema/kv/stored-keys.ts`. */
	readonly legacyKeys?: ReadonlyMap<string, string>;
}

/**
 * The result of a TCP probe of a host's agent.
 *
 * - `answered`: the agent is alive.
 * - `refused`: the kernel is alive, and the agent is not.
 * - `accepted`: something accepted the connection, and no agent served it. That may be the kernel
 *   of a host that hangs, or a proxy in front of a dead one.
 * - `silent`: there was no answer, which alone proves nothing.
 * - `unsent`: no valid probe was possible. The host's address has changed or belongs to another
 *   member, or this controller cannot open a connection.
 * - `skipped`: more hosts have failed than one observation probes.
 */
export type ProbeResult = 'answered' | 'refused' | 'accepted' | 'silent' | 'unsent' | 'skipped';

/** Whether a probe was due, and none was sent. */
export const isUnprobed = (probe: ProbeResult | undefined): boolean =>
	probe === 'unsent' || probe === 'skipped';

/** Whether a probe was sent, and neither the host's agent nor a refusal answered it. */
export const isUnanswered = (probe: ProbeResult | undefined): boolean =>
	probe === 'silent' || probe === 'accepted';

export interface Period {
	readonly began: UptimeSeconds;
	readonly ended: UptimeSeconds;
}

/**
 * A period in which this controller could not read the hub, the Consul cluster with our KV. It ends
 * with the latest failed read, so the hub may still be down. `isStored` is set once the
 * controller's view in KV has recorded it. `hasKeptView` is set if that view had outlasted the period. A
 * hub that runs without this controller ends its session, which deletes the view.
 */
export type HubOutage = Period & { readonly isStored?: true; readonly hasKeptView?: true };

/** Everything that one decision depends on. Nothing else may influence it (I3). */
export interface World {
	readonly settings: Settings;
	/** The digest of the configuration, without `mode`. */
	readonly digest: string;
	/** This controller's name: the lower-cased node name of its agent on the hub. */
	readonly self: string;
	readonly bootId: string;
	/** When the reads of the networks began. No reading is older. */
	readonly readsBeganAt: UptimeSeconds;
	/** When those reads were complete. Decisions use it as the current time. */
	readonly uptime: UptimeSeconds;
	/** When the last probe ended. That is much later than `uptime` if the process was suspended. */
	readonly probesEndedAt: UptimeSeconds;
	/**
	 * When this controller's check last observed all hosts before this cycle. It is only shown to
	 * operators.
	 */
	readonly previousObservationAt: EpochMs | null;
	/**
	 * The current time, which is Masakari's if our clock is known to be wrong. It is only for
	 * timestamps that are shared with operators, Masakari or other controllers.
	 */
	readonly now: EpochMs;
	readonly stored: Stored;
	readonly reads: NetworkReadings;
	/** The snapshot of each network, updated with these reads. */
	readonly snapshots: Readonly<Record<string, Snapshot>>;
	/** The probe results by network and host. A host that was not probed is absent. */
	readonly probes: Readonly<Record<string, ReadonlyMap<string, ProbeResult>>>;
	/**
	 * The reach checks, by the network from whose catalog they were read. Absent if none were needed
	 * there, and null if the read failed.
	 */
	readonly reachChecks: Readonly<Record<string, ReachChecks | null>>;
	/** The reach checks of all hosts on the hub. They are read only while a network is unreadable. */
	readonly allReachChecks?: ReachChecks | null;
	/** Null if Masakari was not read in this cycle. */
	readonly masakari: MasakariFacts | null;
	/** The VMs of each failed host. They are read only with `vm_disks: ask`, or without a login in RabbitMQ. */
	readonly vms?: ReadonlyMap<string, VmsOnHost>;
	/** By host, its VMs that are in a harmful step of a migration. Read only for the last check before a request. */
	readonly migratingVms?: ReadonlyMap<string, readonly MigratingVm[]>;
	/** Only `observeWithMasakari` reads this. It tells which hosts are protected, and no decision uses it. */
	readonly readiness?: Readiness;
	/** Null if no decision needs them, or Nova is not used. */
	readonly services: ComputeServices | null;
	/** Masakari and Nova took so long that this run may be unable to recover a host. */
	readonly isOpenStackSlow?: boolean;
	/** The heartbeats of the hosts that are tracked, including what `services` shows. */
	readonly heartbeats: ReadonlyMap<string, Heartbeats>;
	/** The last period in which this controller could not read the hub, unless its view has it. */
	readonly hubOutage: Period | null;
}

/** What this controller's own files show about hosts that have not failed. */
export interface Readiness {
	/** The hosts that have no entry in the fencing file. */
	readonly hostsWithoutBmc: ReadonlySet<string>;
	/** By host, why its entry in that file allows only readings. */
	readonly powerOffObstacles?: ReadonlyMap<string, string>;
	/** The VMs that have a disk which is no volume. */
	readonly ownDisks: ForecastCounts;
	/** The VMs that are not `ACTIVE`. Absent if no gate depends on them. */
	readonly inactiveVms?: ForecastCounts;
}

/**
 * By a host's name in Nova, how many VMs of some kind it has, according to the capacity forecast. A host
 * without such a VM is absent. `error` says why there is no count.
 */
type ForecastCounts =
	| { readonly ok: true; readonly byName: Readonly<Record<string, number>> }
	| { readonly ok: false; readonly error: string };

/** The world, plus what the decisions about all its hosts have in common. */
export interface SharedWorld extends World {
	readonly shared: SharedFacts;
}

/**
 * A `SharedWorld`, plus the hosts' states and the ledger of outages that this controller has just
 * computed from it.
 */
export interface PlanContext extends SharedWorld {
	readonly states: ReadonlyMap<string, HostState>;
	readonly ledger: Ledger;
	readonly ledgerIndex: LedgerIndex;
	/** Some entries of the ledger do not fit into KV, so their dates are lost after this cycle. */
	readonly isLedgerFull: boolean;
	readonly stormHoldEnds: StormHoldEnds;
}

/** Returns a context for a question about one host, in which no other host has failed. */
export const withoutFailures = (world: SharedWorld): PlanContext => ({
	...world,
	states: new Map(),
	ledger: new Map(),
	ledgerIndex: new Map(),
	isLedgerFull: false,
	stormHoldEnds: noStormHoldEnds,
});

/** One host across all networks, as this controller evaluates it now. */
export interface HostFacts {
	/** The lower-cased name, which identifies the host. */
	readonly host: string;
	/** The name in its original case, preferably as the hub's cluster spells it. */
	readonly name: string;
	readonly vector: Vector;
	/** The matrix's verdict, unless `recover` or our own power-off overrides it: see `evaluateHost`. */
	readonly verdict: Verdict;
	/** The networks where Consul has lost its agent, but a probe or a reach check shows it up. */
	readonly upDespiteConsul: readonly string[];
	/** The networks on which its kernel refuses the probes, while nothing else runs on it. */
	readonly onlyKernelOn: readonly string[];
	readonly incident: Incident | undefined;
	/** This controller's state of the host from the previous cycle. */
	readonly last: HostState | undefined;
	/** The networks that its agents left gracefully. */
	readonly left: readonly string[];
	/** The host's maintenance, with its origin and reason; null if it has none. */
	readonly maintenance: Cause<'maintenance' | 'consul-maint'> | null;
}

/** Which controller begins a notification attempt or a fencing round, and when. */
export interface AttemptStart {
	readonly controller: string;
	readonly now: EpochMs;
	readonly generatedTime: string;
}

/**
 * Returns a wall time from KV, or 0 if it is far in the future. Such a time was written before a
 * clock was set back, and must not be waited for.
 */
export const zeroIfFarAhead = (at: EpochMs, now: EpochMs): EpochMs =>
	at - now > timersMs.maxFutureTime ? 0 : at;

/** Whether an override is still in force. It ends late by the allowed clock skew, never early. */
export function isInForce({ until }: Override, now: EpochMs): boolean {
	return until === undefined || now - timersMs.clockSkew < until;
}

export type MissingReserves = Annotations['no-spare'][string]['value'];

/** Returns what the check `masakari` has last found. */
export const storedMissingReserves = ({ annotations }: Stored): MissingReserves =>
	annotations['no-spare']['masakari']?.value ?? { version: 1, segments: [] };

/**
 * Whether Nova has ever listed its services to a controller. The first such answer stores the record of
 * heartbeats, and a controller that has had an answer stores it again after a loss of KV.
 */
export const hasNovaEverAnswered = ({ annotations }: Stored): boolean =>
	Object.keys(annotations.heartbeats).length > 0;

export const pausesInForce = ({ stored, now }: Pick<World, 'stored' | 'now'>): Override[] =>
	Object.values(stored.paused?.value.pauses ?? {}).filter((pause) => isInForce(pause, now));

/**
 * Whether our clock is close enough to another, which has a resolution of whole seconds. An unknown
 * offset (null) is allowed.
 */
export function isClockOffsetAllowed(offsetMs: number | null): boolean {
	return (
		offsetMs === null ||
		(offsetMs >= -timersMs.maxClockBehind && offsetMs <= timersMs.maxClockAhead)
	);
}

/** Whether Masakari was read, and this controller's clock agrees with Masakari's. */
export function isClockInSync(masakari: MasakariFacts | null): boolean {
	return masakari?.ok === true && isClockOffsetAllowed(masakari.offsetMs);
}

/** Returns this controller's wall time, or Masakari's if ours is known to be wrong. */
export function correctedWallTime(now: EpochMs, masakari: MasakariFacts | null): EpochMs {
	if (!masakari?.ok || isClockInSync(masakari)) return now;
	return now - (masakari.offsetMs ?? 0);
}

/**
 * Like `correctedWallTime`, but it also works in a cycle that has not read Masakari. Masakari's
 * time then follows from our uptime, and from the stored time of our boot by Masakari's clock. That
 * replaces our wall time if the two differ by more than the allowed skew (I18).
 */
export function trustedWallTime(
	now: EpochMs,
	{
		masakari,
		stored,
		self,
		bootId,
		uptime,
	}: Pick<World, 'masakari' | 'stored' | 'self' | 'bootId' | 'uptime'>,
): EpochMs {
	const known = stored.annotations.clock[self]?.value;
	if (masakari?.ok || known?.boot_id !== bootId) return correctedWallTime(now, masakari);
	const expected = Math.round(known.booted_at + uptime * 1000);
	// A restarted container keeps its host's boot id, but its uptime starts again at 0.
	const hasJumped = Math.abs(now - expected) > timersMs.clockSkew && uptime >= known.uptime;
	return hasJumped ? expected : now;
}

/** Returns all hosts of which KV has anything. */
export function hostsInKv(stored: Stored): ReadonlySet<string> {
	const { snapshots, incidents, views, maintenance, recover } = stored;
	const inSnapshots = Object.values(snapshots).flatMap(({ value }) => [
		...snapshotLists.flatMap((state) => Object.keys(value[state])),
		...value.maintenance,
	]);
	const inViews = Object.values(views).flatMap(({ value }) => [...value.hosts.keys()]);
	const withOwnKey = [incidents, maintenance, recover].flatMap((byHost) => Object.keys(byHost));
	return new Set([...inSnapshots, ...inViews, ...withOwnKey]);
}

/** Returns the networks on which the host is not known to be up. It is fit for VMs only without any. */
export const missingNetworksOf = ({ host, vector }: HostFacts, { snapshots }: World): string[] =>
	Object.keys(vector).filter(
		// `forget --network` removes a host from that network's snapshot.
		(network) =>
			vector[network] !== 'up' &&
			addressIn(snapshots[network] ?? emptySnapshot, host) !== undefined,
	);

/** Returns the hosts that are in a maintenance of hostmonitor's, or in `consul maint`. */
export const hostsInMaintenance = ({ stored, snapshots, now }: World): Set<string> =>
	new Set([
		...Object.entries(stored.maintenance).flatMap(([host, { value }]) =>
			isInForce(value, now) ? host : [],
		),
		...Object.values(snapshots).flatMap(({ maintenance }) => maintenance),
	]);
