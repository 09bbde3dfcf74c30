/** What the built executables ask of OpenStack and of Node while all is well. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, test } from 'node:test';
import {
	type LargeInstallation,
	startLargeInstallation,
} from '#test/support/clusters/large-installation.ts';
import { eventually } from '#test/support/eventually.ts';
import { slow } from '#test/support/suites/slow.ts';

let cloud: LargeInstallation;
before(async () => {
	cloud = await startLargeInstallation(16, { segmentCount: 8 });
	const { nova } = cloud.openStack;
	nova.servers = nova.servers.slice(1);
	nova.groups = [{ policy: 'anti-affinity', members: [], rules: {} }];
	for (const check of ['pipeline', 'room', 'masakari']) await cloud.run(`checks/${check}`);
});
after(() => cloud?.close());

for (const vm_disks of ['shared', 'ask']) {
	test(
		`explain of an empty host takes at most ten requests, with vm_disks: ${vm_disks}`,
		slow,
		async () => {
			cloud.configure({ vm_disks });
			const { text, requests } = await cloud.run(
				'scripts/hostmonitor',
				'explain',
				cloud.names[0] ?? '',
			);
			assert.match(text, /It has no VMs/);
			assert.ok(requests <= 10, `${requests}`);
		},
	);
}

test('maintenance --dry-run takes at most ten requests', slow, async () => {
	const argv = ['maintenance', cloud.names[1] ?? '', '--reason', 'test', '--dry-run'];
	const { text, requests } = await cloud.run('scripts/hostmonitor', ...argv);
	assert.match(text, /capacity is enough/);
	assert.ok(requests <= 10, `${requests}`);
});

test(
	'the check events makes further runs in one process, and ends with a changed configuration',
	slow,
	async () => {
		cloud.configure({ events: { run: ['/bin/true'] } });
		await cloud.runCycle();
		await cloud.setCheckOutput('events', (await cloud.run('checks/events')).text);
		const readMetrics = () => readFileSync(cloud.file('cache/hostmonitor-events.prom'), 'utf8');
		const runs = new Set([readMetrics()]);
		const running = cloud.run('checks/events');
		await eventually(() => runs.add(readMetrics()).size > 2, { what: 'a second run' });
		cloud.configure({ events: { run: ['/no/such/program'] } });
		assert.match((await running).text, /events-not-executable/);
	},
);
