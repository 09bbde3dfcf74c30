/** On the simulator: a host fails under a pause or a maintenance, which an operator then ends. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { maintenance } from '#cli/operate/overrides/maintenance.ts';
import { pause, resume } from '#cli/operate/overrides/pause.ts';
import { startCloud } from './operated-cloud.ts';

async function afterHold(
	order: 'pause' | 'maintenance',
	seconds: number,
	fencing: 'none' | 'power-off' = 'power-off',
) {
	const story = await startCloud({ fencing });
	const { cloud, run, wait } = story;
	cloud.machine('n01').fail('hung', 20);
	await wait(40);
	await (order === 'pause' ? run(pause, '--reason x') : run(maintenance, 'n01 --reason x'));
	await wait(seconds);
	await (order === 'pause' ? run(resume, '--yes') : run(maintenance, '--clear n01 --yes'));
	return story;
}

for (const [order, seconds, fencing] of [
	['maintenance', 900, 'power-off'],
	['pause', 400, 'power-off'],
	['pause', 900, 'none'],
] as const)
	test(`the end of a ${order} of ${seconds} s pages nobody, with fencing ${fencing}`, async () => {
		const { until, events, pages } = await afterHold(order, seconds, fencing);
		await until(() => events.at(-1)?.kind === 'host-recovered');
		assert.deepEqual(pages(), []);
	});

test('a BMC that does not answer after a pause pages within two minutes', async () => {
	const { cloud, wait, pages } = await afterHold('pause', 900);
	cloud.power.bmcReading = () => 'nothing';
	await wait(120);
	assert.equal(pages().length, 1);
});
