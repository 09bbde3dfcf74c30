/**
 * The meaning of each key in the operator's files, for docs/reference/settings.md. Types and ranges
 * come from the schemas. A default is read from a loaded configuration that does not set the key.
 */

import { basename } from 'node:path';
import { gracePeriodMs } from '../../../handlers/lib/decide/host/outage.ts';
import { timersMs } from '../../../handlers/lib/model/timers.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';
import { durationText } from '../cli/tables.ts';
import { rpcPort } from '../install/agent-config.ts';
import { code } from './markdown.ts';

/** A configuration with as few keys as possible, and the same with fencing enabled. */
export interface Defaults {
	readonly plain: Config;
	readonly fenced: Config;
}

export interface KeyDescription {
	readonly meaning: string;
	/** Markdown. Absent if the key has no default. */
	readonly default?: string;
}

export interface Section {
	readonly title: string;
	readonly introduction?: string;
	/** By key, with `NAME` or `HOST` for a name of the operator's choice. */
	readonly keys: Readonly<Record<string, KeyDescription>>;
}

const value = (setting: unknown) =>
	code(typeof setting === 'string' ? setting : JSON.stringify(setting));
const required = 'required';

const tlsKeys = (prefix: string, server: string): Section['keys'] => ({
	[`${prefix}.ca_file`]: {
		meaning: `The CA certificates with which an \`https://\` address of ${server} is verified.`,
		default: "the system's CAs",
	},
	[`${prefix}.cert_file`]: { meaning: `The client certificate, if ${server} requires one.` },
	[`${prefix}.key_file`]: { meaning: 'The private key of `cert_file`.' },
});

const networks = (): Section => ({
	title: 'Networks',
	introduction:
		"`networks` is required, and has one entry for each monitored network. Without a `matrix_file`, one of them must be named `storage`. The network that carries Nova's heartbeats is recognised by the name `management`, `manage`, `mgmt` or `api`. If there are three or more networks and none has such a name, it is taken to be `hub`.",
	keys: {
		'networks.NAME.http_addr': {
			meaning: "The HTTP API of this controller's Consul agent on that network.",
			default: 'required, unless `same_as` is set',
		},
		'networks.NAME.same_as': {
			meaning:
				"The network shares its physical link with that one, and has no Consul cluster of its own. It always has the other network's health. No other key may be set with it.",
		},
		'networks.NAME.node_names': {
			meaning:
				'For Consul nodes whose names differ from network to network. With `*-stor`, the node `n1-stor` is the host `n1`.',
			default: "the host's name",
		},
		'networks.NAME.token_file': {
			meaning: 'The Consul ACL token that hostmonitor sends to this agent.',
		},
		...tlsKeys('networks.NAME', 'the agent'),
	},
});

const masakari = (): Section => ({
	title: 'Masakari',
	introduction:
		"`masakari` is required, in one of three forms. `{ cloud: NAME }` authenticates with Keystone. `{}` does the same with `OS_CLOUD` or the other `OS_*` variables of the agent's environment. `{ endpoint: URL, auth: none }` uses no Keystone, so that nothing works that needs Nova.",
	keys: {
		'masakari.cloud': {
			meaning:
				"The entry in `clouds.yaml` that has the credentials and the TLS settings. Masakari, Nova and Placement are looked up in Keystone's catalog.",
		},
		'masakari.endpoint': { meaning: "The address of Masakari's API. Only with `auth: none`." },
		'masakari.auth': { meaning: 'Masakari requires no authentication. Only with `endpoint`.' },
		...tlsKeys('masakari', '`endpoint`'),
	},
});

function decisions({ plain: { settings, autoReturnToService } }: Defaults): Section {
	const allDown = Object.fromEntries(settings.networks.map((name) => [name, 'down' as const]));
	const unreachableMs = gracePeriodMs(allDown, settings);
	const partlyReachableMs = gracePeriodMs({ ...allDown, management: 'up' }, settings);
	return {
		title: 'Decisions',
		introduction: '[Tuning](../tuning.md) explains when to change these, and at what risk.',
		keys: {
			mode: {
				meaning:
					'`act`: failed hosts are reported to Masakari. `observe`: hostmonitor only shows what it would do. No host is powered off, and neither Masakari nor Nova is notified. The example configuration sets `observe`.',
				default: value(settings.mode),
			},
			matrix_file: {
				meaning: 'A [matrix file](#matrix-file), which defines when a host has failed.',
				default: 'a host has failed if `storage` is down',
			},
			confirm: {
				meaning: `The grace period of a host that is down on all networks. If it is not set, that is ${code(durationText(unreachableMs))}, and ${code(durationText(partlyReachableMs))} for a host that is still up on some network. If it is set, the latter waits ${partlyReachableMs / settings.confirmMs} times \`confirm\`. See [all of its effects](../failure-handling.md#grace-periods).`,
				default: 'not set',
			},
			grace_period: {
				meaning:
					'How long a host that is down on all networks waits, unless its BMC or its crash kernel shows that it has stopped. Unlike `confirm`, it [changes nothing else](../tuning.md#grace_period-only-the-wait-of-a-silent-host).',
				default: 'as `confirm` says',
			},
			'storm.at_once': {
				meaning: `How many hosts may fail within ${code(durationText(timersMs.stormWindow))} of each other and still be evacuated. If more fail, that looks like a switch failure, and they are held.`,
				default: value(settings.storm.atOnce),
			},
			'storm.per_hour': {
				meaning:
					'How many hosts may be reported within an hour. Further hosts are held. Hosts of a rack that is proven to be without power do not count.',
				default: value(settings.storm.perHour),
			},
			agent_probe: {
				meaning:
					"Whether controllers send a TCP probe to the gossip port of a host that Consul reports as failed. A host that answers is not down on that network. Set `false` if a firewall would answer in the host's place.",
				default: value(settings.agentProbe),
			},
			'hosts.include': {
				meaning:
					'The hosts that are monitored. An entry is a short or fully qualified name, a pattern such as `rack1-*`, or a range such as `n[01:12]`.',
				default: value(settings.hosts.include),
			},
			'hosts.exclude': {
				meaning:
					'Hosts that are not monitored, even if `include` matches them. In both lists, `validate` refuses an entry that [can match no host](findings.md#entry-invalid). Write `?` for a character that Masakari does not accept in a name.',
				default: value(settings.hosts.exclude),
			},
			'hosts.servers': {
				meaning:
					'Whether hosts that run Consul servers are monitored. Set `true` if controllers are also compute hosts.',
				default: value(settings.hosts.servers),
			},
			vm_disks: {
				meaning:
					'Where VMs that boot from an image have their disks. `shared`: on Ceph or NFS. `local`: on their host, so that an evacuation rebuilds them from the image and loses their data. `ask`: as `local`, and a failed host with a VM that boots from an image is held until you run `hostmonitor recover`; this needs Keystone. Only `ask` changes a decision. See [VM disks](../storage.md).',
			},
			return_to_service: {
				meaning: `How an evacuated host gets VMs again. \`manual\`: you run \`hostmonitor return\`. \`auto\`: hostmonitor does that once the host has been back for ${code(durationText(timersMs.autoReturnDelay))}.`,
				default: value(autoReturnToService ? 'auto' : 'manual'),
			},
		},
	};
}

function fencing({ plain, fenced }: Defaults): Section {
	const settings = fenced.settings.fencing;
	if (settings.mode === 'none') throw new Error('the defaults of fencing need a fencing mode');
	return {
		title: 'Fencing',
		introduction: 'See [Fencing](../fencing.md) for how to enable and verify it.',
		keys: {
			'fencing.mode': {
				meaning:
					'`none`: no fencing. `power-off`: a failed host is powered off, and proven to be off, before Masakari is notified. `verify`: the same proof is required, but hostmonitor does not switch the power off. `off` is an older name of `power-off`: it **enables** fencing.',
				default: value(plain.settings.fencing.mode),
			},
			'fencing.file': {
				meaning: "The file with [each host's fence agent](#fencingyaml).",
				default: value(basename(fenced.fencingFile ?? '')),
			},
			'fencing.readings': {
				meaning:
					'How many consecutive readings of the BMC must be "off" to prove that a host is off.',
				default: value(settings.readings),
			},
			'fencing.timeout': {
				meaning:
					'The time for one reading of one BMC or outlet. A device that answers within it then gets up to two minutes for a power-off. See [Slow devices](../fencing.md#slow-devices).',
				default: value(durationText(settings.timeoutMs)),
			},
			'fencing.force_down': {
				meaning:
					"Whether the compute service of a host that is proven off is forced down in Nova, so that the evacuation need not wait for Nova's own timeout.",
				default: `${value(settings.forceDown ?? false)}, unless \`masakari.endpoint\` is set`,
			},
			'fencing.block': {
				meaning:
					'The network on which the hosts reach Ceph. A host that is down on all networks, and whose BMC fails, is [blocked there](../ceph-block.md). Needs `fencing.mode: power-off`.',
			},
			'fencing.block_after': {
				meaning:
					'After this time, hosts that have failed together with their BMCs are [blocked and evacuated](../ceph-block.md#a-dark-rack). Needs `fencing.block`.',
			},
			'fencing.kdump': {
				meaning:
					'Whether a message of `fence_kdump_send` proves that a failed host runs no VMs. It is then reported at once, and keeps its power. See [Crash dumps](../fencing.md#crash-dumps-kdump).',
				default: value(settings.kdump ?? false),
			},
		},
	};
}

const capacity = ({ plain: { capacity: defaults } }: Defaults): Section => ({
	title: 'Capacity forecast',
	introduction:
		'These affect only the [capacity forecast](../capacity.md), and no evacuation. No API exposes them. Repeat each of the first five here if you have changed it in `masakari.conf`.',
	keys: {
		'room.evacuate_all_instances': {
			meaning:
				'If `false`, Masakari evacuates only the VMs that are marked by the metadata key below.',
			default: value(defaults.evacuate_all_instances),
		},
		'room.ignore_instances_in_error_state': {
			meaning: 'If `true`, Masakari does not evacuate VMs in the state ERROR.',
			default: value(defaults.ignore_instances_in_error_state),
		},
		'room.ha_enabled_instance_metadata_key': {
			meaning: 'The metadata key that marks a VM for evacuation.',
			default: value(defaults.ha_enabled_instance_metadata_key),
		},
		'room.host_failure_recovery_threads': {
			meaning: 'How many VMs of a host Masakari evacuates at the same time.',
			default: value(defaults.host_failure_recovery_threads),
		},
		'room.add_reserved_host_to_aggregate': {
			meaning: "If `true`, a reserved host joins the failed host's availability zone.",
			default: value(defaults.add_reserved_host_to_aggregate),
		},
		'room.max_instances_per_host': {
			meaning:
				"The option of that name in `nova.conf`. Set it if the scheduler uses `NumInstancesFilter` or `AggregateNumInstancesFilter`, as with openstack-ansible, where it is 50. An aggregate's property of that name takes precedence.",
			default: 'no limit',
		},
		'room.zones': {
			meaning:
				"Whether VMs must stay in their availability zones. Used only before Nova 2024.1, whose API does not show that. Set `pinned` if your users request a zone, and `free` if they do not. With `unknown`, VMs count as free, and the forecast's range covers both cases.",
			default: value(defaults.zones),
		},
	},
});

const storageAndOutput = ({ plain }: Defaults): Section => ({
	title: 'Storage and output',
	keys: {
		hub: {
			meaning:
				"The network whose Consul cluster stores [hostmonitor's state](kv.md) and runs its checks.",
			default: 'the first network',
		},
		kv_prefix: {
			meaning: "The prefix of all of hostmonitor's keys in Consul's KV store.",
			default: value(plain.kvPrefix),
		},
		cache_dir: {
			meaning:
				"Where the Keystone token and the capacity forecast are cached, and where events and the time of the outage are kept while KV is unavailable. It must belong to the agents' user, and be writable by no other.",
			default: value(plain.cacheDir),
		},
		metrics_dir: {
			meaning:
				"Where the checks write [metrics](metrics.md) for node_exporter's textfile collector. Without it, none are written.",
		},
		'events.run': {
			meaning:
				'The program that is run for each [event](../events.md), with the event as JSON on stdin. Without it, no events are sent.',
		},
	},
});

const agents = ({ plain: { agents: defaults } }: Defaults): Section => ({
	title: 'Consul agents',
	introduction:
		"`hostmonitor render` and `hostmonitor installer` write the agents' configuration from this section. If it is present, `hostmonitor-pipeline` also warns before an agent's certificate expires. With agents of your own, you need it only to [add the reachability checks](../existing-consul.md#add-the-reachability-checks).",
	keys: {
		'agents.consul': {
			meaning:
				"Consul's version on all hosts. It determines which settings the rendered files may contain.",
			default: 'that of the installed `consul`',
		},
		'agents.controllers': {
			meaning: 'How many Consul servers each cluster has: their `bootstrap_expect`.',
			default: `${value(defaults?.controllers)}, or the length of the longest \`join\` if that is more`,
		},
		'agents.tls': {
			meaning:
				'Whether the agents use mutual TLS for RPC. Without it, anyone who can reach the RPC port of a server can take over its cluster, and `hostmonitor-pipeline` warns of that.',
			default: value(defaults?.tls),
		},
		'agents.directory': {
			meaning:
				"The absolute path of the directory that contains a folder for each network's agent, on every host.",
			default: value(defaults?.directory),
		},
		'agents.service_token_file': {
			meaning:
				'The ACL token that registers the service `hostmonitor`. Not needed with `hostmonitor installer`, which derives its own tokens.',
		},
		'agents.networks.NAME.interface': {
			meaning: 'The network interface to whose address the agent binds.',
		},
		'agents.networks.NAME.join': {
			meaning:
				"The controllers' addresses on this network. Agents join the cluster through them, and the hosts' reachability checks connect to them.",
		},
		'agents.networks.NAME.port': {
			meaning: "The servers' RPC port. Gossip uses the next port.",
			default: `${[0, 1, 2].map((index) => value(rpcPort(index))).join(', ')} and so on, in the order of the networks that have an agent`,
		},
		'agents.networks.NAME.gossip_key_file': {
			meaning: 'The key that encrypts gossip on this network.',
			default: 'derived from the secret in `--keys`, if that is given',
		},
		'agents.networks.NAME.reaches_token_file': {
			meaning:
				"The ACL token that registers a host's reachability checks on this network. Not needed with `hostmonitor installer`.",
		},
	},
});

/** The sections of hostmonitor.yaml, in the order of the page. */
export const configSections = (defaults: Defaults): readonly Section[] =>
	[networks, masakari, decisions, fencing, capacity, storageAndOutput, agents].map((section) =>
		section(defaults),
	);

export const fencingFileKeys: Section['keys'] = {
	'hosts.HOST.agent': {
		meaning: "The host's fence agent, such as `fence_ipmilan`.",
		default: '`defaults.agent`',
	},
	'hosts.HOST.options': {
		meaning:
			'What the agent reads on stdin, such as `ip`, `username` and `password`. hostmonitor sets `action` itself. `plug` may be a list of outlets.',
		default: '`defaults.options`, for each option that is not set here',
	},
	'hosts.HOST.outlets[].agent': {
		meaning:
			'For a host that is fed by several devices: the agent of one of them. The host is off if all of them report off.',
		default: "the host's `agent`",
	},
	'hosts.HOST.outlets[].options': {
		meaning: 'The options of that device, such as `ip` and `plug`.',
		default: "the host's `options`, for each option that is not set here",
	},
	'hosts.HOST.fallback.agent': {
		meaning: 'A second agent that is used if the first one fails, such as that of a switched PDU.',
		default: '`defaults.fallback.agent`',
	},
	'hosts.HOST.fallback.options': {
		meaning: 'The options of the second agent.',
		default: '`defaults.fallback.options`, for each option that is not set here',
	},
	'hosts.HOST.fallback.outlets[].agent': {
		meaning: 'For a fallback on several PDUs: the agent of one of them.',
		default: "the fallback's `agent`",
	},
	'hosts.HOST.fallback.outlets[].options': {
		meaning: 'The options of that PDU.',
		default: "the fallback's `options`, for each option that is not set here",
	},
	'block.mon_host': {
		meaning: "With `fencing.block`: the monitors' addresses, as in `ceph.conf`.",
	},
	'block.username': { meaning: 'The Ceph user that sets and lifts blocks.' },
	'block.key': { meaning: 'Its key, as `ceph auth get-key` prints it.' },
	'block.vm_users': {
		meaning: 'Every Ceph user with which VMs open their disks.',
		default: '`[nova, cinder]`',
	},
	'block.other_addresses': {
		meaning:
			'The IP addresses of machines that use those users and are not monitored hosts, such as controllers with cinder-volume. Never list a router, or a second address of a host.',
	},
	'block.command': { meaning: "The path of Ceph's command.", default: '`/usr/bin/ceph`' },
	'defaults.agent': { meaning: 'The agent of each host that names none.' },
	'defaults.options': { meaning: 'The options that all hosts share.' },
	'defaults.fallback.agent': {
		meaning:
			'The second agent of each host whose `fallback` names none. A host without `fallback` has no second agent.',
	},
	'defaults.fallback.options': { meaning: 'The options that all second agents share.' },
};

export const matrixFileKeys: Section['keys'] = {
	sequence: {
		meaning:
			'The order of the networks in each row. A network that is not listed has no influence. `manage` is accepted for `management`.',
		default: required,
	},
	'matrix[].health': { meaning: 'The combination to which the row applies.', default: required },
	'matrix[].action': {
		meaning:
			'`[recovery]`: a host with this combination has failed. `[]`: no action, as for a combination without a row.',
		default: required,
	},
};
