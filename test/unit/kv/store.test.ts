/**
 * Tests the writes to KV: check-and-set, malformed values, the view's session, late outcomes and
 * the commit.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { InputError, WriteError } from '#core/base/errors.ts';
import { viewText } from '#core/codecs/view.ts';
import { closedIncident } from '#core/decide/closing.ts';
import {
	putSnapshot,
	putView,
	putYield,
	recordAttemptOutcome,
	recordHandlerRun,
	renewViewSession,
	updateKey,
} from '#core/kv/store.ts';
import { commitTransaction } from '#core/kv/transactions.ts';
import type { HostOverride } from '#core/model/kv.ts';
import { parseHostOverride } from '#core/schema/kv/stored.ts';
import {
	createSandbox,
	incidentIn,
	putInKv,
	runOneCycle,
	type Sandbox,
	storedIn,
	viewIn,
} from '#test/support/memory/sandbox.ts';
import {
	healthyHosts,
	incidentOf,
	isoTimeAt,
	masakariOf,
	notifiedIncidentOf,
	now,
	overrideOf,
	uptime,
	worldOf,
} from '#test/support/memory/world.ts';

// Updating one value

const key = 'maintenance/n1';
const appendToReason = (override: HostOverride | null) =>
	override && { ...override, why: `${override.why}, again` };
test('an update is applied on top of a concurrent write', async () => {
	const sandbox = createSandbox(healthyHosts);
	putInKv(sandbox, key, overrideOf());
	sandbox.after('read', () => putInKv(sandbox, key, overrideOf(60, 'new disks')));
	const changed = await updateKey(sandbox.open().kv, key, parseHostOverride, appendToReason);
	assert.equal(changed?.why, 'new disks, again');
	assert.equal(storedIn(sandbox).maintenance['n1']?.value.why, 'new disks, again');
});
test('an update gives up if others keep writing the value', async () => {
	const sandbox = createSandbox(healthyHosts);
	putInKv(sandbox, key, overrideOf());
	const { kv } = sandbox.open();
	let reads = 0;
	const read = async (name: string) => {
		const entry = await kv.read(name);
		putInKv(sandbox, key, overrideOf(++reads));
		return entry;
	};
	const changing = updateKey({ ...kv, read }, key, parseHostOverride, appendToReason);
	await assert.rejects(
		changing,
		new WriteError(`${key}: changed 8 times during this update, so it was not written. Try again`),
	);
	assert.equal(reads, 8);
});
test('an update can create a value, leave it unchanged, or delete it', async () => {
	const sandbox = createSandbox(healthyHosts);
	const { kv } = sandbox.open();
	assert.equal(await updateKey(kv, key, parseHostOverride, (override) => override), null);
	assert.equal(sandbox.kv.read(key), null);
	await updateKey(kv, key, parseHostOverride, () => overrideOf());
	const index = sandbox.kv.read(key)?.ModifyIndex;
	await updateKey(kv, key, parseHostOverride, (override) => override);
	assert.equal(sandbox.kv.read(key)?.ModifyIndex, index, 'an unchanged value is not written');
	assert.equal(await updateKey(kv, key, parseHostOverride, () => null), null);
	assert.equal(sandbox.kv.read(key), null);
});

// Malformed values are never overwritten (I8)

const accepted = { kind: 'accepted', uuid: 'row-late', status: 'new' } as const;
for (const { name, at, write } of [
	{
		name: 'an incident',
		at: 'hosts/n1',
		write: (sandbox: Sandbox) =>
			recordAttemptOutcome('n1', incidentOf('n1', -60), accepted, worldOf(), sandbox.open()),
	},
	{
		name: 'a snapshot',
		at: 'networks/storage',
		write: (sandbox: Sandbox) => {
			const stored = storedIn(sandbox);
			const { storage } = worldOf().snapshots;
			return storage ? putSnapshot(sandbox.open(), 'storage', storage, stored) : assert.fail();
		},
	},
	{
		name: "a controller's reason to yield",
		at: 'controllers/c1',
		write: (sandbox: Sandbox) => putYield(sandbox.open(), { reason: 'connection refused' }),
	},
	{
		name: 'a run of a handler',
		at: 'handlers/c1',
		write: (sandbox: Sandbox) => recordHandlerRun(sandbox.open(), 'aggregate-hosts', 7),
	},
]) {
	test(`${name} does not overwrite a malformed value (I8)`, async () => {
		for (const value of ['rubbish', '{"version":2}', '']) {
			const sandbox = createSandbox(healthyHosts);
			putInKv(sandbox, at, value);
			const before = sandbox.kv.read(at);
			await assert.rejects(write(sandbox), InputError);
			assert.deepEqual(sandbox.kv.read(at), before);
		}
	});
}
test("if this controller's view is malformed, it is left unchanged and no host is reported (I8)", async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'up/up/down' });
	putInKv(sandbox, 'controllers/c1', 'rubbish');
	const before = sandbox.kv.read('controllers/c1');
	for (let cycles = 0; cycles < 4; cycles++) {
		await runOneCycle(sandbox);
		sandbox.advanceSeconds(10);
	}
	assert.deepEqual(sandbox.kv.read('controllers/c1'), before);
	assert.equal(sandbox.posts.length, 0);
});

// The view

const { view } = await (async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'up/up/down' });
	const { plan: cyclePlan } = await runOneCycle(sandbox);
	return cyclePlan;
})();
test('a view is held by a session of its own, which the check keeps alive', async () => {
	const sandbox = createSandbox(healthyHosts);
	assert.ok(await putView(sandbox.open(), { stored: storedIn(sandbox) }, view));
	const session = sandbox.kv.read('controllers/c1')?.Session;
	assert.deepEqual(sandbox.kv.sessions(), [session]);
	await renewViewSession(sandbox.open(), storedIn(sandbox));
	assert.equal(sandbox.effects.at(-1), 'renewSession');
	sandbox.kv.expire(session ?? assert.fail());
	assert.equal(viewIn(sandbox), undefined, 'it disappears with its controller');
	await renewViewSession(sandbox.open(), storedIn(sandbox));
	assert.ok(
		await putView(sandbox.open(), { stored: storedIn(sandbox) }, view),
		'it is written again',
	);
});
test('an unchanged view is not written again', async () => {
	const sandbox = createSandbox(healthyHosts);
	await putView(sandbox.open(), { stored: storedIn(sandbox) }, view);
	const { index } = sandbox.kv.readAll();
	assert.ok(await putView(sandbox.open(), { stored: storedIn(sandbox) }, view));
	assert.equal(sandbox.kv.readAll().index, index);
});
test('of two processes of one controller, the second to write its view has to observe again', async () => {
	const sandbox = createSandbox(healthyHosts);
	const first = storedIn(sandbox);
	assert.ok(await putView(sandbox.open(), { stored: first }, view));
	const observingView = { ...view, mode: 'observe' } as const;
	assert.equal(
		await putView(sandbox.open(), { stored: first }, observingView),
		false,
		'both created it',
	);
	assert.equal(sandbox.kv.sessions().length, 1, 'its session is gone');
	const second = storedIn(sandbox);
	assert.ok(await putView(sandbox.open(), { stored: second }, observingView));
	const other = { ...view, digest: 'other' };
	assert.equal(await putView(sandbox.open(), { stored: second }, other), false, 'both changed it');
	assert.equal(viewIn(sandbox)?.mode, 'observe');
});
test('a cycle starts over if another process of this controller writes the view meanwhile', async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'up/up/down' });
	await runOneCycle(sandbox);
	sandbox.advanceSeconds(16);
	sandbox.after('readNetworks', () => {
		const yielding = { until: uptime + 40, reason: 'connection refused' };
		putInKv(
			sandbox,
			'controllers/c1',
			viewText({ ...(viewIn(sandbox) ?? assert.fail()), yielding }),
		);
	});
	await runOneCycle(sandbox);
	assert.equal(sandbox.posts.length, 0, 'the controller yields');
	assert.equal(viewIn(sandbox)?.yielding?.reason, 'connection refused');
});
test('a cycle gives up if others keep writing its view', async () => {
	const sandbox = createSandbox(healthyHosts);
	await runOneCycle(sandbox);
	sandbox.hosts = { ...healthyHosts, n1: 'up/up/down' };
	const context = sandbox.open();
	let observations = 0;
	const readNetworks: typeof context.readNetworks = (...args) => {
		putInKv(
			sandbox,
			'controllers/c1',
			viewText({ ...(viewIn(sandbox) ?? assert.fail()), digest: `other-${++observations}` }),
		);
		return context.readNetworks(...args);
	};
	await assert.rejects(runOneCycle(sandbox, 'c1', { readNetworks }), WriteError);
	assert.equal(observations, 5);
});

// The outcome of an attempt

/**
 * Stores `value` under `storedKey`, then records the late acceptance of an attempt that began ten
 * minutes ago.
 */
async function acceptLate(storedKey: string, value: unknown) {
	const sandbox = createSandbox(healthyHosts);
	putInKv(sandbox, storedKey, value);
	await recordAttemptOutcome('n1', incidentOf('n1', -600), accepted, worldOf(), sandbox.open());
	return sandbox;
}
test('a late answer is not stored in another incident of the host (I2)', async () => {
	const next = incidentOf('n1', -20);
	assert.deepEqual(incidentIn(await acceptLate('hosts/n1', next)), next);
	const other = closedIncident(incidentOf('n1', -900), 'returned', now);
	const sandbox = await acceptLate('history/x', other);
	assert.deepEqual(storedIn(sandbox).history['x']?.value, other);
});
test('an answer that arrives after the closing is stored in the history, and schedules STARTED (I2)', async () => {
	const sandbox = await acceptLate(
		'history/x',
		closedIncident(incidentOf('n1', -600), 'returned', now),
	);
	const { state, uuid, started } = storedIn(sandbox).history['x']?.value ?? {};
	assert.deepEqual([state, uuid, started?.state], ['notified', 'row-late', 'pending']);
});
test('the first acceptance counts (I2)', async () => {
	const notified = notifiedIncidentOf('n1', -600, {
		uuid: 'row-first',
		generated_times: [isoTimeAt(-600)],
	});
	assert.equal(incidentIn(await acceptLate('hosts/n1', notified))?.uuid, 'row-first');
});

test('an acceptance is counted once, and malformed totals cause no failure', async () => {
	const sandbox = await acceptLate('hosts/n1', incidentOf('n1', -600));
	await recordAttemptOutcome('n1', incidentOf('n1', -600), accepted, worldOf(), sandbox.open());
	assert.deepEqual(storedIn(sandbox).totals?.value.notifications, { accepted: 1 });
	putInKv(sandbox, 'hosts/n1', incidentOf('n1', -600));
	putInKv(sandbox, 'totals', 'rubbish');
	await recordAttemptOutcome('n1', incidentOf('n1', -600), accepted, worldOf(), sandbox.open());
	assert.equal(incidentIn(sandbox)?.state, 'notified');
});

// The commit

test('a commit asserts the lock, and that every override is unchanged since it was read (I2, I4)', () => {
	const world = worldOf({ kv: { maintenance: { n1: overrideOf(-60) } } });
	const incident = incidentOf('n1', 0);
	assert.deepEqual(commitTransaction(world, 'n1', incident, { session: 's' }), [
		{ verb: 'check-session', key: 'lock', session: 's' },
		{ verb: 'cas', key: 'hosts/n1', value: JSON.stringify(incident), index: 0 },
		{ verb: 'check-not-exists', key: 'paused' },
		{ verb: 'check-index', key: 'maintenance/n1', index: 7 },
		{ verb: 'check-not-exists', key: 'recover/n1' },
	]);
});

test("a handler's run replaces its previous one, and all runs from before a reboot", async () => {
	const sandbox = createSandbox(healthyHosts);
	const ran = () => storedIn(sandbox).runs['c1']?.value.ran;
	await recordHandlerRun(sandbox.open('c1', { bootId: 'boot-0' }), 'snapshot-network storage', 1);
	await recordHandlerRun(sandbox.open(), 'aggregate-hosts', 7);
	sandbox.advanceSeconds(10);
	await recordHandlerRun(sandbox.open(), 'aggregate-hosts', 8);
	assert.deepEqual(ran(), { 'aggregate-hosts': { at: uptime + 10, saw: 8 } });
});

test("a controller whose clock is a day ahead dates an acceptance by Masakari's clock", async () => {
	const sandbox = createSandbox(healthyHosts);
	putInKv(sandbox, 'hosts/n1', incidentOf('n1', -60));
	const aheadMs = 86_400_000;
	const { clock, ...context } = sandbox.open();
	const world = worldOf({ masakari: { ...masakariOf(['n1']), offsetMs: aheadMs } });
	const skewedContext = { ...context, clock: { ...clock, now: () => now + aheadMs } };
	await recordAttemptOutcome('n1', incidentOf('n1', -60), accepted, world, skewedContext);
	assert.equal(incidentIn(sandbox)?.notified_at, now);
});
