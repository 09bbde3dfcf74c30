/** On the simulator: what follows from Nova's list of services while KV or a part of Nova fails (I16, I17). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cloud } from '#cli/simulator/cloud.ts';
import { Programs } from '#cli/simulator/programs.ts';
import { hostNames } from '#test/simulated/scenarios/scenario.ts';
import { loadConfigFor } from '#test/simulated/search/world/setup.ts';

/** `pages` collects the codes of the critical events. */
async function startCloud(fencing: 'power-off' | 'none' = 'power-off') {
	const { settings } = await loadConfigFor({ fencing, features: [] });
	const cloud = new Cloud(1, hostNames(6), settings);
	const programs = new Programs(cloud);
	const pages: (string | null)[] = [];
	programs.startChecks(({ level, code }) => level === 'critical' && pages.push(code));
	return { cloud, pages };
}

test('a host that is only the first to time out without the message bus is reported after the repair', async () => {
	const { cloud } = await startCloud();
	const { time, nova, masakari } = cloud;
	await time.runUntil(60);
	nova.isBrokerAway = true;
	for (const host of cloud.hosts) nova.serviceOf(host).lastHeartbeatAt = host === 'n01' ? 50 : 60;
	cloud.machine('n01').fail('off', 92);
	await time.runUntil(160);
	assert.equal(masakari.stoppedNotifications.length, 0);
	nova.isBrokerAway = false;
	await time.runUntil(230);
	assert.equal(masakari.stoppedNotifications.length, 1);
});

for (const [controllers, expected] of [
	[['c1', 'c2'], { pages: [], reports: 1 }],
	[['c1', 'c2', 'c3'], { pages: ['held-by-nova'], reports: 0 }],
] as const) {
	test(`a crash ${expected.reports ? 'wakes nobody' : 'is a page'} if ${controllers.length} of 3 controllers cannot reach Nova`, async () => {
		const { cloud, pages } = await startCloud();
		for (const name of controllers) cloud.nova.lostByControllers.add(name);
		cloud.machine('n01').fail('hung', 20);
		await cloud.time.runUntil(100);
		assert.deepEqual({ pages, reports: cloud.masakari.stoppedNotifications.length }, expected);
	});
}

test('a host that boots during an evacuation that KV has lost is an alarm until it is off', async () => {
	const { cloud, pages } = await startCloud();
	const { time, nova, kv } = cloud;
	const hasAlarm = () => kv.read('old-copies/n01/') !== null;
	cloud.engine.waitSeconds = 600;
	cloud.machine('n01').fail('off', 20, 80);
	time.at(70, kv.takeSnapshot());
	await time.runUntil(240);
	assert.ok(pages.includes('vms-run-twice'), 'the page comes before any VM has moved');
	nova.isAway = true;
	await time.runUntil(300);
	assert.ok(hasAlarm(), 'a failed reading ends nothing');
	nova.isAway = false;
	cloud.machine('n01').enter('off');
	await time.runUntil(400);
	assert.ok(!hasAlarm());
});

test('without fencing, old copies are a page even if KV has lost their evacuation', async () => {
	const { cloud, pages } = await startCloud('none');
	cloud.networks.cut('n01', 20, 200);
	cloud.time.at(190, cloud.kv.takeSnapshot());
	await cloud.time.runUntil(320);
	assert.ok(pages.includes('vms-run-twice'));
});

test('without fencing, old copies are a page even if their nova-compute is dead', async () => {
	const { cloud, pages } = await startCloud('none');
	cloud.skipsIdleCycles = false;
	cloud.networks.cut('n01', 20, 200);
	cloud.nova.serviceOf('n01').isStarted = false;
	await cloud.time.runUntil(450);
	assert.ok(!pages.includes('vms-run-twice'), 'a host that has booted gets time to remove them');
	await cloud.time.runUntil(700);
	assert.ok(pages.includes('vms-run-twice'));
});
