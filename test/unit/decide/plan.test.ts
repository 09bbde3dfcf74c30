/** Which recovery step the plan takes and when, and the decisions that are made from KV alone. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mayNeedRecovery, needsMasakari } from '#core/decide/needs.ts';
import { plan } from '#core/decide/plan.ts';
import { fencingIncidentOf } from '#test/support/memory/fencing.ts';
import {
	deepFreeze,
	healthyExcept,
	healthyHosts,
	incidentOf,
	masakariOf,
	notifiedIncidentOf,
	now,
	overrideOf,
	planAfter,
	planAfterTimeline,
	planFromView,
	plannedNotifications,
	powerOffFencing,
	settings,
	storedOf,
	uptime,
	viewOf,
	type WorldSpec,
	withViews,
	worldOf,
} from '#test/support/memory/world.ts';

const dead = healthyExcept({ n1: 'down/down/down' });
const { view } = planAfter(30, dead);

test('the same world always gives the same plan, and is not modified', () => {
	const world = deepFreeze(withViews(worldOf(dead), { c1: view, c2: viewOf(dead) }));
	const planAsData = () => {
		const result = plan(world);
		const shared = Object.values(result.world.shared).map((fact) => fact());
		return { ...result, world: { ...result.world, shared } };
	};
	assert.deepEqual(planAsData(), planAsData());
});
test('the plan has the time of a recovery, and no step before the grace period is over', () => {
	const first = plan(worldOf(dead));
	assert.deepEqual([first.steps, first.nextCycleAt], [[], uptime + 15]);
	const second = planFromView(dead, 15, first.view);
	assert.deepEqual([plannedNotifications(second), second.nextCycleAt], [['n1'], uptime + 15]);
});
test('no host is recovered before Masakari has been read, which the next cycle does', () => {
	const result = planFromView({ ...dead, masakari: null }, 0, view);
	assert.deepEqual([plannedNotifications(result), result.nextCycleAt], [[], uptime + 1]);
});
test('votes are polled until 30 s after the grace period, and then only a change starts a cycle', () => {
	const opposingViews = {
		c2: viewOf({ hosts: healthyHosts }),
		c3: viewOf({ hosts: healthyHosts }),
	};
	assert.equal(planAfter(40, dead, opposingViews).nextCycleAt, uptime + 1);
	assert.equal(planAfter(50, dead, opposingViews).nextCycleAt, null);
});

const refused = (seconds: number, next: number): WorldSpec => {
	const attempt = { outcome: 'refused' } as const;
	const incident = incidentOf('n1', seconds, { next_try: now + next * 1000, attempt });
	return { ...dead, kv: { incidents: { n1: incident } } };
};
test('after a refusal the next attempt waits for its back-off', () => {
	const result = planAfter(60, refused(-40, 25));
	assert.deepEqual([plannedNotifications(result), result.nextCycleAt], [[], uptime + 25]);
	assert.deepEqual(plannedNotifications(planAfter(60, refused(-40, 0))), ['n1']);
});
test('an attempt with an unknown result is looked up before anything else', () => {
	const kv = { incidents: { n1: incidentOf('n1', -40) } };
	const { steps, nextCycleAt } = planAfter(60, { ...dead, kv });
	assert.deepEqual([steps.map(({ kind }) => kind), nextCycleAt], [['look-up'], null]);
});
test('with fencing, a host is powered off before Masakari is notified', () => {
	const { steps } = planAfter(30, { ...dead, settings: { fencing: powerOffFencing } });
	assert.deepEqual(
		steps.map((step) => (step.kind === 'fence' ? step.action : step.kind)),
		['power-off'],
	);
});

const day = 86_400;
const tomorrow = now + day * 1000;
const fenced = { settings: { fencing: { ...powerOffFencing, forceDown: true } } } as const;
const notForcedDown = fencingIncidentOf(
	'n1',
	-200,
	{ readings: 3, last_result: { kind: 'reading', at: now } },
	{ nova: { since: tomorrow } },
);

for (const [what, spec, n1, step] of [
	['a refused attempt', dead, incidentOf('n1', day, { attempt: { outcome: 'refused' } }), 'notify'],
	['a lost answer', dead, incidentOf('n1', day), 'look-up'],
	[
		'a BMC that failed',
		{ ...dead, ...fenced },
		fencingIncidentOf('n1', day, { failures: 1 }),
		'fence',
	],
	[
		'a power-off',
		{ ...healthyExcept({ n1: 'up/up/down' }), ...fenced },
		fencingIncidentOf('n1', day),
		'fence',
	],
	['Nova', { ...dead, ...fenced }, notForcedDown, 'notify'],
	['the end of an outage', {}, notifiedIncidentOf('n1', day), 'close'],
	['the end of a power-off', fenced, fencingIncidentOf('n1', day), 'close'],
] as const) {
	test(`after all clocks were set back by a day, the plan does not wait that long for ${what}`, () => {
		const { steps } = planAfter(60, { ...spec, kv: { incidents: { n1 } } });
		assert.equal(steps[0]?.kind, step);
	});
}
test('the longest back-off after a refusal is not mistaken for a wrong clock', () => {
	assert.deepEqual(plannedNotifications(planAfter(60, refused(-40, 310))), []);
});

// Two outages in a row

test('a host that is back without its tenant agent and fails again is recovered again', () => {
	const incident = notifiedIncidentOf('n1', 15);
	const back = healthyExcept({ n1: 'up/down/up' });
	const steps = [
		[0, dead],
		[15, { ...dead, kv: { incidents: { n1: incident } } }],
		[300, { ...back, kv: { incidents: { n1: incident } } }],
		[1800, back],
		[1810, dead],
		[1825, dead],
	] as const;
	assert.deepEqual(plannedNotifications(planAfterTimeline(steps)), ['n1']);
});

// Decisions from KV alone

const open = { n1: incidentOf('n1', -60) };
const notifiedIncidents = { n1: notifiedIncidentOf('n1', -60, { masakari_status: 'finished' }) };
const closed = {
	...notifiedIncidentOf('n1', -60),
	closed_at: now,
	reason: 'returned' as const,
	started: { state: 'pending' as const, generated_time: '', tries: 0 },
};
const stormView = planAfter(30, healthyExcept({ n1: 'down/down/down', n2: 'down/down/down' })).view;
for (const { name, kv, isNeeded } of [
	{ name: 'no host is failed', kv: {}, isNeeded: false },
	{
		name: 'a failed host waits for its notification',
		kv: { views: { c1: view } },
		isNeeded: true,
	},
	{
		name: 'other gates hold the failed hosts',
		kv: { views: { c1: stormView } },
		isNeeded: false,
	},
	{ name: 'an incident is open', kv: { incidents: open }, isNeeded: true },
	{
		name: 'all evacuations are over',
		kv: { incidents: notifiedIncidents, views: { c1: view } },
		isNeeded: false,
	},
	{ name: 'a STARTED is pending', kv: { history: { x: closed } }, isNeeded: true },
	{ name: 'a recover is active', kv: { recover: { n1: overrideOf(60) } }, isNeeded: true },
	{ name: 'a recover has expired', kv: { recover: { n1: overrideOf(-60) } }, isNeeded: false },
]) {
	test(`Masakari's lists are ${isNeeded ? '' : 'not '}needed if ${name}`, () => {
		const stored = storedOf(kv);
		assert.equal(needsMasakari({ stored, self: 'c1', settings, now }), isNeeded);
	});
}

const storedWithSnapshots = (spec: WorldSpec, changes = {}) => ({
	...worldOf(spec).stored,
	...storedOf({ snapshots: worldOf(spec).snapshots, ...changes }),
});
for (const { name, stored, shouldRun } of [
	{ name: 'all are up', stored: storedWithSnapshots({}), shouldRun: false },
	{ name: 'a host is failed', stored: storedWithSnapshots(dead), shouldRun: true },
	{
		name: 'Masakari was already notified of the failed host',
		stored: storedWithSnapshots(dead, { incidents: notifiedIncidents }),
		shouldRun: false,
	},
	{
		name: 'a host is down on a network that the matrix ignores',
		stored: storedWithSnapshots(healthyExcept({ n1: 'up/down/up' })),
		shouldRun: false,
	},
	{
		name: 'a recover is active',
		stored: storedWithSnapshots({}, { recover: { n1: overrideOf(60) } }),
		shouldRun: true,
	},
]) {
	test(`a handler ${shouldRun ? 'runs a full cycle' : 'ends at once'} if ${name}`, () => {
		assert.equal(mayNeedRecovery(settings, stored, now), shouldRun);
	});
}
test('no cycle is scheduled for a host that is not in Masakari', () => {
	const spec = { ...dead, masakari: masakariOf([]) };
	assert.equal(planAfter(30, spec).nextCycleAt, null);
});
