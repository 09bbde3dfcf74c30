import assert from 'node:assert/strict';
import { test } from 'node:test';
import { closedIncident } from '../../handlers/lib/decide/recovery/closing.ts';
import { InputError, PartlyError } from '../../handlers/lib/errors.ts';
import type { HostOverride } from '../../handlers/lib/model/kv.ts';
import { parseHostOverride } from '../../handlers/lib/schema/kv/stored.ts';
import {
	putSnapshot,
	putView,
	putYield,
	recordHandlerRun,
	recordOutcome,
	renewView,
	updateKey,
} from '../../handlers/lib/store.ts';
import { commitTransaction } from '../../handlers/lib/transactions.ts';
import {
	createSandbox,
	incidentIn,
	put,
	run,
	type Sandbox,
	storedIn,
	viewIn,
} from '../fixtures/memory/effects.ts';
import {
	incidentOf,
	masakariOf,
	notifiedOf,
	now,
	quiet,
	timeAt,
	uptime,
	wordOf,
	worldOf,
} from '../fixtures/memory/world.ts';

// One value

const key = 'maintenance/n1';
const longer = (word: HostOverride | null) => word && { ...word, why: `${word.why}, again` };
test('a value is changed on top of what others write meanwhile', async () => {
	const scene = createSandbox(quiet);
	put(scene, key, wordOf());
	scene.after('read', () => put(scene, key, wordOf(60, 'new disks')));
	const changed = await updateKey(scene.open().kv, key, parseHostOverride, longer);
	assert.equal(changed?.why, 'new disks, again');
	assert.equal(storedIn(scene).maintenance['n1']?.value.why, 'new disks, again');
});
test('a value that others write again and again is left to the next run', async () => {
	const scene = createSandbox(quiet);
	put(scene, key, wordOf());
	const { kv } = scene.open();
	let reads = 0;
	const read = async (name: string) => {
		const entry = await kv.read(name);
		put(scene, key, wordOf(++reads));
		return entry;
	};
	const changing = updateKey({ ...kv, read }, key, parseHostOverride, longer);
	await assert.rejects(
		changing,
		new PartlyError(`${key}: changed 8 times while it was being written`),
	);
	assert.equal(reads, 8);
});
test('a value is created, left alone, or deleted as the change says', async () => {
	const scene = createSandbox(quiet);
	const { kv } = scene.open();
	assert.equal(await updateKey(kv, key, parseHostOverride, (word) => word), null);
	assert.equal(scene.kv.read(key), null);
	await updateKey(kv, key, parseHostOverride, () => wordOf());
	const index = scene.kv.read(key)?.ModifyIndex;
	await updateKey(kv, key, parseHostOverride, (word) => word);
	assert.equal(scene.kv.read(key)?.ModifyIndex, index, 'no write for nothing');
	assert.equal(await updateKey(kv, key, parseHostOverride, () => null), null);
	assert.equal(scene.kv.read(key), null);
});

// What does not parse is never overwritten (I8)

const accepted = { kind: 'accepted', uuid: 'row-late', status: 'new' } as const;
for (const { name, at, write } of [
	{
		name: 'an incident',
		at: 'hosts/n1',
		write: (scene: Sandbox) =>
			recordOutcome('n1', incidentOf('n1', -60), accepted, worldOf(), scene.open()),
	},
	{
		name: 'a snapshot',
		at: 'networks/storage',
		write: (scene: Sandbox) => {
			const stored = storedIn(scene);
			const { storage } = worldOf().snapshots;
			return storage ? putSnapshot(scene.open(), 'storage', storage, stored) : assert.fail();
		},
	},
	{
		name: "a controller's reason to stand back",
		at: 'controllers/c1',
		write: (scene: Sandbox) => putYield(scene.open(), { reason: 'connection refused' }),
	},
	{
		name: 'a run of a handler',
		at: 'handlers/c1',
		write: (scene: Sandbox) => recordHandlerRun(scene.open(), 'aggregate-hosts', 7),
	},
]) {
	test(`${name} is not written over a value that does not parse (I8)`, async () => {
		for (const value of ['rubbish', '{"version":2}', '']) {
			const scene = createSandbox(quiet);
			put(scene, at, value);
			const before = scene.kv.read(at);
			await assert.rejects(write(scene), InputError);
			assert.deepEqual(scene.kv.read(at), before);
		}
	});
}
test('a view of this controller that does not parse is left as it is, and nobody is reported (I8)', async () => {
	const scene = createSandbox({ ...quiet, n1: 'up/up/down' });
	put(scene, 'controllers/c1', 'rubbish');
	const before = scene.kv.read('controllers/c1');
	for (let cycles = 0; cycles < 4; cycles++) {
		await run(scene);
		scene.pass(10);
	}
	assert.deepEqual(scene.kv.read('controllers/c1'), before);
	assert.equal(scene.posts.length, 0);
});

// The view

const { view } = await (async () => {
	const scene = createSandbox({ ...quiet, n1: 'up/up/down' });
	const { planned } = await run(scene);
	return planned;
})();
test('a view is held by a session of its own, which the check keeps alive', async () => {
	const scene = createSandbox(quiet);
	assert.ok(await putView(scene.open(), { stored: storedIn(scene) }, view));
	const session = scene.kv.read('controllers/c1')?.Session;
	assert.deepEqual(scene.kv.sessions(), [session]);
	await renewView(scene.open(), storedIn(scene));
	assert.equal(scene.effects.at(-1), 'renewSession');
	scene.kv.expire(session ?? assert.fail());
	assert.equal(viewIn(scene), undefined, 'it disappears with its controller');
	await renewView(scene.open(), storedIn(scene));
	assert.ok(await putView(scene.open(), { stored: storedIn(scene) }, view), 'and is written anew');
});
test('a view that says the same is not written again', async () => {
	const scene = createSandbox(quiet);
	await putView(scene.open(), { stored: storedIn(scene) }, view);
	const { index } = scene.kv.readAll();
	assert.ok(await putView(scene.open(), { stored: storedIn(scene) }, view));
	assert.equal(scene.kv.readAll().index, index);
});
test('of two processes of one controller, the second to write its view has to look again', async () => {
	const scene = createSandbox(quiet);
	const first = storedIn(scene);
	assert.ok(await putView(scene.open(), { stored: first }, view));
	const observes = { ...view, mode: 'observe' } as const;
	assert.equal(await putView(scene.open(), { stored: first }, observes), false, 'both created it');
	assert.equal(scene.kv.sessions().length, 1, 'its session is gone');
	const second = storedIn(scene);
	assert.ok(await putView(scene.open(), { stored: second }, observes));
	const other = { ...view, configuration: 'other' };
	assert.equal(await putView(scene.open(), { stored: second }, other), false, 'both changed it');
	assert.equal(viewIn(scene)?.mode, 'observe');
});
test('a view that another process of this controller writes meanwhile makes the cycle start over', async () => {
	const scene = createSandbox({ ...quiet, n1: 'up/up/down' });
	await run(scene);
	scene.pass(16);
	scene.after('readNetworks', () => {
		const stands_back = { until: uptime + 40, reason: 'connection refused' };
		put(scene, 'controllers/c1', { ...viewIn(scene), stands_back });
	});
	await run(scene);
	assert.equal(scene.posts.length, 0, 'it stands back');
	assert.equal(viewIn(scene)?.stands_back?.reason, 'connection refused');
});
test('a cycle gives up if others write its view again and again', async () => {
	const scene = createSandbox(quiet);
	await run(scene);
	scene.hosts = { ...quiet, n1: 'up/up/down' };
	const context = scene.open();
	let looks = 0;
	const readNetworks: typeof context.readNetworks = (...asked) => {
		put(scene, 'controllers/c1', { ...viewIn(scene), configuration: `other-${++looks}` });
		return context.readNetworks(...asked);
	};
	await assert.rejects(run(scene, 'c1', { readNetworks }), PartlyError);
	assert.equal(looks, 5);
});

// What became of an attempt

/** What is learnt late of an attempt that began ten minutes ago, if KV holds this value. */
async function learn(at: string, value: unknown) {
	const scene = createSandbox(quiet);
	put(scene, at, value);
	await recordOutcome('n1', incidentOf('n1', -600), accepted, worldOf(), scene.open());
	return scene;
}
test('an answer that comes late does not land in the next incident of the host (I2)', async () => {
	const next = incidentOf('n1', -20);
	assert.deepEqual(incidentIn(await learn('hosts/n1', next)), next);
	const other = closedIncident(incidentOf('n1', -900), 'returned', now);
	const scene = await learn('history/x', other);
	assert.deepEqual(storedIn(scene).history['x']?.value, other);
});
test('an answer that comes after the end is kept in the record, and STARTED follows (I2)', async () => {
	const scene = await learn('history/x', closedIncident(incidentOf('n1', -600), 'returned', now));
	const { state, uuid, started } = storedIn(scene).history['x']?.value ?? {};
	assert.deepEqual([state, uuid, started?.state], ['notified', 'row-late', 'pending']);
});
test('the first acceptance counts (I2)', async () => {
	const told = notifiedOf('n1', -600, { uuid: 'row-first', generated_times: [timeAt(-600)] });
	assert.equal(incidentIn(await learn('hosts/n1', told))?.uuid, 'row-first');
});

test('an acceptance is counted once, and a broken count fails nothing', async () => {
	const scene = await learn('hosts/n1', incidentOf('n1', -600));
	await recordOutcome('n1', incidentOf('n1', -600), accepted, worldOf(), scene.open());
	assert.deepEqual(storedIn(scene).totals?.value.notifications, { accepted: 1 });
	put(scene, 'hosts/n1', incidentOf('n1', -600));
	put(scene, 'totals', 'rubbish');
	await recordOutcome('n1', incidentOf('n1', -600), accepted, worldOf(), scene.open());
	assert.equal(incidentIn(scene)?.state, 'notified');
});

// The commit

test('a commit asserts the lock, and every word of an operator as it was read (I2, I4)', () => {
	const world = worldOf({ kept: { maintenance: { n1: wordOf(-60) } } });
	const incident = incidentOf('n1', 0);
	assert.deepEqual(commitTransaction(world, 'n1', incident, { session: 's' }), [
		{ verb: 'check-session', key: 'lock', session: 's' },
		{ verb: 'cas', key: 'hosts/n1', value: JSON.stringify(incident), index: 0 },
		{ verb: 'check-not-exists', key: 'paused' },
		{ verb: 'check-index', key: 'maintenance/n1', index: 7 },
		{ verb: 'check-not-exists', key: 'recover/n1' },
	]);
});

test('a run of a handler replaces the last one, and all of another life of the machine', async () => {
	const scene = createSandbox(quiet);
	const ran = () => storedIn(scene).runs['c1']?.value.ran;
	await recordHandlerRun(scene.open('c1', { bootId: 'boot-0' }), 'snapshot-network storage', 1);
	await recordHandlerRun(scene.open(), 'aggregate-hosts', 7);
	scene.pass(10);
	await recordHandlerRun(scene.open(), 'aggregate-hosts', 8);
	assert.deepEqual(ran(), { 'aggregate-hosts': { at: uptime + 10, saw: 8 } });
});

test('a controller whose clock is a day ahead dates an acceptance by Masakari', async () => {
	const scene = createSandbox(quiet);
	put(scene, 'hosts/n1', incidentOf('n1', -60));
	const ahead = 86_400_000;
	const { clock, ...context } = scene.open();
	const world = worldOf({ masakari: { ...masakariOf(['n1']), offsetMs: ahead } });
	const own = { ...context, clock: { ...clock, now: () => now + ahead } };
	await recordOutcome('n1', incidentOf('n1', -60), accepted, world, own);
	assert.equal(incidentIn(scene)?.notified_at, now);
});
