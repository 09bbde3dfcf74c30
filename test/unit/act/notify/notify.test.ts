/**
 * Tests the notification of Masakari in whole cycles: the revalidation, the commit, the time limits
 * and the handling of each answer.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCycle } from '#core/cycle/cycle.ts';
import { reasons } from '#core/messages/reasons.ts';
import type { Incident } from '#core/model/incident.ts';
import { timers } from '#core/model/timers.ts';
import type { PostAnswer } from '#core/protocol/masakari.ts';
import { literalPattern } from '#test/support/findings.ts';
import {
	incidentIn,
	lockHolderOf,
	loseLockToPeer,
	publishPeerView,
	putInKv,
	runOneCycle,
	type Sandbox,
	sandboxWithFailedHost,
	throwConsulTimeout,
	viewIn,
} from '#test/support/memory/sandbox.ts';
import {
	healthyHosts,
	isoTimeAt,
	overrideOf,
	viewOf,
	withSameHealth,
} from '#test/support/memory/world.ts';

/** Runs a cycle every 5 s, each in a new process, until this many POSTs were sent. */
async function untilPosts(sandbox: Sandbox, count: number): Promise<void> {
	for (let cycles = 0; sandbox.posts.length < count; cycles++) {
		assert.ok(cycles < 60, `${sandbox.posts.length} POSTs within 300 s`);
		sandbox.advanceSeconds(5);
		await runOneCycle(sandbox);
	}
}

function assertNothingSent(sandbox: Sandbox): void {
	assert.equal(sandbox.posts.length, 0, 'nothing is sent');
	assert.equal(incidentIn(sandbox), undefined, 'nothing is committed');
}

// The revalidation. It happens under the lock, after connecting.

const agreeingView = viewOf({ hosts: { ...healthyHosts, n1: 'up/up/down' } });

const setHealth = (n1: string) => (sandbox: Sandbox) => {
	sandbox.hosts = { ...healthyHosts, n1 };
};
const changesAtRevalidation: readonly {
	readonly name: string;
	readonly change: (sandbox: Sandbox) => void;
	/**
	 * The reason with which the controller yields. Absent if it does not, because its peers see the
	 * same.
	 */
	readonly yieldReason?: RegExp;
}[] = [
	{ name: 'is up again', change: setHealth('up/up/up') },
	{ name: 'has left a network (I4)', change: setHealth('left/up/down') },
	{
		name: 'is undecided (I5)',
		change: setHealth('up/up/unknown'),
		yieldReason: literalPattern(reasons.noLongerFailed('n1', [])),
	},
	{
		name: 'is on a network that cannot be read (I5)',
		change: (sandbox) => {
			sandbox.unreadable = ['storage'];
		},
		yieldReason: literalPattern(
			reasons.noLongerFailed('n1', [{ network: 'storage', error: 'no leader' }]),
		),
	},
	{
		name: 'answers a probe (I1)',
		change: (sandbox) => {
			sandbox.probeResult = 'answered';
		},
	},
	{
		name: 'is not the only one that failed (I6)',
		change: (sandbox) => {
			sandbox.hosts = { ...healthyHosts, ...withSameHealth(['n1', 'n2'], 'up/up/down') };
		},
	},
	{
		name: 'is in maintenance (I4)',
		change: (sandbox) => putInKv(sandbox, 'maintenance/n1', overrideOf()),
	},
	{
		name: 'is alive for most other controllers (I1)',
		change: (sandbox) => {
			for (const self of ['c3', 'c4'])
				publishPeerView(sandbox, self, viewOf({ hosts: healthyHosts }));
		},
	},
];
for (const { name, change, yieldReason } of changesAtRevalidation) {
	test(`a host that ${name} at the revalidation is not reported`, async () => {
		const sandbox = await sandboxWithFailedHost();
		publishPeerView(sandbox, 'c2', agreeingView);
		sandbox.after('connect', () => change(sandbox));
		const { result } = await runOneCycle(sandbox);
		assertNothingSent(sandbox);
		assert.equal(lockHolderOf(sandbox), undefined, 'the lock is free');
		const reason = viewIn(sandbox)?.yielding?.reason;
		if (yieldReason) assert.match(reason ?? '', yieldReason);
		else assert.equal(reason, undefined);
		assert.deepEqual(
			result.failures,
			yieldReason ? [reason] : [],
			'the result has the same reason',
		);
	});
}

test('a host that was alive at the revalidation starts a new grace period (I1)', async () => {
	const sandbox = await sandboxWithFailedHost();
	sandbox.after('connect', () => {
		sandbox.probeResult = 'answered';
	});
	await runOneCycle(sandbox);
	sandbox.probeResult = 'silent';
	sandbox.advanceSeconds(1);
	await runOneCycle(sandbox);
	sandbox.advanceSeconds(14);
	await runOneCycle(sandbox);
	assertNothingSent(sandbox);
	sandbox.advanceSeconds(1);
	await runOneCycle(sandbox);
	assert.equal(sandbox.posts.length, 1);
});

/** Runs a cycle of c1 in which it cannot connect to Masakari. */
async function runWithoutMasakari(sandbox: Sandbox): Promise<void> {
	const { masakari } = sandbox.open();
	const connect = async () => ({ ok: false as const, error: 'connection refused' });
	const { result } = await runOneCycle(sandbox, 'c1', { masakari: { ...masakari, connect } });
	assert.deepEqual(result.failures, ['connection refused']);
	assertNothingSent(sandbox);
}
test('a controller that cannot connect yields to its peers, and retries after 45 s', async () => {
	const sandbox = await sandboxWithFailedHost();
	publishPeerView(sandbox, 'c2', agreeingView);
	await runWithoutMasakari(sandbox);
	assert.equal(viewIn(sandbox)?.yielding?.reason, 'connection refused');
	sandbox.advanceSeconds(44);
	await runOneCycle(sandbox);
	assertNothingSent(sandbox);
	sandbox.advanceSeconds(2);
	await runOneCycle(sandbox);
	assert.equal(sandbox.posts.length, 1);
});
test('a controller that cannot connect retries at once if no peer could act', async () => {
	for (const others of [
		{},
		{ c2: { ...agreeingView, yielding: { until: 1e9, reason: 'the same' } } },
	]) {
		const sandbox = await sandboxWithFailedHost();
		for (const [self, view] of Object.entries(others)) publishPeerView(sandbox, self, view);
		await runWithoutMasakari(sandbox);
		await runOneCycle(sandbox);
		assert.equal(sandbox.posts.length, 1);
	}
});
test('of two controllers that run at once, one reports the host (I2)', async () => {
	const sandbox = await sandboxWithFailedHost();
	await runOneCycle(sandbox, 'c2');
	sandbox.advanceSeconds(16);
	const cycles = await Promise.all(['c1', 'c2'].map((self) => runOneCycle(sandbox, self)));
	assert.equal(sandbox.posts.length, 1);
	assert.deepEqual(cycles.map(({ result }) => result.isLeftToAnotherRun).sort(), [false, true]);
});

// The commit

test('an attempt is in KV, with its generated time, before its request is sent (I2)', async () => {
	const sandbox = await sandboxWithFailedHost();
	const incidentsAtPost: (Incident | undefined)[] = [];
	sandbox.before('post', () => void incidentsAtPost.push(incidentIn(sandbox)));
	await runOneCycle(sandbox);
	assert.deepEqual(
		incidentsAtPost.map((incident) => [incident?.state, incident?.attempt.generated_time]),
		[['notifying', sandbox.posts[0]?.generated_time]],
	);
});

const changesBeforeCommit: readonly (readonly [
	name: string,
	change: (sandbox: Sandbox) => void,
])[] = [
	['the lock was lost (I2)', loseLockToPeer],
	[
		'another controller has opened the incident (I2)',
		(sandbox) => putInKv(sandbox, 'hosts/n1', '{}'),
	],
	[
		'an operator sets a pause (I4)',
		(sandbox) => putInKv(sandbox, 'paused', { version: 1, pauses: {} }),
	],
	[
		'an operator starts a maintenance (I4)',
		(sandbox) => putInKv(sandbox, 'maintenance/n1', overrideOf()),
	],
	[
		'an operator sets a recover override',
		(sandbox) => putInKv(sandbox, 'recover/n1', overrideOf(900)),
	],
];
for (const [name, change] of changesBeforeCommit) {
	test(`nothing is sent if ${name} between the revalidation and the commit`, async () => {
		const sandbox = await sandboxWithFailedHost();
		sandbox.before('transact', () => change(sandbox));
		const { result } = await runOneCycle(sandbox);
		assert.equal(sandbox.posts.length, 0);
		assert.match(
			result.failures.join(),
			/^n1: cannot record the action in KV: /,
			'the failure is reported',
		);
	});
}
test('an override that an operator replaces before the commit also stops the POST (I4)', async () => {
	for (const key of ['maintenance/n1', 'recover/n1']) {
		const sandbox = await sandboxWithFailedHost();
		putInKv(sandbox, key, overrideOf(-3600));
		sandbox.before('transact', () => putInKv(sandbox, key, overrideOf(900)));
		await runOneCycle(sandbox);
		assertNothingSent(sandbox);
	}
});
test('if the answer to the commit is lost, nothing is sent and the attempt stays unresolved (I2)', async () => {
	const sandbox = await sandboxWithFailedHost();
	sandbox.after('transact', throwConsulTimeout);
	await assert.rejects(runOneCycle(sandbox));
	assert.equal(sandbox.posts.length, 0);
	assert.deepEqual(
		[incidentIn(sandbox)?.attempt.number, incidentIn(sandbox)?.attempt.outcome],
		[1, undefined],
	);
});
test('the commit consumes a recover override, and records who gave it', async () => {
	const sandbox = await sandboxWithFailedHost();
	putInKv(sandbox, 'recover/n1', overrideOf(900, 'its rack burns'));
	await runOneCycle(sandbox);
	assert.equal(sandbox.posts.length, 1);
	assert.equal(sandbox.kv.read('recover/n1'), null);
	assert.deepEqual(incidentIn(sandbox)?.recover, {
		who: 'ann',
		why: 'its rack burns',
		at: overrideOf().at,
	});
});

// Time limits

test(`reads that are older than ${timers.observationLifetime} s authorise no commit (I1)`, async () => {
	const sandbox = await sandboxWithFailedHost();
	sandbox.after('connect', () => {
		sandbox.before('probe', () => sandbox.advanceSeconds(timers.observationLifetime + 1));
	});
	const { result } = await runOneCycle(sandbox);
	assertNothingSent(sandbox);
	assert.deepEqual(result.failures, [
		'n1: the observation is too old to act on; the next cycle tries again',
	]);
});
test(`a process that is paused for more than ${timers.commitLifetime} s after the commit sends nothing (I1)`, async () => {
	const sandbox = await sandboxWithFailedHost();
	sandbox.after('transact', () => sandbox.advanceSeconds(timers.commitLifetime + 1));
	await runOneCycle(sandbox);
	assert.equal(sandbox.posts.length, 0);
	assert.equal(
		incidentIn(sandbox)?.attempt.outcome,
		'unsent',
		'the outcome is stored for the other controllers',
	);
	const { generated_times } = incidentIn(sandbox) ?? assert.fail('an incident');
	await untilPosts(sandbox, 1);
	assert.deepEqual([sandbox.posts[0]?.generated_time], generated_times, 'sent with the same time');
});
test('a run that is out of time reports no host, and does not even connect', async () => {
	const sandbox = await sandboxWithFailedHost();
	const { clock } = sandbox.open();
	const { result } = await runOneCycle(sandbox, 'c1', { requestStartDeadline: clock.uptime() - 1 });
	assertNothingSent(sandbox);
	assert.ok(!sandbox.effects.includes('connect'));
	assert.deepEqual(result.failures, [
		'n1: this run has no time left to notify Masakari; the next run does',
	]);
});
test('a POST is not sent if the commit used up the remaining time', async () => {
	const sandbox = await sandboxWithFailedHost();
	const requestStartDeadline = sandbox.open().clock.uptime() + 1;
	sandbox.after('transact', () => sandbox.advanceSeconds(1.5));
	await runOneCycle(sandbox, 'c1', { requestStartDeadline });
	assert.equal(sandbox.posts.length, 0);
	assert.equal(incidentIn(sandbox)?.attempt.outcome, 'unsent');
});
test("a notification is dated no later than Masakari's clock", async () => {
	const sandbox = await sandboxWithFailedHost();
	const { masakari } = sandbox.open();
	const readFacts: typeof masakari.readFacts = async (now) => {
		const facts = await masakari.readFacts(now);
		return facts.ok ? { ...facts, date: facts.date - 4000 } : facts;
	};
	await runOneCycle(sandbox, 'c1', { masakari: { ...masakari, readFacts } });
	assert.equal(sandbox.posts[0]?.generated_time, isoTimeAt(16 - 4));
});

// The answer

test('after an ambiguous result nothing is sent before two empty look-ups, 20 s apart (I2)', async () => {
	const sandbox = await sandboxWithFailedHost();
	sandbox.postAnswers.push({ kind: 'ambiguous', error: '500' });
	await runOneCycle(sandbox);
	const { attempt } = incidentIn(sandbox) ?? assert.fail('an incident');
	let lookUps: readonly number[] = [];
	sandbox.before('transact', () => {
		lookUps = incidentIn(sandbox)?.attempt.look_ups ?? [];
	});
	await untilPosts(sandbox, 2);
	const [first = 0, second = 0] = lookUps;
	assert.equal(lookUps.length, 2);
	assert.ok(first - attempt.committed_at >= 20_000 && second - first >= 20_000);
	assert.equal(sandbox.posts[1]?.generated_time, attempt.generated_time, 'the same notification');
});
test('failed look-ups never count as empty ones (I2)', async () => {
	const sandbox = await sandboxWithFailedHost();
	sandbox.postAnswers.push({ kind: 'ambiguous', error: '500' });
	await runOneCycle(sandbox);
	const { masakari } = sandbox.open();
	const listNotifications = async () => ({ ok: false as const, error: '500' });
	for (let seconds = 0; seconds < 120; seconds += 10) {
		sandbox.advanceSeconds(10);
		await runOneCycle(sandbox, 'c1', { masakari: { ...masakari, listNotifications } });
	}
	assert.deepEqual(incidentIn(sandbox)?.attempt.look_ups, []);
	assert.equal(sandbox.posts.length, 1);
});
for (const because of ['duplicate', 'maintenance'] as const) {
	test(`a 409 (${because}) does not count as accepted unless our notification is found (I2)`, async () => {
		const sandbox = await sandboxWithFailedHost();
		sandbox.postAnswers.push({ kind: 'conflict', because, error: '409' });
		await runOneCycle(sandbox);
		assert.equal(incidentIn(sandbox)?.attempt.outcome, 'refused');
		await untilPosts(sandbox, 2);
		assert.equal(incidentIn(sandbox)?.state, 'notified');
		assert.equal(
			incidentIn(sandbox)?.generated_times.length,
			2,
			'sent again with a new generated time',
		);
	});
}
const refusals: readonly (readonly [answer: PostAnswer, yields: boolean])[] = [
	[{ kind: 'refused', scope: 'controller', isPermanent: false, error: '401' }, true],
	[{ kind: 'refused', scope: 'everywhere', isPermanent: false, error: '503' }, false],
	[{ kind: 'unsent', error: 'reset' }, true],
];
for (const [answer, yields] of refusals) {
	test(`after ${JSON.stringify(answer)} the controller ${yields ? 'yields' : 'does not yield'}`, async () => {
		const sandbox = await sandboxWithFailedHost();
		sandbox.postAnswers.push(answer);
		const { result } = await runOneCycle(sandbox);
		const hasYielded = viewIn(sandbox)?.yielding != null;
		assert.deepEqual([hasYielded, result.failures.length], [yields, yields ? 1 : 0]);
	});
}
test('an acceptance is recorded even if the lock is lost and the run is aborted (I2)', async () => {
	const sandbox = await sandboxWithFailedHost();
	sandbox.after('post', () => {
		loseLockToPeer(sandbox);
		sandbox.isTerminating = true;
	});
	await runOneCycle(sandbox).catch(() => {});
	assert.equal(incidentIn(sandbox)?.state, 'notified');
});

test("a host is not reported on an entry from Masakari's earlier list", async () => {
	const sandbox = await sandboxWithFailedHost();
	const context = sandbox.open();
	const facts = await context.masakari.readFacts(context.clock.now);
	const cycleAskedAbout = (host: string) => {
		const masakari = { ...facts, currentOnlyFor: new Set([host]) };
		return runCycle({ ...sandbox.open(), earlierAnswers: { masakari, services: null } });
	};
	await cycleAskedAbout('n2');
	assertNothingSent(sandbox);
	await cycleAskedAbout('n1');
	assert.equal(sandbox.posts.length, 1);
});
