/** What Nova's records show of a VM that was evacuated more than once. Each row has the newest first. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { countOldCopies, isAnyVmMoving } from '#core/decide/vms/evacuations.ts';

const recordsOf = (statuses: readonly string[]) =>
	statuses.map((status) => ({ vm: 'a', status, to: 'n2' }));

for (const [statuses, status, expected] of [
	[['accepted'], 'REBUILD', true],
	[['pre-migrating', 'error'], 'REBUILD', true],
	[['pre-migrating'], 'ERROR', true],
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
