/**
 * Tests how the VMs of a recovery are counted, how long it is followed, and when it has a problem.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { wasRunning } from '#core/decide/recovery/baseline.ts';
import { recoveryProblem, suggestedMasakariWaitSeconds } from '#core/decide/recovery/problems.ts';
import { countVms, needsFollowUp } from '#core/decide/recovery/vms.ts';
import { reasons } from '#core/messages/reasons.ts';
import type { VmCount } from '#core/model/incident.ts';
import type { Evacuation, Vm } from '#core/model/openstack.ts';
import { parseVms } from '#core/schema/answers/nova-answers.ts';
import { notifiedIncidentOf, now } from '#test/support/memory/world.ts';

const vm = (name: string, status = 'ACTIVE', fault: string | null = null): Vm => {
	return { id: name, name, status, fault };
};
const moved = (name: string, status = 'done'): Evacuation => ({ vm: name, status, to: 'n2' });
const noValidHostFault = 'No valid host was found.';

function countAfter(
	vms: VmCount | undefined,
	evacuations: readonly Evacuation[],
	onSource: readonly Vm[],
	onTargets: readonly Vm[],
	at: number,
	runningBefore?: readonly string[],
) {
	const incident = { ...notifiedIncidentOf('n1', -60), ...(vms && { vms }) };
	return countVms(incident, { evacuations, onSource, onTargets }, at, runningBefore);
}

for (const [name, evacuations, onSource, onTargets, expected] of [
	['none has moved yet', [], [vm('a'), vm('b')], [vm('x')], { running: 0, total: 2 }],
	['one is being moved', [moved('a', 'accepted')], [vm('b')], [vm('a')], { running: 0, total: 1 }],
	[
		'all run again',
		[moved('a'), moved('b')],
		[],
		[vm('a'), vm('b'), vm('x')],
		{ running: 2, total: 2 },
	],
	[
		'one finds no host',
		[moved('a'), moved('b', 'error')],
		[vm('b', 'ERROR', noValidHostFault)],
		[vm('a')],
		{ running: 1, total: 2, failed: 1, why: [reasons.vmFailed('b', noValidHostFault)] },
	],
	[
		'one was moved, and Masakari set it to ERROR',
		[moved('a')],
		[],
		[vm('a', 'ERROR')],
		{ running: 0, total: 1, failed: 1, why: [reasons.vmFailed('a', null)] },
	],
	[
		'one was shut off before',
		[moved('a'), moved('b')],
		[],
		[vm('a'), vm('b', 'SHUTOFF')],
		{ running: 1, total: 1 },
	],
	['there were none', [], [], [], { running: 0, total: 0 }],
] as const) {
	test(`VMs are counted if ${name}`, () => {
		const { running, total, failed, why } =
			countAfter(undefined, evacuations, onSource, onTargets, now) ?? assert.fail();
		assert.deepEqual({ running, total, failed, why }, { failed: 0, why: [], ...expected });
	});
}

test('of many failed VMs, the first five are named', () => {
	const failed = Array.from({ length: 7 }, (_, i) => vm(`v${i}`, 'ERROR', 'x'));
	const why = failed.slice(0, 5).map(({ name }) => reasons.vmFailed(name, 'x'));
	assert.deepEqual(countAfter(undefined, [], failed, [], now), {
		running: 0,
		total: 7,
		failed: 7,
		why,
	});
});

test('the times of the first and the last running VM are kept, also after the host is back', () => {
	const first = countAfter(undefined, [moved('a')], [vm('b')], [vm('a')], now) ?? assert.fail();
	const both =
		countAfter(first, [moved('a'), moved('b')], [], [vm('a'), vm('b')], now + 5000) ??
		assert.fail();
	assert.deepEqual([both.first_at, both.last_at], [now, now + 5000]);
	assert.equal(countAfter(both, [moved('a', 'completed')], [], [vm('a')], now + 9000), both);
});

test('once the host is back, an earlier count stands unless all of its VMs have moved', () => {
	const early = countAfter(undefined, [], [vm('a'), vm('b')], [], now) ?? assert.fail();
	const [a, b] = [moved('a', 'completed'), moved('b', 'completed')];
	assert.equal(countAfter(early, [a], [vm('b', 'SHUTOFF')], [], now), early);
	assert.equal(countAfter(early, [a, b], [], [], now), null);
});

const noneOfTwo: VmCount = { total: 2, running: 0, failed: 0, why: [] };

test('without a baseline, a VM that is deleted during the evacuation is not missed', () => {
	assert.equal(countAfter(noneOfTwo, [moved('a', 'completed')], [], [], now), null);
});

test('without a baseline, the evacuations of an earlier outage do not hide stopped VMs', () => {
	const earlier = [moved('x', 'completed'), moved('y', 'completed')];
	const stopped = [vm('a', 'SHUTOFF'), vm('b', 'SHUTOFF')];
	assert.equal(countAfter(noneOfTwo, earlier, stopped, [], now), noneOfTwo);
});

test('a VM that Masakari stops after it has moved no longer counts as running', () => {
	const all = countAfter(undefined, [moved('a')], [], [vm('a')], now, ['a']) ?? assert.fail();
	assert.equal(countAfter(all, [moved('a')], [], [vm('a', 'SHUTOFF')], now, ['a'])?.running, 0);
});

const incomplete: VmCount = { total: 3, running: 1, failed: 1, why: ['x'] };
for (const [name, expected, changes] of [
	['while Masakari works on it', true, { masakari_status: 'running' }],
	['while VMs are missing', true, { masakari_status: 'finished', vms: incomplete }],
	[
		'while one that failed is moved by hand',
		true,
		{ masakari_status: 'failed', vms: { ...incomplete, total: 2 } },
	],
	['once all VMs run', false, { masakari_status: 'failed', vms: { ...incomplete, total: 1 } }],
	['if Nova gave no count', false, { masakari_status: 'finished' }],
	[
		'after two hours',
		false,
		{ masakari_status: 'finished', vms: incomplete, notified_at: now - 7_200_000 },
	],
] as const) {
	test(`a recovery is ${expected ? '' : 'not '}followed ${name}`, () => {
		assert.equal(needsFollowUp(notifiedIncidentOf('n1', -60, changes), now), expected);
	});
}

for (const [name, seconds, nova, expected] of [
	['was short', 20, undefined, null],
	['was short, and the VMs started slowly', 80, { since: now, down_at: now }, null],
	['took most of the time', 240, undefined, 60],
	['took most of the time although the host was forced down', 187, { since: now, down_at: now }, 0],
] as const) {
	test(`a shorter wait in Masakari is ${expected === null ? 'not ' : ''}suggested if the wait ${name}`, () => {
		const vms = { ...incomplete, first_at: now - 60_000 + seconds * 1000 };
		const advice = suggestedMasakariWaitSeconds(
			notifiedIncidentOf('n1', -60, { failed_at: now - 85_000, vms, ...(nova && { nova }) }),
		);
		assert.equal(advice, expected);
	});
}

test('with a baseline, VMs are counted while they move, if they were stopped, and after the host is back', () => {
	const evacuations = [moved('a', 'accepted'), moved('b'), moved('c', 'completed')];
	const { running, total } =
		countAfter(undefined, evacuations, [], [vm('b', 'SHUTOFF'), vm('c')], now, ['a', 'b', 'c']) ??
		assert.fail();
	assert.deepEqual([running, total], [1, 3]);
});

const missing = { total: 3, running: 1, failed: 0, why: [] };
for (const [masakari_status, seconds, vms, expected] of [
	['new', 299, missing, null],
	['new', 300, missing, 'stalled'],
	['running', 899, missing, null],
	['running', 900, missing, 'stalled'],
	['running', 3000, { ...missing, last_at: now - 60_000 }, null],
	['error', 900, missing, 'stalled'],
	// All clocks have since been set back by a day.
	['new', -86_400, missing, 'stalled'],
	['finished', -86_400, missing, 'failed'],
	['finished', 59, missing, null],
	['finished', 60, missing, 'failed'],
	['finished', 3000, { ...missing, running: 3 }, null],
] as const) {
	test(`the problem of a recovery that is ${masakari_status} after ${seconds} s is ${expected}`, () => {
		assert.equal(
			recoveryProblem(notifiedIncidentOf('n1', -seconds, { masakari_status, vms }), now),
			expected,
		);
	});
}

for (const [status, powerState, expected] of [
	['VERIFY_RESIZE', 1, true],
	['VERIFY_RESIZE', 4, false],
	['RESIZE', 1, true],
	['RESCUE', 1, false],
] as const) {
	test(`a VM in ${status} with the power state ${powerState} ${expected ? 'must' : 'need not'} run again`, () => {
		const server = {
			id: '00000000-0000-4000-8000-000000000001',
			status,
			'OS-EXT-STS:power_state': powerState,
		};
		assert.deepEqual(parseVms({ servers: [server] }, 'Nova').map(wasRunning), [expected]);
	});
}
