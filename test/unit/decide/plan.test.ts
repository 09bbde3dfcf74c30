import assert from 'node:assert/strict';
import { test } from 'node:test';
import { couldAct, needsMasakari, plan } from '../../../handlers/lib/decide/plan.ts';
import { fencedOf } from '../../fixtures/memory/fencing.ts';
import {
	beside,
	but,
	fencing,
	frozen,
	type Given,
	incidentOf,
	later,
	masakariOf,
	notified,
	notifiedOf,
	now,
	planAfter,
	play,
	quiet,
	settings,
	storedOf,
	uptime,
	viewOf,
	wordOf,
	worldOf,
} from '../../fixtures/memory/world.ts';

const dead = but({ n1: 'down/down/down' });
const { view } = planAfter(30, dead);

test('the same world always gives the same plan, and is left as it was', () => {
	const world = frozen(beside(worldOf(dead), { c1: view, c2: viewOf(dead) }));
	assert.deepEqual(plan(world), plan(world));
});
test('the plan says when a host can be reported, and nothing before it is confirmed', () => {
	const first = plan(worldOf(dead));
	assert.deepEqual([first.steps, first.next], [[], uptime + 15]);
	const second = later(dead, 15, first.view);
	assert.deepEqual([notified(second), second.next], [['n1'], uptime + 15]);
});
test('nobody is reported before Masakari was asked, which the next look does', () => {
	const planned = later({ ...dead, masakari: null }, 0, view);
	assert.deepEqual([notified(planned), planned.next], [[], uptime + 1]);
});
test('votes are waited for until 30 s after the outage is confirmed; then only a change can bring anything', () => {
	const against = { c2: viewOf({ hosts: quiet }), c3: viewOf({ hosts: quiet }) };
	assert.equal(planAfter(40, dead, against).next, uptime + 1);
	assert.equal(planAfter(50, dead, against).next, null);
});

const refused = (seconds: number, next: number): Given => {
	const attempt = { outcome: 'refused' } as const;
	const incident = incidentOf('n1', seconds, { next_try: now + next * 1000, attempt });
	return { ...dead, kept: { incidents: { n1: incident } } };
};
test('after a refusal the next attempt waits for its time', () => {
	const planned = planAfter(60, refused(-40, 25));
	assert.deepEqual([notified(planned), planned.next], [[], uptime + 25]);
	assert.deepEqual(notified(planAfter(60, refused(-40, 0))), ['n1']);
});
test('an attempt of unknown end is looked up before anything else', () => {
	const kept = { incidents: { n1: incidentOf('n1', -40) } };
	const { steps, next } = planAfter(60, { ...dead, kept });
	assert.deepEqual([steps.map(({ kind }) => kind), next], [['look-up'], null]);
});
test('a host is powered off before Masakari is told, if hosts are fenced', () => {
	const { steps } = planAfter(30, { ...dead, settings: { fencing } });
	assert.deepEqual(
		steps.map((step) => (step.kind === 'fence' ? step.next : step.kind)),
		['off'],
	);
});

const day = 86_400;
const tomorrow = now + day * 1000;
const fenced = { settings: { fencing: { ...fencing, forceDown: true } } } as const;
const unforced = fencedOf('n1', -200, { readings: 3, read_at: now }, { nova: { since: tomorrow } });

for (const [what, given, n1, step] of [
	['a refused attempt', dead, incidentOf('n1', day, { attempt: { outcome: 'refused' } }), 'notify'],
	['a lost answer', dead, incidentOf('n1', day), 'look-up'],
	['a BMC that failed', { ...dead, ...fenced }, fencedOf('n1', day, { failures: 1 }), 'fence'],
	['a power-off', { ...but({ n1: 'up/up/down' }), ...fenced }, fencedOf('n1', day), 'fence'],
	['Nova', { ...dead, ...fenced }, unforced, 'notify'],
	['the end of an outage', {}, notifiedOf('n1', day), 'close'],
	['the end of a power-off', fenced, fencedOf('n1', day), 'close'],
] as const) {
	test(`after all clocks were set back by a day, nobody waits that long for ${what}`, () => {
		const { steps } = planAfter(60, { ...given, kept: { incidents: { n1 } } });
		assert.equal(steps[0]?.kind, step);
	});
}
test('the longest wait after a refusal is not taken for a wrong clock', () => {
	assert.deepEqual(notified(planAfter(60, refused(-40, 310))), []);
});

// What the whole comes to

test('a host that is back without its tenant agent, and dies again, is reported again', () => {
	const told = notifiedOf('n1', 15);
	const back = but({ n1: 'up/down/up' });
	const steps = [
		[0, dead],
		[15, { ...dead, kept: { incidents: { n1: told } } }],
		[300, { ...back, kept: { incidents: { n1: told } } }],
		[1800, back],
		[1810, dead],
		[1825, dead],
	] as const;
	assert.deepEqual(notified(play(steps)), ['n1']);
});

// What is worth a look

const open = { n1: incidentOf('n1', -60) };
const told = { n1: notifiedOf('n1', -60) };
const closed = {
	...notifiedOf('n1', -60),
	closed_at: now,
	reason: 'returned' as const,
	started: { state: 'pending' as const, generated_time: '', tries: 0 },
};
const together = planAfter(30, but({ n1: 'down/down/down', n2: 'down/down/down' })).view;
for (const { name, kept, isNeeded } of [
	{ name: 'nobody is dead', kept: {}, isNeeded: false },
	{ name: 'a dead host waits for it', kept: { views: { c1: view } }, isNeeded: true },
	{ name: 'other gates hold the dead hosts', kept: { views: { c1: together } }, isNeeded: false },
	{ name: 'an incident is open', kept: { incidents: open }, isNeeded: true },
	{ name: 'it was told of all', kept: { incidents: told, views: { c1: view } }, isNeeded: false },
	{ name: 'it is to be told of a return', kept: { history: { x: closed } }, isNeeded: true },
	{ name: 'an operator said recover', kept: { recover: { n1: wordOf(60) } }, isNeeded: true },
	{ name: 'a recover is over', kept: { recover: { n1: wordOf(-60) } }, isNeeded: false },
]) {
	test(`Masakari's lists are ${isNeeded ? '' : 'not '}needed if ${name}`, () => {
		const stored = storedOf(kept);
		assert.equal(needsMasakari({ stored, self: 'c1', settings, now }), isNeeded);
	});
}

const kept = (given: Given, changes = {}) => ({
	...worldOf(given).stored,
	...storedOf({ snapshots: worldOf(given).snapshots, ...changes }),
});
for (const { name, stored, could } of [
	{ name: 'all are up', stored: kept({}), could: false },
	{ name: 'a host is dead', stored: kept(dead), could: true },
	{ name: 'the dead host was reported', stored: kept(dead, { incidents: told }), could: false },
	{
		name: 'a host is down where the matrix does not mind',
		stored: kept(but({ n1: 'up/down/up' })),
		could: false,
	},
	{
		name: 'an operator said recover',
		stored: kept({}, { recover: { n1: wordOf(60) } }),
		could: true,
	},
]) {
	test(`a handler ${could ? 'looks at everything' : 'ends at once'} if ${name}`, () => {
		assert.equal(couldAct(settings, stored, now), could);
	});
}
test('a host that Masakari does not know waits for nobody else', () => {
	const given = { ...dead, masakari: masakariOf([]) };
	assert.equal(planAfter(30, given).next, null);
});
