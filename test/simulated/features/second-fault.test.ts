/** A host fails while something else is broken: another host, one of its paths, or a whole fabric. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cloud } from '#cli/simulator/cloud.ts';
import { hostNames } from '#test/simulated/scenarios/scenario.ts';
import { loadConfigFor } from '#test/simulated/search/world/setup.ts';

async function start(otherSettings?: object) {
	const { settings } = await loadConfigFor({ fencing: 'power-off', features: [] }, otherSettings);
	const cloud = new Cloud(1, hostNames(4), settings);
	const reportedAt = new Map<string, number>();
	cloud.journal.on(
		'action',
		(action, host) => action === 'report' && reportedAt.set(host, cloud.time.seconds),
	);
	const factsOfN01 = () => cloud.controller('c1').lastPlan?.hosts.get('n01');
	return { cloud, reportedAt, factsOfN01 };
}

/** Restarted servers forget their dead members. */
function restartServers(cloud: Cloud, at: number): void {
	for (const [i, { name }] of cloud.controllers.entries())
		cloud.stopController(name, at + 60 * i, at + 60 * i + 10);
}

test('a notification waits until Nova has another dead host down', async () => {
	const { cloud, reportedAt } = await start({ storm: { at_once: 2 } });
	cloud.machine('n01').fail('hung', 20);
	cloud.machine('n02').fail('hung', 60);
	const couldGetVms: boolean[] = [];
	cloud.journal.on(
		'action',
		(action) => action === 'report' && couldGetVms.push(cloud.nova.isSchedulable('n02')),
	);
	await cloud.time.runUntil(160);
	assert.deepEqual(couldGetVms, [false, false]);
	assert.ok((reportedAt.get('n01') ?? Infinity) < 135);
});

test('a dead path stays down when Consul forgets it, until it answers', async () => {
	const { cloud, factsOfN01 } = await start();
	cloud.networks.cut('n01', 20, 400, ['tenant']);
	restartServers(cloud, 100);
	await cloud.time.runUntil(390);
	assert.ok(cloud.controller('c1').lastPlan?.world.snapshots['tenant']?.vanished['n01']);
	assert.deepEqual([factsOfN01()?.vector['tenant'], factsOfN01()?.verdict], ['down', 'none']);
	await cloud.time.runUntil(580);
	assert.notEqual(factsOfN01()?.vector['tenant'], 'down');
});

test('forgotten links alone make no host failed', async () => {
	const { cloud, factsOfN01 } = await start();
	cloud.machine('n01').fail('off', 20);
	restartServers(cloud, 100);
	await cloud.time.runUntil(390);
	assert.equal(factsOfN01()?.verdict, 'undecided');
});

for (const [state, reported] of [
	['off', ['n01']],
	['hung', []],
] as const) {
	test(`while a cluster cannot be read, a host that is ${state} is ${reported.length > 0 ? 'reported after five minutes' : 'left alone'}`, async () => {
		const { cloud, reportedAt } = await start();
		for (const name of ['c1', 'c2', 'c3']) cloud.networks.cut(name, 20, Infinity, ['storage']);
		cloud.machine('n01').fail(state, 100);
		await cloud.time.runUntil(580);
		assert.deepEqual([[...reportedAt.keys()], cloud.power.poweredOff.size], [reported, 0]);
		assert.ok([...reportedAt.values()].every((at) => at > 400));
	});
}
