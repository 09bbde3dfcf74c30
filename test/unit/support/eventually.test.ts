/** Which errors a wait retries. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventually } from '#test/support/eventually.ts';

/** Returns an attempt that throws this error once, and then succeeds. */
function failingOnce(error: Error) {
	const errors = [error];
	return () => (errors.pop() ? Promise.reject(error) : 'done');
}

test('a wait ends at once with a TypeError', async () => {
	const bug = new TypeError('x is not a function');
	await assert.rejects(eventually(failingOnce(bug), { everyMs: 0 }), bug);
});

test('a wait retries a failed fetch, although that is a TypeError', async () => {
	const refused = new TypeError('fetch failed', { cause: new Error('ECONNREFUSED') });
	assert.equal(await eventually(failingOnce(refused), { everyMs: 0 }), 'done');
});
