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
	deprecated,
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
		description:
			"The address at which hostmonitor reaches this controller's Consul agent for that network.",
	}),
	same_as: setting(text('the name of a network that has http_addr'), {
		description:
			'Set this if the network uses the same cable or bond as another network, and so has no Consul cluster of its own. hostmonitor then gives each host the same state on both networks. You may set no other key for this network.',
	}),
	node_names: setting(plain(nodeNamePattern), {
		ifUnset: "the host's name",
		description:
			"Set this if a host's Consul node has a different name on this network. With `*-stor`, hostmonitor treats the node `n1-stor` as the host `n1`.",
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
			"The entry in `clouds.yaml` from which hostmonitor takes its credentials and TLS settings. It finds Masakari, Nova and Placement in Keystone's catalog.",
	}),
	endpoint: setting(text('an address such as http://masakari:15868/v1'), {
		description:
			"The address of Masakari's API, for a cloud without Keystone. You must also set `auth: none`.",
	}),
	auth: setting(choice('none'), {
		description:
			'Tells hostmonitor that Masakari requires no authentication. You must also set `endpoint`.',
	}),
	...tlsKeys('`endpoint`'),
};

const masakari = section(
	{
		...masakariAddressKeys,
		wait: setting(duration('0s', '24h'), {
			description:
				'Copy the value of `wait_period_after_service_update` from `masakari.conf` here, because no API shows it. [The checklist](../checklist.md) then tells you whether that wait is safe, and hostmonitor notices [a stalled evacuation](../runbook.md#recovery-stalled) sooner. This does not change how long Masakari waits. With a value under `90s`, a notification can wait up to 90 s for Nova to mark another failed host down, so that no VM is sent there. You may add the key to each of the three forms.',
		}),
		retrying_engines: setting(wholeNumber(0, 100), {
			description:
				'How many masakari-engine processes retry failed evacuations. No API shows that, so the playbook counts them. Without the playbook, set this value yourself. An engine retries unless its `process_unfinished_notifications_interval` is negative. [Exactly one engine should retry](../openstack-settings.md#let-only-one-masakari-engine-retry), because several can start a VM twice. Unless the value is 0 or 1, or `fencing.mode` is `none`, hostmonitor reports no host while the notification of another host is unfinished. The checklist says `ready to act` only with 1. If the value is above 1 or not set, `restart-vms` and `evacuate_vms` also evacuate no VM while Masakari works on any other host.',
		}),
	},
	{ description: expectedMasakariText },
);

const hostNames = plain({
	...listOf(describedText("a host's name")),
	description: 'a list of host names',
});

const checkedByPlaybook = "has no effect. Remove it: the playbook checks the hosts' files itself";

/** What the hosts' nova.conf says, and no API shows. Only the checklist uses it. */
const nova = section({
	service_down_time: setting(duration('1s', '24h'), {
		description:
			"The value of `service_down_time` in nova-api's `nova.conf`. [The checklist](../checklist.md) compares it with `masakari.wait`, because Nova refuses to evacuate a host that it still shows as up. The playbook sets all keys in `nova`, which only the checklist uses.",
	}),
	disk_stores: setting(
		plain({
			...listOf(describedText('a Ceph pool or a shared file system')),
			description: 'a list of pools or file systems',
		}),
		{
			description:
				"The Ceph pools and shared file systems in which the compute hosts keep their VMs' disks. End the name of an NFS export with `(NFS 3)` or `(NFS 4)`, because the checklist needs the version to judge `masakari.wait`.",
		},
	),
	shared_disks_verified: deprecated(boolean, checkedByPlaybook),
	local_disks: deprecated(hostNames, checkedByPlaybook),
	resumes_guests: deprecated(hostNames, checkedByPlaybook),
});

const apiAddress = describedText('an address such as http://10.0.0.10:15672');

const rabbitmq = section({
	url: setting(
		plain<string | readonly string[]>({
			...apiAddress,
			type: ['string', 'array'],
			items: apiAddress,
			minItems: 1,
		}),
		{
			description:
				"The address of RabbitMQ's management API, through which the controllers [delete a dead host's queue](../openstack-settings.md#rabbitmq). If Nova's cells have brokers of their own, give a list with one address for each. Without this section, a repaired host carries out old requests, and can start a VM that runs elsewhere. So a failed host that has a stopped or busy VM is then held, unless you accept that risk with `rabbitmq: none` or `fencing.mode: none`.",
		},
	),
	username: setting(text("a user's name"), {
		default: 'hostmonitor',
		description: 'The user in RabbitMQ. It needs no right to read or publish a message.',
	}),
	password_file: setting(pathOf('a file that contains only the password'), {
		default: '/etc/hostmonitor/rabbitmq.password',
		description: "The file with that user's password.",
	}),
	ca_file: tlsKeys('RabbitMQ').ca_file,
});

/** The input of the capacity forecast, and so of `storm.recover_after`, that no API exposes. */
const room = section({
	evacuate_all_instances: setting(boolean, {
		ifUnset: 'assumed to be `true`, with a note in the checklist',
		description:
			'If `false`, Masakari evacuates only the VMs that have the metadata key in `ha_enabled_instance_metadata_key`.',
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
		description:
			"If `true`, Masakari adds the reserved host to the failed host's aggregates, and so to its availability zone.",
	}),
	max_instances_per_host: setting(wholeNumber(1), {
		ifUnset: 'no limit',
		description:
			"The value of `max_instances_per_host` in `nova.conf`. Set it if Nova's scheduler uses `NumInstancesFilter` or `AggregateNumInstancesFilter`. openstack-ansible enables such a filter, with a limit of 50. If an aggregate has a property of that name, the forecast uses that property instead.",
	}),
	zones: setting(choice('pinned', 'free', 'unknown'), {
		default: 'unknown',
		description:
			'Whether VMs must stay in their availability zones. hostmonitor needs this only before Nova 2024.1, because older releases do not show it in their API. Set `pinned` if your users request a zone for their VMs, and `free` if they do not. With `unknown`, the forecast counts VMs as free, and gives a range that covers both cases.',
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
			'The program that sends your alerts. hostmonitor runs it for each [event](../events.md), and passes the event as JSON on stdin. If you name no program, hostmonitor sends no events.',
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
		description:
			"The host's interface on this network. The Consul agent binds to that interface's address.",
	}),
	join: setting(plain(joinAddresses), {
		mayBeBlank: true,
		description:
			"The controllers' addresses on this network. Agents join the cluster through them, and the hosts' reachability checks connect to them.",
	}),
	port: setting(plain(port), {
		ifUnset: '`8300`, `8310`, `8320` and so on, in the order of the networks that have an agent',
		description:
			"The RPC port of this network's Consul servers. The agents gossip on the next higher port.",
	}),
	gossip_key_file: setting(pathOf('a file that contains the output of consul keygen'), {
		ifUnset: 'derived from the secret in `--keys`, if that is given',
		description: 'The key that encrypts gossip on this network.',
	}),
	reaches_token_file: setting(tokenFile, {
		description:
			"The ACL token with which a host's agent registers its reachability checks on this network. You do not need it if you use `hostmonitor installer`.",
	}),
});

const agents = section({
	consul: setting(plain(matching('^\\d+\\.\\d+\\.\\d+$', 'a version such as 1.14.11')), {
		ifUnset: 'that of the installed `consul`',
		description:
			"The version of Consul that the hosts run. hostmonitor writes only those settings into the agents' files that this version accepts.",
	}),
	controllers: setting(wholeNumber(1, 7), {
		ifUnset: '`3`, or the length of the longest `join` if that is more',
		description:
			'How many Consul servers each cluster has. hostmonitor writes this number into their `bootstrap_expect`.',
	}),
	tls: setting(boolean, {
		default: true,
		description:
			"Whether the agents use mutual TLS for RPC. Without TLS, anyone who can reach a server's RPC port can take over its cluster, so the check `hostmonitor-pipeline` warns of that.",
	}),
	// This path is on other hosts, so it is not relative to the configuration.
	directory: setting(text('the path of a directory'), {
		default: '/etc/consul.d',
		description:
			"The directory for the agents' configuration on every host, as an absolute path. Each network's agent has its own folder in it.",
	}),
	service_token_file: setting(tokenFile, {
		description:
			"The ACL token with which a controller's agent registers the service `hostmonitor`. You do not need it if you use `hostmonitor installer`, which derives its own tokens.",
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
	rabbitmq,
	// Code uses the names that these options have in masakari.conf and nova.conf.
	room: { ...room, keepsNames: true },
	kv_prefix: setting(plain({ ...kvPrefix, maxLength: maxNameLength }), {
		default: 'hostmonitor',
		description: "The prefix of all of hostmonitor's keys in Consul's KV store.",
	}),
	cache_dir: setting(pathOf('a directory'), {
		default: '/var/cache/hostmonitor',
		description:
			"The directory in which each controller caches its Keystone token, the capacity forecast and the VMs of held hosts. While Consul's KV store is unavailable, the controller also keeps unsent events and the time of that outage there. The file `nova-has-answered` records that this cloud has a Nova, so that hosts stay held if KV is lost while Nova is down. The directory must belong to the user of the Consul agents, and no other user may be able to write to it.",
	}),
	metrics_dir: setting(pathOf('a directory'), {
		description:
			"The directory into which the checks write their [metrics](metrics.md), for node_exporter's textfile collector. If you set none, they write no metrics.",
	}),
	measure_links: setting(boolean, {
		default: true,
		description:
			'Whether the controllers ping the hosts with `fping`, to find [links that are up but lose packets](../links.md). Such a link causes an alert, but never an evacuation.',
	}),
	events,
	agents,
});

/** Settings that no API exposes. Those from masakari.conf and nova.conf have the same names as there. */
export type CapacitySettings = ValueOf<typeof siteSettings>['room'] & {
	/** VMs with a local disk stay on a failed host. It follows from other settings. */
	readonly keepsLocalDisks?: true;
};
