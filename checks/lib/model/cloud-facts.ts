/**
 * The facts of the findings about controllers and OpenStack. Like those in `finding-facts.ts`, they are
 * public, so no code or key can be renamed.
 */

import type { LoginMethod } from '#core/base/errors.ts';
import type { Override } from '#core/model/kv.ts';
import type { Refusal, TokenFault } from '#core/model/openstack.ts';
import type { Shortage, UnknownReason } from './capacity.ts';

/**
 * The facts of a finding about one host. `name` is the host's name in Consul or Masakari, and no
 * other fact may use that key.
 */
export type AboutHost<More = unknown> = { name: string } & More;
type NoFacts = Record<never, never>;

/**
 * The facts of findings about controllers, their Consul agents and KV, by code. If `controller` is
 * absent, the finding is about this controller.
 */
export interface ControllerFindingFacts {
	'no-controller-works': NoFacts;
	/** A Consul server of the hub has no view in KV. `down`: gossip does not have it alive either. */
	'controller-silent': { controller: string; down?: true };
	/** `all`: every live controller has this problem, and `controller` is one of them. */
	'controller-cannot-notify': { controller: string; error: string; all?: true };
	/** A controller yields: after `error` it leaves recoveries to the others for a while. */
	'stands-back': { controller?: string; error: string };
	'configuration-differs': { controller: string };
	/** The hub's Consul does not answer. */
	'hub-silent': NoFacts;
	/** `silent`: the nodes that have failed in gossip, if a server is among them. */
	'hub-unreadable': { error: string; silent?: readonly string[] };
	/** `redundant`: it is one of two storage fabrics, and the other one can be queried. */
	'network-unreadable': {
		controller?: string;
		network: string;
		error: string;
		all?: true;
		redundant?: true;
	};
	'networks-lost': { networks: readonly string[] };
	'key-unreadable': { prefix: string; key: string; error: string };
	'key-too-new': { key: string; error: string };
	'lock-stuck': { key: string };
	/** `pause` is the name of the pause, and `said` is the operator's override. */
	paused: { pause: string; said: Override };
	'recover-ignored': AboutHost<{ key: string }>;
	'watch-dead': { watch: string };
	'step-failed': { error: string };
	'check-failed': { check: string };
	'check-late': { check: string };
	/** For commands: Consul has this check critical, with this `error`, which the command does not meet. */
	'check-critical': { controller: string; check: string; error: string };
	/** Only a check finds the cause of `code`. `error` and `step` are from its output. */
	'check-warning': { controller: string; check: string; code: string; error: string; step: string };
	'no-metrics': { error: string };
	/** With `problem`, the directory is `cache_dir`, which is not full, but cannot be written either. */
	'disk-full': { controller?: string; directory: string; problem?: string };
	/** The cycle has left out `count` hosts, because of this limit. */
	'limit-reached': { limit: CycleLimit; count: number };
	/** `supported` is the number of hosts that are supported, with names of this length. */
	'cloud-near-limit': { hosts: number; supported: number };
	'ca-ends': { network: string; days: number };
	'certificate-ends': { network: string; days: number };
	'certificate-unreadable': { network: string; error: string };
	'no-tls': NoFacts;
	'agent-port-open': { network: string };
	'consul-vulnerable': { network: string; version: string };
	/** `agents`: the node name of this controller's agent on each network. */
	'agent-names-differ': { agents: Readonly<Record<string, string>> };
	'datacenter-shared': { datacenter: string; networks: readonly string[] };
	'keys-unknown': { keys: readonly string[] };
	/** An entry of `hosts.include` or `hosts.exclude` matches no host. */
	'entry-fits-nobody': { list: string; entry: string };
	'entry-invalid': { list: string; entry: string; fault: EntryFault };
	'entry-ambiguous': { list: string; entry: string; hosts: readonly string[] };
	'session-refused': { error: string };
	'write-refused': { keys: readonly string[]; error: string };
	/** `expected` and `found` are network interfaces of this controller. */
	'address-stray': AboutHost<{ network: string; address: string; expected: string; found: string }>;
	'interface-missing': { network: string; expected: string };
	/** The hosts in `names` do not answer probes, usually because of a firewall. */
	'doors-silent': { network: string; names: readonly string[] };
	/** The hosts in `names` have no reach checks, or are up on `target` and pass no check of it. */
	'reaches-missing': { network: string; names: readonly string[]; lacks?: 'join'; target?: string };
	/** `lost`: the event will not be retried. */
	'event-unsent': { id: string; controller: string; error: string; lost: boolean };
	'events-not-loaded': NoFacts;
	'events-not-executable': { error: string };
	'raft-refused': { network: string };
	'autopilot-cleans': { network: string };
	'autopilot-unknown': { network: string; error: string };
}

/** The facts of findings about Masakari and Nova, by code. */
export interface OpenStackFindingFacts {
	/** `found_by_check`: the command itself can query Masakari, but this controller's check cannot. */
	'masakari-unreadable': { error: string; rejected?: LoginMethod; found_by_check?: true };
	'masakari-refuses': Refusal;
	'credentials-end': { ends_at: number };
	/** `seconds`: how far this controller's clock is ahead of Masakari's. */
	'clock-wrong': { seconds: number };
	'clock-unknown': NoFacts;
	/** Masakari lacks the recorded notification, or (`foreign`) has it for another host. */
	'notification-unknown': AboutHost<{ uuid: string | null; key: string; foreign: boolean }>;
	'out-of-service': AboutHost;
	/** Nova has the host forced down, and it has no open incident. */
	'forced-down': AboutHost;
	/** `names` are the hosts whose queues were not listed while they lived. With `error`, no list could be read. */
	'queues-unseen': { names: readonly string[]; error?: string };
	'queues-undeleted': { names: readonly string[]; error: string };
	'return-waits': AboutHost<{ error: string }>;
	/** With `name`: that reserved host is down, but Masakari has other destinations. */
	'no-reserved-host': { segment: string; name?: string };
	'segment-disabled': { segment: string; names: readonly string[] };
	'no-segment': AboutHost;
	'segment-host-server': AboutHost<{ segment: string }>;
	/** `evacuated`: all its VMs have moved, and it has not been returned to service. `forgotten`: by `forget`. */
	'segment-host-unknown': AboutHost<{ segment: string; evacuated?: true; forgotten?: true }>;
	/** `name` is that of the segment. `service` runs or has the host's VMs. Null if Nova has none. */
	'segment-name-wrong': AboutHost<{ service: string | null }>;
	'segment-host-unseen': AboutHost<{ segment: string; networks: readonly string[] }>;
	'name-refused': AboutHost;
	'name-ambiguous': AboutHost<{ names: readonly string[] }>;
	'host-unmonitored': AboutHost<{ lacks: 'agents' | 'include' | 'servers'; forgotten?: true }>;
	/** `of` and `at`: the host and the time of the last notification that was not ours. */
	'other-monitor': { of: string; at: number };
	/** The other hosts lack the capacity for this host's VMs. */
	/** With `doubt`, there is no forecast, and the timed end of a storm's hold would wait for one. */
	'no-room': AboutHost<Omit<Shortage, 'host'>> | { doubt: UnknownReason };
	'nova-unlisted': { error: string };
	'nova-unreadable': { error: string };
	/** It has either Nova's `error`, or a `tokenFault` that was found without a request to Nova. */
	'nova-refuses': { request: string; error?: string; tokenFault?: TokenFault; cinderType?: string };
	/** Nova did not list the VMs of the host `of`, which `vm_disks: ask` depends on. */
	'vms-unlisted': { of: string; error: string };
}

/** What a cycle has for only a limited number of hosts. `docs/known-issues.md#limits-of-size-and-speed` has the numbers. */
export type CycleLimit = 'probes' | 'states' | 'ledger' | 'heartbeats' | 'vm-disks';

/** Why an entry of `hosts.include` or `hosts.exclude` can match no host. */
export type EntryFault =
	| { readonly kind: 'too-many-names' | 'not-a-range' }
	| { readonly kind: 'character'; readonly character: string };
