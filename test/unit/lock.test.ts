/** Tests that the lock is renewed while it is held, and released whatever fails. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { takeLock } from '../../handlers/lib/lock.ts';
import { journal } from '../../handlers/lib/report/journal.ts';
import {
	confirmed,
	createSandbox,
	type Effect,
	holderOf,
	incidentIn,
	lockBy,
	noAnswer,
	run,
	type Sandbox,
} from '../fixtures/memory/effects.ts';
import { quiet } from '../fixtures/memory/world.ts';

/** Asserts that the lock is neither held nor renewed. */
function assertLockFree(sandbox: Sandbox, sessions = 1): void {
	assert.equal(holderOf(sandbox), undefined);
	assert.equal(sandbox.timers.size, 0);
	assert.equal(sandbox.kv.sessions().length, sessions, "only the view's session is left");
}

/** Every effect that happens between taking and releasing the lock. */
const effectsUnderLock: readonly Effect[] = [
	...(['connect', 'readAll', 'readNetworks', 'probe', 'transact'] as const),
	...(['post', 'read', 'putCas', 'lookUp'] as const),
];
for (const effect of effectsUnderLock) {
	test(`the lock is released after ${effect} failed`, async () => {
		const sandbox = await confirmed();
		// A 409 causes a look-up.
		sandbox.answers.push({ kind: 'conflict', because: 'duplicate', error: '409' });
		let hasFailed = false;
		sandbox.after('acquire', () => {
			sandbox.before(effect, () => {
				hasFailed = true;
				noAnswer();
			});
		});
		await run(sandbox).catch(() => {});
		assert.ok(hasFailed);
		assertLockFree(sandbox);
	});
}
test('the lock is released if it was acquired but the answer was lost', async () => {
	const sandbox = await confirmed();
	sandbox.after('acquire', noAnswer);
	await assert.rejects(run(sandbox));
	assertLockFree(sandbox);
});
test('a run that is aborted while it holds the lock releases it', async () => {
	const sandbox = await confirmed();
	sandbox.after('acquire', () => {
		sandbox.isEnding = true;
	});
	await assert.rejects(run(sandbox));
	assertLockFree(sandbox);
});
test('the lock is released before its session is destroyed, which avoids the lock-delay', async () => {
	const sandbox = createSandbox(quiet);
	const lock = await takeLock(sandbox.open());
	assert.equal(holderOf(sandbox), lock?.session);
	const holders: (string | undefined)[] = [];
	sandbox.before('destroySession', () => void holders.push(holderOf(sandbox)));
	await lock?.release();
	assert.deepEqual(holders, [undefined]);
	assertLockFree(sandbox, 0);
});
test('a lock that cannot be released is no longer renewed, and expires with its session', async () => {
	const sandbox = createSandbox(quiet);
	const messages: string[] = [];
	const lock = await takeLock(
		sandbox.open('c1', { log: (_, message) => void messages.push(message) }),
	);
	sandbox.before('release', noAnswer);
	await lock?.release();
	assert.deepEqual([sandbox.timers.size, messages], [0, [journal.lockNotReleased('no answer')]]);
});
test('a lock is renewed while a request is in flight', async () => {
	const sandbox = await confirmed();
	sandbox.before('post', () => {
		for (const renew of sandbox.timers) renew();
	});
	await run(sandbox);
	assert.equal(sandbox.posts.length, 1);
	assert.ok(sandbox.effects.includes('renewSession'));
});
test('if another controller holds the lock nothing is done, and the result shows that (I2)', async () => {
	const sandbox = await confirmed();
	const other = lockBy(sandbox);
	const { result } = await run(sandbox);
	assert.deepEqual(
		[result.elsewhere, sandbox.posts.length, incidentIn(sandbox)],
		[true, 0, undefined],
	);
	assert.equal(holderOf(sandbox), other);
	assert.equal(sandbox.kv.sessions().length, 2, "the view's session, and the other's");
});
test('the lock is not taken if no step needs it', async () => {
	const sandbox = createSandbox({ ...quiet, n1: 'up/up/down' });
	await run(sandbox);
	assert.equal(sandbox.kv.sessions().length, 1);
	assert.equal(sandbox.kv.read('lock'), null);
});
