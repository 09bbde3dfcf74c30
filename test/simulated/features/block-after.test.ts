/** `fencing.block_after` on the simulator (I20). `test/simulated/scenarios/blocks.ts` has its other conditions. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cloud } from '#cli/simulator/cloud.ts';
import { Programs } from '#cli/simulator/programs.ts';
import { reasons } from '#core/messages/reasons.ts';
import { hostNames } from '#test/simulated/scenarios/scenario.ts';
import { loadConfigFor } from '#test/simulated/search/world/setup.ts';

const rack = hostNames(3);

/** Cuts off three of nine hosts with their BMCs, and returns what is done to them until after `block_after`. */
async function playDarkRack(change: (cloud: Cloud) => void = () => {}, untilSeconds = 560) {
	const { settings } = await loadConfigFor({
		fencing: 'power-off',
		features: ['block', 'block-after'],
	});
	const cloud = new Cloud(1, hostNames(9), settings);
	const actions: { action: string; at: number }[] = [];
	cloud.journal.on('action', (action) => actions.push({ action, at: cloud.time.seconds }));
	cloud.power.bmcReading = () => 'nothing';
	for (const [i, host] of rack.entries()) cloud.networks.cut(host, 100 + 4 * i);
	const pages: string[] = [];
	new Programs(cloud).startChecks(({ level, text }) => level === 'critical' && pages.push(text));
	change(cloud);
	await cloud.time.runUntil(untilSeconds);
	assert.deepEqual(cloud.bugs, []);
	return { actions, pages };
}

test('a dark rack is blocked in one round, and then reported although that exceeds the hourly limit', async () => {
	const { actions, pages } = await playDarkRack();
	assert.match(
		pages.join(),
		/^3 hosts .* evacuating at \S+T00:0[67]:00Z, unless you run hostmonitor pause/,
	);
	const timesOf = (name: string) =>
		actions.flatMap(({ action, at }) => (action === name ? [at] : []));
	const [first = 0, ...others] = timesOf('block');
	assert.ok(first > 400, `blocked at ${first} s`);
	assert.deepEqual(
		others.map((at) => at - first < 1),
		[true, true],
	);
	assert.equal(timesOf('report').length, 3);
});

test('a slow Nova does not keep a dark rack from being blocked and reported', async () => {
	const { actions } = await playDarkRack(
		({ nova }) => Object.assign(nova, { answerSeconds: 8 }),
		700,
	);
	const countOf = (name: string) => actions.filter(({ action }) => action === name).length;
	assert.deepEqual([countOf('block'), countOf('report')], [3, 3]);
});

test('a dark rack is left alone while a slow Nova receives no heartbeats at all', async () => {
	const { actions } = await playDarkRack(({ nova, time }) => {
		nova.answerSeconds = 8;
		time.at(250, () => Object.assign(nova, { isBrokerAway: true }));
	});
	assert.deepEqual(actions, []);
});

test("block_after counts from the last answer of a rack's BMCs", async () => {
	const silentFrom = 450;
	const { actions } = await playDarkRack(({ power, time }) => {
		power.bmcReading = () => (time.seconds < silentFrom ? 'on' : 'nothing');
	}, 950);
	const blocks = actions.filter(({ action }) => action === 'block');
	assert.deepEqual(
		blocks.map(({ at }) => at >= silentFrom + 300),
		[true, true, true],
	);
});

test('a dark rack is left alone while Ceph has its sessions', async () => {
	const { actions } = await playDarkRack(({ ceph }) =>
		Object.assign(ceph, { sessionSeconds: 3600 }),
	);
	assert.deepEqual(actions, []);
});

test('a dark rack is left alone if over a third of the hosts are down', async () => {
	const { actions, pages } = await playDarkRack(({ networks }) => networks.cut('n09', 100));
	assert.deepEqual(actions, []);
	assert.ok(pages.join().includes(reasons.tooManyHostsDown(4, 9)));
});
