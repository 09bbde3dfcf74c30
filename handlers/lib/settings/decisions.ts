/**
 * The settings of hostmonitor.yaml that decisions depend on. They become `Settings`, whose digest
 * the controllers compare. All other settings are in `site.ts`.
 */

import { maxHostPatterns, maxNameLength } from '../base/limits.ts';
import { listOf, matching, number, oneOf } from '../base/shape.ts';
import {
	boolean,
	choice,
	deprecated,
	duration,
	pathOf,
	plain,
	section,
	setting,
	text,
	wholeNumber,
} from './setting.ts';

const hostCount = wholeNumber(1, 1000);
const hostPatterns = {
	...listOf(
		matching(
			`^\\S{1,${maxNameLength}}$`,
			`a host name or pattern, without spaces, of at most ${maxNameLength} characters`,
		),
	),
	maxItems: maxHostPatterns,
	description: 'a list of host names or patterns',
};
const someHostPatterns = {
	...hostPatterns,
	minItems: 1,
	description: 'a list of at least one host name or pattern',
};

const hosts = section({
	include: setting(plain(someHostPatterns), {
		default: ['*'],
		inDigest: 'always',
		mayBeBlank: true,
		description:
			'The hosts that are monitored. An entry is a short or fully qualified name, a pattern such as `rack1-*`, or a range such as `n[01:12]`.',
	}),
	exclude: setting(plain(hostPatterns), {
		default: [],
		inDigest: 'always',
		mayBeBlank: true,
		description:
			'Hosts that are not monitored, even if `include` matches them. In both lists, `validate` refuses an entry that [can match no host](findings.md#entry-invalid). Write `?` for a character that Masakari does not accept in a name.',
	}),
	servers: setting(boolean, {
		default: false,
		inDigest: 'always',
		description:
			'Whether hosts that run Consul servers are monitored. Set `true` if controllers are also compute hosts.',
	}),
});

/**
 * How long hosts that failed together are held. The minimum is 5 min, because Ceph keeps the
 * session of a client that is cut off for that long.
 */
const stormHold = duration('5m', '24h');

const storm = section({
	at_once: setting(hostCount, {
		default: 1,
		inDigest: 'always',
		description:
			'How many hosts may fail within `2m` of each other and still be evacuated. If more fail, that looks like a switch failure, and they are held.',
	}),
	per_hour: setting(hostCount, {
		default: 2,
		inDigest: 'always',
		description:
			'How many hosts may be reported within an hour. Further hosts are held. Hosts of a rack that is proven to be without power, or that `recover_after` releases, do not count.',
	}),
	recover_after: setting(stormHold, {
		description:
			'After this time, hosts that have failed together are [fenced and evacuated](../rack-failure.md). Needs `fencing.mode: power-off` and Keystone.',
	}),
	// Compat 0.1.0: its limits allowed whole racks to be evacuated, so they never raise a current one.
	max_hosts: deprecated(
		hostCount,
		'can only lower the default of storm.per_hour. Use storm.at_once and storm.per_hour instead',
	),
	max_fraction: deprecated(
		plain(number),
		'has no effect. Use storm.at_once and storm.per_hour instead',
	),
	calm: deprecated(
		text('a duration'),
		'has no effect. Remove it: if more than storm.at_once hosts fail together, each is held until the others have been back for 5 minutes',
	),
});

/** `withCanonicalValues` turns `power-off` into `off` before the file is validated. */
const fencingMode = {
	...oneOf('none', 'verify', 'off'),
	description: 'one of: none, verify, power-off',
};

const fencing = section({
	mode: setting(plain(fencingMode), {
		default: 'none',
		inDigest: 'always',
		description:
			'`none`: no fencing. `power-off`: a failed host is powered off, and proven to be off, before Masakari is notified. `verify`: the same proof is required, but hostmonitor does not switch the power off. `off` is an older name of `power-off`: it **enables** fencing.',
	}),
	file: setting(pathOf('a YAML file'), {
		default: 'fencing.yaml',
		description: "The file with [each host's fence agent](#fencingyaml).",
	}),
	readings: setting(wholeNumber(1, 10), {
		default: 3,
		inDigest: 'always',
		description:
			'How many consecutive readings of the BMC must be "off" to prove that a host is off.',
	}),
	timeout: setting(duration('2s', '2m'), {
		default: '10s',
		inDigest: 'always',
		description:
			'The time for one reading of one BMC or outlet. A device that answers within it then gets up to two minutes for a power-off. See [Slow devices](../fence-devices.md#slow-devices).',
	}),
	force_down: setting(boolean, {
		ifUnset: '`true`, unless `masakari.endpoint` is set',
		description:
			"Whether the compute service of a host that is proven off is forced down in Nova, so that the evacuation need not wait for Nova's own timeout.",
	}),
	block: setting(text('the network on which the hosts reach Ceph'), {
		description:
			'The network on which the hosts reach Ceph. A host that is down on all networks, and whose BMC fails, is [blocked there](../ceph-block.md). Needs `fencing.mode: power-off`.',
	}),
	block_after: setting(stormHold, {
		description:
			'The form of `storm.recover_after` that [only blocks](../rack-failure.md#only-block-block_after), and never powers a host off. Needs `fencing.block`.',
	}),
	kdump: setting(boolean, {
		default: false,
		description:
			'Whether a message of `fence_kdump_send` proves that a failed host runs no VMs. It is then reported at once, and keeps its power. See [Crash dumps](../kdump.md).',
	}),
	// Compat 0.1.0: a key of that release.
	unproven: deprecated(
		choice('hold', 'unknown'),
		'has no effect. Remove it: with fencing, a host is held until it is proven to be off',
	),
});

export const decisionSettings = section({
	mode: setting(choice('act', 'observe'), {
		default: 'act',
		inDigest: 'never',
		description:
			'`act`: failed hosts are reported to Masakari. `observe`: hostmonitor only shows what it would do. No host is powered off, and neither Masakari nor Nova is notified. The example configuration sets `observe`.',
	}),
	hub: setting(text('the name of a network'), {
		ifUnset: 'the first network',
		description:
			"The network whose Consul cluster stores [hostmonitor's state](kv.md) and runs its checks.",
	}),
	matrix_file: setting(pathOf('a YAML file'), {
		ifUnset: 'a host has failed if `storage` is down',
		description: 'A [matrix file](#matrix-file), which defines when a host has failed.',
	}),
	confirm: setting(duration('1s', '10m'), {
		description:
			'The grace period of a host that is down on all networks. If it is not set, that is `45s`, and `1m` for a host that is still up on some network. If it is set, the latter waits 4 times `confirm`. See [all of its effects](../failure-handling.md#grace-periods).',
	}),
	grace_period: setting(duration('1s', '10m'), {
		ifUnset: 'as `confirm` says',
		description:
			'How long a host that is down on all networks waits, unless its BMC or its crash kernel shows that it has stopped. Unlike `confirm`, it [changes nothing else](../tuning.md#grace_period-only-the-wait-of-a-silent-host).',
	}),
	storm,
	agent_probe: setting(boolean, {
		default: true,
		inDigest: 'always',
		description:
			"Whether controllers send a TCP probe to the gossip port of a host that Consul reports as failed. A host that answers is not down on that network. Set `false` if a firewall would answer in the host's place.",
	}),
	hosts,
	fencing,
	vm_disks: setting(choice('shared', 'local', 'ask'), {
		description:
			'Where VMs that boot from an image have their disks. `shared`: on Ceph or NFS. `local`: on their host, so that an evacuation rebuilds them from the image and loses their data. `ask`: as `local`, and a failed host with a VM that boots from an image is held until you run `hostmonitor recover`; this needs Keystone. Only `ask` changes a decision. See [VM disks](../storage.md).',
	}),
	start_vms: setting(choice('auto', 'manual'), {
		default: 'manual',
		description:
			'Who starts the VMs of a host that has crashed, and is back without an evacuation. `manual`: you run `hostmonitor restart-vms`. `auto`: hostmonitor [starts them](../vms.md#start-vms-automatically), for which its credential needs a further right. It never evacuates a VM.',
	}),
	return_to_service: setting(choice('auto', 'manual'), {
		default: 'manual',
		description:
			'How an evacuated host gets VMs again. `manual`: you run `hostmonitor return`. `auto`: hostmonitor does that once the host has been back for `10m`.',
	}),
});
