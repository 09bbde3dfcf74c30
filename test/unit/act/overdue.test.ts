/**
 * Tests the `overdue` gate: a host that is still down when its maintenance ends stays held (I4).
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideFindings } from '../../../handlers/lib/report/pipeline-check.ts';
import {
	createFencingSandbox,
	type FencingSandbox,
	fourHealthyHosts,
} from '../../fixtures/memory/fencing.ts';
import { runOperatorCommand } from '../../fixtures/memory/operator.ts';
import { putInKv, runOneCycle, viewIn } from '../../fixtures/memory/sandbox.ts';
import {
	closedGatesOf,
	healthyExcept,
	overrideOf,
	planAfter,
	plannedNotifications,
} from '../../fixtures/memory/world.ts';

const dead = healthyExcept({ n1: 'down/down/down' });
const post = 'POST n1 NORMAL';

/** `n1` is down, and its maintenance ended a minute ago. */
async function overdue(healths?: string): Promise<FencingSandbox> {
	const lab = createFencingSandbox(healths);
	putInKv(lab, 'maintenance/n1', overrideOf(30));
	await lab.runCycles(9);
	return lab;
}

for (const healths of ['down/down/down', 'left/left/left']) {
	test(`a host that is down when its maintenance ends stays held, and is critical (I4): ${healths}`, async () => {
		const lab = await overdue(healths);
		const [findings] = decideFindings((await runOneCycle(lab)).plan);
		assert.deepEqual([lab.requests(), findings?.code, findings?.level], [[], 'held-by-overdue', 2]);
		assert.deepEqual(Object.keys(viewIn(lab)?.hosts['n1']?.held ?? {}), ['leaving']);
		await runOperatorCommand(lab, 'recover', 'n1', '--reason', 'the board is dead');
		await lab.runCycles(4);
		assert.ok(lab.requests().includes(post));
	});
}

test('an overdue host stays held when all views are lost', async () => {
	const lab = await overdue();
	lab.kv.expire(lab.kv.read('controllers/c1')?.Session ?? assert.fail('no view'));
	await lab.runCycles(6);
	assert.deepEqual(lab.requests(), []);
});

test('a host stays held if its verdict was undecided until its maintenance had ended (I4)', async () => {
	const lab = await overdue('down/down/suspect');
	lab.hosts = { ...fourHealthyHosts, n1: 'down/down/down' };
	await lab.runCycles(6);
	assert.deepEqual(lab.requests(), []);
});

test('an overdue host that came back is recovered when it fails again', async () => {
	const lab = await overdue();
	lab.hosts = fourHealthyHosts;
	await lab.runCycles(2);
	lab.hosts = { ...fourHealthyHosts, n1: 'down/down/down' };
	await lab.runCycles(6);
	assert.ok(lab.requests().includes(post));
});

test('clearing the maintenance of an overdue host needs --yes', async () => {
	const lab = await overdue();
	for (const self of ['c2', 'c3']) await lab.runCycles(1, self);
	await assert.rejects(runOperatorCommand(lab, 'maintenance', '--clear', 'n1'), /at once: n1/);
});

test('a host stays held if it failed just before its maintenance ended, and gossip detected it later (I4)', () => {
	// It is first seen down 15 s after the end.
	const kept = { maintenance: { n1: overrideOf(-75) } };
	assert.deepEqual(closedGatesOf(planAfter(60, { ...dead, kv: kept })), ['leaving']);
});

test('a host is held neither by a maintenance that ended before its failure, nor by an expired pause', () => {
	for (const kept of [
		{ maintenance: { n1: overrideOf(-90) } },
		{ pauses: { ann: overrideOf(-20) } },
	]) {
		assert.deepEqual(plannedNotifications(planAfter(60, { ...dead, kv: kept })), ['n1']);
	}
});

for (const [what, kept, expected] of [
	['its maintenance ends soon', { maintenance: { n1: overrideOf(1800) } }, ['maintenance-ends']],
	['its maintenance ends later', { maintenance: { n1: overrideOf(1801) } }, []],
	['the pause ends soon', { pauses: { ann: overrideOf(1800) } }, ['pause-ends']],
	['another pause continues', { pauses: { ann: overrideOf(60), bob: overrideOf() } }, []],
] as const) {
	test(`a failed host gets ${expected.length > 0 ? 'a' : 'no'} notice if ${what}`, () => {
		const codes = decideFindings(planAfter(30, { ...dead, kv: kept })).map(({ code }) => code);
		assert.deepEqual(
			codes.filter((code) => code.endsWith('-ends')),
			expected,
		);
	});
}

test('a host in maintenance that Consul has forgotten causes only a warning', () => {
	const lost = healthyExcept({ n1: 'suspect/suspect/suspect' });
	const findings = decideFindings(
		planAfter(60, { ...lost, kv: { maintenance: { n1: overrideOf() } } }),
	);
	assert.deepEqual(
		findings.map(({ level }) => level),
		[1],
	);
});
