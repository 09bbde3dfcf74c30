/** What Nova's records show of a VM that was evacuated more than once. Each row has the newest first. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	countOldCopies,
	isAnyVmMoving,
	overlappingDestinations,
} from '#core/decide/incident/evacuations.ts';

const recordsOf = (statuses: readonly string[]) =>
	statuses.map((status, i) => {
		const to = status === 'accepted' || status === 'error' ? null : `n${i}`;
		return { id: statuses.length - i, vm: 'a', status, to };
	});

for (const [statuses, status, expected] of [
	[['accepted'], 'REBUILD', true],
	[['pre-migrating', 'error'], 'REBUILD', true],
	[['pre-migrating'], 'ERROR', true],
	[['pre-migrating'], 'ACTIVE', true],
	[['error', 'pre-migrating'], 'ERROR', true],
	[['accepted', 'error'], 'ERROR', false],
	[['completed', 'pre-migrating'], 'ACTIVE', false],
	[['error', 'accepted'], 'ERROR', false],
	[['done', 'pre-migrating'], 'elsewhere', false],
	[['accepted'], 'elsewhere', false],
	[['accepted'], 'ACTIVE', false],
] as const) {
	test(`a VM that is ${status} with the records ${statuses} is ${expected ? '' : 'not '}moving`, () => {
		const onSource = status === 'elsewhere' ? [] : [{ id: 'a', name: 'a', status, fault: null }];
		assert.equal(isAnyVmMoving(recordsOf(statuses), onSource), expected);
	});
}

for (const [statuses, expected] of [
	[['completed', 'pre-migrating'], 0],
	[['accepted', 'completed'], 1],
	[['error', 'pre-migrating'], 1],
	[['done', 'accepted'], 1],
	[['completed', 'done'], 1],
] as const) {
	test(`the records ${statuses} leave ${expected} old copies`, () => {
		assert.equal(countOldCopies(recordsOf(statuses)), expected);
	});
}

for (const [first, updatedAt, expected] of [
	['pre-migrating', 1, ['n0', 'n1']],
	['failed', 3, ['n0', 'n1']],
	['failed', 2, undefined],
	['accepted', 1, undefined],
] as const) {
	test(`a move that begins at 2 ${expected ? 'overlaps' : 'follows'} one that is ${first} at ${updatedAt}`, () => {
		const records = recordsOf(['done', first]).map((one) => ({
			...one,
			createdAt: one.id,
			updatedAt,
		}));
		assert.deepEqual(overlappingDestinations('a', records), expected ?? []);
	});
}

test('attempts that take over the records of their predecessors do not overlap', () => {
	const records = recordsOf(['accepted', 'done', 'failed']).map((one) => ({
		...one,
		createdAt: one.id,
		updatedAt: one.id + 1.5,
	}));
	assert.deepEqual(overlappingDestinations('a', records), []);
});
