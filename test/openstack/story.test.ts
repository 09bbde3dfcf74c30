/** The whole way: what counts is where Nova shows a VM, and what Masakari's own database has. */

import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { wellPattern } from '../fixtures/findings.ts';
import { computes } from '../harness/openstack/with-consul.ts';
import { isElsewhere, openStage, type Stage } from './testbed.ts';

const [dying, lively] = computes;
let stage: Stage;
let [vm, other] = ['', ''];

before(async () => {
	stage = await openStage();
	[vm, other] = await Promise.all([stage.nova.boot('vm', dying), stage.nova.boot('other', lively)]);
});

test('VMs of a dead host run elsewhere, by one notification, and no other VM moves (I2)', async () => {
	const { nova } = stage;
	await stage.kill(dying);
	await nova.until(vm, 'ACTIVE on another host', isElsewhere(dying));
	await stage.assertEnded(dying, 'finished');
	await nova.untilService(dying, 'disabled', 'down');
	assert.deepEqual(await nova.vm(other), { id: other, status: 'ACTIVE', host: lively });
});

test('they stay there when it comes back: the incident closes, and Masakari takes STARTED', async () => {
	const { nova, openstack } = stage;
	await openstack.clearMaintenance(dying);
	await nova.enable(dying);
	await stage.start(dying);
	await stage.until(`${dying} closed, STARTED accepted`, ({ history, incidents }) => {
		const closed = Object.values(history).find(({ value }) => value.name === dying);
		return !incidents[dying] && closed?.value.started?.state === 'accepted';
	});
	const events = (await stage.rowsOf(dying)).map(({ event }) => event);
	assert.deepEqual(events, ['STOPPED', 'STARTED']);
	await nova.untilService(dying, 'enabled', 'up');
	await stage.allSay(wellPattern(8));
	assert.ok(isElsewhere(dying)(await nova.vm(vm)));
});
