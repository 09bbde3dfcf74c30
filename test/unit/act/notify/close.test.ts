/** Tests closing incidents, sending STARTED, and maintaining the history. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { notifyHostStarted } from '#core/act/notify/close.ts';
import { closedIncident, historyLimits } from '#core/decide/closing.ts';
import { describeHold } from '#core/messages/hold-causes.ts';
import type { HeldOutage } from '#core/model/history.ts';
import { generatedTimeAt } from '#core/model/openstack.ts';
import {
	createSandbox,
	incidentIn,
	lockHolderOf,
	loseLockToPeer,
	putInKv,
	runOneCycle,
	type Sandbox,
	storedIn,
	throwConsulTimeout,
} from '#test/support/memory/sandbox.ts';
import {
	healthyHosts,
	masakariOf,
	notifiedIncidentOf,
	now,
	overrideOf,
	withSameHealth,
} from '#test/support/memory/world.ts';

/**
 * A cloud in which n1 was reported, and has been back for longer than `confirm`. The next cycle
 * closes its incident.
 */
async function withReturnedHost(): Promise<Sandbox> {
	const sandbox = createSandbox(healthyHosts);
	putInKv(sandbox, 'hosts/n1', notifiedIncidentOf('n1', -600, { masakari_status: 'finished' }));
	await runOneCycle(sandbox);
	sandbox.advanceSeconds(16);
	return sandbox;
}
/** Returns the only record in the history. */
function onlyHistoryRecordIn(sandbox: Sandbox) {
	const records = Object.entries(storedIn(sandbox).history);
	assert.equal(records.length, 1);
	const [[key, { value }] = assert.fail()] = records;
	return { key, closed: value, started: value.started };
}
const postedEvents = ({ posts }: Sandbox) => posts.map(({ payload }) => payload.event);

test('an incident is closed in one transaction, and the next cycle sends STARTED (I2)', async () => {
	const sandbox = await withReturnedHost();
	await runOneCycle(sandbox);
	assert.equal(incidentIn(sandbox), undefined);
	assert.deepEqual(
		[onlyHistoryRecordIn(sandbox).closed.reason, onlyHistoryRecordIn(sandbox).started?.state],
		['returned', 'pending'],
	);
	await runOneCycle(sandbox, 'c2');
	await runOneCycle(sandbox);
	assert.deepEqual(
		[postedEvents(sandbox), onlyHistoryRecordIn(sandbox).started?.state],
		[['STARTED'], 'accepted'],
	);
});
test('a process that was paused and lost the lock closes nothing', async () => {
	const sandbox = await withReturnedHost();
	sandbox.before('transact', () => void loseLockToPeer(sandbox));
	await runOneCycle(sandbox);
	assert.ok(incidentIn(sandbox));
	assert.deepEqual(storedIn(sandbox).history, {});
});
test('an incident that was changed meanwhile stays open', async () => {
	const sandbox = await withReturnedHost();
	const next = notifiedIncidentOf('n1', -1);
	sandbox.before('transact', () => putInKv(sandbox, 'hosts/n1', next));
	await runOneCycle(sandbox);
	assert.deepEqual(incidentIn(sandbox), next);
});

// STARTED

/** Returns the context overrides for a controller whose clock is an hour ahead of Masakari's. */
function clockAhead(sandbox: Sandbox) {
	const { clock, masakari } = sandbox.open();
	const offsetMs = 3_600_000;
	return {
		clock: { ...clock, now: () => clock.now() + offsetMs },
		masakari: {
			...masakari,
			readFacts: async () => ({ ...masakariOf(['n1']), date: clock.now(), offsetMs }),
		},
	};
}
test('a controller whose clock is wrong leaves STARTED to another', async () => {
	const sandbox = await withReturnedHost();
	await runOneCycle(sandbox);
	await runOneCycle(sandbox, 'c1', clockAhead(sandbox));
	assert.deepEqual([postedEvents(sandbox), onlyHistoryRecordIn(sandbox).started?.tries], [[], 0]);
	await runOneCycle(sandbox, 'c2');
	assert.deepEqual(postedEvents(sandbox), ['STARTED']);
});
test('a retry of STARTED keeps its generated time, by which Masakari detects a duplicate', async () => {
	const sandbox = await withReturnedHost();
	sandbox.postAnswers.push({ kind: 'ambiguous', error: 'no answer' });
	for (let cycles = 0; cycles < 3; cycles++) {
		await runOneCycle(sandbox);
		sandbox.advanceSeconds(60);
	}
	const times = sandbox.posts.map(({ generated_time }) => generated_time);
	const first = generatedTimeAt(now + 76_000);
	assert.deepEqual(
		[times, onlyHistoryRecordIn(sandbox).started?.state],
		[[first, first], 'accepted'],
	);
});
test('of two controllers that see STARTED pending, one sends it', async () => {
	const sandbox = await withReturnedHost();
	await runOneCycle(sandbox);
	const step = { kind: 'notify-up', key: onlyHistoryRecordIn(sandbox).key, tries: 0 } as const;
	const facts = masakariOf(['n1']);
	await Promise.all(['c1', 'c2'].map((self) => notifyHostStarted(step, facts, sandbox.open(self))));
	assert.deepEqual(
		[postedEvents(sandbox), onlyHistoryRecordIn(sandbox).started?.tries],
		[['STARTED'], 1],
	);
});
test('STARTED is sent at most three times, and not after ten minutes', async () => {
	const sandbox = await withReturnedHost();
	sandbox.postAnswers.push(...Array(9).fill({ kind: 'ambiguous', error: 'no answer' }));
	for (let cycles = 0; cycles < 6; cycles++) await runOneCycle(sandbox);
	assert.equal(sandbox.posts.length, 3);
	const late = await withReturnedHost();
	await runOneCycle(late);
	late.advanceSeconds(601);
	await runOneCycle(late);
	assert.deepEqual(postedEvents(late), []);
});
test('no try is used up if Masakari is unreachable or the run is out of time', async () => {
	const sandbox = await withReturnedHost();
	const { masakari } = sandbox.open();
	const connect = async () => ({ ok: false as const, error: 'connection refused' });
	await runOneCycle(sandbox);
	await runOneCycle(sandbox, 'c1', { masakari: { ...masakari, connect } });
	await runOneCycle(sandbox, 'c1', { requestStartDeadline: 0 });
	assert.deepEqual([postedEvents(sandbox), onlyHistoryRecordIn(sandbox).started?.tries], [[], 0]);
	await runOneCycle(sandbox);
	assert.equal(onlyHistoryRecordIn(sandbox).started?.state, 'accepted');
});
test('in mode observe incidents are closed, and nothing is sent', async () => {
	const sandbox = await withReturnedHost();
	const settings = { ...sandbox.open().settings, mode: 'observe' as const };
	for (let cycles = 0; cycles < 2; cycles++) await runOneCycle(sandbox, 'c1', { settings });
	assert.deepEqual(
		[onlyHistoryRecordIn(sandbox).started?.state, postedEvents(sandbox)],
		['pending', []],
	);
});

// Hosts that gates held until they came back

/** A pause has held n1 for 30 s on two controllers, and n1 is back. */
async function withHeldOutage(): Promise<Sandbox> {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'up/up/down' });
	const { version, ...deploy } = overrideOf();
	putInKv(sandbox, 'paused', { version, pauses: { deploy } });
	for (let cycles = 0; cycles < 3; cycles++) {
		for (const self of ['c1', 'c2']) await runOneCycle(sandbox, self);
		sandbox.advanceSeconds(10);
	}
	sandbox.hosts = healthyHosts;
	return sandbox;
}
const heldOutagesIn = (sandbox: Sandbox) =>
	Object.values(storedIn(sandbox).heldOutages).map(({ value }) => value);

test('a host that a gate held until it came back is recorded once, by all controllers together', async () => {
	const sandbox = await withHeldOutage();
	for (const self of ['c1', 'c2', 'c1']) await runOneCycle(sandbox, self);
	assert.deepEqual(heldOutagesIn(sandbox), [
		{
			name: 'n1',
			reason: 'held',
			holds: [
				describeHold({ gate: 'paused', kind: 'paused', pause: 'deploy', said: overrideOf() }),
			],
			failed_at: now,
			closed_at: now + 30_000,
		},
	]);
	assert.equal(lockHolderOf(sandbox), undefined);
});
test('a controller that lost the lock records nothing', async () => {
	const sandbox = await withHeldOutage();
	sandbox.before('transact', () => void loseLockToPeer(sandbox));
	await runOneCycle(sandbox);
	assert.deepEqual(heldOutagesIn(sandbox), []);
});

// The history

const key = (n: number) => `history/20240101T00${String(n).padStart(4, '0')}Z`;
test('the records of an old storm are deleted, and displace no incidents', async () => {
	const sandbox = createSandbox(healthyHosts);
	const closedAt = now - historyLimits.retentionMs - 60_000;
	const held: HeldOutage = {
		name: 'n1',
		reason: 'held',
		holds: [{ gate: 'together', text: 'fell together with n2' }],
		failed_at: closedAt - 30_000,
		closed_at: closedAt,
	};
	const { started: _, ...closed } = closedIncident(
		notifiedIncidentOf('n1', -90_000),
		'returned',
		0,
	);
	for (let n = 0; n < 600; n++) putInKv(sandbox, `${key(n)}-held`, held);
	for (let n = 0; n < 210; n++) putInKv(sandbox, `${key(n)}-n1`, closed);
	for (let cycles = 0; cycles < 8; cycles++) await runOneCycle(sandbox);
	const { history, heldOutages: remainingHeld } = storedIn(sandbox);
	assert.deepEqual([Object.keys(history).length, Object.keys(remainingHeld).length], [200, 200]);
	assert.equal(
		Object.keys(remainingHeld)[0],
		`${key(400)}-held`.slice('history/'.length),
		'the newest are kept',
	);
});
test('a failure to delete history is reported, and does not abort the cycle', async () => {
	const sandbox = createSandbox({ ...healthyHosts, ...withSameHealth(['n1'], 'up/up/down') });
	for (let n = 0; n < 210; n++)
		putInKv(
			sandbox,
			`${key(n)}-n1`,
			closedIncident(notifiedIncidentOf('n1', -90_000), 'forgotten', 0),
		);
	sandbox.before('transact', throwConsulTimeout);
	const { result } = await runOneCycle(sandbox);
	assert.deepEqual(result.failures, ['no answer']);
});
