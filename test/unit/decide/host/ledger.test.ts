/** The ledger of outages keeps each date, whatever happens to its controller (I22). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { changedLedger } from '#core/decide/host/ledger-sources.ts';
import { type Plan, plan } from '#core/decide/plan.ts';
import { isConfirmed } from '#core/model/ledger.ts';
import type { World } from '#core/model/world.ts';
import {
	closedGatesOf,
	healthyExcept,
	hostNames,
	kvEntries,
	nextPlan,
	now,
	planAfterTimeline,
	planFromView,
	uptime,
	type WorldSpec,
	withLedgerOf,
	withSameHealth,
	withViews,
	worldOf,
} from '#test/support/memory/world.ts';
import { slow } from '#test/support/suites/slow.ts';

const down = 'down/down/down';
const [healthy, dead] = [healthyExcept({}), healthyExcept({ n1: down })];
const twoDead = healthyExcept({ n1: down, n2: down });
const withoutStorage = (spec: WorldSpec): WorldSpec => ({ ...spec, unreadable: ['storage'] });

/** Returns the confirmed dates of n1, in seconds after the tests' `uptime`. */
const datesIn = ({ ledger }: Plan, zero = uptime) =>
	ledger
		.get('n1')
		?.outages.filter(isConfirmed)
		.map(({ start }) => start - zero);

const heard = (received: number): WorldSpec => ({ ...dead, heartbeats: { n1: { received } } });

for (const [what, cycles, dates] of [
	['an unreadable network adds no date', [dead, withoutStorage(dead), dead], [0]],
	['a return adds a date', [dead, healthy, dead], [0, 200]],
	['a return between two cycles adds a date', [dead, { ...dead, index: 101 }], [0, 100]],
	[
		'a return that cannot be confirmed adds a date',
		[dead, withoutStorage(healthy), dead],
		[0, 200],
	],
	['the end of heartbeats adds a date', [heard(1), heard(0)], [0, 100]],
	['a late confirmation adds a date', [withoutStorage(dead), dead], [0, 100]],
	[
		'a suspicion that was refuted adds none',
		[withoutStorage(dead), withoutStorage(healthy), dead],
		[200],
	],
	['all dates expire five minutes after a return', [dead, ...Array(4).fill(healthy)], undefined],
] as const) {
	test(`in the ledger, ${what}`, () => {
		const result = planAfterTimeline(cycles.map((spec, i) => [100 * i, spec]));
		assert.deepEqual(datesIn(result), dates);
	});
}

test('a host that is masked on an unreadable network keeps that date when it fails', () => {
	const reachChecks = { management: new Map([['n1', ['hostmonitor-reaches-storage-1']]]) };
	const masked = withoutStorage({ ...healthyExcept({ n1: 'up/up/down' }), reachChecks });
	const cycles = [
		[0, masked],
		[10, dead],
	] as const;
	assert.deepEqual(datesIn(planAfterTimeline(cycles)), [0]);
});

test('a controller that loses its view keeps its dates', () => {
	const world = withLedgerOf(worldOf({ ...dead, at: 600 }), plan(worldOf(dead)));
	assert.deepEqual(datesIn(plan(world)), [0]);
});

/** The first plan 60 s after a boot, 600 s after `last`. */
function planAfterReboot(last: Plan, spec: WorldSpec, clockErrorMs = 0): Plan {
	const world = withLedgerOf(worldOf({ ...spec, at: 600 }), last);
	return plan({ ...world, bootId: 'boot-2', uptime: 60, now: world.now + clockErrorMs });
}

test('a controller that reboots keeps its dates', () => {
	assert.deepEqual(datesIn(planAfterReboot(plan(worldOf(dead)), dead), 60 - 600), [0]);
});

test('hosts that failed together stay held after a reboot with a wrong clock', () => {
	for (const errorMs of [-86_400_000, 86_400_000]) {
		const rebooted = planAfterReboot(plan(worldOf(twoDead)), twoDead, errorMs);
		assert.deepEqual(closedGatesOf(rebooted), ['together']);
		assert.ok((datesIn(rebooted, 0)?.[0] ?? 1) <= 0, 'no date is in this boot');
	}
});

test('a controller without a ledger takes the dates from its view', () => {
	assert.deepEqual(datesIn(planFromView(dead, 600, plan(worldOf(dead)).view)), [0]);
});

test('a ledger that a rollback has left behind gets the later dates of the view', () => {
	const stale = plan(worldOf(dead));
	const again = { ...dead, index: 101 };
	const { view } = plan(worldOf({ ...again, at: 1000 }));
	assert.deepEqual(datesIn(nextPlan(stale, again, 2000, view)), [0, 1000]);
});

/** c2 has seen n1 fail, and its heartbeats end later. Its own clock is an hour behind. */
function withPeer(
	world: World,
	{ isClockChecked = true, hasLedger = true, digest = 'same' },
): World {
	const behind = (spec: WorldSpec, at: number) => {
		const observed = worldOf({ ...spec, at, self: 'c2', digest });
		return { ...observed, now: observed.now - 3_600_000 };
	};
	const first = plan(behind(heard(1), 0));
	const peer = plan(withLedgerOf(withViews(behind(heard(0), 100), { c2: first.view }), first));
	const boot = {
		version: 1,
		boot_id: 'boot-1',
		booted_at: now - uptime * 1000,
		uptime: 0,
	} as const;
	const { stored } = withViews(world, { c2: peer.view });
	const annotations = {
		...stored.annotations,
		clock: kvEntries(isClockChecked ? { c2: boot } : {}),
		outages: hasLedger ? withLedgerOf(peer.world, peer).stored.annotations.outages : {},
	};
	return { ...world, stored: { ...stored, annotations } };
}

for (const [what, peer, dates] of [
	["takes all dates of one that was there, by Masakari's clock", {}, [0, 100]],
	['takes those in the view of one without a ledger', { hasLedger: false }, [0, 100]],
	['takes none from one whose clock is unchecked', { isClockChecked: false }, [600]],
	['takes none from one with another configuration', { digest: 'other' }, [600]],
] as const) {
	test(`a controller that has missed a failure ${what}`, () => {
		assert.deepEqual(datesIn(plan(withPeer(worldOf({ ...dead, at: 600 }), peer))), dates);
	});
}

test('an outage that has expired does not come back from the view', () => {
	const cycles = [
		[0, dead],
		[100, healthy],
		[300, withoutStorage(healthy)],
		[310, healthy],
		[400, healthy],
		[410, healthy],
	] as const;
	assert.equal(datesIn(planAfterTimeline(cycles)), undefined);
});

test('a malformed ledger holds hosts on its own controller (I8)', () => {
	const gatesWith = (key: string) =>
		closedGatesOf(plan(worldOf({ ...dead, kv: { unreadable: [{ key, error: 'not JSON' }] } })));
	assert.deepEqual(['outages/c1/', 'outages/c2/'].map(gatesWith), [['unreadable'], []]);
});

test(
	'a ledger that is full still fits into KV, and holds a host whose date it cannot keep',
	slow,
	() => {
		const many = withSameHealth(hostNames(4000, 'w'.repeat(30)), down);
		const first = plan(worldOf({ hosts: many }));
		const stored = changedLedger(first.ledgerToStore, first.world);
		assert.ok(JSON.stringify(stored).length < 512 * 1024);
		// All others have their dates, so that no witness seems to fail with it.
		const late = 'n'.repeat(200);
		const hosts = withSameHealth([late, ...Object.keys(stored?.hosts ?? {})], down);
		const full = plan(withLedgerOf(worldOf({ hosts, at: 600 }), first));
		assert.deepEqual(closedGatesOf(full, late), ['together']);
	},
);

test('a ledger is written only when it changes', () => {
	const writes = [healthy, dead].map((spec) => {
		const first = plan(worldOf(spec));
		return [first, nextPlan(first, spec, 10)].map((one) => !!changedLedger(one.ledger, one.world));
	});
	assert.deepEqual(writes, [
		[false, false],
		[true, false],
	]);
});
