/** Decisions about hypothetical failures, and which hosts would be recovered at once. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { remedyFor } from '#checks/messages/holds.ts';
import {
	hostsRecoveredWithoutDelay,
	vectorAfterCrash,
	whatIf,
} from '#checks/report/status/what-if.ts';
import { contextOf } from '#core/decide/plan.ts';
import type { Vector } from '#core/model/health.ts';
import type { View } from '#core/model/view.ts';
import { fencingIncidentOf } from '#test/support/memory/fencing.ts';
import {
	defaultStorm,
	healthyExcept,
	healthyHosts,
	hostNames,
	masakariOf,
	notificationRowOf,
	now,
	overrideOf,
	planAfter,
	powerOffFencing,
	viewOf,
	type WorldSpec,
	withSameHealth,
	worldOf,
} from '#test/support/memory/world.ts';

const healthyView = viewOf({ hosts: healthyHosts });

/** Returns the verdict on n1 after these changes, followed by the gates that would hold it. */
function outcomeIf(
	changes: Vector,
	spec: WorldSpec = {},
	others: Readonly<Record<string, View>> = {},
) {
	const context = contextOf(planAfter(30, spec, others));
	const { facts, holds } = whatIf('n1', changes, context);
	return [facts.verdict, ...holds.map(({ gate }) => gate)];
}

for (const [what, changes, spec, expected] of [
	['its tenant network is down', { tenant: 'down' }, {}, ['none']],
	['storage is down', { storage: 'down' }, {}, ['recovery']],
	['storage is unknown', { storage: 'unknown' }, {}, ['undecided']],
	['it left storage', { storage: 'left' }, {}, ['recovery', 'leaving']],
	[
		'storage is down, beside a dead host',
		{ storage: 'down' },
		healthyExcept({ n2: 'down/down/down' }),
		['recovery', 'together'],
	],
	[
		'storage is down, in maintenance',
		{ storage: 'down' },
		{ kv: { maintenance: { n1: overrideOf() } } },
		['recovery', 'maintenance'],
	],
] as const) {
	test(`the outcome if ${what} is: ${expected.join(', held by ')}`, () => {
		assert.deepEqual(outcomeIf(changes, spec, { c2: healthyView, c3: healthyView }), expected);
	});
}

test('a running host whose records were lost is held for an hour, and recover is not suggested', () => {
	const masakari = masakariOf(['n1'], [notificationRowOf('n1', -600)]);
	const context = contextOf(planAfter(30, { masakari }));
	const { holds } = whatIf('n1', { storage: 'down' }, context);
	assert.deepEqual(
		holds.map((hold) => [hold.kind, remedyFor({ name: 'n1' }, hold).fix]),
		[['told-by-others', null]],
	);
});

test('controllers that cannot read the deciding network abstain in a what-if', () => {
	const storageUnreadable = {
		...healthyView,
		networkErrors: { ...healthyView.networkErrors, storage: 'no leader' },
	};
	const otherConfiguration = { ...healthyView, digest: 'other' };
	const dead = { storage: 'down' } as const;
	assert.deepEqual(outcomeIf(dead, {}, { c2: storageUnreadable, c3: storageUnreadable }), [
		'recovery',
	]);
	assert.deepEqual(outcomeIf(dead, {}, { c2: otherConfiguration, c3: otherConfiguration }), [
		'recovery',
		'outvoted',
	]);
});

test('a crash makes a host down on each network that has it up, and changes no other', () => {
	const world = worldOf(healthyExcept({ n1: 'up/left/absent' }));
	assert.deepEqual(vectorAfterCrash('n1', world), {
		management: 'down',
		tenant: 'left',
		storage: 'unknown',
	});
});

const recoveredWithoutDelay = (spec: WorldSpec) =>
	hostsRecoveredWithoutDelay(planAfter(60, spec).world, 10).map(({ host }) => host);

test('no more hosts are recovered at once than the limits allow', () => {
	const hosts = { ...healthyHosts, ...withSameHealth(hostNames(4), 'down/down/down') };
	const storm = { ...defaultStorm, atOnce: 9, perHour: 3 };
	assert.deepEqual(recoveredWithoutDelay({ hosts }), []);
	assert.deepEqual(recoveredWithoutDelay({ hosts, settings: { storm } }), ['n001', 'n002', 'n003']);
});

test('a host that must be powered off first also counts as recovered at once', () => {
	assert.deepEqual(
		recoveredWithoutDelay({
			...healthyExcept({ n1: 'down/down/down' }),
			settings: { fencing: powerOffFencing },
		}),
		['n1'],
	);
});

test('a host that is proven off and must be forced down first also counts as recovered at once', () => {
	const proof = {
		readings: 3,
		power: 'off',
		last_result: { kind: 'reading', at: now },
		proven_at: now,
	} as const;
	const spec = {
		...healthyExcept({ n1: 'down/down/down' }),
		settings: { fencing: { ...powerOffFencing, forceDown: true } },
		kv: { incidents: { n1: fencingIncidentOf('n1', -30, proof) } },
	} as const;
	assert.deepEqual(recoveredWithoutDelay(spec), ['n1']);
});

test('a host counts as recovered if this controller cannot act and another can', () => {
	const { world } = planAfter(60, healthyExcept({ n1: 'down/down/down' }), { c2: healthyView });
	const ownView = world.stored.views['c1'] ?? assert.fail('no view');
	const yielding = { until: world.uptime + 30, reason: 'Masakari does not answer' };
	const dead = viewOf(healthyExcept({ n1: 'down/down/down' }));
	const views = {
		c1: { ...ownView, value: { ...ownView.value, yielding } },
		c2: { ...ownView, value: dead },
	};
	const settings = { ...world.settings, mode: 'observe' } as const;
	const hosts = hostsRecoveredWithoutDelay(
		{
			...world,
			settings,
			stored: { ...world.stored, views },
		},
		10,
	);
	assert.deepEqual(
		hosts.map(({ host }) => host),
		['n1'],
	);
});
