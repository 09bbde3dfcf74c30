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

/** Nobody has the lock, and nobody renews it. */
function isFree(scene: Sandbox, sessions = 1): void {
	assert.equal(holderOf(scene), undefined);
	assert.equal(scene.timers.size, 0);
	assert.equal(scene.kv.sessions().length, sessions, "only the view's session is left");
}

/** Everything that a holder does between taking the lock and giving it back. */
const locked: readonly Effect[] = [
	...(['connect', 'readAll', 'readNetworks', 'probe', 'transact'] as const),
	...(['post', 'read', 'putCas', 'lookUp'] as const),
];
for (const effect of locked) {
	test(`the lock is given back after ${effect} failed`, async () => {
		const scene = await confirmed();
		// A 409 is looked up.
		scene.answers.push({ kind: 'conflict', because: 'duplicate', error: '409' });
		let hasFailed = false;
		scene.after('acquire', () => {
			scene.before(effect, () => {
				hasFailed = true;
				noAnswer();
			});
		});
		await run(scene).catch(() => {});
		assert.ok(hasFailed);
		isFree(scene);
	});
}
test('a lock that was taken while its answer was lost is given back', async () => {
	const scene = await confirmed();
	scene.after('acquire', noAnswer);
	await assert.rejects(run(scene));
	isFree(scene);
});
test('a run that is ended while it holds the lock gives it back', async () => {
	const scene = await confirmed();
	scene.after('acquire', () => {
		scene.isEnding = true;
	});
	await assert.rejects(run(scene));
	isFree(scene);
});
test('a lock is released before its session ends, which would begin its lock-delay', async () => {
	const scene = createSandbox(quiet);
	const lock = await takeLock(scene.open());
	assert.equal(holderOf(scene), lock?.session);
	const holders: (string | undefined)[] = [];
	scene.before('destroySession', () => void holders.push(holderOf(scene)));
	await lock?.release();
	assert.deepEqual(holders, [undefined]);
	isFree(scene, 0);
});
test('a lock that cannot be given back ends with its session, and nobody renews it', async () => {
	const scene = createSandbox(quiet);
	const said: string[] = [];
	const lock = await takeLock(scene.open('c1', { log: (_, message) => void said.push(message) }));
	scene.before('release', noAnswer);
	await lock?.release();
	assert.deepEqual([scene.timers.size, said], [0, [journal.lockNotReleased('no answer')]]);
});
test('a lock is renewed while a request is in flight', async () => {
	const scene = await confirmed();
	scene.before('post', () => {
		for (const renew of scene.timers) renew();
	});
	await run(scene);
	assert.equal(scene.posts.length, 1);
	assert.ok(scene.effects.includes('renewSession'));
});
test('if another controller holds the lock nothing is done, and the run says so (I2)', async () => {
	const scene = await confirmed();
	const other = lockBy(scene);
	const { done } = await run(scene);
	assert.deepEqual([done.elsewhere, scene.posts.length, incidentIn(scene)], [true, 0, undefined]);
	assert.equal(holderOf(scene), other);
	assert.equal(scene.kv.sessions().length, 2, "the view's session, and the other's");
});
test('nobody takes the lock who has nothing to do with it', async () => {
	const scene = createSandbox({ ...quiet, n1: 'up/up/down' });
	await run(scene);
	assert.equal(scene.kv.sessions().length, 1);
	assert.equal(scene.kv.read('lock'), null);
});
