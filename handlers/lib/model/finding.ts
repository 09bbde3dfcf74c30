/** What people should know, as facts with names. `status --json` shows them to other tools, so codes and keys stay. */

import type { Shortage } from '../capacity/forecast.ts';
import type { AddressChange, Vector } from './health.ts';
import type { GateName, Hold } from './hold.ts';
import type { Attempt, Fencing, NotificationStatus, VmCount } from './incident.ts';
import type { Override } from './kv.ts';
import type { Refusal } from './openstack.ts';

/** A finding about one host has its `name`, as Consul or Masakari spells it. No other fact is called so. */
type OfHost<More = unknown> = { name: string } & More;
type Nothing = Record<never, never>;

/**
 * A host that gates hold, or would hold if it were `dead`. `only` has its ill networks, if others are up. `gone`: no
 * network has it up or down, so it can be forgotten.
 */
export type Held = OfHost<{
	holds: readonly Hold[];
	dead: boolean;
	only?: Vector;
	gone?: true;
	/** Somebody answers at its address: that may be the same machine. */
	answers?: true;
}>;

/** A host that Masakari was told of. */
export type Reported = OfHost<{
	uuid: string | null;
	status: NotificationStatus | 'accepted';
	vms: VmCount | null;
	/** The host lives again. Only a recovery that needs a person says so. */
	back?: true;
}>;

/** How far an incident has come that Masakari has not taken. */
export type Progress =
	| { kind: 'attempt'; number: number; outcome: Attempt['outcome'] | 'open'; error: string | null }
	| (Pick<Fencing, 'mode' | 'offs' | 'readings'> & {
			kind: 'fencing';
			proven: boolean;
			error: string | null;
			/** Why Nova does not have the host down. */
			nova: string | null;
	  });

/** By code, the facts of hosts that are dead or ill. `ill` has the networks on which a host is not up. */
export interface HostFindingFacts extends Record<`held-by-${GateName}`, Held> {
	'maintenance-ends': OfHost<{ until: number }>;
	'pause-ends': OfHost<{ until: number }>;
	'to-be-reported': OfHost<{ ill: Vector }>;
	/** `silent`: neither the host nor its BMC answers. */
	'not-reported-yet': Omit<Held, 'dead'> & { progress: Progress; silent?: true };
	'host-lost': OfHost<{ ill: Vector; gone: boolean }>;
	'address-taken': OfHost<{ network: string; address: string; gone: boolean }>;
	'address-changed': OfHost<AddressChange>;
	'host-undecided': OfHost<{ ill: Vector }>;
	'host-dead': OfHost;
	/** `lives`: a network has it up. */
	'died-again': OfHost<{ uuid: string | null; key: string; lives?: true }>;
	'storm-limit': { hold: Hold };
	'host-reported': Reported;
	'recovery-failed': Reported;
	'recovery-stalled': Reported;
	'vms-run-twice': OfHost;
	'coming-back': Reported | OfHost;
	'vms-stopped': OfHost<{ forced_down: boolean }>;
	'agent-dead': OfHost<{ networks: readonly string[]; late: boolean }>;
	'host-unseen': OfHost<{ networks: readonly string[] }>;
	'left-alone': OfHost<{ ill: Vector }>;
	'never-recovered': OfHost;
	'twin-nodes': { network: string; nodes: readonly string[] };
	'bmc-foreign': OfHost;
	'bmc-unreadable': OfHost<{ error: string }>;
	/** `near` are the hosts that its name may mean. */
	'bmc-without-host': OfHost<{ near: readonly string[] }>;
	'bmcs-left': { left: number; total: number };
}

/** The same of controllers, their agents and KV. Without a `controller`, this one is meant. */
export interface ControllerFindingFacts {
	'no-controller-works': Nothing;
	'controller-silent': { controller: string };
	'controller-cannot-notify': { controller: string; error: string };
	'stands-back': { controller?: string; error: string };
	'configuration-differs': { controller: string };
	'hub-silent': Nothing;
	'hub-unreadable': { error: string };
	'network-unreadable': { controller?: string; network: string; error: string };
	'networks-lost': { networks: readonly string[] };
	'key-unreadable': { prefix: string; key: string; error: string };
	'key-too-new': { key: string; error: string };
	'lock-stuck': { key: string };
	paused: { pause: string; said: Override };
	'recover-ignored': OfHost<{ key: string }>;
	'watch-dead': { watch: string };
	'step-failed': { error: string };
	'check-failed': { check: string };
	'check-late': { check: string };
	'no-metrics': { error: string };
	'ca-ends': { network: string; days: number };
	'certificate-ends': { network: string; days: number };
	'certificate-unreadable': { network: string; error: string };
	'no-tls': Nothing;
	'agent-port-open': { network: string };
	'consul-vulnerable': { network: string; version: string };
	/** By network, the name of this controller's agent. */
	'agent-names-differ': { agents: Readonly<Record<string, string>> };
	'datacenter-shared': { datacenter: string; networks: readonly string[] };
	'keys-unknown': { keys: readonly string[] };
	/** An entry of `hosts.include` or `hosts.exclude`. */
	'entry-fits-nobody': { list: string; entry: string };
	'entry-ambiguous': { list: string; entry: string; hosts: readonly string[] };
	'session-refused': { error: string };
	'write-refused': { keys: readonly string[]; error: string };
	/** `expected` and `found` are interfaces of this controller. */
	'address-stray': OfHost<{ network: string; address: string; expected: string; found: string }>;
	'interface-missing': { network: string; expected: string };
	'doors-silent': { network: string; names: readonly string[] };
	'reaches-missing': { network: string; names: readonly string[] };
	/** `lost`: nobody tries again. */
	'event-unsent': { id: string; controller: string; error: string; lost: boolean };
	'events-not-loaded': Nothing;
	'raft-refused': { network: string };
	'autopilot-cleans': { network: string };
	'autopilot-unknown': { network: string; error: string };
}

/** The same of Masakari and Nova. */
export interface OpenStackFindingFacts {
	'masakari-unreadable': { error: string };
	'masakari-refuses': Refusal;
	'credentials-end': { ends_at: number };
	/** By how much this controller's clock is ahead. */
	'clock-wrong': { seconds: number };
	'clock-unknown': Nothing;
	'notification-unknown': OfHost<{ uuid: string | null; key: string; foreign: boolean }>;
	'out-of-service': OfHost;
	'return-waits': OfHost<{ error: string }>;
	'segment-disabled': { segment: string; names: readonly string[] };
	'no-segment': OfHost;
	'segment-host-server': OfHost<{ segment: string }>;
	'segment-host-unknown': OfHost<{ segment: string }>;
	'segment-host-unseen': OfHost<{ segment: string; networks: readonly string[] }>;
	'name-refused': OfHost;
	'name-ambiguous': OfHost<{ names: readonly string[] }>;
	'host-unmonitored': OfHost<{ lacks: 'agents' | 'include' | 'servers' }>;
	/** The host and the time of the last notification that is not ours. */
	'other-monitor': { of: string; at: number };
	'no-room': OfHost<Omit<Shortage, 'host'>>;
	'nova-unlisted': { error: string };
	'nova-unreadable': { error: string };
	'nova-refuses': { request: string; error: string };
}

/** The facts of every finding, by its code. */
export interface FindingFacts
	extends HostFindingFacts,
		ControllerFindingFacts,
		OpenStackFindingFacts {}

/** What a finding is called in a check's line, in the runbook, in metrics and in JSON. */
export type Code = keyof FindingFacts;

/** How loud a finding is: 1 is a warning, 2 critical. */
export type Level = 1 | 2;

/** Something an operator should know. */
export type Finding<Of extends Code = Code> = {
	[C in Of]: {
		readonly code: C;
		readonly level: Level;
		/** Lower-cased; null unless it is about one host. */
		readonly host: string | null;
		readonly why: Readonly<FindingFacts[C]>;
		/** The command to type, where there is one. The text says what has to be true first. */
		readonly fix: string | null;
		/** For people only: no code reads it. */
		readonly text: string;
	};
}[Of];
