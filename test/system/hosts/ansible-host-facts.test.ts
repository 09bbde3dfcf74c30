/** Tests what the role finds out about each host's addresses and disks, on this machine. */

import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { slow } from '#test/support/suites/slow.ts';
import { roleDir, runTasks, workDir, writeFakeProgram } from './local-tasks.ts';

function writeTree(files: Readonly<Record<string, string>>): string {
	const dir = mkdtempSync(join(workDir, 'host-'));
	for (const [path, text] of Object.entries(files)) {
		mkdirSync(dirname(join(dir, path)), { recursive: true });
		writeFileSync(join(dir, path), text);
	}
	return dir;
}

const runScript = async (name: string, args: string[], env: Record<string, string>) =>
	JSON.parse(
		(await execa('python3', ['-I', join(roleDir, 'files', name), ...args], { env })).stdout,
	);

test("an interface's address is the one that Consul takes", async () => {
	const listing = [
		'1: lo    inet 127.0.0.1/8 scope host lo',
		'1: lo    inet 10.1.0.21/32 scope global lo:host',
		'2: br-mgmt    inet 10.0.0.250/32 scope global br-mgmt',
		'2: br-mgmt    inet 169.254.0.1/16 scope link br-mgmt',
		'2: br-mgmt    inet 10.0.0.21/24 brd 10.0.0.255 scope global br-mgmt',
		'2: br-mgmt    inet 10.0.0.22/24 scope global secondary br-mgmt',
		'3: bond0.7    inet 10.2.0.21 peer 10.2.0.1/32 scope global bond0.7',
		'4: usb0    inet 169.254.3.1/24 scope link usb0',
	];
	writeFakeProgram('ip', `echo '${listing.join('\n')}'`);
	const PATH = `${workDir}:${process.env['PATH']}`;
	assert.deepEqual(await runScript('read_addresses.py', [], { PATH }), {
		lo: '10.1.0.21',
		'br-mgmt': '10.0.0.21',
		'bond0.7': '10.2.0.21',
	});
});

const rootMount = '1 0 8:1 / / rw - ext4 /dev/sda1 rw\n';
const nfsMount = '2 1 0:9 / /var/lib/nova/instances rw shared:1 - nfs4 nas:/vms rw\n';
const libvirt = (lines: string) => `[libvirt]\n${lines}\n`;
const onNas = { kind: 'shared', store: 'nas:/vms' };
const [onNfs3, onNfs] = [
	{ ...onNas, nfs: 3 },
	{ ...onNas, nfs: 4 },
];
const local = { kind: 'local' };

for (const [what, conf, mounts, expected] of [
	[
		'in Ceph',
		libvirt('images_type = rbd\nimages_rbd_pool = vms'),
		rootMount,
		{ kind: 'shared', store: 'the pool vms of /etc/ceph/ceph.conf' },
	],
	['in files on a local disk', libvirt('images_type = raw'), rootMount, local],
	['in files on NFS', '[DEFAULT]\ninstances_path = $state_path/instances', nfsMount, onNfs],
	['on NFS 3', '', nfsMount.replace('nfs4', 'nfs'), onNfs3],
	['on NFS without locks', '', nfsMount.replace(/nfs4(.*)/, 'nfs$1,nolock'), onNas],
	[
		'beside a mount of NFS',
		'[DEFAULT]\ninstances_path = /var/lib/nova/instances2',
		nfsMount,
		local,
	],
	['in LVM despite a mount of NFS', libvirt('images_type = lvm'), nfsMount, local],
	['at a path that is not understood', '[DEFAULT]\ninstances_path = $x/y', '', { kind: 'unknown' }],
	[
		'in files while nova-compute is stopped',
		'',
		null,
		{ kind: 'files', path: '/var/lib/nova/instances' },
	],
] as const) {
	test(`disks ${what} are ${expected.kind}`, async () => {
		const dir = writeTree({
			'kolla/nova-compute/nova.conf': conf,
			'proc/7/cmdline': `python3\0/usr/bin/${mounts === null ? 'other' : 'nova-compute'}\0`,
			'proc/7/environ': '',
			'proc/7/mountinfo': `${rootMount}${mounts ?? ''}`,
		});
		const args = [dir, join(dir, 'kolla'), 'compute'];
		const [disks] = await runScript('read_openstack.py', args, { HOSTMONITOR_PROC: `${dir}/proc` });
		assert.deepEqual(disks.value, expected);
	});
}

const setting = (service: string, key: string, value: unknown, hosts: string[], more = {}) => ({
	...{ service, key, value, hosts, file: 'f' },
	...more,
});
const disksOf = (value: object, ...hosts: string[]) =>
	setting('nova-compute', 'disks', value, hosts);
const inCeph = (pool: string, ...hosts: string[]) =>
	disksOf({ kind: 'shared', store: pool }, ...hosts);
const files = { kind: 'files', path: '/n/instances' };
const inPoolA = { disk_stores: ['a'] };
const verified = { shared_disks_verified: true, ...inPoolA };

/** What the inventory says of h1 and h2, what was found, and what follows. `earlier` leaves h2 out. */
const clouds = [
	[
		'nova.conf beats an inventory without Ceph',
		'local',
		[inCeph('a', 'h1', 'h2')],
		'shared',
		verified,
	],
	[
		'one host has local disks',
		'ceph',
		[inCeph('a', 'h1'), disksOf(local, 'h2')],
		'local',
		{ local_disks: ['h2'], ...inPoolA },
	],
	['one host has files', 'ceph', [inCeph('a', 'h1'), disksOf(files, 'h2')], '', inPoolA],
	['one host has no nova.conf', 'ceph', [inCeph('a', 'h1')], '', inPoolA],
	[
		'the hosts use two pools',
		'ceph',
		[inCeph('a', 'h1'), inCeph('b', 'h2')],
		'',
		{ disk_stores: ['a', 'b'] },
	],
	[
		'one export is mounted with two versions',
		'local',
		[disksOf(onNfs, 'h1'), disksOf(onNfs3, 'h2')],
		'shared',
		{ ...verified, disk_stores: ['nas:/vms (NFS 3)'] },
	],
	[
		'--limit meets an export that was stored without its version',
		'local',
		[disksOf(onNfs, 'h1')],
		'shared',
		{ ...verified, disk_stores: ['nas:/vms (NFS 4)'] },
		{ vm_disks: 'shared', nova: { ...verified, disk_stores: ['nas:/vms'] } },
	],
	['NFS is declared, and not seen', 'nfs:/n/instances', [disksOf(files, 'h1', 'h2')], 'shared', {}],
	[
		'--limit keeps what was verified',
		'ceph',
		[inCeph('a', 'h1')],
		'shared',
		verified,
		{ vm_disks: 'shared', nova: verified },
	],
	[
		'--limit adds a host with another pool',
		'ceph',
		[inCeph('b', 'h1')],
		'',
		{ disk_stores: ['a', 'b'] },
		{ vm_disks: 'shared', nova: verified },
	],
	[
		'--limit keeps local disks',
		'ceph',
		[inCeph('a', 'h1')],
		'local',
		{ local_disks: ['h2'], ...inPoolA },
		{ vm_disks: 'local', nova: { local_disks: ['h2'] } },
	],
	[
		'what no API shows is handed on',
		'local',
		[
			setting('nova-api', 'service_down_time', 300, ['h1']),
			setting('nova-compute', 'resume_guests_state_on_host_boot', true, ['h2']),
		],
		'local',
		{ service_down_time: '300s', resumes_guests: ['h2'] },
	],
] as const;

clouds.forEach(([what, declared, found, vm_disks, nova, earlier], index) => {
	test(`vm_disks is ${vm_disks || 'not set'} if ${what}`, index === 1 ? {} : slow, async () => {
		const installed = Object.entries(earlier ?? {}).map(([k, v]) => `${k}: ${JSON.stringify(v)}\n`);
		const dir = writeTree({ 'installed.yaml': `mode: act\n${installed.join('')}` });
		const unmarked = setting('masakari-engine', 'evacuate_all_instances', false, ['h1'], {
			default: true,
		});
		const byDefault = { ...unmarked, value: true, hosts: ['h2'] };
		// In every other row, the engines disagree.
		const engines = index % 2 === 0 ? [byDefault] : [unmarked, byDefault];
		const noKeyOfRoom = {
			...unmarked,
			key: 'wait_period_after_evacuation',
			value: 360,
			default: 90,
		};
		const vars = {
			hostmonitor_computes: ['h1', 'h2'],
			_hostmonitor_openstack: [...found, ...engines, noKeyOfRoom],
			_hostmonitor_declared_disks: { h1: declared, h2: declared },
			_hostmonitor_installed_config: join(dir, 'installed.yaml'),
		};
		const msg = 'FACTS {{ _hostmonitor_nova_facts | to_json | b64encode }}';
		const output = await runTasks(0, 'nova-facts', vars, {
			hosts: earlier ? ['h1'] : ['h1', 'h2'],
			postTasks: [{ debug: { msg }, run_once: true }],
		});
		const facts = JSON.parse(atob(/FACTS ([\w+/=]+)/.exec(output)?.[1] ?? ''));
		assert.deepEqual(
			[facts.vm_disks, facts.nova, facts.room],
			[vm_disks, nova, { evacuate_all_instances: engines.length === 1 }],
		);
	});
});
