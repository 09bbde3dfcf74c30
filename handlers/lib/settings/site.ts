/**
 * The settings of hostmonitor.yaml that describe the site: addresses, files and other programs. They
 * become `Config`. Of these, only the networks' names and `node_names` are in the digest.
 */

import { maxNameLength, maxNetworks } from '../base/limits.ts';
import { describedText, integer, listOf, matching } from '../base/shape.ts';
import {
	boolean,
	byName,
	choice,
	duration,
	pathOf,
	plain,
	section,
	setting,
	text,
	type ValueOf,
	wholeNumber,
} from './setting.ts';

const pemFile = pathOf('a PEM file');
const tokenFile = pathOf('a file that contains an ACL token');

/** `server` names the other end of the connection in the descriptions. */
const tlsKeys = (server: string) => ({
	ca_file: setting(pemFile, {
		ifUnset: "the system's CAs",
		description: `The CA certificates with which an \`https://\` address of ${server} is verified.`,
	}),
	cert_file: setting(pemFile, {
		description: `The client certificate, if ${server} requires one.`,
	}),
	key_file: setting(pemFile, { description: 'The private key of `cert_file`.' }),
});

const nodeNamePattern = matching(
	`^[^\\s*]{0,${maxNameLength}}\\*[^\\s*]{0,${maxNameLength}}$`,
	'a pattern with exactly one * for the host name, such as *-stor',
);

const network = section({
	http_addr: setting(text('an address such as unix:///run/consul/management.sock'), {
		ifUnset: 'required, unless `same_as` is set',
		description: "The HTTP API of this controller's Consul agent on that network.",
	}),
	same_as: setting(text('the name of a network that has http_addr'), {
		description:
			"The network shares its physical link with that one, and has no Consul cluster of its own. It always has the other network's health. No other key may be set with it.",
	}),
	node_names: setting(plain(nodeNamePattern), {
		ifUnset: "the host's name",
		description:
			'For Consul nodes whose names differ from network to network. With `*-stor`, the node `n1-stor` is the host `n1`.',
	}),
	token_file: setting(tokenFile, {
		description: 'The Consul ACL token that hostmonitor sends to this agent.',
	}),
	...tlsKeys('the agent'),
});

const networks = byName(network, {
	minProperties: 1,
	maxProperties: maxNetworks,
	propertyNames: matching(
		'^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$',
		'a name of at most 64 letters, digits, _ and -, that starts with a letter or digit',
	),
	description: `1 to ${maxNetworks} networks, each under its name`,
});

/** Describes the valid combinations of `masakariAddressKeys`, for error messages. */
export const expectedMasakariText = '{ cloud: NAME }, {} or { endpoint: URL, auth: none }';

export const masakariAddressKeys = {
	cloud: setting(text('the name of a cloud in clouds.yaml'), {
		description:
			"The entry in `clouds.yaml` that has the credentials and the TLS settings. Masakari, Nova and Placement are looked up in Keystone's catalog.",
	}),
	endpoint: setting(text('an address such as http://masakari:15868/v1'), {
		description: "The address of Masakari's API. Only with `auth: none`.",
	}),
	auth: setting(choice('none'), {
		description: 'Masakari requires no authentication. Only with `endpoint`.',
	}),
	...tlsKeys('`endpoint`'),
};

const masakari = section(
	{
		...masakariAddressKeys,
		wait: setting(duration('0s', '24h'), {
			description:
				'The value of `wait_period_after_service_update` in `masakari.conf`, which no API shows. It may be added to each form. [The checklist](../checklist.md) uses it, and with it [a stalled evacuation](../runbook.md#recovery-stalled) is noticed sooner.',
		}),
		retrying_engines: setting(wholeNumber(0, 100), {
			description:
				'How many masakari-engine processes retry failed recoveries, which no API shows. An engine retries unless its `process_unfinished_notifications_interval` is negative. [Exactly one should](../recommended.md). The playbook sets this value. With more than one, `restart-vms` also waits while Masakari works on any other host.',
		}),
	},
	{ description: expectedMasakariText },
);

const hostNames = plain({
	...listOf(describedText("a host's name")),
	description: 'a list of host names',
});

/** What the hosts' nova.conf says, and no API shows. Only the checklist uses it. */
const nova = section({
	service_down_time: setting(duration('1s', '24h'), {
		description:
			"The option of that name in nova-api's `nova.conf`. [The checklist](../checklist.md) compares it with `masakari.wait`. The playbook sets all keys of this section.",
	}),
	shared_disks_verified: setting(boolean, {
		default: false,
		description:
			'Every compute host was seen to keep its disks in the same Ceph pool or shared file system. Without it, `vm_disks: shared` is a note in the checklist.',
	}),
	local_disks: setting(hostNames, {
		description:
			'Compute hosts that were seen to have local disks, which contradicts `vm_disks: shared`.',
	}),
	disk_stores: setting(
		plain({
			...listOf(describedText('a Ceph pool or a shared file system')),
			description: 'a list of pools or file systems',
		}),
		{
			description:
				'The shared stores in which compute hosts were seen to keep their disks. Two or more contradict `vm_disks: shared`, unless you also set `shared_disks_verified`. The name of an export ends in `(NFS 3)` or `(NFS 4)`, by which the checklist judges `masakari.wait`.',
		},
	),
	resumes_guests: setting(hostNames, {
		description: 'Compute hosts with `resume_guests_state_on_host_boot = true`.',
	}),
});

/** The input of the capacity forecast, and so of `storm.recover_after`, that no API exposes. */
const room = section({
	evacuate_all_instances: setting(boolean, {
		ifUnset: 'assumed to be `true`, with a note in the checklist',
		description:
			'If `false`, Masakari evacuates only the VMs that are marked by the metadata key below.',
	}),
	ignore_instances_in_error_state: setting(boolean, {
		default: false,
		description: 'If `true`, Masakari does not evacuate VMs in the state ERROR.',
	}),
	ha_enabled_instance_metadata_key: setting(text("a key of a VM's metadata"), {
		default: 'HA_Enabled',
		description: 'The metadata key that marks a VM for evacuation.',
	}),
	host_failure_recovery_threads: setting(wholeNumber(1), {
		default: 3,
		description: 'How many VMs of a host Masakari evacuates at the same time.',
	}),
	add_reserved_host_to_aggregate: setting(boolean, {
		default: false,
		description: "If `true`, a reserved host joins the failed host's availability zone.",
	}),
	max_instances_per_host: setting(wholeNumber(1), {
		ifUnset: 'no limit',
		description:
			"The option of that name in `nova.conf`. Set it if the scheduler uses `NumInstancesFilter` or `AggregateNumInstancesFilter`, as with openstack-ansible, where it is 50. An aggregate's property of that name takes precedence.",
	}),
	zones: setting(choice('pinned', 'free', 'unknown'), {
		default: 'unknown',
		description:
			"Whether VMs must stay in their availability zones. Used only before Nova 2024.1, whose API does not show that. Set `pinned` if your users request a zone, and `free` if they do not. With `unknown`, VMs count as free, and the forecast's range covers both cases.",
	}),
});

const commandLine = {
	...listOf(describedText('a path or an argument')),
	minItems: 1,
	description: 'a list with the path of a program, followed by its arguments',
};

const events = section({
	run: setting(plain(commandLine), {
		description:
			'The program that is run for each [event](../events.md), with the event as JSON on stdin. Without it, no events are sent.',
	}),
});

const interfaceName = matching(
	'^[^\\s"`]{1,64}$',
	'the name of a network interface such as br-storage',
);
const joinAddresses = {
	...listOf(describedText('an address')),
	minItems: 1,
	description: "a list of the controllers' addresses on this network",
};
const port = {
	...integer,
	minimum: 1024,
	maximum: 65_000,
	description: 'a port from 1024 to 65000',
};

const agent = section({
	interface: setting(plain(interfaceName), {
		description: 'The network interface to whose address the agent binds.',
	}),
	join: setting(plain(joinAddresses), {
		mayBeBlank: true,
		description:
			"The controllers' addresses on this network. Agents join the cluster through them, and the hosts' reachability checks connect to them.",
	}),
	port: setting(plain(port), {
		ifUnset: '`8300`, `8310`, `8320` and so on, in the order of the networks that have an agent',
		description: "The servers' RPC port. Gossip uses the next port.",
	}),
	gossip_key_file: setting(pathOf('a file that contains the output of consul keygen'), {
		ifUnset: 'derived from the secret in `--keys`, if that is given',
		description: 'The key that encrypts gossip on this network.',
	}),
	reaches_token_file: setting(tokenFile, {
		description:
			"The ACL token that registers a host's reachability checks on this network. Not needed with `hostmonitor installer`.",
	}),
});

const agents = section({
	consul: setting(plain(matching('^\\d+\\.\\d+\\.\\d+$', 'a version such as 1.14.11')), {
		ifUnset: 'that of the installed `consul`',
		description:
			"Consul's version on all hosts. It determines which settings the rendered files may contain.",
	}),
	controllers: setting(wholeNumber(1, 7), {
		ifUnset: '`3`, or the length of the longest `join` if that is more',
		description: 'How many Consul servers each cluster has: their `bootstrap_expect`.',
	}),
	tls: setting(boolean, {
		default: true,
		description:
			'Whether the agents use mutual TLS for RPC. Without it, anyone who can reach the RPC port of a server can take over its cluster, and `hostmonitor-pipeline` warns of that.',
	}),
	// This path is on other hosts, so it is not relative to the configuration.
	directory: setting(text('the path of a directory'), {
		default: '/etc/consul.d',
		description:
			"The absolute path of the directory that contains a folder for each network's agent, on every host.",
	}),
	service_token_file: setting(tokenFile, {
		description:
			'The ACL token that registers the service `hostmonitor`. Not needed with `hostmonitor installer`, which derives its own tokens.',
	}),
	networks: byName(agent),
});

const kvPrefix = matching(
	'^[A-Za-z0-9][A-Za-z0-9._-]*(/[A-Za-z0-9][A-Za-z0-9._-]*)*$',
	'a prefix such as hostmonitor: parts of letters, digits and . _ - that start with a letter or digit, joined by /',
);

export const siteSettings = section({
	networks,
	masakari,
	nova,
	// Code uses the names that these options have in masakari.conf and nova.conf.
	room: { ...room, keepsNames: true },
	kv_prefix: setting(plain({ ...kvPrefix, maxLength: maxNameLength }), {
		default: 'hostmonitor',
		description: "The prefix of all of hostmonitor's keys in Consul's KV store.",
	}),
	cache_dir: setting(pathOf('a directory'), {
		default: '/var/cache/hostmonitor',
		description:
			"Where the Keystone token and the capacity forecast are cached, and where events and the time of the outage are kept while KV is unavailable. Its file `nova-has-answered` keeps hosts held for Nova if KV is lost. The directory must belong to the agents' user, and be writable by no other.",
	}),
	metrics_dir: setting(pathOf('a directory'), {
		description:
			"Where the checks write [metrics](metrics.md) for node_exporter's textfile collector. Without it, none are written.",
	}),
	measure_links: setting(boolean, {
		default: true,
		description:
			'Whether controllers ping the hosts with `fping`, to find [links that are up but lose packets](../links.md). That causes findings, and never an evacuation.',
	}),
	events,
	agents,
});

/** Settings that no API exposes. Those from masakari.conf and nova.conf have the same names as there. */
export type CapacitySettings = ValueOf<typeof siteSettings>['room'];
