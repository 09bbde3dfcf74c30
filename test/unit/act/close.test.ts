import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sendStarted } from '../../../handlers/lib/act/close.ts';
import { closedIncident } from '../../../handlers/lib/decide/recovery/closing.ts';
import { generatedTimeAt } from '../../../handlers/lib/decide/recovery/notification.ts';
import { holdText } from '../../../handlers/lib/messages/holds.ts';
import type { HeldOutage } from '../../../handlers/lib/model/incident.ts';
import {
	createSandbox,
	holderOf,
	incidentIn,
	noAnswer,
	put,
	run,
	type Sandbox,
	stopHolder,
	storedIn,
} from '../../fixtures/memory/effects.ts';
import { all, masakariOf, notifiedOf, now, quiet, wordOf } from '../../fixtures/memory/world.ts';

/** A cloud in which n1, long reported, has been back for longer than `confirm`: the next cycle ends its incident. */
async function returned(): Promise<Sandbox> {
	const scene = createSandbox(quiet);
	put(scene, 'hosts/n1', notifiedOf('n1', -600, { masakari_status: 'finished' }));
	await run(scene);
	scene.pass(16);
	return scene;
}
/** The only record in the history. */
function recordIn(scene: Sandbox) {
	const records = Object.entries(storedIn(scene).history);
	assert.equal(records.length, 1);
	const [[key, { value }] = assert.fail()] = records;
	return { key, closed: value, started: value.started };
}
const events = ({ posts }: Sandbox) => posts.map(({ payload }) => payload.event);

test('an incident ends in one transaction, and the next cycle tells Masakari (I2)', async () => {
	const scene = await returned();
	await run(scene);
	assert.equal(incidentIn(scene), undefined);
	assert.deepEqual(
		[recordIn(scene).closed.reason, recordIn(scene).started?.state],
		['returned', 'pending'],
	);
	await run(scene, 'c2');
	await run(scene);
	assert.deepEqual([events(scene), recordIn(scene).started?.state], [['STARTED'], 'accepted']);
});
test('a holder that was stopped until another took the lock ends nothing', async () => {
	const scene = await returned();
	scene.before('transact', () => void stopHolder(scene));
	await run(scene);
	assert.ok(incidentIn(scene));
	assert.deepEqual(storedIn(scene).history, {});
});
test('an incident that has moved on meanwhile stays open', async () => {
	const scene = await returned();
	const next = notifiedOf('n1', -1);
	scene.before('transact', () => put(scene, 'hosts/n1', next));
	await run(scene);
	assert.deepEqual(incidentIn(scene), next);
});

// STARTED

/** What c1 is given whose clock is an hour ahead of Masakari's. */
function ahead(scene: Sandbox) {
	const { clock, masakari } = scene.open();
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
	const scene = await returned();
	await run(scene);
	await run(scene, 'c1', ahead(scene));
	assert.deepEqual([events(scene), recordIn(scene).started?.tries], [[], 0]);
	await run(scene, 'c2');
	assert.deepEqual(events(scene), ['STARTED']);
});
test('STARTED that is tried again keeps its date: Masakari knows a duplicate by it', async () => {
	const scene = await returned();
	scene.answers.push({ kind: 'ambiguous', error: 'no answer' });
	for (let cycles = 0; cycles < 3; cycles++) {
		await run(scene);
		scene.pass(60);
	}
	const times = scene.posts.map(({ generated_time }) => generated_time);
	const first = generatedTimeAt(now + 76_000);
	assert.deepEqual([times, recordIn(scene).started?.state], [[first, first], 'accepted']);
});
test('of two controllers that see STARTED pending, one sends it', async () => {
	const scene = await returned();
	await run(scene);
	const step = { kind: 'notify-up', key: recordIn(scene).key, tries: 0 } as const;
	const facts = masakariOf(['n1']);
	await Promise.all(['c1', 'c2'].map((self) => sendStarted(step, facts, scene.open(self))));
	assert.deepEqual([events(scene), recordIn(scene).started?.tries], [['STARTED'], 1]);
});
test('STARTED is written three times at most, and not after ten minutes', async () => {
	const scene = await returned();
	scene.answers.push(...Array(9).fill({ kind: 'ambiguous', error: 'no answer' }));
	for (let cycles = 0; cycles < 6; cycles++) await run(scene);
	assert.equal(scene.posts.length, 3);
	const late = await returned();
	await run(late);
	late.pass(601);
	await run(late);
	assert.deepEqual(events(late), []);
});
test('a Masakari that cannot be reached, or a run out of time, uses up no try', async () => {
	const scene = await returned();
	const { masakari } = scene.open();
	const connect = async () => ({ ok: false as const, error: 'connection refused' });
	await run(scene);
	await run(scene, 'c1', { masakari: { ...masakari, connect } });
	await run(scene, 'c1', { postUntil: 0 });
	assert.deepEqual([events(scene), recordIn(scene).started?.tries], [[], 0]);
	await run(scene);
	assert.equal(recordIn(scene).started?.state, 'accepted');
});
test('an observer ends incidents, and tells nobody', async () => {
	const scene = await returned();
	const settings = { ...scene.open().settings, mode: 'observe' as const };
	for (let cycles = 0; cycles < 2; cycles++) await run(scene, 'c1', { settings });
	assert.deepEqual([recordIn(scene).started?.state, events(scene)], ['pending', []]);
});

// Hosts that gates held until they came back

/** A pause held n1 for 30 s, at two controllers, and n1 is back. */
async function spared(): Promise<Sandbox> {
	const scene = createSandbox({ ...quiet, n1: 'up/up/down' });
	const { version, ...deploy } = wordOf();
	put(scene, 'paused', { version, pauses: { deploy } });
	for (let cycles = 0; cycles < 3; cycles++) {
		for (const self of ['c1', 'c2']) await run(scene, self);
		scene.pass(10);
	}
	scene.hosts = quiet;
	return scene;
}
const heldIn = (scene: Sandbox) => Object.values(storedIn(scene).held).map(({ value }) => value);

test('a host that a gate held until it came back is recorded once, whoever notices it', async () => {
	const scene = await spared();
	for (const self of ['c1', 'c2', 'c1']) await run(scene, self);
	assert.deepEqual(heldIn(scene), [
		{
			version: 1,
			name: 'n1',
			reason: 'held',
			held: { paused: holdText({ kind: 'paused', pause: 'deploy', said: wordOf() }) },
			fell_at: now,
			closed_at: now + 30_000,
		},
	]);
	assert.equal(holderOf(scene), undefined);
});
test('a controller that lost the lock records nothing', async () => {
	const scene = await spared();
	scene.before('transact', () => void stopHolder(scene));
	await run(scene);
	assert.deepEqual(heldIn(scene), []);
});

// The history

const key = (n: number) => `history/20240101T00${String(n).padStart(4, '0')}Z`;
test('600 hosts that a switch held at once do not fill the history, nor push incidents out', async () => {
	const scene = createSandbox(quiet);
	const held: HeldOutage = {
		version: 1,
		name: 'n1',
		reason: 'held',
		held: { together: 'fell together with n2' },
		fell_at: now - 90_000,
		closed_at: now - 60_000,
	};
	const { started: _, ...closed } = closedIncident(notifiedOf('n1', -90_000), 'returned', 0);
	for (let n = 0; n < 600; n++) put(scene, `${key(n)}-held`, held);
	for (let n = 0; n < 210; n++) put(scene, `${key(n)}-n1`, closed);
	for (let cycles = 0; cycles < 8; cycles++) await run(scene);
	const { history, held: rest } = storedIn(scene);
	assert.deepEqual([Object.keys(history).length, Object.keys(rest).length], [200, 200]);
	assert.equal(Object.keys(rest)[0], `${key(400)}-held`.slice('history/'.length), 'the newest');
});
test('history that cannot be deleted stops nobody', async () => {
	const scene = createSandbox({ ...quiet, ...all(['n1'], 'up/up/down') });
	for (let n = 0; n < 210; n++)
		put(scene, `${key(n)}-n1`, closedIncident(notifiedOf('n1', -90_000), 'forgotten', 0));
	scene.before('transact', noAnswer);
	const { done } = await run(scene);
	assert.deepEqual(done.failures, ['no answer']);
});
