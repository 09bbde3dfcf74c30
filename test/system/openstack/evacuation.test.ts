/**
 * End to end on real OpenStack services. The assertions use where Nova shows a VM, and what
 * Masakari's database contains.
 */

import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import type { vmHistoryOf } from '#cli/operate/history/vms.ts';
import { runCli } from '#test/support/clusters/holds.ts';
import { eventually } from '#test/support/eventually.ts';
import { healthyPipelinePattern } from '#test/support/findings.ts';
import { readAttachedHosts } from '#test/support/openstack/real-cinder.ts';
import { computeHosts } from '#test/support/openstack/with-consul.ts';
import { isActiveElsewhere, type OpenStackTestbed, openTestbed } from './testbed.ts';

const [failingHost, healthyHost] = computeHosts;
let testbed: OpenStackTestbed;
let [vm, otherVm] = ['', ''];
/** When the host was killed, and when Nova first showed its VM running elsewhere. */
let [killedAt, seenActiveAt] = [0, 0];

before(async () => {
	testbed = await openTestbed();
	[vm, otherVm] = await Promise.all([
		testbed.nova.bootVm('vm', failingHost),
		testbed.nova.bootVm('other', healthyHost),
	]);
});

test('one notification evacuates the VMs of a dead host, and no other VM moves (I2)', async () => {
	const { nova } = testbed;
	killedAt = Date.now();
	await testbed.kill(failingHost);
	const { host } = await nova.untilVm(vm, 'ACTIVE on another host', isActiveElsewhere(failingHost));
	seenActiveAt = Date.now();
	await testbed.untilRecoveryEnded(failingHost, 'finished');
	await nova.untilService(failingHost, 'disabled', 'down');
	assert.deepEqual(await readAttachedHosts(testbed.openstack, vm), [host]);
	assert.deepEqual(await nova.readVm(otherVm), {
		id: otherVm,
		status: 'ACTIVE',
		host: healthyHost,
	});
});

test('history --vms has that VM, with the times and the destination that Nova shows', async (t) => {
	const rows = await eventually(async () => {
		const output = await runCli(testbed.cloud, 'history', '--vms', '--json');
		const { vms }: ReturnType<typeof vmHistoryOf> = JSON.parse(output);
		// The controller reads the action log a moment after the VM runs.
		return vms[0]?.user ? vms : null;
	});
	const { host } = await testbed.nova.readVm(vm);
	assert.deepEqual(
		rows.map((row) => [row.id, row.host, row.state, row.ran_on, row.by, row.is_certain]),
		[[vm, failingHost, 'running', host, 'masakari', true]],
	);
	const { project, down_at = '', ended_at } = rows[0] ?? {};
	assert.match(project ?? '', /^[0-9a-f]{32}$/);
	const [detectionMs, errorMs] = [
		Date.parse(down_at) - killedAt,
		Date.parse(ended_at ?? '') - seenActiveAt,
	];
	t.diagnostic(`down ${detectionMs} ms after the kill, running ${errorMs} ms after Nova showed it`);
	assert.ok(detectionMs > -1000 && detectionMs < 60_000 && Math.abs(errorMs) < 10_000);
});

test('when the host is back its VMs stay where they are, the incident closes, and Masakari accepts STARTED', async () => {
	const { nova, openstack } = testbed;
	await openstack.clearMaintenance(failingHost);
	await nova.enableService(failingHost);
	await testbed.start(failingHost);
	await testbed.until(`${failingHost} closed, STARTED accepted`, ({ history, incidents }) => {
		const closed = Object.values(history).find(({ value }) => value.name === failingHost);
		return !incidents[failingHost] && closed?.value.started?.state === 'accepted';
	});
	const events = (await testbed.readNotificationRows(failingHost)).map(({ event }) => event);
	assert.deepEqual(events, ['STOPPED', 'STARTED']);
	await nova.untilService(failingHost, 'enabled', 'up');
	await testbed.untilAllChecksMatch(healthyPipelinePattern(8));
	assert.ok(isActiveElsewhere(failingHost)(await nova.readVm(vm)));
});
