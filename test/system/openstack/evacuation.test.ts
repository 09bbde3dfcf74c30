/**
 * End to end on real OpenStack services. The assertions use where Nova shows a VM, and what
 * Masakari's database contains.
 */

import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { healthyPipelinePattern } from '#test/support/findings.ts';
import { computeHosts } from '#test/support/openstack/with-consul.ts';
import { isActiveElsewhere, type OpenStackTestbed, openTestbed } from './testbed.ts';

const [failingHost, healthyHost] = computeHosts;
let testbed: OpenStackTestbed;
let [vm, otherVm] = ['', ''];

before(async () => {
	testbed = await openTestbed();
	[vm, otherVm] = await Promise.all([
		testbed.nova.bootVm('vm', failingHost),
		testbed.nova.bootVm('other', healthyHost),
	]);
});

test('one notification evacuates the VMs of a dead host, and no other VM moves (I2)', async () => {
	const { nova } = testbed;
	await testbed.kill(failingHost);
	await nova.untilVm(vm, 'ACTIVE on another host', isActiveElsewhere(failingHost));
	await testbed.untilRecoveryEnded(failingHost, 'finished');
	await nova.untilService(failingHost, 'disabled', 'down');
	assert.deepEqual(await nova.readVm(otherVm), {
		id: otherVm,
		status: 'ACTIVE',
		host: healthyHost,
	});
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
