/**
 * Tests the control loop: that it survives the death of a process at any point, and when a handler
 * runs its cycles.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Context } from '#core/context.ts';
import { runCyclesUntilIdle } from '#core/cycle/aggregate-hosts.ts';
import { runCheckCycle, runCycle } from '#core/cycle/cycle.ts';
import { currentSnapshots } from '#core/decide/network/snapshot.ts';
import { cycleText } from '#core/messages/journal.ts';
import type { Settings } from '#core/model/settings.ts';
import {
	createSandbox,
	incidentIn,
	lockHolderOf,
	publishPeerView,
	putInKv,
	runOneCycle,
	type Sandbox,
	sandboxWithFailedHost,
	storedIn,
	takeLockAsPeer,
	throwConsulTimeout,
} from '#test/support/memory/sandbox.ts';
import {
	closedGatesOf,
	healthyHosts,
	notifiedIncidentOf,
	powerOffFencing,
	readsOf,
	settings,
	viewOf,
} from '#test/support/memory/world.ts';
import { slow } from '#test/support/suites/slow.ts';

const runCheck = (sandbox: Sandbox, self = 'c1') => runCheckCycle(sandbox.open(self));

/** Runs the check on two controllers every 10 s. */
async function runChecksFor(sandbox: Sandbox, seconds: number): Promise<void> {
	for (let at = 0; at < seconds; at += 10) {
		for (const self of ['c1', 'c2']) await runCheck(sandbox, self);
		sandbox.advanceSeconds(10);
	}
}

/**
 * Runs a check whose process dies after this many effects, and expires its lock. Returns false if
 * the check had fewer effects.
 */
async function dieAfter(sandbox: Sandbox, effects: number): Promise<boolean> {
	sandbox.crashAfterEffects = sandbox.effects.length + effects;
	await runCheck(sandbox).catch(() => {});
	const isDead = sandbox.effects.length === sandbox.crashAfterEffects;
	sandbox.crashAfterEffects = Infinity;
	const holder = lockHolderOf(sandbox);
	if (holder) sandbox.kv.expire(holder);
	sandbox.timers.clear();
	return isDead;
}

const withReturnedHost = async () => {
	const sandbox = createSandbox(healthyHosts);
	putInKv(sandbox, 'hosts/n1', notifiedIncidentOf('n1', -600, { masakari_status: 'finished' }));
	await runChecksFor(sandbox, 20);
	return sandbox;
};
for (const { name, setUp, events, reason } of [
	{
		name: 'report a dead host',
		setUp: sandboxWithFailedHost,
		events: ['STOPPED'],
		reason: undefined,
	},
	{ name: 'close an incident', setUp: withReturnedHost, events: ['STARTED'], reason: 'returned' },
]) {
	test(
		`wherever a process dies while trying to ${name}, later runs do it exactly once (I2)`,
		slow,
		async () => {
			let effects = 0;
			for (let isDead = true; isDead; effects++) {
				const sandbox = await setUp();
				isDead = await dieAfter(sandbox, effects);
				await runChecksFor(sandbox, 120);
				const after = `dead after ${effects} effects`;
				assert.deepEqual(
					sandbox.posts.map(({ payload }) => payload.event),
					events,
					after,
				);
				const closed = Object.values(storedIn(sandbox).history).map(({ value }) => value.reason);
				assert.deepEqual(closed, reason ? [reason] : [], after);
				assert.equal(incidentIn(sandbox)?.state, reason ? undefined : 'notified', after);
			}
			assert.ok(effects > 8, `${effects} effects`);
		},
	);
}

test('a cycle does not take the lock if another controller took its step during the observation', async () => {
	const sandbox = await sandboxWithFailedHost();
	sandbox.after('probe', () => putInKv(sandbox, 'hosts/n1', notifiedIncidentOf('n1', 16)));
	const { result } = await runCycle(sandbox.open());
	assert.deepEqual([result.isLeftToAnotherRun, sandbox.effects.includes('connect')], [true, false]);
});

// The watch handler, which keeps running while a recovery is pending.

/**
 * Runs the handler on c1. Returns its message, when it observed, and how long it took, in seconds
 * since its start.
 */
async function runHandler(sandbox: Sandbox, changes: Partial<Context> = {}) {
	const observations: number[] = [];
	const { clock, readNetworks, ...others } = sandbox.open('c1', changes);
	const startedAt = clock.uptime();
	const recordingRead: typeof readNetworks = (...args) => {
		observations.push(clock.uptime() - startedAt);
		return readNetworks(...args);
	};
	const { message } = await runCyclesUntilIdle(
		{ ...others, clock, readNetworks: recordingRead },
		60,
	);
	return { message, observations, tookSeconds: clock.uptime() - startedAt };
}

const dead = { ...healthyHosts, n1: 'down/down/down' };
/** Returns the state that fires the watch: the storage snapshot has n1 down. */
async function withFailedHost(changes: Partial<Settings> = {}): Promise<Sandbox> {
	const sandbox = createSandbox(dead, changes);
	const { storage } = currentSnapshots(settings, readsOf(dead), storedIn(sandbox));
	putInKv(sandbox, 'networks/storage', storage);
	return sandbox;
}

test('a handler reads only KV if no host could be recovered', async () => {
	const sandbox = createSandbox(healthyHosts);
	assert.deepEqual(await runHandler(sandbox), {
		message: 'nothing is due',
		observations: [],
		tookSeconds: 0,
	});
	assert.deepEqual(sandbox.effects, ['readAll']);
});
const nothingDone = {
	notified: [],
	closed: [],
	attemptedFenceOrForceDown: [],
	isLeftToAnotherRun: false,
};
test('a handler reports a failed host as soon as its grace period is over, and ends', async () => {
	const { message, observations, tookSeconds } = await runHandler(await withFailedHost());
	// At 15 s: the plan, the revalidation before the POST, and one cycle for the next host.
	assert.deepEqual([observations, tookSeconds], [[0, 15, 15, 15], 15]);
	assert.equal(message, cycleText({ failed: 1, held: 0 }, nothingDone));
});
test('when the grace period is over, a handler probes once, under the lock, and that probe decides (I1)', async () => {
	for (const probeResult of ['silent', 'answered'] as const) {
		const sandbox = await withFailedHost();
		sandbox.after('waitForChange', () => Object.assign(sandbox, { probeResult }));
		await runHandler(sandbox);
		assert.equal(sandbox.posts.length, probeResult === 'silent' ? 1 : 0);
		const lastEffects = sandbox.effects.slice(sandbox.effects.lastIndexOf('waitForChange'));
		assert.ok(lastEffects.indexOf('connect') < lastEffects.indexOf('probe'), lastEffects.join());
	}
});
test('a handler reacts to a snapshot that changes while it waits', async () => {
	const sandbox = await withFailedHost();
	const { kv } = sandbox.open();
	const waitForChange = async () => {
		sandbox.advanceSeconds(4);
		sandbox.hosts = healthyHosts;
		return true;
	};
	const { message, observations } = await runHandler(sandbox, { kv: { ...kv, waitForChange } });
	assert.deepEqual(
		[message, observations],
		[cycleText({ failed: 0, held: 0 }, nothingDone), [0, 4]],
	);
});

const opposingView = viewOf({ hosts: healthyHosts });
const obstacles: readonly {
	readonly name: string;
	readonly settings?: Partial<Settings>;
	readonly change: (sandbox: Sandbox) => Partial<Context>;
	readonly maxObservations: number;
}[] = [
	{
		name: 'snapshots change all the time',
		change: (sandbox) => {
			const waitForChange = async () => {
				sandbox.advanceSeconds(0.05);
				return true;
			};
			return { kv: { ...sandbox.open().kv, waitForChange } };
		},
		maxObservations: 18,
	},
	{
		name: 'both other controllers vote against the recovery',
		change: (sandbox) => {
			for (const self of ['c2', 'c3']) publishPeerView(sandbox, self, opposingView);
			return {};
		},
		maxObservations: 35,
	},
	{
		name: 'another controller has the lock',
		change: (sandbox) => {
			takeLockAsPeer(sandbox);
			return {};
		},
		maxObservations: 12,
	},
	{
		name: 'Masakari cannot be reached',
		change: (sandbox) => {
			const { masakari } = sandbox.open();
			const connect = async () => ({ ok: false as const, error: 'refused' });
			return { masakari: { ...masakari, connect } };
		},
		maxObservations: 12,
	},
	{
		name: 'its BMC does not answer',
		settings: { fencing: powerOffFencing },
		change: () => ({}),
		maxObservations: 14,
	},
];
for (const { name, settings: changes, change, maxObservations } of obstacles) {
	test(`a handler observes at most ${maxObservations} times in a minute if ${name}`, async () => {
		const sandbox = await withFailedHost(changes);
		const { observations, tookSeconds } = await runHandler(sandbox, change(sandbox));
		assert.ok(
			observations.length <= maxObservations,
			`${observations.length} observations: ${observations.join(' ')}`,
		);
		assert.ok(tookSeconds <= 62, `${tookSeconds} s`);
	});
}

test('cycles that cannot read the hub leave an observation gap in the next view (I6)', async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'down/down/down' });
	for (let i = 0; i < 3; i++) {
		sandbox.before('readAll', throwConsulTimeout);
		await assert.rejects(runOneCycle(sandbox));
		sandbox.advanceSeconds(10);
	}
	await runOneCycle(sandbox);
	assert.equal(sandbox.open().hubOutage.read()?.isStored, true);
	sandbox.advanceSeconds(60);
	const { plan } = await runOneCycle(sandbox);
	assert.deepEqual(closedGatesOf(plan), ['gap']);
});

test('a notification that another run sends after KV was read is not taken for a foreign one', async () => {
	const sandbox = await sandboxWithFailedHost();
	const { masakari } = sandbox.open();
	let otherRun: Promise<unknown> | undefined;
	const readFacts: typeof masakari.readFacts = async (now) => {
		otherRun ??= runOneCycle(sandbox);
		await otherRun;
		return masakari.readFacts(now);
	};
	const { plan } = await runOneCycle(sandbox, 'c1', { masakari: { ...masakari, readFacts } });
	assert.deepEqual([sandbox.posts.length, plan.holds.get('n1')], [1, undefined]);
});

test('the maintenance that our own notification sets during a read of Masakari holds no host', async () => {
	const sandbox = await sandboxWithFailedHost();
	const { masakari } = sandbox.open();
	let otherRun: Promise<unknown> | undefined;
	const readFacts: typeof masakari.readFacts = async (now) => {
		otherRun ??= runOneCycle(sandbox).then(() => sandbox.onMaintenance.add('n1'));
		await otherRun;
		// The notifications were listed before the POST, and the hosts after it.
		const facts = await masakari.readFacts(now);
		return facts.ok ? { ...facts, rows: [] } : facts;
	};
	const { plan } = await runOneCycle(sandbox, 'c1', { masakari: { ...masakari, readFacts } });
	assert.deepEqual([sandbox.posts.length, plan.holds.get('n1')], [1, undefined]);
});
