/** Generates docs/reference/kv.md: what each key in Consul's KV store is for, with an example. */

import { deviceLockFolder } from '../../../handlers/lib/device-lock.ts';
import { textForPeers } from '../../../handlers/lib/messages/findings.ts';
import { annotationShapes } from '../../../handlers/lib/model/annotations.ts';
import { timersMs } from '../../../handlers/lib/model/timers.ts';
import { hostBackTrigger } from '../../../handlers/lib/report/event-triggers.ts';
import { finding } from '../../../handlers/lib/report/findings.ts';
import { queuedEventOf } from '../../../handlers/lib/report/outbox.ts';
import { outboxCodec } from '../../../handlers/lib/schema/kv/codecs/outbox.ts';
import { outboxKey } from '../../../handlers/lib/schema/kv/outbox.ts';
import { knownTopLevelKeys } from '../../../handlers/lib/schema/kv/stored-keys.ts';
import { durationText } from '../cli/tables.ts';
import { anchorOf, code, codeBlock, page, requireDescriptions, table } from './markdown.ts';
import { readRepositoryFile } from './repository.ts';

/** Every value that a real test cloud stored while two hosts failed. `npm run capture` wrote it. */
const captureFiles = ['kv.jsonl', 'kv-end.jsonl'].map(
	(name) => `test/fixtures/released/01cac0f/${name}`,
);

interface KeyDescription {
	readonly summary: string;
	readonly details?: string;
	readonly writer: string;
	readonly deletion: string;
	/** The example's key below the prefix. */
	readonly example: string;
	/** The example's value, if the capture has none. */
	readonly value?: object;
}

const exampleTime = 1_798_259_414_522;

export const kvKeys: Readonly<Record<string, KeyDescription>> = {
	'networks/NETWORK': {
		summary: 'The snapshot: the health of all hosts on one network.',
		details:
			"Each host is in one of five lists, with the address at which its agent was last up. `left` means that its agent left gracefully, `vanished` that Consul dropped it without that, and `unknown` that Consul's catalog and gossip disagree. `maintenance` lists the hosts in `consul maint`, and `servers` the Consul servers. A change of this key triggers the handler `aggregate-hosts`.",
		writer: 'The handler `snapshot-network` and the pipeline check, on every controller.',
		deletion:
			'Only if it is malformed. It is rebuilt from Consul, but without the hosts that Consul no longer lists. To remove one host, use `hostmonitor forget`.',
		example: 'networks/storage',
	},
	'controllers/NAME': {
		summary: "One controller's view, from which the others derive its votes.",
		details:
			'`configuration` is the digest of its settings. `networks` has an error for each network that it cannot read. `hosts` lists each host that has failed or recently returned: `fell` is the start of its grace period, `back` its return, and `held` the reasons why it is not evacuated. These times are seconds since the controller booted.',
		writer: `That controller. Consul deletes the key when its session expires, whose TTL is ${code(durationText(timersMs.viewTtl))}.`,
		deletion:
			'Only if it is malformed. The controller writes it again, but its grace periods start anew, and it forgets recent failures.',
		example: 'controllers/controller-1',
	},
	'hosts/HOST': {
		summary: "The open incident of a host: its fencing, its notification and Masakari's progress.",
		details:
			'It exists from the first power-off or notification until the host is back. `state` is `fencing`, `notifying` or `notified`, and `uuid` identifies the notification in Masakari.',
		writer:
			'The controller that holds `lock` creates it. All controllers and `hostmonitor acknowledge` update it.',
		deletion:
			'Only if the runbook says so. This key prevents a second power-off and a second notification for the same outage.',
		example: 'hosts/compute-2',
	},
	'history/TIME-HOST': {
		summary: 'A closed incident, or an outage during which the host was held until it came back.',
		details:
			'`hostmonitor history` lists these records. A closed incident has the fields of `hosts/HOST`.',
		writer:
			'The controller that closes the incident, or `hostmonitor forget`. Controllers delete [old records](../operations.md#list-past-outages).',
		deletion:
			"Yes, if it is older than two hours and its host is back in service. Newer records count towards `storm.per_hour`, and identify hostmonitor's own notifications.",
		example: 'history/20261226T042959Z-compute-3',
	},
	paused: {
		summary: 'All pauses, by name. While one is in force, no host is powered off or reported.',
		writer: '`hostmonitor pause` and `hostmonitor resume`.',
		deletion:
			'Use `hostmonitor resume`. Deleting the key ends all pauses, and failed hosts are evacuated at once.',
		example: 'paused',
	},
	'maintenance/HOST': {
		summary: 'The host is in maintenance, and is neither powered off nor reported.',
		writer:
			'`hostmonitor maintenance`, and `hostmonitor shutting-down` on a controller that is also a compute host.',
		deletion:
			'Use `hostmonitor maintenance --clear`. If you delete the key while the host is down, it can be evacuated at once.',
		example: 'maintenance/compute-3',
	},
	'recover/HOST': {
		summary: 'An operator has declared the host dead.',
		details: `It expires after ${code(durationText(timersMs.recoverLifetime))}.`,
		writer: '`hostmonitor recover`.',
		deletion: 'Yes. That withdraws the declaration, but does not stop a recovery that has begun.',
		example: 'recover/compute-2',
	},
	'said-off/HOST/': {
		summary: 'An operator has confirmed that the host has no power.',
		writer: '`hostmonitor recover --is-off`. Controllers delete it when it is no longer needed.',
		deletion: "Yes. That withdraws the confirmation, so that fencing needs the BMC's proof again.",
		example: 'said-off/compute-2/',
		value: { version: 1, who: 'root@vm', why: 'its power supply burned', at: exampleTime },
	},
	'in-repair/HOST/': {
		summary: 'The host was down during a maintenance that expires, and is not back yet.',
		details:
			'It keeps the host held after the maintenance has expired, even if controllers reboot.',
		writer: 'Any controller. It is deleted when the host is back.',
		deletion:
			'No. A host that is still being repaired could be evacuated. To release it, use `hostmonitor recover`.',
		example: 'in-repair/compute-3/',
	},
	'before/HOST/': {
		summary: "The host's state in Nova before its evacuation.",
		details:
			'`running` lists the VMs that were running. `disabled` is present if an operator had disabled the compute service.',
		writer:
			'The controller that recovers the host. It is deleted after the host has returned to service.',
		deletion:
			'Only if it is malformed. hostmonitor then cannot tell which VMs should run again, or that an operator had disabled the host.',
		example: 'before/compute-1/',
	},
	'blocked/HOST/': {
		summary: 'The address of a host that may be blocked in Ceph.',
		details:
			'It is written before the block. `confirmed_at` is when it was last a proof, and `listed` whether Ceph had it at the last check.',
		writer: 'Any controller, with `fencing.block`. It is deleted when the block has been lifted.',
		deletion: 'Only after you have removed the block in Ceph. Otherwise nothing shows or lifts it.',
		example: 'blocked/compute-1/',
		value: {
			version: 1,
			address: '10.2.0.11',
			since: exampleTime - 20_000,
			opened_at: exampleTime - 20_000,
			confirmed_at: exampleTime,
		},
	},
	'bmcs-read/NAME/': {
		summary: 'How far a controller has come with reading the BMCs.',
		details:
			'`read` says by host whether all its outlets were ever read. The next run begins with the hosts in `left`.',
		writer: 'The check `hostmonitor-fencing` of that controller.',
		deletion: 'Yes. The check then begins with the first host.',
		example: 'bmcs-read/controller-2/',
		value: { version: 1, read: { 'compute-1': true, 'compute-2': false }, left: ['compute-2'] },
	},
	'ceph-clients/NETWORK/': {
		summary: 'Whether Ceph saw each host at its own address, when that host was last up.',
		details:
			'`doubted` has, by host, an unknown address from which VMs used Ceph. `cannot_blocklist`, if present, has by host the Ceph user of a VM that may not add to the blocklist. `errors` is by controller.',
		writer: 'The check `hostmonitor-fencing` of any controller, with `fencing.block`.',
		deletion: 'Only if it is malformed. A host that is already down may then not be blocked.',
		example: 'ceph-clients/storage/',
		value: { version: 1, seen: { 'compute-1': '10.2.0.11' }, doubted: {}, errors: {} },
	},
	'crash-kernel/HOST/': {
		summary: "The last message of a failed host's crash kernel.",
		details: 'It counts for 40 s, and only during the outage that `outage` identifies.',
		writer: 'Any controller, with `fencing.kdump`. It is deleted after it has expired.',
		deletion: 'Yes. The next message writes it again.',
		example: 'crash-kernel/compute-1/',
		value: {
			version: 1,
			at: exampleTime,
			network: 'management',
			outage: { management: 812, tenant: 407, storage: 411 },
		},
	},
	'clock/NAME/': {
		summary: "When that controller has booted, by Masakari's clock.",
		details:
			'While Masakari is unavailable, the controller notices by it that its own clock has jumped.',
		writer: 'The check `hostmonitor-masakari` of that controller.',
		deletion: 'Any time. It is written again within a minute.',
		example: 'clock/ctl-1/',
		value: { version: 1, boot_id: 'b0f6c1de', booted_at: exampleTime, uptime: 60 },
	},
	'dark-hosts/NETWORK/': {
		summary:
			'Why Ceph or the forecast forbid to block each host whose `fencing.block_after` has ended.',
		details: 'Null for a host if they do not.',
		writer: 'Any controller, every 30 s while there are such hosts.',
		deletion: 'Any time. It is written again.',
		example: 'dark-hosts/storage/',
		value: { version: 1, at: exampleTime, objections: { 'compute-1': null } },
	},
	'heartbeats/nova/': {
		summary: 'The heartbeats of hosts that are unreachable, have an incident or are forced down.',
		details:
			'`received` counts those that were seen, and `missed` those that were due since the last. The key exists once Nova has listed its services.',
		writer: 'Any controller.',
		deletion:
			'Only while Nova answers. Otherwise nothing holds a host for its heartbeats, or for Nova.',
		example: 'heartbeats/nova/',
		value: {
			version: 1,
			hosts: {
				'compute-1': {
					updated_at: exampleTime,
					flags: 'not forced, enabled',
					after: 0,
					received: 0,
					missed: 3,
					witnesses: {},
				},
			},
		},
	},
	'early-return/HOST/': {
		summary: 'A fenced host ran again before its evacuation had ended.',
		details: '`offs` counts how often it was powered off again.',
		writer: 'Any controller. It is deleted when the host has returned to service.',
		deletion:
			'Only if it is malformed. The alert ends, and the limit of power-offs starts again. Use `hostmonitor acknowledge` instead.',
		example: 'early-return/compute-1/',
		value: {
			version: 1,
			opened_at: exampleTime - 120_000,
			at: exampleTime - 5000,
			round: 2,
			offs: 1,
			off_at: exampleTime,
			next_try: exampleTime + 15_000,
		},
	},
	'vm-watch/HOST/': {
		summary: 'The VMs that were running when a host failed, to be compared when it is back.',
		details: '`stopped` lists those that Nova has shown stopped since the host came back.',
		writer:
			'Any controller. It is deleted when Masakari is notified, or some minutes after the last comparison.',
		deletion: 'Yes. VMs that this outage has stopped are then not reported.',
		example: 'vm-watch/compute-2/',
		value: {
			version: 1,
			name: 'compute-2',
			at: exampleTime,
			running: ['6f1c1f0e-5a0b-4c56-9d0e-3b7a1c2d4e5f'],
			stopped: [],
		},
	},
	lock: {
		summary: 'The lock that lets only one controller at a time power off or report a host.',
		details: 'The key is empty while the lock is free.',
		writer: `The controller that acts, with a session whose TTL is ${code(durationText(timersMs.lockTtl))}.`,
		deletion: 'Only if a finding reports that the lock is stuck.',
		example: 'lock',
	},
	[`${deviceLockFolder}ID/`]: {
		summary: 'The controller that is logged in to a BMC or PDU.',
		details:
			"`ID` is a hash of the device's address. A recovery that waits for the device holds `devices/ID/next/`. `devices/series-HOST/` is held while a host that has just failed is read.",
		writer: 'Any controller, for as long as one fence agent runs. It is deleted with its session.',
		deletion: 'Yes. A device that allows only one login may then refuse one.',
		example: `${deviceLockFolder}5e0c7b1f9a3d4c62/`,
		value: { version: 1, controller: 'controller-1', at: exampleTime },
	},
	[outboxKey]: {
		summary: 'The queue of events that are due or were sent recently.',
		details:
			'The event of several hosts lists them in `group`, and stays until their outage is over.',
		writer: 'The events check, on every controller.',
		deletion:
			'Yes. Queued events may be lost, and recent ones may be sent again. No recovery depends on it.',
		example: outboxKey,
		value: outboxCodec.encode({
			version: 1,
			events: [
				queuedEventOf(hostBackTrigger('compute-1', exampleTime - 600_000), {
					self: 'controller-1',
					now: exampleTime,
				}),
			],
		}),
	},
	'handlers/NAME': {
		summary: "When each of a controller's watch handlers last ran, in seconds since it booted.",
		details: 'The pipeline check uses it to detect a watch that does not fire.',
		writer: "That controller's handlers.",
		deletion: 'Yes. It is written again when a handler runs.',
		example: 'handlers/controller-1',
	},
	'bmcs/NAME': {
		summary: 'The faults that a controller last found when it read the BMCs, by host.',
		writer: "That controller's fencing check.",
		deletion:
			"Only if it is malformed, or the controller is gone. Until the next check, a BMC that is known to be another host's would be trusted.",
		example: 'bmcs/controller-2',
	},
	'notifiers/NAME': {
		summary: 'Why a controller cannot notify Masakari. The key is absent while it can.',
		writer: "That controller's Masakari check.",
		deletion: 'Yes. The next check writes it again if the fault remains.',
		example: 'notifiers/controller-1',
		value: {
			version: 1,
			faults: [
				textForPeers(
					finding('masakari-unreadable', 2, {
						error: 'GET masakari:15868/v1/segments: connection refused',
					}),
				),
			],
		},
	},
	'right-to-notify': {
		summary: "Whether Masakari accepts notifications with hostmonitor's credentials.",
		details:
			'The answer is cached by a digest of the credentials. A positive answer is renewed once a day.',
		writer: 'The Masakari check, on any controller.',
		deletion: 'Yes. The next check asks Masakari again.',
		example: 'right-to-notify',
	},
	totals: {
		summary: 'Counters of notifications, finished recoveries and power-offs.',
		writer: 'The controller that updates an incident.',
		deletion: 'Yes. The metrics `hostmonitor_*_total` start again at 0.',
		example: 'totals',
	},
};

/** Returns the last value that the example's key had. */
export function exampleValueOf({ example, value }: KeyDescription): object {
	const captured = captureFiles
		.flatMap((file) => readRepositoryFile(file).trim().split('\n'))
		.map((line): { key: string; value: object | '' } => JSON.parse(line))
		.findLast((entry) => entry.key === `hostmonitor/${example}` && entry.value !== '');
	const found = value ?? captured?.value;
	if (!found) throw new Error(`the captured KV has no ${example}`);
	return found;
}

/** Formats JSON with an object or a list on one line if it fits, so that examples stay short. */
function compactJson(value: unknown, indent = ''): string {
	const line = JSON.stringify(value, null, 1)
		.replace(/\n */g, ' ')
		.replace(/\[ (.*?) \]/g, '[$1]');
	if (typeof value !== 'object' || value === null || indent.length + line.length <= 80) return line;
	const isList = Array.isArray(value);
	const inner = `${indent}  `;
	const entries = Object.entries(value).map(
		([key, entry]) => `${inner}${isList ? '' : `"${key}": `}${compactJson(entry, inner)}`,
	);
	return `${isList ? '[' : '{'}\n${entries.join(',\n')}\n${indent}${isList ? ']' : '}'}`;
}

/** Returns the example of a key such as `hosts/HOST`, or undefined if there is no such key. */
export function kvExampleBlock(key: string): string | undefined {
	const description = kvKeys[key];
	return description && codeBlock('json', compactJson(exampleValueOf(description)));
}

const topLevelOf = (key: string) => key.split('/')[0] ?? '';

export function kvPage(): string {
	const existing = [
		...knownTopLevelKeys,
		...Object.keys(annotationShapes),
		deviceLockFolder,
		outboxKey,
	];
	requireDescriptions(
		existing.map(topLevelOf),
		Object.keys(kvKeys).map(topLevelOf),
		'scripts/lib/docs/kv.ts',
	);
	const keys = Object.entries(kvKeys);
	return page('KV keys', 'scripts/lib/docs/kv.ts', [
		"hostmonitor keeps its state in the KV store of one Consul cluster: that of the network `hub`, which is the first network by default. All keys are below `kv_prefix`. Read them freely, but change them only with hostmonitor's commands.",
		table(
			['Key', 'Content'],
			keys.map(([key, { summary }]) => [`[${code(key)}](#${anchorOf(key)})`, summary]),
		),
		'## Read a key',
		'On a controller of a standard installation, as root:',
		codeBlock(
			'sh',
			[
				'export CONSUL_HTTP_ADDR=unix:///run/consul/management.sock',
				'export CONSUL_HTTP_TOKEN_FILE=/etc/hostmonitor/consul.token',
				'consul kv get hostmonitor/networks/storage    # one value',
				'consul kv get -recurse hostmonitor/hosts/     # all open incidents',
				'consul kv export hostmonitor/ >kv.json        # everything, for hostmonitor rehearse --kv',
			].join('\n'),
		),
		'Values are JSON with a `version`. Times are milliseconds since 1970, unless noted. Host and controller names in keys are in lower case, `_` is doubled, and characters other than `a-z 0-9 - .` are escaped. A final `/` is part of the key.',
		'A malformed value is reported as [`key-unreadable`](findings.md#key-unreadable), and can hold hosts until you remove it. Never delete a value that is reported as [`key-too-new`](findings.md#key-too-new): a newer release wrote it.',
		...keys.flatMap(([key, { summary, details, writer, deletion, example }]) => [
			`## ${code(key)}`,
			details ? `${summary} ${details}` : summary,
			`- **Written by:** ${writer}\n- **May it be deleted?** ${deletion}`,
			`${code(`consul kv get hostmonitor/${example}`)} prints, on one line:`,
			kvExampleBlock(key) ?? '',
		]),
	]);
}
