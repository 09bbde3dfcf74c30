/**
 * Tests the `overdue` gate: a host that is still down when its maintenance ends stays held (I4).
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decidePipelineFindings } from '#checks/report/findings/pipeline/pipeline-findings.ts';
import {
	createFencingSandbox,
	type FencingSandbox,
	fourHealthyHosts,
} from '#test/support/memory/fencing.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';
import { gatesIn, putInKv, runOneCycle } from '#test/support/memory/sandbox.ts';
import {
	closedGatesOf,
	healthyExcept,
	overrideOf,
	planAfter,
	plannedNotifications,
} from '#test/support/memory/world.ts';

const dead = healthyExcept({ n1: 'down/down/down' });
const notifyRequest = 'POST n1 NORMAL';

/** `n1` is down, and its maintenance ended a minute ago. */
async function sandboxWithOverdueHost(healths?: string): Promise<FencingSandbox> {
	const sandbox = createFencingSandbox(healths);
	sandbox.nova.vms = { n1: [{ id: 'a', name: 'a', status: 'ACTIVE', fault: null }] };
	putInKv(sandbox, 'maintenance/n1', overrideOf(30));
	await sandbox.runCycles(9);
	return sandbox;
}

for (const healths of ['down/down/down', 'left/left/left']) {
	test(`a host that is down when its maintenance ends stays held, and is critical (I4): ${healths}`, async () => {
		const sandbox = await sandboxWithOverdueHost(healths);
		const [findings] = decidePipelineFindings((await runOneCycle(sandbox)).plan);
		assert.deepEqual(
			[sandbox.requests(), findings?.code, findings?.level],
			[[], 'held-by-overdue', 2],
		);
		assert.deepEqual(gatesIn(sandbox), [
			'overdue',
			...(healths.includes('left') ? ['leaving'] : []),
		]);
		await runOperatorCommand(sandbox, 'recover', 'n1', '--reason', 'the board is dead');
		await sandbox.runCycles(4);
		assert.ok(sandbox.requests().includes(notifyRequest));
	});
}

/** As if the controller had been replaced, so that it no longer has the date of the failure. */
function loseViewAndLedger({ kv }: Awaited<ReturnType<typeof sandboxWithOverdueHost>>): void {
	kv.expire(kv.read('controllers/c1')?.Session ?? assert.fail('no view'));
	kv.deleteCas('outages/c1/', kv.read('outages/c1/')?.ModifyIndex ?? assert.fail('no ledger'));
}

test('an overdue host stays held when all views are lost', async () => {
	const sandbox = await sandboxWithOverdueHost();
	loseViewAndLedger(sandbox);
	await sandbox.runCycles(6);
	assert.deepEqual(sandbox.requests(), []);
});

test('a host stays held if its verdict was undecided until its maintenance had ended (I4)', async () => {
	const sandbox = await sandboxWithOverdueHost('down/down/suspect');
	loseViewAndLedger(sandbox);
	sandbox.hosts = { ...fourHealthyHosts, n1: 'down/down/down' };
	await sandbox.runCycles(6);
	assert.deepEqual(sandbox.requests(), []);
});

test('an overdue host that came back is recovered when it fails again', async () => {
	const sandbox = await sandboxWithOverdueHost();
	sandbox.hosts = fourHealthyHosts;
	await sandbox.runCycles(2);
	sandbox.hosts = { ...fourHealthyHosts, n1: 'down/down/down' };
	await sandbox.runCycles(6);
	assert.ok(sandbox.requests().includes(notifyRequest));
});

test('clearing the maintenance of an overdue host needs --yes', async () => {
	const sandbox = await sandboxWithOverdueHost();
	for (const self of ['c2', 'c3']) await sandbox.runCycles(1, self);
	await assert.rejects(runOperatorCommand(sandbox, 'maintenance', '--clear', 'n1'), /at once: n1/);
});

test('a host stays held if it failed just before its maintenance ended, and gossip detected it later (I4)', () => {
	// It is first seen down 15 s after the end.
	const kv = { maintenance: { n1: overrideOf(-75) } };
	assert.deepEqual(closedGatesOf(planAfter(60, { ...dead, kv })), ['overdue']);
});

test('a host is held neither by a maintenance that ended before its failure, nor by an expired pause', () => {
	for (const kv of [
		{ maintenance: { n1: overrideOf(-90) } },
		{ pauses: { ann: overrideOf(-20) } },
	]) {
		assert.deepEqual(plannedNotifications(planAfter(60, { ...dead, kv })), ['n1']);
	}
});

for (const [what, kv, expected] of [
	['its maintenance ends soon', { maintenance: { n1: overrideOf(1800) } }, ['maintenance-ends']],
	['its maintenance ends later', { maintenance: { n1: overrideOf(1801) } }, []],
	['the pause ends soon', { pauses: { ann: overrideOf(1800) } }, ['pause-ends']],
	['another pause continues', { pauses: { ann: overrideOf(60), bob: overrideOf() } }, []],
] as const) {
	test(`a failed host gets ${expected.length > 0 ? 'a' : 'no'} notice if ${what}`, () => {
		const codes = decidePipelineFindings(planAfter(30, { ...dead, kv })).map(({ code }) => code);
		assert.deepEqual(
			codes.filter((code) => code.endsWith('-ends')),
			expected,
		);
	});
}

test('a host in maintenance that Consul has forgotten causes only a warning', () => {
	const lost = healthyExcept({ n1: 'suspect/suspect/suspect' });
	const findings = decidePipelineFindings(
		planAfter(60, { ...lost, kv: { maintenance: { n1: overrideOf() } } }),
	);
	assert.deepEqual(
		findings.map(({ level }) => level),
		[1],
	);
});
