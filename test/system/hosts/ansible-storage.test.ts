/** Runs the role's reading of the storage on this machine. test_storage.py has the rows of its rules. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { slow } from '#test/support/suites/slow.ts';
import { type AnsibleRelease, ansibleBinDir, installOldestAnsible } from './ansible-releases.ts';
import { checkCloud } from './local-cloud.ts';
import type { Files } from './local-tasks.ts';

test('the rules about storage, open points and lost settings pass their own tests', async () => {
	await execa(join(ansibleBinDir(), 'python3'), [
		'-B',
		join(import.meta.dirname, 'test_storage.py'),
	]);
});

const cinderConf = (backends: string) => `[DEFAULT]\nenabled_backends = ${backends}
[rbd]\nvolume_driver = cinder.volume.drivers.rbd.RBDDriver\nrbd_user = volumes\n`;
const cephCloud = {
	'kolla/nova-compute/nova.conf':
		'[libvirt]\nimages_type = rbd\n[service_user]\nsend_service_user_token = true\n',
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

const readyToAct = {
	hostmonitor_block: { key: 's3cret' },
	hostmonitor_events: ['/bin/true'],
};

const summarize = (
	exitCode: 0 | 2,
	files: Files,
	more: object,
	release: AnsibleRelease = 'newest',
) => checkCloud(exitCode, files, { ...readyToAct, ...more }, { release });

for (const release of ['oldest', 'newest'] as const) {
	test(
		`the ${release} ansible-core shows what it has found, what is lost, and Masakari's lines`,
		slow,
		async () => {
			await installOldestAnsible();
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

test('in the mode observe, that is only a warning', slow, async () => {
	const output = await summarize(0, withArray, { ...recommended, hostmonitor_mode: 'observe' });
	assert.match(
		output,
		/WARNING: This stops a run in the mode act\. hostmonitor_block: .*still write/,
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

test('a block is refused beside an unreachable host of cinder-volume, unless the operator lists it', async () => {
	const withS2 = { ...recommended, _hostmonitor_volume_hosts: ['s1', 's2'] };
	assert.match(await summarize(2, cephCloud, withS2), /fatal: .*backends are unknown on s2/);
	const hostmonitor_block = { key: 's3cret', other_addresses: ['10.2.0.50', '10.2.0.51'] };
	await summarize(0, cephCloud, { ...withS2, hostmonitor_block });
});

test('in the mode observe, that host is a warning, and keeps its address', slow, async () => {
	const files = {
		...cephCloud,
		'fencing.yaml': '  # found for Ceph: {"other_addresses": ["10.2.0.51"]}',
	};
	const output = await summarize(0, files, {
		...recommended,
		hostmonitor_mode: 'observe',
		_hostmonitor_volume_hosts: ['s1', 's2'],
	});
	assert.match(output, /cinder-volume: 10.2.0.50, 10.2.0.51 .*unknown on s2/s);
});

test('no configuration is named while a cinder.conf is missed', slow, async () => {
	const { 'kolla/cinder-volume/cinder.conf': _, ...files } = cephCloud;
	const kolla = { ...recommended, _hostmonitor_is_kolla: true };
	assert.match(await summarize(0, files, kolla), /fits this storage/);
	assert.match(
		await summarize(2, files, { ...kolla, enable_cinder: 'yes' }),
		/No configuration is known .*Cinder's backends is unknown on s1/s,
	);
});
