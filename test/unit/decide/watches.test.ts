/** A watch is detected as dead if its handler does not run after the watched data has changed. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plan } from '#core/decide/plan.ts';
import {
	aggregateWatch,
	deadWatches,
	networkFingerprint,
	snapshotWatch,
} from '#core/decide/watches.ts';
import type { HandlerRuns } from '#core/model/kv.ts';
import { emptySnapshot } from '#core/model/snapshot.ts';
import type { View } from '#core/model/view.ts';
import {
	healthyExcept,
	healthyHosts,
	uptime,
	type WorldSpec,
	withViews,
	worldOf,
} from '#test/support/memory/world.ts';

const tenant = snapshotWatch('tenant');
const healthy: WorldSpec = { hosts: healthyHosts };
const tenantDown = healthyExcept({ n1: 'up/down/up' });

/** A handler run on c1 that ended `at` seconds after the first cycle. */
const handlerRun = (at: number, watch = tenant, saw = 7, boot_id = 'boot-1'): HandlerRuns => {
	return { version: 1, boot_id, ran: { [watch]: { at: uptime + at, saw } } };
};
type Cycle = readonly [at: number, spec: WorldSpec, run?: HandlerRuns | undefined, index?: number];

/**
 * Returns the dead watches after these cycles. `index` is the modify index of storage's snapshot.
 */
function deadWatchesAfter(...cycles: readonly Cycle[]): string[] {
	let view: View | undefined;
	let dead: string[] = [];
	for (const [at, spec, run, index = 7] of cycles) {
		const kv = run && { runs: { c1: run } };
		const world = worldOf({ ...spec, at, ...(kv && { kv }) });
		const { storage } = world.stored.snapshots;
		assert.ok(storage);
		const snapshots = { ...world.stored.snapshots, storage: { ...storage, index } };
		const observed = { ...world, stored: { ...world.stored, snapshots } };
		const result = plan(view ? withViews(observed, { c1: view }) : observed);
		view = result.view;
		dead = deadWatches(view.watches, result.world);
	}
	return dead;
}

const first: Cycle = [0, healthy];
const changeDetected: Cycle = [100, tenantDown];
const sameFingerprint = networkFingerprint({ ...emptySnapshot, down: { n1: 'n1' } });
const cases: readonly {
	readonly name: string;
	readonly cycles: Cycle[];
	readonly dead?: string;
}[] = [
	{ name: 'nothing has changed', cycles: [first, [150, healthy]] },
	{
		name: 'its handler has not run since a change',
		cycles: [changeDetected, [150, tenantDown]],
		dead: tenant,
	},
	{
		name: 'the change is so new that the handler may still run',
		cycles: [changeDetected, [144, tenantDown]],
	},
	{
		name: 'its handler ran before the check detected the change, with the same data',
		cycles: [changeDetected, [150, tenantDown, handlerRun(99, tenant, sameFingerprint)]],
	},
	{
		name: 'its handler ran before the check detected the change, with other data',
		cycles: [changeDetected, [150, tenantDown, handlerRun(99)]],
		dead: tenant,
	},
	{
		name: 'its handler ran after the check detected the change, with any data',
		cycles: [changeDetected, [150, tenantDown, handlerRun(101)]],
	},
	{
		name: 'its handler ran before a reboot',
		cycles: [changeDetected, [150, tenantDown, handlerRun(110, tenant, 7, 'boot-0')]],
		dead: tenant,
	},
	{
		name: 'only the handler of another network ran',
		cycles: [changeDetected, [150, tenantDown, handlerRun(110, snapshotWatch('storage'))]],
		dead: tenant,
	},
	{
		name: 'its network could not be read for a while',
		cycles: [
			[100, { ...healthy, unreadable: ['tenant'] }],
			[110, healthy],
			[170, healthy],
		],
	},
	{
		name: 'its data changes back and forth',
		cycles: [40, 80, 120, 160, 200].map((at, i) => [at, i % 2 ? healthy : tenantDown]),
		dead: tenant,
	},
	{
		name: 'the unhandled change is an hour old',
		cycles: [changeDetected, [3690, tenantDown], [3710, tenantDown]],
	},
	{
		name: 'snapshots changed without a run of aggregate-hosts',
		cycles: [
			[10, healthy, undefined, 99],
			[211, healthy, undefined, 99],
		],
		dead: aggregateWatch,
	},
	{
		name: 'aggregate-hosts may still run: it takes longer than the others',
		cycles: [
			[10, healthy, undefined, 99],
			[209, healthy, undefined, 99],
		],
	},
];
for (const { name, cycles, dead } of cases) {
	test(`a watch is ${dead ? '' : 'not '}reported as dead if ${name}`, () => {
		assert.deepEqual(deadWatchesAfter(first, ...cycles), dead ? [dead] : []);
	});
}
test('a restarted container, whose uptime starts again at 0, still detects changes', () => {
	const afterRestart = -uptime + 100;
	const cycles: readonly Cycle[] = [
		first,
		changeDetected,
		[afterRestart, tenantDown],
		[afterRestart + 10, healthy],
	];
	assert.deepEqual(deadWatchesAfter(...cycles, [afterRestart + 60, healthy]), [tenant]);
});
