/** A rack gets its power back, and its hosts need minutes to boot. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Cloud } from '#cli/simulator/cloud.ts';
import { failsAt, play, rack } from './failed-rack.ts';

function cutPower(cloud: Cloud, seconds: number, bmc: 'off' | 'nothing', bootSeconds: number[]) {
	const { time, power } = cloud;
	power.bmcReading = (host) => (cloud.machine(host).state === 'off' ? bmc : 'on');
	for (const [i, machine] of rack.map((host) => cloud.machine(host)).entries()) {
		machine.bootSeconds = bootSeconds[i] ?? 0;
		machine.fail('off', failsAt);
		time.at(failsAt + seconds, () => machine.enter('booting'));
	}
}

for (const [seconds, bmc] of [
	[40, 'off'],
	[60, 'nothing'],
	[400, 'nothing'],
] as const) {
	test(`a rack keeps its power while it boots, after ${seconds} s in which its BMCs said ${bmc}`, async () => {
		const { actions } = await play({
			hasCeph: false,
			lost: [],
			change: (cloud) => cutPower(cloud, seconds, bmc, [480, 480, 480]),
			until: failsAt + seconds + 400,
		});
		assert.deepEqual(actions, []);
	});
}

test('a rack is left to boot if its outlets were on while its BMCs had no power', async () => {
	const { actions } = await play({
		hasCeph: false,
		lost: [],
		change: (cloud) => {
			for (const host of rack) cloud.power.pdus.set(host, 'pdu');
			cutPower(cloud, 200, 'nothing', [480, 480, 480]);
		},
	});
	assert.deepEqual(actions, []);
});

test('the last host of a rack gets the whole time of a boot, and is recovered after it', async () => {
	const { all, hostsOf } = await play({
		lost: [],
		change: (cloud) => cutPower(cloud, 100, 'off', [60, 60, 9000]),
		until: failsAt + 100 + 1000,
	});
	assert.deepEqual(hostsOf('report'), ['n03']);
	assert.ok(all('power-off').every(({ at }) => at > failsAt + 100 + 900));
});

test('the last host of a rack keeps its power while it joins its networks one by one', async () => {
	const { actions } = await play({
		lost: [],
		change: (cloud) => {
			cutPower(cloud, 100, 'off', [60, 60, 480]);
			cloud.networks.cut('n03', failsAt + 500, failsAt + 100 + 480 + 35, ['storage']);
		},
		until: failsAt + 800,
	});
	assert.deepEqual(actions, []);
});
