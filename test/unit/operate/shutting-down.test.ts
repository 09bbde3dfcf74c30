/**
 * Tests `hostmonitor shutting-down`, which holds a converged host (a controller that is also a
 * compute host) during its reboot.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fencingIncidentOf } from '#test/support/memory/fencing.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';
import {
	createSandbox,
	putInKv,
	runOneCycle,
	storedIn,
	throwConsulTimeout,
} from '#test/support/memory/sandbox.ts';
import { healthyHosts, overrideOf, settings } from '#test/support/memory/world.ts';

const createConvergedSandbox = () =>
	createSandbox(
		{ ...healthyHosts, c1: 'up/up/up' },
		{ hosts: { ...settings.hosts, servers: true } },
	);

test('a converged host is held during its reboot, and recovered if it crashes later (I4)', async () => {
	const sandbox = createConvergedSandbox();
	const countPostsAfter = async (c1: string) => {
		sandbox.hosts = { ...healthyHosts, c1 };
		await runOneCycle(sandbox);
		sandbox.advanceSeconds(300);
		await runOneCycle(sandbox);
		return sandbox.posts.length;
	};
	await runOperatorCommand(sandbox, 'shutting-down');
	// The host's own check may run once more before its agents stop.
	await runOneCycle(sandbox);
	assert.equal(await countPostsAfter('down/down/down'), 0);
	await countPostsAfter('up/up/up');
	assert.equal(await countPostsAfter('down/down/down'), 1);
});

test("an operator's maintenance outlasts a reboot", async () => {
	const sandbox = createConvergedSandbox();
	putInKv(sandbox, 'maintenance/c1', overrideOf(3600));
	await runOperatorCommand(sandbox, 'shutting-down');
	sandbox.advanceSeconds(300);
	await runOneCycle(sandbox);
	assert.deepEqual(storedIn(sandbox).maintenance['c1']?.value, overrideOf(3600));
});

test('a controller that is not a compute host writes nothing', async () => {
	const sandbox = createSandbox(healthyHosts);
	await runOperatorCommand(sandbox, 'shutting-down');
	assert.deepEqual(Object.keys(storedIn(sandbox).maintenance), []);
});

test('a failed write to the hub is retried', async () => {
	const sandbox = createConvergedSandbox();
	sandbox.before('putCas', throwConsulTimeout);
	await runOperatorCommand(sandbox, 'shutting-down');
	assert.ok(storedIn(sandbox).maintenance['c1']);
});

test('a shutdown caused by fencing sets no maintenance', async () => {
	const sandbox = createConvergedSandbox();
	putInKv(sandbox, 'hosts/c1', fencingIncidentOf('c1', -1));
	await runOperatorCommand(sandbox, 'shutting-down');
	assert.deepEqual(Object.keys(storedIn(sandbox).maintenance), []);
});

for (const [seconds, keys] of [
	[20, ['c1']],
	[300, []],
] as const)
	test(`a shutdown ${seconds} s after the loss of storage is ${keys[0] ? 'planned work' : 'a part of that failure'} (I4)`, async () => {
		const sandbox = createConvergedSandbox();
		await runOneCycle(sandbox);
		sandbox.hosts = { ...healthyHosts, c1: 'up/up/down' };
		await runOneCycle(sandbox);
		sandbox.advanceSeconds(seconds);
		await runOperatorCommand(sandbox, 'shutting-down');
		assert.deepEqual(Object.keys(storedIn(sandbox).maintenance), keys);
	});
