import assert from 'node:assert/strict';
import { test } from 'node:test';
import { recoveredAtOnce, vectorAfterCrash, whatIf } from '../../../handlers/lib/decide/what-if.ts';
import { wayOutOf } from '../../../handlers/lib/messages/holds.ts';
import type { Vector } from '../../../handlers/lib/model/health.ts';
import type { View } from '../../../handlers/lib/model/kv.ts';
import { fencedOf } from '../../fixtures/memory/fencing.ts';
import {
	all,
	but,
	fencing,
	type Given,
	hostNames,
	masakariOf,
	now,
	planAfter,
	quiet,
	rowOf,
	viewOf,
	wordOf,
	worldOf,
} from '../../fixtures/memory/world.ts';

const well = viewOf({ hosts: quiet });

/** What is supposed of n1, and what would hold it. */
function supposed(changes: Vector, given: Given = {}, others: Readonly<Record<string, View>> = {}) {
	const { world, view } = planAfter(30, given, others);
	const seen = { ...world, states: new Map(Object.entries(view.hosts)) };
	const { facts, holds } = whatIf('n1', changes, seen);
	return [facts.verdict, ...holds.map(({ gate }) => gate)];
}

for (const [what, changes, given, expected] of [
	['its tenant network is down', { tenant: 'down' }, {}, ['none']],
	['storage is down', { storage: 'down' }, {}, ['recovery']],
	['storage is unknown', { storage: 'unknown' }, {}, ['undecided']],
	['it left storage', { storage: 'left' }, {}, ['recovery', 'leaving']],
	[
		'storage is down, beside a dead host',
		{ storage: 'down' },
		but({ n2: 'down/down/down' }),
		['recovery', 'together'],
	],
	[
		'storage is down, in maintenance',
		{ storage: 'down' },
		{ kept: { maintenance: { n1: wordOf() } } },
		['recovery', 'maintenance'],
	],
] as const) {
	test(`suppose that ${what}: ${expected.join(', held by ')}`, () => {
		assert.deepEqual(supposed(changes, given, { c2: well, c3: well }), expected);
	});
}

test('a living host whose records were lost is held for an hour, and nobody is told to recover it', () => {
	const { world, view } = planAfter(30, { masakari: masakariOf(['n1'], [rowOf('n1', -600)]) });
	const seen = { ...world, states: new Map(Object.entries(view.hosts)) };
	const { holds } = whatIf('n1', { storage: 'down' }, seen);
	assert.deepEqual(
		holds.map((hold) => [hold.kind, wayOutOf({ name: 'n1' }, hold).fix]),
		[['told-by-others', null]],
	);
});

test('controllers that cannot read the network that matters do not vote on what is supposed', () => {
	const blind = { ...well, networks: { ...well.networks, storage: 'no leader' } };
	const other = { ...well, configuration: 'other' };
	const dead = { storage: 'down' } as const;
	assert.deepEqual(supposed(dead, {}, { c2: blind, c3: blind }), ['recovery']);
	assert.deepEqual(supposed(dead, {}, { c2: other, c3: other }), ['recovery', 'outvoted']);
});

test('a host that dies is down wherever it was seen, and nothing else changes', () => {
	const world = worldOf(but({ n1: 'up/left/absent' }));
	assert.deepEqual(vectorAfterCrash('n1', world), {
		management: 'down',
		tenant: 'left',
		storage: 'unknown',
	});
});

const atOnce = (given: Given) =>
	recoveredAtOnce(planAfter(60, given).world).map(({ host }) => host);

test('no more hosts are recovered at once than the limits allow', () => {
	const hosts = { ...quiet, ...all(hostNames(4), 'down/down/down') };
	const storm = { atOnce: 9, perHour: 3 };
	assert.deepEqual(atOnce({ hosts }), []);
	assert.deepEqual(atOnce({ hosts, settings: { storm } }), ['n001', 'n002', 'n003']);
});

test('a host that is powered off first counts as recovered at once, too', () => {
	assert.deepEqual(atOnce({ ...but({ n1: 'down/down/down' }), settings: { fencing } }), ['n1']);
});

test('a host that is proven off, and that Nova is told of first, counts as well', () => {
	const proof = { readings: 3, power: 'off', read_at: now, proven_at: now } as const;
	const given = {
		...but({ n1: 'down/down/down' }),
		settings: { fencing: { ...fencing, forceDown: true } },
		kept: { incidents: { n1: fencedOf('n1', -30, proof) } },
	} as const;
	assert.deepEqual(atOnce(given), ['n1']);
});

test('what this controller alone cannot do, another one does', () => {
	const { world } = planAfter(60, but({ n1: 'down/down/down' }), { c2: well });
	const own = world.stored.views['c1'] ?? assert.fail('no view');
	const stands_back = { until: world.uptime + 30, reason: 'Masakari does not answer' };
	const dead = viewOf(but({ n1: 'down/down/down' }));
	const views = {
		c1: { ...own, value: { ...own.value, stands_back } },
		c2: { ...own, value: dead },
	};
	const settings = { ...world.settings, mode: 'observe' } as const;
	const hosts = recoveredAtOnce({ ...world, settings, stored: { ...world.stored, views } });
	assert.deepEqual(
		hosts.map(({ host }) => host),
		['n1'],
	);
});
