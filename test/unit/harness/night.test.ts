import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { type OpenStack, startOpenStack } from '../../harness/night/fake-openstack.ts';
import { nights, pagerText } from '../../harness/night/nights.ts';

const alive = new Set(['compute-1', 'compute-2', 'compute-3']);
let openstack: OpenStack;
before(async () => {
	openstack = await startOpenStack([...alive], 'spring', (host) => alive.has(host));
});
after(() => openstack?.close());

const type = (line: string, password: string | null = null) =>
	openstack.command(line.split(' '), password);

for (const [name, { alert }] of Object.entries(nights)) {
	test(`${name}: the pager has words without gaps, and a section of the runbook`, () => {
		const text = pagerText(alert, 'compute-1');
		assert.match(text, /^[^{}]+\n[^{}]+\nless \+[1-9]\d* \/.*\/checks\/README\.md$/);
	});
}

test("hostmonitor's user needs its password, and an administrator gives it another one", () => {
	assert.match(type('segment list', 'spring'), /rack-1/);
	type('user set --password autumn hostmonitor');
	assert.throws(() => type('segment list', 'spring'), /expired.*HTTP 401/);
	assert.match(type('segment list', 'autumn'), /rack-1/);
});

test('Nova moves the VMs of a dead host, if another one is in service', () => {
	assert.throws(() => type('server evacuate vm-1'), /compute-1 is still in use/);
	alive.delete('compute-1');
	for (const host of ['compute-2', 'compute-3']) {
		type(`compute service set --disable ${host} nova-compute`);
	}
	assert.throws(() => type('server evacuate vm-1'), /No valid host/);
	type('compute service set --enable compute-3 nova-compute');
	type('--os-compute-api-version 2.14 server evacuate vm-1');
	assert.match(type('server list --host compute-3 --all-projects'), /vm-1 +ACTIVE +compute-3/);
});
