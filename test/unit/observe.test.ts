import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plan } from '../../handlers/lib/decide/plan.ts';
import { reasons } from '../../handlers/lib/messages/reasons.ts';
import type { Reads } from '../../handlers/lib/model/health.ts';
import { observe, observeAll } from '../../handlers/lib/observe.ts';
import { createSandbox, put, run, type Sandbox, viewIn } from '../fixtures/memory/effects.ts';
import { all, hostNames, quiet, readsOf, uptime, wordOf } from '../fixtures/memory/world.ts';

const dead = { ...quiet, n1: 'up/up/down' };

/** One look of c1, and the doors that it knocked at. */
async function look(scene: Sandbox, changes: Parameters<Sandbox['open']>[1] = {}) {
	const doors: string[] = [];
	const context = scene.open('c1', changes);
	const probe = async (door: string) => {
		doors.push(door);
		return await context.probe(door);
	};
	return { world: await observe({ ...context, probe }), doors };
}

test('KV is read before the networks: what they say is not older', async () => {
	const scene = createSandbox(quiet);
	scene.after('readAll', () => scene.pass(1));
	scene.after('readNetworks', () => scene.pass(2));
	const { world, doors } = await look(scene);
	assert.deepEqual(scene.effects.slice(0, 2), ['readAll', 'readNetworks']);
	assert.deepEqual([world.readAt, world.uptime], [uptime + 1, uptime + 3]);
	assert.equal(world.masakari, null, 'at rest it is not asked');
	assert.equal(doors.length, 6, 'two living hosts on each network');
});
test('Masakari is asked once a host is dead, and not again at the last look of a run', async () => {
	const scene = createSandbox(dead);
	await run(scene);
	const { world } = await look(scene);
	assert.equal(world.masakari?.ok, true);
	const context = scene.open();
	const before: (Reads | undefined)[] = [];
	const readNetworks: typeof context.readNetworks = (stored, options) => {
		before.push(options?.before);
		return context.readNetworks(stored, options);
	};
	const again = await observe({ ...context, readNetworks }, world);
	assert.deepEqual(again.masakari, world.masakari);
	assert.deepEqual(before, [world.reads], 'a network that could not be read is given less time');
	assert.equal(scene.effects.filter((effect) => effect === 'readFacts').length, 1);
});
for (const { name, until, isAsked } of [
	{ name: 'in force', until: 600, isAsked: true },
	{ name: 'over, and nobody deleted it', until: -60, isAsked: false },
	{ name: 'ignored, since it has no end', until: undefined, isAsked: false },
]) {
	test(`Masakari is ${isAsked ? '' : 'not '}asked if an operator's recover is ${name}`, async () => {
		const scene = createSandbox(quiet);
		put(scene, 'recover/n1', wordOf(until));
		assert.equal((await look(scene)).world.masakari !== null, isAsked);
	});
}
test('a Masakari that does not answer is a fact, and stops nobody', async () => {
	const scene = createSandbox(dead);
	await run(scene);
	const { masakari } = scene.open();
	const readFacts = () => Promise.reject(new Error('no answer\nat all'));
	const { world } = await look(scene, { masakari: { ...masakari, readFacts } });
	assert.deepEqual(world.masakari, { ok: false, error: 'no answer; at all' });
});

test('the door of a dead host is knocked at, and on each network those of two that live', async () => {
	const scene = createSandbox(dead);
	await run(scene);
	const { world, doors } = await look(scene);
	assert.equal(doors.length, 3 * 2 + 1);
	assert.equal(doors.filter((door) => door === 'n1').length, 1);
	assert.equal(world.probes['storage']?.get('n1'), 'silent');
});
test('of thousands of hosts that fell at once no more than 400 are knocked at, and no knock counts at the others', async () => {
	const names = hostNames(2000, 'm');
	const scene = createSandbox({ ...quiet, ...all(names, 'up/up/down') });
	await run(scene);
	const { world, doors } = await look(scene);
	assert.ok(doors.length <= 400, `${doors.length} knocks`);
	const { storage } = world.probes;
	assert.deepEqual([storage?.get('m001'), storage?.get('m900')], ['silent', 'none']);
});
test('a host that gossip has at another address is knocked at where it was before, for five minutes', async () => {
	const scene = createSandbox(quiet);
	const { storage } = readsOf(quiet);
	const node = storage?.ok && storage.nodes.get('n1');
	assert.ok(storage?.ok && node);
	const nodes = new Map([...storage.nodes, ['n1', { ...node, door: 'elsewhere' }]]);
	const readNetworks = async () => ({ ...readsOf(quiet), storage: { ...storage, nodes } });
	const probe = async () => 'silent' as const;
	const doorAfter = async (seconds: number) => {
		scene.pass(seconds);
		const { world } = await look(scene, { readNetworks, probe });
		put(scene, 'networks/storage', world.snapshots['storage']);
		return world.snapshots['storage']?.up['n1'];
	};
	assert.deepEqual(
		[await doorAfter(0), await doorAfter(299), await doorAfter(1)],
		['n1', 'n1', 'elsewhere'],
	);
});
test('a controller that nobody answers on a network does not believe what it sees there (I5)', async () => {
	const scene = createSandbox(dead);
	await run(scene);
	const { world } = await look(scene, { probe: async () => 'silent' });
	const { view } = plan(world);
	assert.deepEqual(view.networks['storage'], reasons.noKnockAnswered);
	assert.equal(viewIn(scene)?.networks['storage'], null, 'as it did before');
	assert.ok(view.hosts['n1']?.unsure);
	const nobody = readsOf(all(Object.keys(quiet), 'down/down/down'));
	const alone = { readNetworks: async () => nobody, probe: async () => 'silent' as const };
	const { networks } = plan((await look(scene, alone)).world).view;
	assert.equal(networks['storage'], reasons.noKnockAnswered, 'also if it sees nobody alive');
});

test('people and its own check ask Masakari even if nobody is dead', async () => {
	const { masakari } = await observeAll(createSandbox(quiet).open());
	assert.equal(masakari.ok, true);
});
