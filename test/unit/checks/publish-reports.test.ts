/** Tests what the keys that only report cost a cycle. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { publishReports } from '#checks/pipeline/publish-reports.ts';
import { runCheckCycle } from '#core/cycle/cycle.ts';
import { createSandbox, type Sandbox, throwConsulTimeout } from '#test/support/memory/sandbox.ts';
import { hostNames, withSameHealth } from '#test/support/memory/world.ts';

const openCloud = () => createSandbox(withSameHealth(hostNames(100), 'up/up/up'));

/** Runs a cycle, and returns the effects of the publication after it. */
async function publishIn(sandbox: Sandbox) {
	const context = sandbox.open();
	const { plan } = await runCheckCycle(context);
	sandbox.effects.length = 0;
	const { isPending } = await publishReports(plan, context);
	return { isPending, effects: [...sandbox.effects] };
}

test('an idle cycle reads neither folder, and writes nothing', async () => {
	const sandbox = openCloud();
	await publishIn(sandbox);
	assert.equal(sandbox.kv.readFolder('status/').length, 100);
	assert.deepEqual(await publishIn(sandbox), {
		isPending: false,
		effects: ['read', 'renewSession', 'readIndexOf'],
	});
});

test('a write that fails throws nothing, and the next cycle makes up for it', async () => {
	const sandbox = openCloud();
	sandbox.before('readFolder', throwConsulTimeout);
	assert.equal((await publishIn(sandbox)).isPending, true);
	sandbox.before('readFolder', () => {});
	assert.equal((await publishIn(sandbox)).isPending, false);
	assert.equal(sandbox.kv.readFolder('status/').length, 100);
});

test('with a slow Consul, each cycle writes only a part of the keys', async () => {
	const sandbox = openCloud();
	const transact = sandbox.kv.transact;
	sandbox.kv.transact = (operations) => {
		sandbox.advanceSeconds(2);
		return transact(operations);
	};
	const counts: number[] = [];
	for (let isPending = true; isPending; counts.push(sandbox.kv.readFolder('status/').length))
		({ isPending } = await publishIn(sandbox));
	assert.deepEqual(counts, [31, 62, 93, 100]);
});
