/** On the simulator: trouble that takes hours causes an event, too. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { resume } from '#cli/operate/overrides/pause.ts';
import type { Cloud } from '#cli/simulator/cloud.ts';
import { startCloud } from './operated-cloud.ts';

/** Returns an order that reaches this age in ten minutes. */
const orderOf = ({ time }: Cloud, hours: number) => ({
	who: 'ann@c1',
	why: 'upgrade',
	at: Math.round(time.wallTimeMs) - hours * 3_600_000 + 600_000,
});

for (const [hours, before] of [
	[4, 0],
	[28, 1],
] as const)
	test(`a pause without an end is recalled once after ${hours} hours, and its end resolves that`, async () => {
		const { cloud, run, wait, events } = await startCloud();
		const timed = { ...orderOf(cloud, 9), until: orderOf(cloud, -9).at };
		cloud.put('paused', { version: 1, pauses: { ann: orderOf(cloud, hours), timed } });
		await wait(590);
		assert.equal(events.length, before);
		await wait(1200);
		await run(resume, 'ann');
		await wait(300);
		assert.deepEqual(
			events.slice(before).map(({ level, fix }) => [level, fix]),
			[
				['warning', 'hostmonitor resume ann'],
				['info', null],
			],
		);
	});

test('a maintenance without an end is recalled after 12 hours, unless its host is empty or down', async () => {
	const { cloud, wait, events } = await startCloud();
	for (const vm of cloud.nova.vmsOn('n02')) vm.host = 'n04';
	for (const [i, host] of ['n01', 'n02', 'n03'].entries())
		cloud.put(`maintenance/${host}`, { version: 1, ...orderOf(cloud, i === 2 ? 12 : 12 + i) });
	cloud.machine('n03').fail('off', 20);
	const reminders = () =>
		events.flatMap(({ kind, fix }) => (kind === 'controller-fails' ? fix : []));
	await wait(590);
	assert.deepEqual(reminders(), []);
	await wait(1500);
	assert.deepEqual(reminders(), ['hostmonitor maintenance --clear n01']);
});

const large = { hostCount: 9, vmCount: 1, otherSettings: { storm: { at_once: 2, per_hour: 9 } } };

test('the third host that a VM crashes pages with that VM, also if the first has booted, and is evacuated', async () => {
	const { cloud, wait, own, pages, copies } = await startCloud(large);
	for (let count = 0; count < 3; count++) {
		assert.deepEqual(pages(), []);
		cloud.machine(own[0]?.host ?? '').enter('hung');
		await wait(900);
		if (count === 0) cloud.machine('n01').enter('running');
	}
	assert.deepEqual([pages().map(({ code }) => code), copies()], [['failure-series'], [1]]);
	assert.match(pages()[0]?.text ?? '', /ran on all of them: vm1 /);
});

for (const [title, times, levels] of [
	['three hosts without a common VM cause a warning', [20, 500, 1000], ['warning']],
	['hosts that fail together are no series', [20, 20, 1000], []],
] as const)
	test(title, async () => {
		const { cloud, wait, events } = await startCloud(large);
		cloud.nova.fullHosts = new Set(['n01', 'n02', 'n03']);
		for (const [i, at] of times.entries()) cloud.machine(`n0${i + 1}`).fail('hung', at);
		await wait(1400);
		assert.equal(cloud.masakari.rows.length, 3);
		assert.deepEqual(
			events.flatMap(({ code, level }) => (code === 'failure-series' ? level : [])),
			levels,
		);
	});
