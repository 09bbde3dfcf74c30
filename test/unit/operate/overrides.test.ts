import assert from 'node:assert/strict';
import { test } from 'node:test';
import { emptySnapshot } from '../../../handlers/lib/decide/network/snapshot.ts';
import { linePattern } from '../../../handlers/lib/messages/findings.ts';
import { firstNames } from '../../../handlers/lib/messages/text.ts';
import type { Override } from '../../../handlers/lib/model/kv.ts';
import { createSandbox, put, run, type Sandbox, storedIn } from '../../fixtures/memory/effects.ts';
import { operate } from '../../fixtures/memory/operator.ts';
import { networks, now, quiet, readsOf, snapshotsOf, wordOf } from '../../fixtures/memory/world.ts';

const why = ['--reason', 'new switch'];
/** A pause that ends so many seconds from now. */
function pauseOf(until?: number): Override {
	const { version: _, ...said } = wordOf(until);
	return said;
}
const pausesIn = (scene: Sandbox) => storedIn(scene).paused?.value.pauses ?? {};
const maintenanceIn = (scene: Sandbox) => Object.keys(storedIn(scene).maintenance);

test('pauses of two names stand beside each other, and end one by one', async () => {
	const scene = createSandbox(quiet);
	assert.match(await operate(scene, 'pause', ...why), /hostmonitor resume ann$/);
	const more = ['--name', 'deploy', '--for', '30m'];
	assert.match(await operate(scene, 'pause', ...why, ...more), /^Also paused: ann, by ann@/m);
	const { ann, deploy } = pausesIn(scene);
	assert.deepEqual([ann?.until, deploy?.until], [undefined, now + 1_800_000]);
	await assert.rejects(operate(scene, 'resume'), /say which: .*\n {2}ann, by .*\n {2}deploy, by /);
	assert.match(await operate(scene, 'resume', 'deploy'), /^Ended: deploy\.\nStill paused: ann/);
	assert.equal(await operate(scene, 'resume'), 'Ended: ann.');
	assert.equal(scene.kv.read('paused'), null);
	assert.equal(await operate(scene, 'resume'), 'There is no pause.');
	assert.equal(await operate(scene, 'resume', 'deploy'), 'There is no pause deploy.');
});

test('a pause that is said again is renewed, and one that has ended is dropped', async () => {
	const scene = createSandbox(quiet);
	put(scene, 'paused', { version: 1, pauses: { old: pauseOf(-60), night: pauseOf(60) } });
	assert.match(await operate(scene, 'pause', ...why, '--name', 'night'), /^Still paused: /);
	assert.deepEqual(Object.keys(pausesIn(scene)), ['night']);
	assert.equal(pausesIn(scene)['night']?.why, 'new switch');
});

test('a pause that another operator says at the same moment is kept', async () => {
	const scene = createSandbox(quiet);
	const other = { version: 1, pauses: { bob: pauseOf() } };
	scene.before('putCas', () => put(scene, 'paused', other));
	await operate(scene, 'pause', ...why);
	assert.deepEqual(Object.keys(pausesIn(scene)), ['bob', 'ann']);
});

/** A host that has been dead for a minute, and that this key alone holds. */
async function deadUnder(key: string, value: unknown): Promise<Sandbox> {
	const scene = createSandbox({ ...quiet, n1: 'down/down/down' });
	put(scene, key, value);
	await run(scene);
	scene.pass(60);
	await run(scene);
	return scene;
}
const holds = [
	['resume', 'paused', { version: 1, pauses: { night: pauseOf() } }],
	['maintenance --clear n1', 'maintenance/n1', wordOf()],
] as const;
for (const [command, key, value] of holds) {
	const argv = command.split(' ');
	test(`${command} names who is recovered at once, and wants --yes`, async () => {
		const scene = await deadUnder(key, value);
		const named = /Dead hosts that are then recovered at once: n1\./;
		await assert.rejects(operate(scene, ...argv), named);
		assert.match(await operate(scene, ...argv, '--dry-run'), named);
		assert.ok(scene.kv.read(key));
		assert.match(await operate(scene, ...argv, '--yes'), named);
		await run(scene);
		scene.pass(1);
		await run(scene);
		assert.equal(scene.posts.length, 1);
	});

	test(`${command} wants no --yes for hosts that something else holds`, async () => {
		const scene = await deadUnder(key, value);
		scene.hosts = { ...scene.hosts, n2: 'down/down/down' };
		await run(scene);
		assert.doesNotMatch(await operate(scene, ...argv), /recovered/);
		assert.equal(scene.kv.read(key), null);
	});

	test(`${command} says so if this controller cannot tell who is recovered`, async () => {
		const scene = await deadUnder(key, value);
		scene.unreadable = ['storage'];
		const unsure = /may then be recovered at once: n1\. .*: storage cannot be read: no leader\./;
		await assert.rejects(operate(scene, ...argv), unsure);
	});
}

test('maintenance takes names and patterns, says the end once, and is renewed', async () => {
	const scene = createSandbox(quiet);
	put(scene, 'maintenance/n1', wordOf());
	const said = await operate(scene, 'maintenance', 'N1', 'w00?', ...why, '--for', '2h');
	assert.equal(
		said,
		`In maintenance until 2026-11-22T14:00:00Z: ${firstNames(maintenanceIn(scene))}.\n` +
			"To end it: hostmonitor maintenance --clear N1 'w00?'",
	);
	assert.equal(maintenanceIn(scene).length, 10);
	assert.equal(storedIn(scene).maintenance['n1']?.value.why, 'new switch');
	await operate(scene, 'maintenance', '--clear', 'w*');
	assert.deepEqual(maintenanceIn(scene), ['n1']);
	assert.equal(await operate(scene, 'maintenance', '--clear', 'w001'), 'Not in maintenance: w001.');
});

test('a host that nobody knows yet is put in maintenance only by force', async () => {
	const scene = createSandbox(quiet);
	await assert.rejects(operate(scene, 'maintenance', 'new-1', ...why), /nobody knows a host new-1/);
	await assert.rejects(operate(scene, 'maintenance', 'x*', ...why), /x\* matches no host/);
	await operate(scene, 'maintenance', 'new-1', ...why, '--force');
	assert.deepEqual(maintenanceIn(scene), ['new-1']);
});

test('clearing says that Consul itself still has the host in maintenance', async () => {
	const scene = createSandbox(quiet);
	const snapshot = snapshotsOf(readsOf(quiet))['storage'];
	put(scene, 'networks/storage', { ...snapshot, maintenance: ['n1'] });
	const said = await operate(scene, 'maintenance', '--clear', 'n1');
	assert.match(said, /^Still in maintenance by Consul: n1: consul maint -disable, .* storage/m);
});

for (const [argv, key] of [
	[['resume'], 'paused'],
	[['maintenance', '--clear', 'n1'], 'maintenance/n1'],
	[['recover', 'n1', ...why], 'recover/n1'],
	[['forget', 'n1'], 'hosts/n1'],
	[['acknowledge', 'n1'], 'hosts/n1'],
] as const) {
	test(`I8: ${argv[0]} leaves a value alone that does not parse, and says how to see it`, async () => {
		const scene = createSandbox({ ...quiet, n1: 'absent/absent/absent' });
		for (const network of networks) {
			put(scene, `networks/${network}`, { ...emptySnapshot, vanished: { n1: '' } });
		}
		put(scene, key, '{"version":1');
		const before = scene.kv.readAll();
		const path = `hostmonitor/${key}`;
		await assert.rejects(operate(scene, ...argv), (error: Error) => {
			assert.ok(
				error.message.startsWith(`${path} does not parse, and was not touched`),
				error.message,
			);
			return error.message.endsWith(`consul kv get ${path}\nremove it: consul kv delete ${path}`);
		});
		assert.deepEqual(scene.kv.readAll(), before);
	});
}

for (const [command, key] of [
	['pause', 'paused'],
	['maintenance n1', 'maintenance/n1'],
] as const) {
	test(`${command} takes the place of a hold that does not parse, and nobody is released`, async () => {
		const scene = await deadUnder(key, '{"version":1');
		await operate(scene, ...command.split(' '), ...why);
		assert.deepEqual(storedIn(scene).unreadable, []);
		await run(scene);
		assert.equal(scene.posts.length, 0);
		const hold = linePattern(key === 'paused' ? 'held-by-paused' : 'held-by-maintenance', 1, 'n1');
		assert.match(await operate(scene, 'status'), hold);
	});
}
