/**
 * Tests the `overdue` gate: a host that is still down when its maintenance ends stays held (I4).
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideFindings } from '../../../handlers/lib/report/pipeline-check.ts';
import { put, run, viewIn } from '../../fixtures/memory/effects.ts';
import { createLab, type FenceLab, well } from '../../fixtures/memory/fencing.ts';
import { operate } from '../../fixtures/memory/operator.ts';
import { but, gatesOf, notified, planAfter, wordOf } from '../../fixtures/memory/world.ts';

const dead = but({ n1: 'down/down/down' });
const post = 'POST n1 NORMAL';

/** `n1` is down, and its maintenance ended a minute ago. */
async function overdue(healths?: string): Promise<FenceLab> {
	const lab = createLab(healths);
	put(lab, 'maintenance/n1', wordOf(30));
	await lab.cycles(9);
	return lab;
}

for (const healths of ['down/down/down', 'left/left/left']) {
	test(`a host that is down when its maintenance ends stays held, and is critical (I4): ${healths}`, async () => {
		const lab = await overdue(healths);
		const [findings] = decideFindings((await run(lab)).planned);
		assert.deepEqual([lab.said(), findings?.code, findings?.level], [[], 'held-by-overdue', 2]);
		assert.deepEqual(Object.keys(viewIn(lab)?.hosts['n1']?.held ?? {}), ['leaving']);
		await operate(lab, 'recover', 'n1', '--reason', 'the board is dead');
		await lab.cycles(4);
		assert.ok(lab.said().includes(post));
	});
}

test('an overdue host stays held when all views are lost', async () => {
	const lab = await overdue();
	lab.kv.expire(lab.kv.read('controllers/c1')?.Session ?? assert.fail('no view'));
	await lab.cycles(6);
	assert.deepEqual(lab.said(), []);
});

test('a host stays held if its verdict was undecided until its maintenance had ended (I4)', async () => {
	const lab = await overdue('down/down/suspect');
	lab.hosts = { ...well, n1: 'down/down/down' };
	await lab.cycles(6);
	assert.deepEqual(lab.said(), []);
});

test('an overdue host that came back is recovered when it fails again', async () => {
	const lab = await overdue();
	lab.hosts = well;
	await lab.cycles(2);
	lab.hosts = { ...well, n1: 'down/down/down' };
	await lab.cycles(6);
	assert.ok(lab.said().includes(post));
});

test('clearing the maintenance of an overdue host needs --yes', async () => {
	const lab = await overdue();
	for (const self of ['c2', 'c3']) await lab.cycles(1, self);
	await assert.rejects(operate(lab, 'maintenance', '--clear', 'n1'), /at once: n1/);
});

test('a host stays held if it failed just before its maintenance ended, and gossip detected it later (I4)', () => {
	// It is first seen down 15 s after the end.
	const kept = { maintenance: { n1: wordOf(-75) } };
	assert.deepEqual(gatesOf(planAfter(60, { ...dead, kept })), ['leaving']);
});

test('a host is held neither by a maintenance that ended before its failure, nor by an expired pause', () => {
	for (const kept of [{ maintenance: { n1: wordOf(-90) } }, { pauses: { ann: wordOf(-20) } }]) {
		assert.deepEqual(notified(planAfter(60, { ...dead, kept })), ['n1']);
	}
});

for (const [what, kept, expected] of [
	['its maintenance ends soon', { maintenance: { n1: wordOf(1800) } }, ['maintenance-ends']],
	['its maintenance ends later', { maintenance: { n1: wordOf(1801) } }, []],
	['the pause ends soon', { pauses: { ann: wordOf(1800) } }, ['pause-ends']],
	['another pause continues', { pauses: { ann: wordOf(60), bob: wordOf() } }, []],
] as const) {
	test(`a failed host gets ${expected.length > 0 ? 'a' : 'no'} notice if ${what}`, () => {
		const codes = decideFindings(planAfter(30, { ...dead, kept })).map(({ code }) => code);
		assert.deepEqual(
			codes.filter((code) => code.endsWith('-ends')),
			expected,
		);
	});
}

test('a host in maintenance that Consul has forgotten causes only a warning', () => {
	const lost = but({ n1: 'suspect/suspect/suspect' });
	const findings = decideFindings(
		planAfter(60, { ...lost, kept: { maintenance: { n1: wordOf() } } }),
	);
	assert.deepEqual(
		findings.map(({ level }) => level),
		[1],
	);
});
