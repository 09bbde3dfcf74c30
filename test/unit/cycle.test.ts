import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Context } from '../../handlers/lib/context.ts';
import { runCycle, runUntilQuiet } from '../../handlers/lib/cycle.ts';
import { currentSnapshots } from '../../handlers/lib/decide/network/snapshot.ts';
import type { Settings } from '../../handlers/lib/model/settings.ts';
import { cycleText } from '../../handlers/lib/report/journal.ts';
import {
	confirmed,
	createSandbox,
	holderOf,
	incidentIn,
	lockBy,
	publish,
	put,
	type Sandbox,
	storedIn,
} from '../fixtures/memory/effects.ts';
import { fencing, notifiedOf, quiet, readsOf, settings, viewOf } from '../fixtures/memory/world.ts';

const check = (scene: Sandbox, self = 'c1') => runCycle(scene.open(self), { isCheck: true });

/** Two controllers look at the cloud every 10 s. */
async function goOn(scene: Sandbox, seconds: number): Promise<void> {
	for (let at = 0; at < seconds; at += 10) {
		for (const self of ['c1', 'c2']) await check(scene, self);
		scene.pass(10);
	}
}

/** The process dies after so many effects, and its session with it. False if it had fewer. */
async function dieAfter(scene: Sandbox, effects: number): Promise<boolean> {
	scene.diesAfter = scene.effects.length + effects;
	await check(scene).catch(() => {});
	const isDead = scene.effects.length === scene.diesAfter;
	scene.diesAfter = Infinity;
	const holder = holderOf(scene);
	if (holder) scene.kv.expire(holder);
	scene.timers.clear();
	return isDead;
}

const returned = async () => {
	const scene = createSandbox(quiet);
	put(scene, 'hosts/n1', notifiedOf('n1', -600, { masakari_status: 'finished' }));
	await goOn(scene, 20);
	return scene;
};
for (const { name, begin, events, reason } of [
	{ name: 'report a dead host', begin: confirmed, events: ['STOPPED'], reason: undefined },
	{ name: 'end an incident', begin: returned, events: ['STARTED'], reason: 'returned' },
]) {
	test(`wherever a process dies that is to ${name}, the next ones do it once (I2)`, async () => {
		let effects = 0;
		for (let isDead = true; isDead; effects++) {
			const scene = await begin();
			isDead = await dieAfter(scene, effects);
			await goOn(scene, 120);
			const after = `dead after ${effects} effects`;
			assert.deepEqual(
				scene.posts.map(({ payload }) => payload.event),
				events,
				after,
			);
			const closed = Object.values(storedIn(scene).history).map(({ value }) => value.reason);
			assert.deepEqual(closed, reason ? [reason] : [], after);
			assert.equal(incidentIn(scene)?.state, reason ? undefined : 'notified', after);
		}
		assert.ok(effects > 8, `${effects} effects`);
	});
}

test('a cycle leaves the lock alone if another controller has taken its step during the look', async () => {
	const scene = await confirmed();
	scene.after('probe', () => put(scene, 'hosts/n1', notifiedOf('n1', 16)));
	const { done } = await runCycle(scene.open());
	assert.deepEqual([done.elsewhere, scene.effects.includes('connect')], [true, false]);
});

// What a watch's handler does: it goes on while something is to come.

/** What a handler of c1 comes to, how long it took, and when it looked, in seconds since it began. */
async function handle(scene: Sandbox, changes: Partial<Context> = {}) {
	const looks: number[] = [];
	const { clock, readNetworks, ...others } = scene.open('c1', changes);
	const begun = clock.uptime();
	const look: typeof readNetworks = (...asked) => {
		looks.push(clock.uptime() - begun);
		return readNetworks(...asked);
	};
	const { said } = await runUntilQuiet({ ...others, clock, readNetworks: look }, 60);
	return { said, looks, took: clock.uptime() - begun };
}

const dead = { ...quiet, n1: 'down/down/down' };
/** What the watch fires for: the network's snapshot says that n1 is down. */
async function fallen(changes: Partial<Settings> = {}): Promise<Sandbox> {
	const scene = createSandbox(dead, changes);
	const { storage } = currentSnapshots(settings, readsOf(dead), storedIn(scene));
	put(scene, 'networks/storage', storage);
	return scene;
}

test('a handler reads KV and nothing else if nobody could be recovered', async () => {
	const scene = createSandbox(quiet);
	assert.deepEqual(await handle(scene), { said: 'nothing is due', looks: [], took: 0 });
	assert.deepEqual(scene.effects, ['readAll']);
});
const nothing = { notified: [], closed: [], fenced: [], elsewhere: false };
test('a handler reports a dead host as soon as it is confirmed, and ends', async () => {
	const { said, looks, took } = await handle(await fallen());
	// At 15 s the plan, the last look before the POST, and one look for the next host.
	assert.deepEqual([looks, took], [[0, 15, 15, 15], 15]);
	assert.equal(said, cycleText({ due: 1, held: 0 }, nothing));
});
test('when its turn has come, a handler knocks once, and that knock decides (I1)', async () => {
	for (const door of ['silent', 'answered'] as const) {
		const scene = await fallen();
		scene.after('waitForChange', () => Object.assign(scene, { door }));
		await handle(scene);
		assert.equal(scene.posts.length, door === 'silent' ? 1 : 0);
		const turn = scene.effects.slice(scene.effects.lastIndexOf('waitForChange'));
		assert.ok(turn.indexOf('connect') < turn.indexOf('probe'), turn.join());
	}
});
test('a handler reacts to a snapshot that changes while it waits', async () => {
	const scene = await fallen();
	const { kv } = scene.open();
	const waitForChange = async () => {
		scene.pass(4);
		scene.hosts = quiet;
		return true;
	};
	const { said, looks } = await handle(scene, { kv: { ...kv, waitForChange } });
	assert.deepEqual([said, looks], [cycleText({ due: 0, held: 0 }, nothing), [0, 4]]);
});

const against = viewOf({ hosts: quiet });
const troubles: readonly {
	readonly name: string;
	readonly settings?: Partial<Settings>;
	readonly change: (scene: Sandbox) => Partial<Context>;
	readonly most: number;
}[] = [
	{
		name: 'snapshots change all the time',
		change: (scene) => {
			const waitForChange = async () => {
				scene.pass(0.05);
				return true;
			};
			return { kv: { ...scene.open().kv, waitForChange } };
		},
		most: 18,
	},
	{
		name: 'both other controllers are against it',
		change: (scene) => {
			for (const self of ['c2', 'c3']) publish(scene, self, against);
			return {};
		},
		most: 35,
	},
	{
		name: 'another controller has the lock',
		change: (scene) => {
			lockBy(scene);
			return {};
		},
		most: 12,
	},
	{
		name: 'Masakari cannot be reached',
		change: (scene) => {
			const { masakari } = scene.open();
			const connect = async () => ({ ok: false as const, error: 'refused' });
			return { masakari: { ...masakari, connect } };
		},
		most: 12,
	},
	{
		name: 'its BMC does not answer',
		settings: { fencing },
		change: () => ({}),
		most: 14,
	},
];
for (const { name, settings: changes, change, most } of troubles) {
	test(`a handler looks at most ${most} times in a minute if ${name}`, async () => {
		const scene = await fallen(changes);
		const { looks, took } = await handle(scene, change(scene));
		assert.ok(looks.length <= most, `${looks.length} looks: ${looks.join(' ')}`);
		assert.ok(took <= 62, `${took} s`);
	});
}
