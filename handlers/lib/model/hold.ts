/**
 * The names of the gates, and the causes for which they hold a failed host. `decide/gates/gates.ts`
 * has their rules. Codes, kinds and keys appear in `status --json`, and cannot be renamed.
 */

import type { EpochMs, Seconds } from '../base/time.ts';
import type { Override, WrongBmcFacts } from './kv.ts';
import type { MigratingVm } from './migration.ts';

/** All gates, in the order in which they are evaluated and shown. `together` is the storm gate. */
export const gateNames = [
	'unreadable',
	'paused',
	'maintenance',
	'migration',
	'drained',
	'overdue',
	'leaving',
	'power',
	'together',
	'gap',
	'hourly-limit',
	'heartbeat',
	'quorum',
	'outvoted',
	'alive',
	'clock',
	'disks',
	'nova',
	'masakari',
	'mode',
] as const;

export type GateName = (typeof gateNames)[number];

/** A gate's name in findings, metrics and commands. */
export type GateCode = Exclude<GateName, 'gap' | 'hourly-limit'>;

/** The three gates against mass evacuations (I6) share one code. */
export const codeOfGate = <Name extends string>(gate: Name) =>
	gate === 'gap' || gate === 'hourly-limit'
		? 'together'
		: (gate as Exclude<Name, 'gap' | 'hourly-limit'>);

export const gateCodes: readonly GateCode[] = [...new Set(gateNames.map(codeOfGate))];

/** The facts of each kind of cause. `said` is always an operator's pause or maintenance. */
export interface Causes {
	/** KV holds only the message of this cause, in a view or as an incident's `doubt`. */
	stored: { text: string };
	'key-unreadable': { key: string; error: string };
	/** A later release wrote a KV value that the decision needs. */
	'key-too-new': { key: string; error: string };
	paused: { pause: string; said: Override };
	maintenance: { said: Override };
	'consul-maint': { networks: readonly string[] };
	/** Nova was moving these VMs, and their evacuation could do harm. */
	'moves-vms': { vms: readonly MigratingVm[] };
	/** An operator had disabled the host in Nova, and it had no VM, when it went down. */
	drained: unknown;
	/** The host was still down when this maintenance expired. */
	overdue: { said: Override };
	left: { networks: readonly string[] };
	/** The host's BMC is another machine's, or has reported off while the host ran. */
	'bmc-foreign': WrongBmcFacts;
	/**
	 * Other hosts failed at about the same time. `others` are the first few of them, and `power` is
	 * the last reading of the held host's BMC.
	 */
	'fell-together': { others: readonly string[]; power: 'on' | 'off' | 'nothing' | null };
	/** The other hosts of its storm are back, and its own power has returned only lately. */
	'may-be-booting': unknown;
	/** The host lost this network during or near an observation gap. */
	'fell-in-gap': { network: string };
	/** The host became unreachable during or near an observation gap on all networks. */
	'after-total-outage': unknown;
	/** The rate limit is reached. `others` were recovered within the last hour. */
	'per-hour': { others: readonly string[] };
	/** Nova has received a heartbeat since Consul reported the host down on all networks. */
	'sends-heartbeats': unknown;
	/** After the host's power-off, only `remaining` of the hub's `servers` would be up. */
	'needed-for-quorum': { network: string; remaining: number; servers: number };
	/** The host runs a Consul server, and this controller cannot count the hub's voters. */
	'quorum-unknown': { network: string };
	outvoted: { controllers: readonly string[] };
	/** The host's agent answers the probes of this other controller. */
	answers: { controller: string };
	/** This controller's clock is so many seconds ahead of Masakari's. */
	'clock-wrong': { seconds: Seconds };
	/** So many VMs would lose their local disks. */
	'local-disks': { vms: number };
	/** Cinder keeps the volumes of this backend on the host's own disks. With `isUnknown`, it has never shown where. */
	'serves-volumes': { backend: string; isUnknown?: boolean };
	/** The VMs of the host are not known. `error` is null if Nova has not been queried yet. */
	'disks-unknown': { error: string | null };
	/** Nova has answered before, and does not now. */
	'nova-away': { error: string };
	/** Nova has all healthy hosts down, as when its message bus is down. */
	'nova-has-no-host': unknown;
	/** Nova has listed the host before and now leaves it out, as when its cell is down. */
	'nova-omits-host': unknown;
	/** Nova would send VMs to these hosts, which have failed, too. */
	'nova-has-failed-hosts': { names: readonly string[] };
	/** hostmonitor cannot delete the host's queue in RabbitMQ, in which a start may wait for so many VMs. */
	'keeps-queue': { vms: number };
	/** The same, if the VMs of the host are not known. `error` is null if Nova has not been queried yet. */
	'queue-unknown': { error: string | null };
	'masakari-unreadable': { error: string };
	/** Masakari does not accept the host's name in a notification. */
	'name-refused': unknown;
	'no-segment': { name: string };
	/** `names` are hosts in Masakari that may be this host or another. */
	'name-ambiguous': { names: readonly string[] };
	'segment-disabled': { segment: string };
	/** Masakari already has our notification, and the incident has yet to record that. */
	'told-already': unknown;
	/**
	 * Masakari has a notification that none of our records accounts for. `well` says that the host is
	 * up on at least one network. That is its observed health, even if the gates are evaluated for an
	 * imagined failure (`what-if.ts`).
	 */
	'told-by-others': {
		name: string;
		uuid: string;
		generated_time: string;
		well: boolean;
		moves_no_vm?: true;
	};
	/**
	 * The host is `on_maintenance` in Masakari. `alive` says that the host, as it is really observed,
	 * needs no recovery.
	 */
	'out-of-service': {
		name: string;
		segment: string;
		alive: boolean;
		by_recovery?: true;
	};
	/** Masakari would refuse the notification as a duplicate before `until`. */
	'too-soon': { until: EpochMs };
	/** Several of Masakari's engines may retry, and these hosts have unfinished notifications. */
	'waits-for-turn': { names: readonly string[] };
	/** This controller runs with `mode: observe`. */
	observing: unknown;
}

/** Why a gate holds a host. */
export type Cause<Of extends keyof Causes = keyof Causes> = {
	[Kind in Of]: { readonly kind: Kind } & Causes[Kind];
}[Of];

/** A closed gate and its cause. */
export type Hold = Cause & { readonly gate: GateName };

/** A hold as operators see it. */
export type ShownHold = Cause & { readonly gate: GateCode };

export const shownHold = (hold: Hold): ShownHold => ({ ...hold, gate: codeOfGate(hold.gate) });

/**
 * Whether these holds would all end with `mode: act`. While hostmonitor observes, Masakari's own monitor
 * usually runs, and may report a host first.
 */
export const isOnlyObserved = (holds: readonly Hold[]): boolean =>
	holds.some(({ gate }) => gate === 'mode') &&
	holds.every(({ gate, kind }) => gate === 'mode' || kind === 'told-by-others');
