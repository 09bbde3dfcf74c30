/** Tests the pager texts and the `openstack` command of the on-call exercises (`npm run night`). */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { nights, pagerText } from '#dev/exercise/nights.ts';
import { runOpenstackCommand } from '#dev/testbed/openstack-command.ts';
import { startStandIn } from '#test/support/stand-in/openstack.ts';

const poweredHosts = new Set(['compute-1', 'compute-2', 'compute-3', 'rack2-n1']);

/** Starts a stand-in for one test, and returns the `openstack` command for it. */
async function startOpenstack(t: TestContext) {
	const openstack = await startStandIn({
		hosts: [...poweredHosts],
		sendsHeartbeats: (host) => poweredHosts.has(host),
	});
	t.after(() => openstack.close());
	return (line: string, password: string | null = null) =>
		runOpenstackCommand(openstack, line.split(' '), password);
}

for (const [name, { alert }] of Object.entries(nights)) {
	test(`${name}: the pager text has no unfilled placeholder, and points to a section of the runbook`, () => {
		const text = pagerText(alert, 'compute-1');
		assert.match(text, /^[^{}]+\n[^{}]+\nRunbook: less \+[1-9]\d* \/.*\/docs\/runbook\.md$/);
	});
}

test("hostmonitor's user needs its current password, which an administrator can change", async (t) => {
	const runOpenstack = await startOpenstack(t);
	assert.match(runOpenstack('segment list', 'spring'), /rack-1/);
	runOpenstack('user set --password autumn hostmonitor');
	assert.throws(() => runOpenstack('segment list', 'spring'), /expired.*HTTP 401/);
	assert.match(runOpenstack('segment list', 'autumn'), /rack-1/);
});

test('Nova evacuates a VM only from a dead host, and only if another host is enabled', async (t) => {
	const runOpenstack = await startOpenstack(t);
	assert.throws(() => runOpenstack('server evacuate vm-1'), /compute-1 is still in use/);
	poweredHosts.delete('compute-1');
	for (const host of ['compute-2', 'compute-3', 'rack2-n1']) {
		runOpenstack(`compute service set --disable ${host} nova-compute`);
	}
	assert.throws(() => runOpenstack('server evacuate vm-1'), /No valid host/);
	runOpenstack('compute service set --enable compute-3 nova-compute');
	runOpenstack('--os-compute-api-version 2.14 server evacuate vm-1');
	assert.match(
		runOpenstack('server list --host compute-3 --all-projects'),
		/vm-1 +ACTIVE +compute-3/,
	);
});

test('the commands that hostmonitor suggests work, whatever a host is called', async (t) => {
	const runOpenstack = await startOpenstack(t);
	runOpenstack('compute service set --disable rack2-n1 nova-compute');
	assert.match(runOpenstack('compute service list'), /rack2-n1 +disabled/);
	for (const line of [
		'--on_maintenance False rack-1 rack2-n1',
		'rack-1 rack2-n1 --on_maintenance False',
	])
		assert.match(runOpenstack(`segment host update ${line}`), /^rack2-n1:/);
	runOpenstack('server set --state error vm-2');
	assert.match(runOpenstack('server show vm-2'), /ERROR/);
	runOpenstack('server reboot --hard vm-2');
	assert.match(runOpenstack('server show vm-2'), /ACTIVE/);
	assert.match(runOpenstack('server event list vm-2'), /reboot.*resetState/s);
	assert.match(runOpenstack('server migration list --server vm-2'), /Source Compute/);
});
