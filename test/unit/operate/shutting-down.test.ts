import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createSandbox, noAnswer, put, run, storedIn } from '../../fixtures/memory/effects.ts';
import { fencedOf } from '../../fixtures/memory/fencing.ts';
import { operate } from '../../fixtures/memory/operator.ts';
import { quiet, settings, wordOf } from '../../fixtures/memory/world.ts';

const converged = () =>
	createSandbox({ ...quiet, c1: 'up/up/up' }, { hosts: { ...settings.hosts, servers: true } });

test('a converged host is held during its reboot, and recovered if it crashes later (I4)', async () => {
	const scene = converged();
	const watch = async (c1: string) => {
		scene.hosts = { ...quiet, c1 };
		await run(scene);
		scene.pass(300);
		await run(scene);
		return scene.posts.length;
	};
	await operate(scene, 'shutting-down');
	// Its check may run once more before its agents stop.
	await run(scene);
	assert.equal(await watch('down/down/down'), 0);
	await watch('up/up/up');
	assert.equal(await watch('down/down/down'), 1);
});

test("an operator's maintenance outlasts a reboot", async () => {
	const scene = converged();
	put(scene, 'maintenance/c1', wordOf(3600));
	await operate(scene, 'shutting-down');
	scene.pass(300);
	await run(scene);
	assert.deepEqual(storedIn(scene).maintenance['c1']?.value, wordOf(3600));
});

test('a controller that is no compute host writes nothing', async () => {
	const scene = createSandbox(quiet);
	await operate(scene, 'shutting-down');
	assert.deepEqual(Object.keys(storedIn(scene).maintenance), []);
});

test('a hub that does not answer at once is asked again', async () => {
	const scene = converged();
	scene.before('putCas', noAnswer);
	await operate(scene, 'shutting-down');
	assert.ok(storedIn(scene).maintenance['c1']);
});

test('a shutdown that our own power-off has caused holds nobody', async () => {
	const scene = converged();
	put(scene, 'hosts/c1', fencedOf('c1', -1));
	await operate(scene, 'shutting-down');
	assert.deepEqual(Object.keys(storedIn(scene).maintenance), []);
});
