/** Runs the role's reading of the storage on this machine. test_storage.py has the rows of its rules. */

import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { slow } from '#test/support/suites/slow.ts';
import { type AnsibleRelease, ansibleBinDir, installAnsibleReleases } from './ansible-releases.ts';
import { runTasks, workDir, writeFakeProgram } from './local-tasks.ts';

test('the rules about storage and about lost settings pass their own tests', async () => {
	await execa(join(ansibleBinDir(), 'python3'), [
		'-B',
		join(import.meta.dirname, 'test_storage.py'),
	]);
});

const cinderConf = (backends: string) => `[DEFAULT]\nenabled_backends = ${backends}
[rbd]\nvolume_driver = cinder.volume.drivers.rbd.RBDDriver\nrbd_user = volumes\n`;
const cephCloud = {
	'kolla/nova-compute/nova.conf': '[libvirt]\nimages_type = rbd\n',
	'kolla/nova-compute/ceph.conf': '[global]\nmon_host = 10.2.0.1\n',
	'kolla/cinder-volume/cinder.conf': cinderConf('rbd'),
	'kolla/cinder-volume/ceph/ceph.conf': '[global]\nmon_host = 10.2.0.1\n',
	'kolla/masakari-engine/masakari.conf': '[DEFAULT]\nwait_period_after_evacuation = 360\n',
};
const withArray = { ...cephCloud, 'kolla/cinder-volume/cinder.conf': cinderConf('rbd,lvm') };
// Names like those of switches for backends, as kolla-ansible and openstack-ansible have them.
const noBackends = {
	cinder_backend_rbd_inuse: true,
	enable_cinder_backend_privileged: 'yes',
	cinder_backend_huawei_xml_files: ['a.xml'],
};
const recommended = { ...noBackends, hostmonitor_recommended: 'ceph' };

/** h1 is the controller, h2 the compute host, and s1 runs only cinder-volume. s2 is unreachable. */
function summarize(
	exitCode: 0 | 2,
	files: object,
	more: object,
	release: AnsibleRelease = 'usual',
) {
	const etc = mkdtempSync(join(workDir, 'etc-'));
	for (const [path, text] of Object.entries(files)) {
		mkdirSync(dirname(join(etc, path)), { recursive: true });
		writeFileSync(join(etc, path), text);
	}
	writeFakeProgram(
		'ip',
		'[ "$2" != route ] || echo "$4 dev eth1 src 10.2.0.$(printenv OWN || echo 50)"',
	);
	writeFakeProgram('python-in-play', 'OWN=21 exec python3 "$@"');
	const vars = {
		hostmonitor_controllers: ['h1'],
		hostmonitor_computes: ['h2'],
		hostmonitor_management_interface: 'eth0',
		hostmonitor_storage_interface: 'eth1',
		hostmonitor_block: { key: 's3cret' },
		_hostmonitor_own_interfaces: { management: 'eth0', tenant: 'eth0', storage: 'eth1' },
		_hostmonitor_addresses: { management: '10.0.0.21', storage: '10.2.0.21' },
		_hostmonitor_bindable: { stdout: '{}' },
		_hostmonitor_volume_hosts: ['s1'],
		_hostmonitor_read_paths: [join(etc, 'pasted.yml')],
		_hostmonitor_inventory_config: {},
		_hostmonitor_is_encrypted: true,
		_hostmonitor_python: 'python-in-play',
		_hostmonitor_etc: etc,
		_hostmonitor_installed_fencing: join(etc, 'fencing.yaml'),
		...more,
	};
	const inventory = {
		s1: {},
		s2: { ansible_connection: 'ssh', ansible_ssh_executable: join(workDir, 'no-ssh') },
	};
	writeFakeProgram('no-ssh', 'exit 255');
	const postTasks = [
		{ hostmonitor_print: { text: '{{ _hostmonitor_masakari_lines }}' }, run_once: true },
	];
	return runTasks(exitCode, 'summary', vars, {
		hosts: ['h1', 'h2'],
		inventory,
		postTasks,
		release,
	});
}

for (const release of ['oldest', 'newest'] as const) {
	test(
		`the ${release} ansible-core shows what it has found, what is lost, and Masakari's lines`,
		slow,
		async () => {
			await installAnsibleReleases();
			const files = { ...cephCloud, 'pasted.yml': 'hostmonitor_config: { metrics_dir: /a }' };
			const output = await summarize(0, files, recommended, release);
			assert.match(
				output,
				/monitors: 10.2.0.1 .*users: cinder, nova, volumes .*cinder-volume: 10.2.0.50 /s,
			);
			assert.match(output, /pasted.yml:1 are lost: metrics_dir\./);
			assert.match(
				output,
				/masakari.conf on h1\n\[DEFAULT]\nwait_period_after_service_update = 0\n/,
			);
			assert.equal(output.match(/"WARNING/g)?.length, 1);
			assert.doesNotMatch(output, /s3cret/);
		},
	);
}

test('the configuration for Ceph is refused beside an array', async () => {
	assert.match(
		await summarize(2, withArray, recommended),
		/fatal: .*still write to Cinder's backend lvm/,
	);
});

test('an inventory of 0.8.0 only gets a warning for that', slow, async () => {
	const output = await summarize(0, withArray, { hostmonitor_fencing: 'power-off' });
	assert.match(output, /WARNING: hostmonitor_block: .*still write/);
});

test('the configuration for Ceph is refused without a key', slow, async () => {
	assert.match(
		await summarize(2, cephCloud, { ...recommended, hostmonitor_block: {} }),
		/needs the key/,
	);
});

test('an unreachable host of cinder-volume is a warning, and keeps its address', slow, async () => {
	const files = {
		...cephCloud,
		'fencing.yaml': '  # found for Ceph: {"other_addresses": ["10.2.0.51"]}',
	};
	const output = await summarize(0, files, {
		...recommended,
		_hostmonitor_volume_hosts: ['s1', 's2'],
	});
	assert.match(output, /cinder-volume: 10.2.0.50, 10.2.0.51 .*unknown on s2/s);
});

for (const [what, conf] of [
	['local', '[libvirt]\nimages_type = lvm\n'],
	['unknown', 'no line of oslo.config'],
]) {
	test(`a recommended configuration asks before it erases ${what} disks`, slow, async () => {
		const files = { ...cephCloud, 'kolla/nova-compute/nova.conf': conf };
		const vars = { hostmonitor_recommended: 'nfs', hostmonitor_block: {} };
		assert.match(await summarize(0, files, vars), /"VM disks: ask"/);
	});
}

test('no configuration is named while a cinder.conf is missed', slow, async () => {
	const { 'kolla/cinder-volume/cinder.conf': _, ...files } = cephCloud;
	const kolla = { ...recommended, _hostmonitor_is_kolla: true };
	assert.match(await summarize(0, files, kolla), /fits this storage/);
	assert.match(
		await summarize(0, files, { ...kolla, enable_cinder: 'yes' }),
		/No configuration is known .*Cinder's backends is unknown on s1/s,
	);
});
