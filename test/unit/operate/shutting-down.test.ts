/**
 * Tests `hostmonitor shutting-down`, which holds a converged host (a controller that is also a
 * compute host) during its reboot.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createSandbox, noAnswer, put, run, storedIn } from '../../fixtures/memory/effects.ts';
import { fencedOf } from '../../fixtures/memory/fencing.ts';
import { operate } from '../../fixtures/memory/operator.ts';
import { quiet, settings, wordOf } from '../../fixtures/memory/world.ts';

const createConvergedSandbox = () =>
	createSandbox({ ...quiet, c1: 'up/up/up' }, { hosts: { ...settings.hosts, servers: true } });

test('a converged host is held during its reboot, and recovered if it crashes later (I4)', async () => {
	const sandbox = createConvergedSandbox();
	const countPostsAfter = async (c1: string) => {
		sandbox.hosts = { ...quiet, c1 };
		await run(sandbox);
		sandbox.pass(300);
		await run(sandbox);
		return sandbox.posts.length;
	};
	await operate(sandbox, 'shutting-down');
	// The host's own check may run once more before its agents stop.
	await run(sandbox);
	assert.equal(await countPostsAfter('down/down/down'), 0);
	await countPostsAfter('up/up/up');
	assert.equal(await countPostsAfter('down/down/down'), 1);
});

test("an operator's maintenance outlasts a reboot", async () => {
	const sandbox = createConvergedSandbox();
	put(sandbox, 'maintenance/c1', wordOf(3600));
	await operate(sandbox, 'shutting-down');
	sandbox.pass(300);
	await run(sandbox);
	assert.deepEqual(storedIn(sandbox).maintenance['c1']?.value, wordOf(3600));
});

test('a controller that is not a compute host writes nothing', async () => {
	const sandbox = createSandbox(quiet);
	await operate(sandbox, 'shutting-down');
	assert.deepEqual(Object.keys(storedIn(sandbox).maintenance), []);
});

test('a failed write to the hub is retried', async () => {
	const sandbox = createConvergedSandbox();
	sandbox.before('putCas', noAnswer);
	await operate(sandbox, 'shutting-down');
	assert.ok(storedIn(sandbox).maintenance['c1']);
});

test('a shutdown caused by fencing sets no maintenance', async () => {
	const sandbox = createConvergedSandbox();
	put(sandbox, 'hosts/c1', fencedOf('c1', -1));
	await operate(sandbox, 'shutting-down');
	assert.deepEqual(Object.keys(storedIn(sandbox).maintenance), []);
});
