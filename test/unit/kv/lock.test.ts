/** Tests that the lock is renewed while it is held, and released whatever fails. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { tryTakeLock } from '#core/kv/lock.ts';
import { journalTexts } from '#core/messages/journal.ts';
import {
	createSandbox,
	type Effect,
	incidentIn,
	lockHolderOf,
	runOneCycle,
	type Sandbox,
	sandboxWithFailedHost,
	takeLockAsPeer,
	throwConsulTimeout,
} from '#test/support/memory/sandbox.ts';
import { healthyHosts } from '#test/support/memory/world.ts';

/** Asserts that the lock is neither held nor renewed. */
function assertLockFree(sandbox: Sandbox, sessions = 1): void {
	assert.equal(lockHolderOf(sandbox), undefined);
	assert.equal(sandbox.timers.size, 0);
	assert.equal(sandbox.kv.sessions().length, sessions, "only the view's session is left");
}

/** Every effect that happens between taking and releasing the lock. */
const effectsUnderLock: readonly Effect[] = [
	...(['connect', 'readAll', 'readNetworks', 'probe', 'transact'] as const),
	...(['post', 'read', 'putCas', 'listNotifications'] as const),
];
for (const effect of effectsUnderLock) {
	test(`the lock is released after ${effect} failed`, async () => {
		const sandbox = await sandboxWithFailedHost();
		// A 409 causes a look-up.
		sandbox.postAnswers.push({ kind: 'conflict', because: 'duplicate', error: '409' });
		let hasFailed = false;
		sandbox.after('acquire', () => {
			sandbox.before(effect, () => {
				hasFailed = true;
				throwConsulTimeout();
			});
		});
		await runOneCycle(sandbox).catch(() => {});
		assert.ok(hasFailed);
		assertLockFree(sandbox);
	});
}
test('the lock is released if it was acquired but the answer was lost', async () => {
	const sandbox = await sandboxWithFailedHost();
	sandbox.after('acquire', throwConsulTimeout);
	await assert.rejects(runOneCycle(sandbox));
	assertLockFree(sandbox);
});
test('a run that is aborted while it holds the lock releases it', async () => {
	const sandbox = await sandboxWithFailedHost();
	sandbox.after('acquire', () => {
		sandbox.isTerminating = true;
	});
	await assert.rejects(runOneCycle(sandbox));
	assertLockFree(sandbox);
});
test('the lock is released before its session is destroyed, which avoids the lock-delay', async () => {
	const sandbox = createSandbox(healthyHosts);
	const lock = await tryTakeLock(sandbox.open());
	assert.equal(lockHolderOf(sandbox), lock?.session);
	const holders: (string | undefined)[] = [];
	sandbox.before('destroySession', () => void holders.push(lockHolderOf(sandbox)));
	await lock?.release();
	assert.deepEqual(holders, [undefined]);
	assertLockFree(sandbox, 0);
});
test('a lock that cannot be released is no longer renewed, and expires with its session', async () => {
	const sandbox = createSandbox(healthyHosts);
	const messages: string[] = [];
	const lock = await tryTakeLock(
		sandbox.open('c1', { log: (_, message) => void messages.push(message) }),
	);
	sandbox.before('release', throwConsulTimeout);
	await lock?.release();
	assert.deepEqual(
		[sandbox.timers.size, messages],
		[0, [journalTexts.lockNotReleased('no answer')]],
	);
});
test('a lock is renewed while a request is in flight', async () => {
	const sandbox = await sandboxWithFailedHost();
	sandbox.before('post', () => {
		for (const renew of sandbox.timers) renew();
	});
	await runOneCycle(sandbox);
	assert.equal(sandbox.posts.length, 1);
	assert.ok(sandbox.effects.includes('renewSession'));
});
test('if another controller holds the lock nothing is done, and the result shows that (I2)', async () => {
	const sandbox = await sandboxWithFailedHost();
	const other = takeLockAsPeer(sandbox);
	const { result } = await runOneCycle(sandbox);
	assert.deepEqual(
		[result.isLeftToAnotherRun, sandbox.posts.length, incidentIn(sandbox)],
		[true, 0, undefined],
	);
	assert.equal(lockHolderOf(sandbox), other);
	assert.equal(sandbox.kv.sessions().length, 2, "the view's session, and the other's");
});
test('the lock is not taken if no step needs it', async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'up/up/down' });
	await runOneCycle(sandbox);
	assert.equal(sandbox.kv.sessions().length, 1);
	assert.equal(sandbox.kv.read('lock'), null);
});
