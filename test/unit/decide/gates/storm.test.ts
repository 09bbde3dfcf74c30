/**
 * The storm gate (invariant I6): correlated failures, observation gaps and the rate limit. The
 * gate's stored name is `together`.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withFailedRead } from '#core/decide/host/observation-gaps.ts';
import { plan } from '#core/decide/plan.ts';
import { deadWatches } from '#core/decide/watches.ts';
import { fencingIncidentOf } from '#test/support/memory/fencing.ts';
import {
	closedGatesOf,
	defaultStorm,
	healthyExcept,
	healthyHosts,
	hostNames,
	incidentOf,
	masakariOf,
	networks,
	notifiedIncidentOf,
	now,
	overrideOf,
	planAfter,
	planAfterTimeline,
	planFromView,
	plannedNotifications,
	uptime,
	viewOf,
	type WorldSpec,
	withSameHealth,
	withViews,
	worldOf,
} from '#test/support/memory/world.ts';

const healthy: WorldSpec = { hosts: healthyHosts };
const dead = healthyExcept({ n1: 'down/down/down' });
const down = (...hosts: string[]): WorldSpec =>
	healthyExcept(withSameHealth(hosts, 'down/down/down'));
const twoDead = down('n1', 'n2');

test('a host is held while another that failed within two minutes of it is down, or back for less than five', () => {
	const steps = [
		[0, down('n2')],
		[110, twoDead],
		[400, twoDead],
		[410, dead],
	] as const;
	assert.deepEqual(closedGatesOf(planAfterTimeline(steps)), ['together']);
	assert.deepEqual(closedGatesOf(planFromView(dead, 700, planAfterTimeline(steps).view)), [
		'together',
	]);
	assert.deepEqual(plannedNotifications(planFromView(dead, 710, planAfterTimeline(steps).view)), [
		'n1',
	]);
});
test('a switch that restarts twice causes no evacuation, whichever ports are slow to return (I6)', () => {
	const steps = [
		[0, twoDead],
		[100, dead],
		[140, twoDead],
		[300, twoDead],
	] as const;
	for (const host of ['n1', 'n2'])
		assert.deepEqual(closedGatesOf(planAfterTimeline(steps), host), ['together']);
	const third = down('n1', 'n2', 'n3');
	assert.deepEqual(
		closedGatesOf(planAfterTimeline([...steps.slice(0, 2), [140, third], [300, third]]), 'n3'),
		['together'],
	);
});
test('a host that fails more than two minutes later does not hold the first', () => {
	const steps = [
		[0, dead],
		[14, dead],
		[121, twoDead],
	] as const;
	assert.deepEqual(plannedNotifications(planAfterTimeline(steps)), ['n1']);
});
test('a recovered host holds those that failed with it, even after Consul has forgotten it', () => {
	const n2 = notifiedIncidentOf('n2', 20, { failed_at: now });
	const twoDead = healthyExcept({ n1: 'down/down/down', n2: 'absent/absent/absent' });
	assert.deepEqual(closedGatesOf(planAfter(30, { ...twoDead, kv: { incidents: { n2 } } })), [
		'together',
	]);
});
test('a host is held if two others were recovered within the last hour', () => {
	const recoveredAgo = (seconds: number) => ({
		incidents: { n2: notifiedIncidentOf('n2', seconds), n3: notifiedIncidentOf('n3', -1000) },
	});
	assert.deepEqual(closedGatesOf(planAfter(30, { ...dead, kv: recoveredAgo(-3590) })), [
		'hourly-limit',
	]);
	assert.deepEqual(plannedNotifications(planAfter(30, { ...dead, kv: recoveredAgo(-3601) })), [
		'n1',
	]);
});
test('failures during a pause or outside a segment count as correlated', () => {
	const masakari = masakariOf(['n1']);
	assert.deepEqual(closedGatesOf(planAfter(30, { ...twoDead, masakari })), ['together']);
	const pauses = { deploy: overrideOf() };
	assert.deepEqual(closedGatesOf(planAfter(30, { ...twoDead, kv: { pauses } })), [
		'paused',
		'together',
	]);
});
test('a maintenance or force-leave after a failure does not make it planned: the host still holds others (I6)', () => {
	const maintained = { ...twoDead, kv: { maintenance: { n2: overrideOf() } } };
	const forcedOut = healthyExcept({ n1: 'down/down/down', n2: 'left/left/left' });
	for (const afterCleanup of [maintained, forcedOut]) {
		const steps = [
			[0, twoDead],
			[30, twoDead],
			[40, afterCleanup],
			[60, afterCleanup],
		] as const;
		assert.deepEqual(closedGatesOf(planAfterTimeline(steps)), ['together']);
	}
});
test('higher at_once and per_hour allow more recoveries, one at a time and the oldest failure first', () => {
	const storm = { ...defaultStorm, atOnce: 3, perHour: 3 };
	const three = { ...down('n1', 'n2', 'n3'), settings: { storm } };
	assert.deepEqual(plannedNotifications(planAfter(30, three)), ['n1']);
	const first = planAfterTimeline([
		[0, { ...down('n3'), settings: { storm } }],
		[5, three],
	]);
	assert.deepEqual(plannedNotifications(planFromView(three, 30, first.view)), ['n3']);
	assert.deepEqual(
		plannedNotifications(planAfter(30, { ...down(...hostNames(4)), settings: { storm } })),
		[],
	);
});

// Cases that release 0.1.0 got wrong

test('a switch with 2 of 8, 4 of 16 or 10 of 40 hosts causes no evacuation, even when it fails again', () => {
	for (const [count, total] of [
		[2, 8],
		[4, 16],
		[10, 40],
	] as const) {
		const rack = {
			hosts: {
				...withSameHealth(hostNames(total), 'up/up/up'),
				...withSameHealth(hostNames(count), 'down/down/down'),
			},
		};
		const allUp = { hosts: withSameHealth(hostNames(total), 'up/up/up') };
		assert.deepEqual(plannedNotifications(planAfter(600, rack)), []);
		const steps = [0, 20, 150, 170, 400].map((at, i) => [at, i === 1 ? allUp : rack] as const);
		for (let i = 1; i <= steps.length; i++)
			assert.deepEqual(plannedNotifications(planAfterTimeline(steps.slice(0, i))), []);
	}
});
test('in a cloud of four, a flapping host delays the recovery of a dead one by eight minutes at most', () => {
	const four = withSameHealth(['n1', 'n2', 'n3', 'n4'], 'up/up/up');
	let { view } = plan(worldOf({ hosts: four }));
	for (let at = 0; at <= 600; at += 10) {
		const n2 = at % 50 === 20 ? 'up/up/down' : 'up/up/up';
		const result = planFromView({ hosts: { ...four, n1: 'down/down/down', n2 } }, at, view);
		if (plannedNotifications(result).length > 0) return assert.ok(at <= 480, `${at}`);
		view = result.view;
	}
	assert.fail('n1 was never recovered');
});
test('25 hosts that flap one after another hold a dead one for twelve minutes at most', () => {
	let { view } = plan(worldOf(healthy));
	for (let at = 0; at <= 900; at += 4) {
		const name = hostNames(34)[10 + (Math.floor(at / 12) % 25)] ?? '';
		const flapping = at % 12 < 8 ? { [name]: 'up/up/down' } : {};
		const hosts = {
			...withSameHealth(hostNames(34), 'up/up/up'),
			n1: 'down/down/down',
			...flapping,
		};
		const result = planFromView({ hosts }, at, view);
		if (plannedNotifications(result).length > 0) return assert.ok(at <= 720, `${at}`);
		view = result.view;
	}
	assert.fail('n1 was never recovered');
});
test('hosts that failed long ago hold no other: in no segment, already recovered, or renamed', () => {
	const { view } = planAfter(600, down('n2', 'n3'));
	const spec = { ...down('n1', 'n2', 'n3'), masakari: masakariOf(['n1']) };
	assert.deepEqual(plannedNotifications(planFromView(spec, 15, planFromView(spec, 0, view).view)), [
		'n1',
	]);
	const incidents = {
		n2: notifiedIncidentOf('n2', -90_000),
		n3: notifiedIncidentOf('n3', -90_000),
	};
	assert.deepEqual(plannedNotifications(planAfter(30, { ...spec, kv: { incidents } })), ['n1']);
	const renamed = healthyExcept({ n1: 'down/down/down', n2: 'suspect/suspect/suspect' });
	assert.deepEqual(plannedNotifications(planAfter(30, renamed)), ['n1']);
});
test('two hosts of four that fail 20 minutes apart are both recovered', () => {
	const four = withSameHealth(['n1', 'n2', 'n3', 'n4'], 'up/up/up');
	const first = { hosts: { ...four, n1: 'down/down/down' } };
	const kv = { incidents: { n1: notifiedIncidentOf('n1', 15) } };
	const second = { hosts: { ...first.hosts, n2: 'down/down/down' }, kv };
	const firstCycles = [
		[0, first],
		[15, first],
	] as const;
	assert.deepEqual(plannedNotifications(planAfterTimeline(firstCycles)), ['n1']);
	assert.deepEqual(
		plannedNotifications(
			planAfterTimeline([
				[0, first],
				[1200, second],
				[1215, second],
			]),
		),
		['n2'],
	);
});
test('a controller whose clock is a day behind blocks only its own recoveries', () => {
	const spec = { ...twoDead, kv: { incidents: { n2: notifiedIncidentOf('n2', -18_000) } } };
	const behind = { ...masakariOf(['n1', 'n2']), offsetMs: -86_400_000 };
	const withWrongClock = planAfter(30, { ...spec, masakari: behind });
	assert.ok(closedGatesOf(withWrongClock).includes('clock'));
	const others = { c2: viewOf(spec), c3: withWrongClock.view };
	assert.deepEqual(plannedNotifications(planAfter(30, spec, others)), ['n1']);
});
test("failures stay correlated if another controller's clock is wrong, or this one's is stepped (I6)", () => {
	const hourBehind = (spec: WorldSpec, at: number) => {
		const world = worldOf({ ...spec, at, self: 'c9' });
		return plan({ ...world, now: world.now - 3_600_000 }).view;
	};
	const first = plan(worldOf(dead));
	const views = { c1: first.view, c9: hourBehind(twoDead, 5) };
	const second = plan(withViews(worldOf({ ...twoDead, at: 10 }), views));
	assert.deepEqual(closedGatesOf(planFromView(twoDead, 30, second.view)), ['together']);
	const withoutOwnView = plan(
		withViews(worldOf(dead), { c2: first.view, c9: hourBehind(dead, 0) }),
	);
	assert.deepEqual(
		closedGatesOf(planFromView(twoDead, 30, planFromView(twoDead, 10, withoutOwnView.view).view)),
		['together'],
	);
	const withSteppedClock = (at: number, { view }: typeof first) => {
		const world = withViews(worldOf({ ...twoDead, at }), { c1: view });
		return plan({ ...world, now: world.now + 3_600_000 });
	};
	assert.deepEqual(closedGatesOf(withSteppedClock(30, withSteppedClock(10, first))), ['together']);
});
test('hosts that lost their power together do not count towards the rate limit', () => {
	const proof = {
		mode: 'power-off',
		round: 1,
		controller: 'c1',
		readings: 3,
		failures: 0,
		next_try: now,
		proven_at: now,
	} as const;
	const after = (offs: number) => {
		const incidents = Object.fromEntries(
			['n2', 'n3'].map((host) => [
				host,
				notifiedIncidentOf(host, -1000, { fencing: { ...proof, offs } }),
			]),
		);
		return planAfter(30, { ...dead, kv: { incidents } });
	};
	assert.deepEqual(closedGatesOf(after(1)), ['hourly-limit']);
	assert.deepEqual(plannedNotifications(after(0)), ['n1']);
});

for (const [what, fencing, isCounted] of [
	['are under way', { failures: 0 }, true],
	['have failed', { failures: 1 }, false],
	['may have hit other hosts', { failures: 1, power: 'off' }, true],
] as const) {
	test(`power-offs that ${what} ${isCounted ? 'count' : 'do not count'} towards the rate limit`, () => {
		const incidents = Object.fromEntries(
			['n2', 'n3'].map((host) => [host, fencingIncidentOf(host, -1000, fencing)]),
		);
		const result = planAfter(30, { ...dead, kv: { incidents } });
		assert.deepEqual(closedGatesOf(result), isCounted ? ['hourly-limit'] : []);
	});
}

for (const [seconds, isHeld] of [
	[44, false],
	[45, true],
] as const) {
	test(`a neighbour that lost only its storage for ${seconds} s ${isHeld ? 'still holds' : 'does not hold'} an unreachable host`, () => {
		const result = planAfterTimeline([
			[0, healthyExcept({ n1: 'down/down/down', n2: 'up/up/down' })],
			[seconds, dead],
		]);
		assert.deepEqual(closedGatesOf(result), isHeld ? ['together'] : []);
	});
}

for (const [what, neighbour, seconds, isHeld] of [
	['lost only its storage half a minute before', 'up/up/down', 30, false],
	['lost only its storage in the same moment', 'up/up/down', 10, true],
	['became unreachable half a minute before', 'down/down/down', 30, true],
] as const) {
	test(`an unreachable host is ${isHeld ? '' : 'not '}held by a neighbour that ${what} (I6)`, () => {
		const result = planAfterTimeline([
			[0, healthyExcept({ n2: neighbour })],
			[seconds, healthyExcept({ n1: 'down/down/down', n2: neighbour })],
		]);
		assert.deepEqual(closedGatesOf(result), isHeld ? ['together'] : []);
	});
}

test('a neighbour whose ports come back one by one does not count as having kept a network (I6)', () => {
	const result = planAfterTimeline([
		[0, healthyExcept({ n2: 'down/down/down' })],
		[30, healthyExcept({ n1: 'down/down/down', n2: 'up/up/down' })],
	]);
	assert.deepEqual(closedGatesOf(result), ['together']);
});

const [unreachable, noStorage] = ['down/down/down', 'up/up/down'];
/**
 * n2 is down on storage, and its reach check passes. `passingOfN1` is omitted if n1 has no checks.
 */
const withMaskedNeighbour = (n1: string, ...passingOfN1: string[][]) => {
	const checks = new Map([
		['n2', ['hostmonitor-reaches-storage-1']],
		...passingOfN1.map((ids): [string, string[]] => ['n1', ids]),
	]);
	return { ...healthyExcept({ n1, n2: noStorage }), reachChecks: { management: checks } };
};

test("a neighbour's stale reach check does not hide the failure of their switch (I6)", () => {
	const cycles = [
		[0, withMaskedNeighbour(unreachable)],
		[10, withMaskedNeighbour(unreachable)],
	] as const;
	assert.deepEqual(closedGatesOf(planAfterTimeline(cycles)), ['together']);
	assert.deepEqual(
		closedGatesOf(
			planAfterTimeline([...cycles, [20, healthyExcept({ n1: unreachable, n2: noStorage })]]),
		),
		['together'],
	);
	assert.deepEqual(
		closedGatesOf(planAfterTimeline([...cycles, [15, withMaskedNeighbour(unreachable)]])),
		[],
		'only its agent hangs',
	);
});

test('a neighbour that is masked later holds a crashed host for only 15 s, and a cycle is scheduled for the end of its grace period', () => {
	const cycles = [
		[0, healthyExcept({ n1: unreachable })],
		[10, withMaskedNeighbour(unreachable)],
	] as const;
	const held = planAfterTimeline(cycles);
	assert.deepEqual([closedGatesOf(held), held.nextCycleAt], [['together'], held.world.uptime + 5]);
	assert.deepEqual(
		plannedNotifications(planAfterTimeline([...cycles, [15, withMaskedNeighbour(unreachable)]])),
		['n1'],
	);
});

test('a partly reachable host without reach checks is held by masked neighbours (I6)', () => {
	assert.deepEqual(closedGatesOf(planAfter(60, withMaskedNeighbour(noStorage))), ['together']);
	assert.deepEqual(closedGatesOf(planAfter(60, withMaskedNeighbour(noStorage, []))), []);
});

test('such a host is also held by a neighbour that is masked half a minute later (I6)', () => {
	const cycles = [
		[0, healthyExcept({ n1: noStorage })],
		[30, withMaskedNeighbour(noStorage)],
		[60, withMaskedNeighbour(noStorage)],
	] as const;
	assert.deepEqual(closedGatesOf(planAfterTimeline(cycles)), ['together']);
});

for (const host of ['n1', 'n2']) {
	test(`a failed switch holds both hosts, even if the port of ${host} flapped before (I6)`, () => {
		const result = planAfterTimeline([
			[0, healthyExcept({ [host]: noStorage })],
			[10, healthyExcept({})],
			[200, healthyExcept({ n1: unreachable, n2: noStorage })],
		]);
		assert.deepEqual(closedGatesOf(result), ['together']);
	});
}

const withUnreadable = (network: string): WorldSpec => ({ ...healthy, unreadable: [network] });
const storageDown = healthyExcept({ n1: noStorage });
/** Cycles in which a network is unreadable from 0 until `end`. */
const gapCycles = (end: number, network = 'storage') =>
	[
		[0, withUnreadable(network)],
		[end, healthy],
	] as const;

test('a partly reachable host that fails just after an observation gap waits until five minutes after the gap (I6)', () => {
	const { view } = planAfterTimeline([...gapCycles(400), [510, storageDown]]);
	assert.deepEqual(closedGatesOf(planFromView(storageDown, 699, view)), ['gap']);
	assert.deepEqual(plannedNotifications(planFromView(storageDown, 700, view)), ['n1']);
});

test('a gap holds a partly reachable host if it began while its neighbours may have been masked (I18)', () => {
	const gatesAfterGapFrom = (began: number) =>
		closedGatesOf(
			planAfterTimeline([
				[0, storageDown],
				[began, withUnreadable('storage')],
				[400, storageDown],
			]),
		);
	assert.deepEqual([30, 40].map(gatesAfterGapFrom), [['gap'], []]);
});

for (const [what, cycles] of [
	['an unreachable host if it was on one network only', [...gapCycles(400), [410, dead]]],
	['a host that fails more than two minutes later', [...gapCycles(400), [521, storageDown]]],
	['a host that is up on that network', [...gapCycles(400, 'tenant'), [410, storageDown]]],
	['any host if it was only a leader election', [...gapCycles(25), [30, storageDown]]],
] as const) {
	test(`an observation gap does not hold ${what}`, () => {
		assert.deepEqual(closedGatesOf(planAfterTimeline(cycles)), []);
	});
}

/** The first cycles that could not read the hub, in seconds after `uptime`. */
const hubLost = (began: number, ended: number): WorldSpec => ({
	...dead,
	hubOutage: { began: uptime + began, ended: uptime + ended },
});

for (const [what, cycles] of [
	[
		'no network could be read',
		[
			[0, { ...healthy, unreadable: networks }],
			[400, dead],
		],
	],
	[
		'the hub could not be read',
		[
			[0, healthy],
			[400, hubLost(370, 390)],
		],
	],
] as const) {
	test(`an unreachable host is held for five minutes after ${what} (I6)`, () => {
		const { view } = planAfterTimeline(cycles);
		assert.deepEqual(closedGatesOf(planFromView(dead, 699, view)), ['gap']);
		assert.deepEqual(plannedNotifications(planFromView(dead, 700, view)), ['n1']);
	});
}

test("the election of the hub's leader holds no host", () => {
	assert.deepEqual(closedGatesOf(planAfterTimeline([[0, hubLost(-21, -10)]])), []);
});

for (const [what, last, began] of [
	['continues one that no view has yet', { began: 100, ended: 105 }, 100],
	['continues a long one that has just ended', { began: 100, ended: 395, isStored: true }, 100],
	['follows a long one that ended earlier', { began: 100, ended: 300, isStored: true }, 400],
	['follows an election', { began: 390, ended: 395, isStored: true }, 400],
] as const) {
	test(`an outage of the hub ${what}`, () => {
		assert.deepEqual(withFailedRead(last, { began: 400, ended: 402 }), { began, ended: 402 });
	});
}

test('a controller holds an unreachable host for five minutes after its own boot (I6)', () => {
	const ofLastBoot = { ...viewOf(healthy), bootId: 'boot-0' };
	// The first cycle runs 12 s after the boot.
	const { view } = planFromView(dead, 12 - uptime, ofLastBoot);
	assert.deepEqual(closedGatesOf(planFromView(dead, 311 - uptime, view)), ['gap']);
	assert.deepEqual(plannedNotifications(planFromView(dead, 312 - uptime, view)), ['n1']);
});

test('a gap does not interrupt a recovery that has begun', () => {
	const incidents = { n1: incidentOf('n1', -60, { attempt: { outcome: 'unsent' } }) };
	const result = planAfterTimeline([[0, { ...hubLost(-50, -10), kv: { incidents } }]]);
	assert.deepEqual(closedGatesOf(result), []);
});

test('a stored observation gap is not reported as a dead watch', () => {
	const { view, world } = planAfterTimeline([...gapCycles(400), [500, healthy]]);
	assert.deepEqual(deadWatches(view.watches, world), []);
});

/** The controller cannot send its probe of n1. */
const withUnsentProbe: WorldSpec = { ...storageDown, probes: { 'n1/storage': 'unsent' } };

test('a host that could not be probed for minutes does not count as a single failure (I6)', () => {
	const cycles = [
		[0, withUnsentProbe],
		[400, storageDown],
	] as const;
	assert.deepEqual(closedGatesOf(planAfterTimeline(cycles)), ['gap']);
});

test('hosts in maintenance that cannot be probed hold no other host', () => {
	const kv = { maintenance: { n1: overrideOf() } };
	const both = { ...withUnsentProbe, ...healthyExcept({ n1: noStorage, n2: noStorage }), kv };
	const cycles = [
		[0, { ...withUnsentProbe, kv }],
		[20, both],
		[80, both],
	] as const;
	assert.deepEqual(plannedNotifications(planAfterTimeline(cycles)), ['n2']);
});
