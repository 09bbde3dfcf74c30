import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Evacuation } from '../../../../handlers/lib/decide/recovery/compute-service.ts';
import {
	countVms,
	enoughWaitSeconds,
	isFollowed,
	recoveryProblem,
} from '../../../../handlers/lib/decide/recovery/vms.ts';
import { reasons } from '../../../../handlers/lib/messages/reasons.ts';
import type { VmCount } from '../../../../handlers/lib/model/incident.ts';
import type { Vm } from '../../../../handlers/lib/model/openstack.ts';
import { notifiedOf, now } from '../../../fixtures/memory/world.ts';

const vm = (name: string, status = 'ACTIVE', fault: string | null = null): Vm => {
	return { id: name, name, status, fault };
};
const moved = (name: string, status = 'done'): Evacuation => ({ vm: name, status, to: 'n2' });
const noHost = 'No valid host was found.';

for (const [name, moves, here, there, expected] of [
	['nobody was moved yet', [], [vm('a'), vm('b')], [vm('x')], { running: 0, total: 2 }],
	['one is on its way', [moved('a', 'accepted')], [vm('b')], [vm('a')], { running: 0, total: 1 }],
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
		[vm('b', 'ERROR', noHost)],
		[vm('a')],
		{ running: 1, total: 2, failed: 1, why: [reasons.vmFailed('b', noHost)] },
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
		const { running, total, failed, why } = countVms(undefined, moves, here, there, now);
		assert.deepEqual({ running, total, failed, why }, { failed: 0, why: [], ...expected });
	});
}

test('of many VMs that failed, the first five are named', () => {
	const failed = Array.from({ length: 7 }, (_, i) => vm(`v${i}`, 'ERROR', 'x'));
	const why = failed.slice(0, 5).map(({ name }) => reasons.vmFailed(name, 'x'));
	assert.deepEqual(countVms(undefined, [], failed, [], now), {
		running: 0,
		total: 7,
		failed: 7,
		why,
	});
});

test('the first VM and the last one keep their times, also when the host is back', () => {
	const first = countVms(undefined, [moved('a')], [vm('b')], [vm('a')], now);
	const both = countVms(first, [moved('a'), moved('b')], [], [vm('a'), vm('b')], now + 5000);
	assert.deepEqual([both.first_at, both.last_at], [now, now + 5000]);
	assert.equal(countVms(both, [moved('a', 'completed')], [], [vm('a')], now + 9000), both);
});

const open: VmCount = { total: 3, running: 1, failed: 1, why: ['x'] };
for (const [name, isSo, changes] of [
	['while Masakari works on it', true, { masakari_status: 'running' }],
	['while VMs are missing', true, { masakari_status: 'finished', vms: open }],
	[
		'while one that failed is moved by hand',
		true,
		{ masakari_status: 'failed', vms: { ...open, total: 2 } },
	],
	['when each runs', false, { masakari_status: 'failed', vms: { ...open, total: 1 } }],
	['where Nova says nothing', false, { masakari_status: 'finished' }],
	[
		'after two hours',
		false,
		{ masakari_status: 'finished', vms: open, notified_at: now - 7_200_000 },
	],
] as const) {
	test(`a recovery is ${isSo ? '' : 'not '}followed ${name}`, () => {
		assert.equal(isFollowed(notifiedOf('n1', -60, changes), now), isSo);
	});
}

for (const [name, seconds, nova, expected] of [
	['was short', 20, undefined, null],
	['was short, and the VMs started slowly', 80, { since: now, down_at: now }, null],
	['was the largest part', 240, undefined, 60],
	['was the largest part although Nova knew', 187, { since: now, down_at: now }, 0],
] as const) {
	test(`the setting of Masakari's wait is named if it ${name}`, () => {
		const vms = { ...open, first_at: now - 60_000 + seconds * 1000 };
		const advice = enoughWaitSeconds(
			notifiedOf('n1', -60, { fell_at: now - 85_000, vms, ...(nova && { nova }) }),
		);
		assert.equal(advice, expected);
	});
}

test('by their ids, VMs count on their way, if they were stopped, and after the host is back', () => {
	const moves = [moved('a', 'accepted'), moved('b'), moved('c', 'completed')];
	const { running, total } = countVms(undefined, moves, [], [vm('b', 'SHUTOFF'), vm('c')], now, [
		'a',
		'b',
		'c',
	]);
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
	// All clocks were set back by a day since.
	['new', -86_400, missing, 'stalled'],
	['finished', -86_400, missing, 'failed'],
	['finished', 59, missing, null],
	['finished', 60, missing, 'failed'],
	['finished', 3000, { ...missing, running: 3 }, null],
] as const) {
	test(`the trouble of a recovery that is ${masakari_status} after ${seconds} s is ${expected}`, () => {
		assert.equal(
			recoveryProblem(notifiedOf('n1', -seconds, { masakari_status, vms }), now),
			expected,
		);
	});
}
