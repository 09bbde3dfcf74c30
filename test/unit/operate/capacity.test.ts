/** Tests the capacity text of `status`, `explain` and `maintenance`. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Cloud } from '#checks/capacity/forecast/cloud.ts';
import { forecastCloud } from '#checks/capacity/forecast/forecast.ts';
import { plainText } from '#cli/cli/output.ts';
import { capacityLines, placementsOutput, remainingCapacityLines } from '#cli/operate/capacity.ts';
import { cloudOf, host, vm, withServerGroup, withSettings } from '#test/support/memory/capacity.ts';

const cloudWithFreeGb = (...gbs: number[]) =>
	cloudOf(
		gbs.map((gb, i) => host(`n${i + 2}`, gb)),
		[vm('a', 2), vm('b', 2), vm('c', 4)],
	);
const readingOf = (cloud: Cloud) => ({ ok: true, cloud }) as const;

for (const [cloud, line] of [
	[cloudWithFreeGb(8, 8), 'enough for the failure of any one host, or any two'],
	[cloudWithFreeGb(8, 0), 'enough for the failure of any one host, but not for n1 and n2 at once'],
	[
		cloudWithFreeGb(4),
		'if n1 failed now, 1 of its 3 VMs would not fit on other hosts (1 to 2 VMs, depending on the order of their moves); enough for the failure of any other host',
	],
] as const) {
	test(`status shows the capacity in one line: ${line}`, () => {
		const report = { read_at: 0, outlook: forecastCloud(cloud), doubt: null };
		assert.deepEqual(capacityLines(report, 'shared', 240_000), [
			`capacity: ${line} (checked 4 min ago)`,
		]);
	});
}

test('without Nova, status only warns of disks that are configured as local', () => {
	assert.deepEqual(capacityLines(null, undefined, 0), []);
	assert.match(capacityLines(null, 'local', 0).join(), /all their data is lost/);
});

test('explain names each VM that would not run again, and the setting that changes it', () => {
	const marked = [
		vm('big', 32),
		vm('tied', 1),
		vm('web', 1),
		vm('db', 1, { hasOwnDisk: false, hasVolumes: true }),
		vm('idle', 1, { status: 'PAUSED' }),
	];
	const vms = [vm('plain', 1), ...marked.map((instance) => ({ ...instance, isMarked: true }))].map(
		(instance) => ({
			...instance,
			id: `ID${instance.name[0]}`,
		}),
	);
	const cloud = cloudOf([host('n2', 8)], vms, {
		...withServerGroup('affinity', ['IDt']),
		...withSettings({ evacuate_all_instances: false, host_failure_recovery_threads: 2 }),
	});
	assert.deepEqual(
		plainText(placementsOutput('n1', readingOf(cloud), 'local'))
			.split('\n')
			.slice(0, -1),
		[
			'If it were evacuated now, 2 of 6 VMs would run again.',
			'  plain  IDp  skipped: it lacks HA_Enabled=True, and evacuate_all_instances is false',
			'  big    IDb  capacity: no eligible host has 32768 MB of memory free',
			'  tied   IDt  affinity: Nova does not evacuate a server group with this policy; use soft-affinity',
			'  idle   IDi  moved, but then stopped, because it is PAUSED now',
			'Would lose the data on their local disks (vm_disks: local): web, idle',
			"Would fail if a volume is encrypted, unless Barbican's policy gives Masakari the key: db",
			'Would have to wait, because Masakari moves 2 at a time (host_failure_recovery_threads; since release 15, HA_Enabled last): idle',
		],
	);
});

test('a VM name cannot inject line breaks or control codes', () => {
	const cloud = cloudOf([], [vm('a', 1, { name: 'Bücher\n\u001b[2J\u202ex' })]);
	assert.match(
		plainText(placementsOutput('n1', readingOf(cloud), 'shared')),
		/^ {2}"Bücher \[2J\\u202ex" {2}a {2}capacity: /m,
	);
});

test('maintenance shows the remaining capacity, even if Nova spells the host differently', () => {
	const cloud = cloudOf([host('N2.example.org', 8), host('n3', 0)], [vm('a', 4)]);
	assert.deepEqual(remainingCapacityLines(['n2'], readingOf(cloud)), [
		'Without N2.example.org, capacity is short if another host fails: the VMs of n1 may not fit elsewhere.',
	]);
	assert.deepEqual(remainingCapacityLines(['controller'], readingOf(cloud)), []);
});

test('a host that is not in Nova is not reported as empty', () => {
	assert.match(
		plainText(placementsOutput('n9', readingOf(cloudWithFreeGb(8)), 'shared')),
		/^Nova has no host called n9/,
	);
});

test('status shows no forecast that is older than the failure of a host', () => {
	const report = { read_at: 0, outlook: forecastCloud(cloudWithFreeGb(8, 8)), doubt: null };
	assert.match(capacityLines(report, 'shared', 240_000, 60_000).join(), /^capacity: unknown/);
});
