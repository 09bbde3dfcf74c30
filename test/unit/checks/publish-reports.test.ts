/** Tests what the keys that only report cost a cycle, and how long the records of downtime are kept. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type DowntimeRecord, downtimeLimits } from '#checks/model/downtime.ts';
import { publishReports } from '#checks/pipeline/publish-reports.ts';
import { outdatedRecords } from '#checks/report/downtime/records.ts';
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

test('closed records go after their time, or the oldest first if they are too large; open ones stay', () => {
	const { retentionMs, maxBytes } = downtimeLimits;
	const recordOf = (at: number, closed_at?: number, bytes = 0): DowntimeRecord => {
		const vms = [{ id: 'a', name: 'x'.repeat(bytes) }];
		return { version: 1, host: 'n1', at, ...(closed_at && { closed_at }), vms };
	};
	const outdatedOf = (records: Record<string, DowntimeRecord>) => [
		...outdatedRecords(new Map(Object.entries(records)), retentionMs + 5),
	];
	assert.deepEqual(outdatedOf({ open: recordOf(1), old: recordOf(2, 3), kept: recordOf(2, 6) }), [
		'old',
	]);
	const large = (at: number) => recordOf(at, 10, maxBytes * 0.4);
	assert.deepEqual(outdatedOf({ open: recordOf(1), a: large(7), b: large(8), c: large(9) }), ['a']);
});
