/** Tests the locks that allow one login at a time to a device. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { openDeviceLocks } from '#core/kv/device-lock.ts';
import {
	createSandbox,
	type Sandbox,
	storedIn,
	throwConsulTimeout,
} from '#test/support/memory/sandbox.ts';
import { healthyHosts } from '#test/support/memory/world.ts';

/** Takes the lock of `device` in a new process, whose pauses let the others run. */
function take(
	sandbox: Sandbox,
	self: string,
	{ isRoutine = true, until = 0, device = 'pdu' } = {},
) {
	const context = sandbox.open(self);
	const clock = { ...context.clock, sleep: () => setImmediate() };
	return openDeviceLocks({ ...context, clock })(device, { isRoutine, until });
}

const deviceKeys = ({ kv }: Sandbox) =>
	kv.readAll().entries.flatMap(({ Key }) => (Key.startsWith('devices/') ? [Key] : []));

test('a device has one holder, and its lock leaves nothing behind', async () => {
	const sandbox = createSandbox(healthyHosts);
	const release = await take(sandbox, 'c1');
	assert.deepEqual([deviceKeys(sandbox), storedIn(sandbox).unreadable], [['devices/pdu/'], []]);
	assert.equal(await take(sandbox, 'c1'), null);
	assert.equal(await take(sandbox, 'c2', { isRoutine: false }), null);
	await ((await take(sandbox, 'c2', { device: 'other' })) ?? assert.fail('it is locked too'))();
	await release?.();
	assert.deepEqual([deviceKeys(sandbox), sandbox.kv.sessions(), sandbox.timers.size], [[], [], 0]);
});

test('a recovery that waits for a device goes before a routine reading', async () => {
	const sandbox = createSandbox(healthyHosts);
	const release = await take(sandbox, 'c1');
	const recovery = take(sandbox, 'c2', { isRoutine: false, until: Infinity });
	await setImmediate();
	await release?.();
	const routine = await take(sandbox, 'c1');
	await routine?.();
	assert.ok(await recovery);
	assert.equal(routine, null);
});

test('the device of a dead holder is free once its session has expired', async () => {
	const sandbox = createSandbox(healthyHosts);
	await take(sandbox, 'c1');
	for (const session of sandbox.kv.sessions()) sandbox.kv.expire(session);
	assert.ok(await take(sandbox, 'c2'));
});

for (const effect of ['createSession', 'acquire'] as const) {
	test(`a device is used without its lock if ${effect} fails`, async () => {
		const sandbox = createSandbox(healthyHosts);
		sandbox.before(effect, throwConsulTimeout);
		await ((await take(sandbox, 'c1')) ?? assert.fail('it is not used'))();
		assert.deepEqual(sandbox.kv.sessions(), []);
	});
}
