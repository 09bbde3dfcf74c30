/** Retiring a failed host with `forget` ends no hold that this host has caused for another one. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { explain } from '#cli/operate/explain.ts';
import { forget } from '#cli/operate/forget.ts';
import { decodeValue } from '#core/schema/kv/entry.ts';
import { startCloud } from './operated-cloud.ts';

async function start(variant: Parameters<typeof startCloud>[0]) {
	const story = await startCloud(variant);
	const { cloud, run, wait } = story;
	await wait(60);
	return {
		...story,
		cutOff: (host: string, seconds = Infinity) =>
			cloud.networks.cut(host, cloud.time.seconds, cloud.time.seconds + seconds),
		retire: async (host: string) => {
			cloud.networks.removeHost(host);
			await wait(15);
			const { ok, text } = await run(forget, host);
			assert.ok(ok, text);
		},
		notified: () => cloud.masakari.rows.map(({ host }) => host),
	};
}

test('a host stays held after the host that failed with it is forgotten', async () => {
	const { cloud, cutOff, retire, notified, wait, run } = await start({ hostCount: 6 });
	for (const host of ['n01', 'n02']) cutOff(host);
	await wait(200);
	await retire('n02');
	await wait(900);
	assert.deepEqual([notified(), cloud.machine('n01').state], [[], 'running']);
	assert.match((await run(explain, 'n01')).text, /held-by-together.*Consul also lost n02/s);
});

test('a host is held if it fails just after the failure of a host that is already forgotten', async () => {
	const { cutOff, retire, notified, wait } = await start({
		hostCount: 6,
		features: ['long-grace'],
	});
	cutOff('n02');
	await wait(25);
	await retire('n02');
	await wait(15);
	cutOff('n01');
	await wait(900);
	assert.deepEqual(notified(), []);
});

test('a forgotten host leaves the ledgers after the host that it has held, and holds no later failure', async () => {
	const { cloud, cutOff, retire, notified, wait, until } = await start({ hostCount: 6 });
	cutOff('n01', 400);
	cutOff('n02');
	await wait(200);
	await retire('n02');
	await wait(600);
	const ledger = cloud.kv.read('outages/c1/') ?? assert.fail();
	assert.deepEqual(JSON.parse(decodeValue(ledger)).hosts, {});
	cloud.machine('n01').enter('hung');
	await until(() => notified().includes('n01'));
});

test('a host that was proven off and reported stops holding a later one, also if it is forgotten', async () => {
	const { cloud, retire, notified, wait, until } = await start({ hostCount: 6 });
	cloud.machine('n02').enter('off');
	await until(() => notified().includes('n02'));
	await wait(5);
	cloud.machine('n01').enter('hung');
	await wait(150);
	assert.deepEqual(notified(), ['n02']);
	await retire('n02');
	await until(() => notified().includes('n01'));
});

test('the recovery of a forgotten host goes on counting towards the hourly limit', async () => {
	const { cloud, retire, notified, wait, run } = await start({ hostCount: 9 });
	for (const host of ['n02', 'n03', 'n01']) {
		cloud.machine(host).enter('hung');
		await wait(500);
	}
	await retire('n02');
	await wait(600);
	assert.deepEqual(notified(), ['n02', 'n03']);
	assert.match((await run(explain, 'n01')).text, /hourly limit is used up/);
});

for (const [title, options] of [
	['forgotten', ''],
	['forgotten on the hub', ' --network management'],
])
	test(`a host that is ${title} goes on counting among those that are down, for storm.recover_after`, async () => {
		const story = await start({ hostCount: 10, features: ['recover-after'] });
		const { cloud, cutOff, notified, wait, run } = story;
		for (const host of ['n01', 'n02', 'n03', 'n04']) cutOff(host);
		await wait(120);
		cloud.networks.removeHost('n04');
		await wait(15);
		assert.ok((await run(forget, `n04${options}`)).ok);
		await wait(1500);
		assert.deepEqual(notified(), []);
		assert.match((await run(explain, 'n01')).text, /4 of 10/);
	});

test('a host that was forgotten before a rack fails does not count among those that are down', async () => {
	const story = await start({ hostCount: 10, features: ['recover-after'] });
	const { cloud, cutOff, retire, notified, wait, until } = story;
	cloud.machine('n04').enter('off');
	await until(() => notified().includes('n04'));
	await wait(400);
	await retire('n04');
	await wait(60);
	for (const host of ['n01', 'n02', 'n03']) cutOff(host);
	await until(() => notified().includes('n01'));
});
