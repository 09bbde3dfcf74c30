/** Tests what the screens say of `mode: observe`. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Settings } from '#core/model/settings.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';
import { createSandbox, gatesIn, runOneCycle, type Sandbox } from '#test/support/memory/sandbox.ts';
import {
	type HealthByHost,
	healthyHosts,
	masakariOf,
	notificationRowOf,
	powerOffFencing,
} from '#test/support/memory/world.ts';

/** Lets these hosts fail, and runs so many cycles, 10 s apart. */
async function observe(failed: HealthByHost, cycles: number, settings: Partial<Settings> = {}) {
	const sandbox = createSandbox({ ...healthyHosts, ...failed }, { mode: 'observe', ...settings });
	for (let i = 0; i < cycles; i++) {
		sandbox.advanceSeconds(10);
		await runOneCycle(sandbox);
	}
	return sandbox;
}

async function historyAfterRepair(sandbox: Sandbox): Promise<string> {
	sandbox.hosts = healthyHosts;
	await runOneCycle(sandbox);
	return runOperatorCommand(sandbox, 'history');
}

const crash = { n1: 'down/down/down' } as const;

test('a healthy host has no warning on a screen, and keeps its finding in JSON', async () => {
	const sandbox = await observe({}, 1);
	assert.doesNotMatch(await runOperatorCommand(sandbox, 'status'), /held-by-mode/);
	const page = await runOperatorCommand(sandbox, 'status', '--html', '-');
	assert.match(page, /"name":"n1","kind":"observed"/);
	assert.doesNotMatch(page, /held-by-mode/);
	assert.match(await runOperatorCommand(sandbox, 'status', '--json'), /held-by-mode/);
});

for (const [failed, settings, expected] of [
	[crash, {}, /would have been reported after 20 s/],
	[{ n1: 'up/up/down' }, {}, /would have been reported after 60 s/],
	[crash, { fencing: powerOffFencing }, /would have been powered off and reported after 20 s/],
] as const) {
	test(`every screen says that a host that is ${failed.n1} ${expected.source}`, async () => {
		const sandbox = await observe(failed, 9, settings);
		for (const argv of [['status'], ['status', '--html', '-'], ['history'], ['explain', 'n1']])
			assert.match(await runOperatorCommand(sandbox, ...argv), expected);
		assert.match(await historyAfterRepair(sandbox), expected);
		assert.deepEqual(sandbox.posts, []);
	});
}

test('a host that is back within its grace period would not have been reported', async () => {
	const sandbox = await observe({ n1: 'up/up/down' }, 4);
	assert.match(await runOperatorCommand(sandbox, 'status'), /would be reported after its grace/);
	assert.match(await historyAfterRepair(sandbox), / only observed /);
});

test('of hosts that failed together, the screens say what would have held them', async () => {
	const sandbox = await observe({ ...crash, n2: 'down/down/down' }, 9);
	assert.match(
		await runOperatorCommand(sandbox, 'status'),
		/would not evacuate either: several hosts/,
	);
	assert.match(await historyAfterRepair(sandbox), /would have been held \[held-by-together\]/);
});

test("that Masakari's own monitor was first does not count as a hold", async () => {
	const sandbox = await observe(crash, 1);
	const rows = [notificationRowOf('n1', 0)];
	const readFacts = async () =>
		masakariOf(Object.keys(healthyHosts), rows, { n1: { on_maintenance: true } });
	sandbox.advanceSeconds(20);
	await runOneCycle(sandbox, 'c1', { masakari: { ...sandbox.open().masakari, readFacts } });
	assert.deepEqual(gatesIn(sandbox), ['masakari', 'mode']);
	assert.match(await historyAfterRepair(sandbox), /would have been reported after 20 s/);
});
