/** Tests how the permission to notify is cached in KV, and when it is checked again. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { refreshPermissionIfDue } from '#checks/masakari/permission.ts';
import type { PermissionResult } from '#core/protocol/masakari.ts';
import { createSandbox, putInKv, storedIn } from '#test/support/memory/sandbox.ts';
import { healthyHosts, now } from '#test/support/memory/world.ts';

const day = 86_400;
const endsAt = now + 90 * day * 1000;
const granted = (seconds: number) => {
	return { asked_at: now + seconds * 1000, refusal: null, ends_at: endsAt };
};

/**
 * Creates a cloud whose controllers check their permission. `probedBy` lists each one that sent a
 * probe to Masakari.
 */
function setUp() {
	const sandbox = createSandbox(healthyHosts);
	const probedBy: string[] = [];
	let answer: () => Promise<PermissionResult> = async () => ({ ok: true });
	return {
		sandbox,
		probedBy,
		answerWith: (next: typeof answer) => {
			answer = next;
		},
		check: (self: string, digest = 'monitor') => {
			const context = sandbox.open(self);
			const testNotifyPermission = () => {
				probedBy.push(self);
				return answer();
			};
			const masakari = { ...context.masakari, testNotifyPermission };
			const requester = { digest, readCredentialsExpiry: async () => endsAt };
			return refreshPermissionIfDue({ ...context, masakari }, storedIn(sandbox), requester);
		},
	};
}

test('a granted permission is cached for a day', async () => {
	const { sandbox, probedBy, check } = setUp();
	assert.deepEqual(await check('c1'), granted(0));
	sandbox.advanceSeconds(day - 1);
	assert.deepEqual(await check('c2'), granted(0));
	assert.equal(probedBy.length, 1);
	sandbox.advanceSeconds(1);
	assert.deepEqual(await check('c3'), granted(day));
	assert.equal(probedBy.length, 2);
});

test('other credentials are checked at once, and unused ones are dropped after a week', async () => {
	const { sandbox, probedBy, check } = setUp();
	await check('c1');
	assert.deepEqual([await check('c1', 'another'), probedBy.length], [granted(0), 2]);
	sandbox.advanceSeconds(7 * day);
	await check('c1');
	assert.deepEqual(Object.keys(storedIn(sandbox).notifyPermissions?.value.answers ?? {}), [
		'monitor',
	]);
});

test('a refusal is checked again after 10 minutes, so that a repair shows', async () => {
	const { sandbox, probedBy, check, answerWith } = setUp();
	const refusal = { status: 403, error: '403 No.' };
	answerWith(async () => ({ ok: false, ...refusal }));
	await check('c1');
	answerWith(async () => ({ ok: true }));
	assert.deepEqual(await check('c2'), { ...granted(0), refusal });
	sandbox.advanceSeconds(600);
	assert.deepEqual([await check('c2'), probedBy], [granted(600), ['c1', 'c2']]);
});

test('a malformed value is left unchanged, and no probe is sent', async () => {
	const { sandbox, probedBy, check } = setUp();
	putInKv(sandbox, 'right-to-notify', '{"version": 1}');
	assert.deepEqual([await check('c1'), probedBy], [null, []]);
	assert.equal(storedIn(sandbox).unreadable[0]?.key, 'right-to-notify');
});
