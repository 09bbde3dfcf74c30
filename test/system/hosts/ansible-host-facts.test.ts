/** Tests what the role finds out about each host's addresses and disks, on this machine. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { slow } from '#test/support/suites/slow.ts';
import { roleDir, runTasks, workDir, writeFakeProgram, writeTree } from './local-tasks.ts';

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

const setting = (service: string, key: string, value: unknown, hosts: string[], more = {}) => ({
	...{ service, key, value, hosts, file: 'f' },
	...more,
});
const onNas = { service: 'nova-compute', kind: 'files', path: 'nas:/vms', hosts: ['h1'] };
const stores = { disk_stores: ['nas:/vms'] };
const inUse = `nova: ${JSON.stringify(stores)}\n`;
const proven = { is_shared: true, local_disks: [], resumes_guests: [] };
const unproven = { ...proven, is_shared: false };
const unsafe = { is_shared: false, local_disks: ['h2'], resumes_guests: ['h2'] };
const noted = (notes: object) => `# found on the hosts: ${JSON.stringify(notes)}\n`;

/** What was found, what is noted of it, and what is installed. With that, h2 is left out. test_storage.py has the rules. */
const clouds = [
	[
		'--limit keeps the proof of shared disks',
		[],
		proven,
		stores,
		`${inUse}vm_disks: shared\n${noted(proven)}`,
	],
	[
		'--limit keeps what 0.10.0 has found, but not its vm_disks: local',
		[],
		unsafe,
		stores,
		'nova:\n    local_disks:\n    - h2\n    resumes_guests:\n    - h2\nvm_disks: local\n',
	],
	['--limit keeps what is unsafe', [], unsafe, stores, `vm_disks: ask\n${noted(unsafe)}`],
	[
		'--limit keeps the proof of 0.10.0',
		[],
		proven,
		stores,
		`nova: ${JSON.stringify({ ...stores, shared_disks_verified: true })}\nvm_disks: shared\n`,
	],
	[
		"an operator's earlier shared is no proof",
		[],
		unproven,
		stores,
		`${inUse}vm_disks: shared\n${noted(unproven)}`,
	],
	[
		'a host that is not read proves nothing, and what no API shows is handed on',
		[
			setting('nova-api', 'service_down_time', 300, ['h1']),
			setting('nova-compute', 'resume_guests_state_on_host_boot', true, ['h2']),
		],
		{ ...unproven, resumes_guests: ['h2'] },
		{ service_down_time: '300s', ...stores },
	],
] as const;

clouds.forEach(([title, found, notes, nova, earlier], index) => {
	test(title, index === 1 ? {} : slow, async () => {
		const dir = writeTree({ 'installed.yaml': `mode: act\n${earlier ?? ''}` });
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
			_hostmonitor_declared_disks: { h1: 'shared', h2: 'shared' },
			_hostmonitor_storage: { stores: [onNas], disks: { h1: 'shared' } },
			_hostmonitor_installed_config: join(dir, 'installed.yaml'),
		};
		const msg = 'FACTS {{ _hostmonitor_nova_facts | to_json | b64encode }}';
		const output = await runTasks(0, 'nova-facts', vars, {
			hosts: earlier ? ['h1'] : ['h1', 'h2'],
			postTasks: [{ debug: { msg }, run_once: true }],
		});
		const facts = JSON.parse(atob(/FACTS ([\w+/=]+)/.exec(output)?.[1] ?? ''));
		assert.deepEqual(
			[facts.notes, facts.nova, facts.room],
			[notes, nova, { evacuate_all_instances: engines.length === 1 }],
		);
	});
});
