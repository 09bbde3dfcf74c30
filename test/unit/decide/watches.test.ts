/** A watch that died is noticed: its handler did not run after what it looks at had changed. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { emptySnapshot } from '../../../handlers/lib/decide/network/snapshot.ts';
import { plan } from '../../../handlers/lib/decide/plan.ts';
import {
	aggregateWatch,
	deadWatches,
	sawOfNetwork,
	snapshotWatch,
} from '../../../handlers/lib/decide/watches.ts';
import type { HandlerRuns, View } from '../../../handlers/lib/model/kv.ts';
import { beside, but, type Given, quiet, uptime, worldOf } from '../../fixtures/memory/world.ts';

const tenant = snapshotWatch('tenant');
const well: Given = { hosts: quiet };
const hurt = but({ n1: 'up/down/up' });

/** A run of a handler of c1 that ended this many seconds after the first look. */
const ran = (at: number, watch = tenant, saw = 7, boot_id = 'boot-1'): HandlerRuns => {
	return { version: 1, boot_id, ran: { [watch]: { at: uptime + at, saw } } };
};
type Look = readonly [at: number, given: Given, run?: HandlerRuns | undefined, index?: number];

/** Watches that are missed after these looks; `index` is that of storage's snapshot. */
function missed(...looks: readonly Look[]): string[] {
	let view: View | undefined;
	let dead: string[] = [];
	for (const [at, given, run, index = 7] of looks) {
		const kept = run && { runs: { c1: run } };
		const world = worldOf({ ...given, at, ...(kept && { kept }) });
		const { storage } = world.stored.snapshots;
		assert.ok(storage);
		const snapshots = { ...world.stored.snapshots, storage: { ...storage, index } };
		const seen = { ...world, stored: { ...world.stored, snapshots } };
		const planned = plan(view ? beside(seen, { c1: view }) : seen);
		view = planned.view;
		dead = deadWatches(view.watches, planned.world);
	}
	return dead;
}

const first: Look = [0, well];
const noticed: Look = [100, hurt];
const same = sawOfNetwork({ ...emptySnapshot, down: { n1: 'n1' } });
const cases: readonly { readonly name: string; readonly looks: Look[]; readonly dead?: string }[] =
	[
		{ name: 'nothing has changed', looks: [first, [150, well]] },
		{ name: 'its handler has not run since a change', looks: [noticed, [150, hurt]], dead: tenant },
		{ name: 'the change is so new that the handler may still run', looks: [noticed, [144, hurt]] },
		{
			name: 'its handler ran before the check noticed, and saw the same',
			looks: [noticed, [150, hurt, ran(99, tenant, same)]],
		},
		{
			name: 'its handler ran before the check noticed, and saw something else',
			looks: [noticed, [150, hurt, ran(99)]],
			dead: tenant,
		},
		{
			name: 'its handler ran after the check noticed, whatever it saw',
			looks: [noticed, [150, hurt, ran(101)]],
		},
		{
			name: 'its handler ran in another life of the machine',
			looks: [noticed, [150, hurt, ran(110, tenant, 7, 'boot-0')]],
			dead: tenant,
		},
		{
			name: 'only the handler of another network ran',
			looks: [noticed, [150, hurt, ran(110, snapshotWatch('storage'))]],
			dead: tenant,
		},
		{
			name: 'its network could not be read for a while',
			looks: [
				[100, { ...well, unreadable: ['tenant'] }],
				[110, well],
				[170, well],
			],
		},
		{
			name: 'what it looks at changes again and again, and back',
			looks: [40, 80, 120, 160, 200].map((at, i) => [at, i % 2 ? well : hurt]),
			dead: tenant,
		},
		{
			name: 'the change that no run answered is an hour old',
			looks: [noticed, [3690, hurt], [3710, hurt]],
		},
		{
			name: 'snapshots changed without a run of aggregate-hosts',
			looks: [
				[10, well, undefined, 99],
				[211, well, undefined, 99],
			],
			dead: aggregateWatch,
		},
		{
			name: 'aggregate-hosts may still run: it takes longer than the others',
			looks: [
				[10, well, undefined, 99],
				[209, well, undefined, 99],
			],
		},
	];
for (const { name, looks, dead } of cases) {
	test(`a watch is ${dead ? '' : 'not '}missed if ${name}`, () => {
		assert.deepEqual(missed(first, ...looks), dead ? [dead] : []);
	});
}
test('a restarted container, whose uptime begins anew, notices changes again', () => {
	const young = -uptime + 100;
	const looks: readonly Look[] = [first, noticed, [young, hurt], [young + 10, well]];
	assert.deepEqual(missed(...looks, [young + 60, well]), [tenant]);
});
