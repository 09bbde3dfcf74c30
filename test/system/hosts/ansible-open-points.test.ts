/**
 * Tests when the role lets hostmonitor act, and which answers it writes, on this machine. test_storage.py has the
 * rows of the rules about Nova's and Masakari's files.
 */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { slow, slowIf } from '#test/support/suites/slow.ts';
import { installOldestAnsible } from './ansible-releases.ts';
import { checkCloud, readRendered } from './local-cloud.ts';
import { writeTree } from './local-tasks.ts';

const novaConf = 'kolla/nova-compute/nova.conf';
const masakariConf = 'kolla/masakari-engine/masakari.conf';
const localDisks = { [novaConf]: '[libvirt]\nimages_type = lvm\n' };
const sharedDisks = {
	[novaConf]: '[libvirt]\nimages_type = rbd\n',
	'kolla/nova-compute/ceph.conf': '[global]\nfsid = a\n',
};
const cloud = { _hostmonitor_volume_hosts: [], hostmonitor_events: ['/bin/true'] };

/** Returns the beginning of each line of the failure, which names an open point. */
function openPointsIn(output: string): string[] {
	const [, result = ''] = /^fatal: .*? => (.*)/m.exec(output) ?? assert.fail(output);
	const lines: string[] = JSON.parse(result).msg.split('\n');
	return lines.slice(0, -2).map((line) => line.split(/:| runs/)[0] ?? '');
}

const unsafeFiles = {
	[novaConf]: `${localDisks[novaConf]}[DEFAULT]\nresume_guests_state_on_host_boot = true\n`,
	[masakariConf]: '[DEFAULT]\n',
};
const unsafeCloud = {
	hostmonitor_controllers: ['h1', 'h2'],
	hostmonitor_rabbitmq: {},
	_hostmonitor_volume_hosts: [],
	_hostmonitor_old_monitor: { stdout: 'systemctl disable --now masakari-host-monitor' },
};
const allPoints = [
	'hostmonitor_fencing',
	'vm_disks',
	'process_unfinished_notifications_interval',
	'wait_period_after_evacuation',
	'resume_guests_state_on_host_boot',
	'hostmonitor_rabbitmq',
	'hostmonitor_events',
	"Masakari's own host monitor",
];

for (const release of ['newest', 'oldest'] as const) {
	test(
		`one run of the ${release} ansible-core names all that is open`,
		slowIf(release !== 'newest'),
		async () => {
			if (release !== 'newest') await installOldestAnsible();
			const output = await checkCloud(2, unsafeFiles, unsafeCloud, { release });
			assert.deepEqual(openPointsIn(output), allPoints);
			assert.match(output, /"VM disks: ask"/);
			assert.match(
				output,
				/on h2\n\[DEFAULT]\nwait_period_after_evacuation = 360\nprocess_\w+ = -1\n/,
			);
		},
	);
}

test('observe gets through all of that, although hostmonitor_config says act, and waives nothing', async () => {
	const modes = { hostmonitor_mode: 'observe', hostmonitor_config: { mode: 'act' } };
	const output = await checkCloud(0, unsafeFiles, { ...unsafeCloud, ...modes });
	assert.equal(
		output.match(/"WARNING: This stops a run in the mode act/g)?.length,
		allPoints.length,
	);
	const { mode, fencing, vm_disks, nova } = readRendered();
	assert.deepEqual(
		[mode, fencing, vm_disks, nova],
		['observe', { mode: 'verify' }, 'ask', undefined],
	);
});

test('one controller in the mode act is enough to stop a run', slow, async () => {
	const inventory = { h1: { hostmonitor_mode: 'observe' } };
	const output = await checkCloud(2, unsafeFiles, unsafeCloud, { inventory });
	assert.deepEqual(openPointsIn(output), allPoints);
});

const withoutVault = { _hostmonitor_vault_file: '' };
const observing = { ...cloud, ...withoutVault, hostmonitor_mode: 'observe' };
const keysFileWith = (text: string) => ({
	hostmonitor_keys: join(writeTree({ keys: text }), 'keys'),
});

test('a missing vault password is named together with all that is open', slow, async () => {
	const output = await checkCloud(2, unsafeFiles, { ...unsafeCloud, ...withoutVault });
	assert.deepEqual(openPointsIn(output), ['hostmonitor_keys', ...allPoints]);
});

for (const [title, vars] of [
	['no keys file', {}],
	['an empty keys file', keysFileWith('')],
] as const) {
	test(
		`without a vault password, ${title} stops even the mode observe`,
		slowIf('hostmonitor_keys' in vars),
		async () => {
			const output = await checkCloud(2, sharedDisks, { ...observing, ...vars });
			assert.match(
				output,
				/hostmonitor_keys: .*export ANSIBLE_VAULT_PASSWORD_FILE=.*true\.\\nNothing was changed\."/,
			);
		},
	);
}

for (const [title, vars] of [
	['the operator allows', { hostmonitor_allow_unencrypted_keys: true }],
	['are stored already', keysFileWith('H4sI')],
] as const) {
	test(`unencrypted keys that ${title} only cause a warning`, slow, async () => {
		const output = await checkCloud(0, sharedDisks, { ...observing, ...vars });
		assert.match(output, /WARNING: The keys in \S+ are stored unencrypted/);
	});
}

const bmc = { hostmonitor_bmc: { options: { ip: '10.9.0.2' } } };
const noFencing = { hostmonitor_fencing: 'none' };
const noKeystone = { hostmonitor_masakari: { endpoint: 'http://localhost/v1', auth: 'none' } };
const withDisks = (vm_disks: string) => ({ ...noFencing, hostmonitor_config: { vm_disks } });
const installed = (mode: string) => ({ 'hostmonitor.yaml': `mode: ${mode}\nvm_disks: local\n` });

for (const [title, files, vars, expected] of [
	['a BMC and shared disks', sharedDisks, bmc, ['verify', 'shared']],
	[
		"the operator's own fencing.yaml",
		{ ...sharedDisks, 'fencing.yaml': '' },
		{},
		['verify', 'shared'],
	],
	['verify without a BMC', sharedDisks, { hostmonitor_fencing: 'verify' }, ['verify', 'shared']],
	['both waivers', localDisks, withDisks('local'), ['none', 'local']],
	[
		'the configuration block',
		localDisks,
		{ ...bmc, hostmonitor_recommended: 'block' },
		['power-off', 'ask'],
	],
	[
		'an installation that acts with local',
		{ ...localDisks, ...installed('act') },
		noFencing,
		['none', 'ask'],
	],
] as const) {
	test(`${title}: hostmonitor may act, with ${expected.join(' and ')}`, slow, async () => {
		await checkCloud(0, files, { ...cloud, ...vars });
		const { mode, fencing, vm_disks } = readRendered();
		assert.deepEqual([mode, fencing.mode, vm_disks], ['act', ...expected]);
	});
}

const installedBmc = { 'fencing.yaml': '  # inventory name and host name: h2 h2\n' };

for (const [title, files, vars, point] of [
	['power-off without a BMC', sharedDisks, { hostmonitor_fencing: 'power-off' }, 'hostmonitor_bmc'],
	[
		'a login whose BMC is not found',
		sharedDisks,
		{
			hostmonitor_bmc_username: 'a',
			_hostmonitor_machine: { stdout: '{"identity": {}, "error": "none"}' },
		},
		'hostmonitor_bmc',
	],
	[
		'verify that would lose its BMCs',
		{ ...sharedDisks, ...installedBmc },
		{ hostmonitor_fencing: 'verify' },
		'hostmonitor_bmc',
	],
	[
		'an upgrade of an installation without fencing',
		{ ...sharedDisks, ...installed('act') },
		{},
		'hostmonitor_fencing',
	],
	[
		'the step from observe to act',
		{ ...localDisks, ...installed('observe') },
		noFencing,
		'vm_disks',
	],
	[
		'an upgrade without Keystone',
		{ ...localDisks, ...installed('act') },
		{ ...noFencing, ...noKeystone },
		'vm_disks',
	],
	[
		'the configuration nfs beside local disks',
		localDisks,
		{ ...bmc, hostmonitor_recommended: 'nfs' },
		'vm_disks',
	],
	['shared beside local disks', localDisks, withDisks('shared'), 'vm_disks'],
] as const) {
	test(`${title} stops the run, because of ${point}`, slow, async () => {
		assert.deepEqual(openPointsIn(await checkCloud(2, files, { ...cloud, ...vars })), [point]);
	});
}

test(
	'observe in hostmonitor_config gets through, and without Keystone writes no vm_disks',
	slow,
	async () => {
		await checkCloud(0, localDisks, {
			...cloud,
			...noKeystone,
			hostmonitor_config: { mode: 'observe' },
		});
		const { mode, vm_disks } = readRendered();
		assert.deepEqual([mode, vm_disks], ['observe', undefined]);
	},
);

test('engines are counted only if all of them were read', slow, async () => {
	const files = { ...sharedDisks, [masakariConf]: '[DEFAULT]\n' };
	const engines = { _hostmonitor_named_engines: ['h1', 'lxc'], hostmonitor_mode: 'observe' };
	await checkCloud(0, files, { ...cloud, ...engines });
	assert.equal(readRendered().masakari.retrying_engines, undefined);
});
