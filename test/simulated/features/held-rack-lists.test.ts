/** With `vm_disks: ask`, a held rack must not use up Nova's workers, and no step may rest on an old list. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hostNames } from '#test/simulated/scenarios/scenario.ts';
import { dueAt, play, storage } from './failed-rack.ts';

const [failed, hostCount] = [hostNames(8), 24];

async function listsWhileHeld(vm_disks: string): Promise<number> {
	let count = 0;
	await play({
		...{ failed, hostCount, lost: storage, hasCeph: false, until: 1200 },
		otherSettings: { vm_disks, storm: { recover_after: '30m' } },
		change: ({ nova, time }) => {
			nova.onListing = () => {
				if (time.seconds > 300) count++;
			};
		},
	});
	return count;
}

test('a held rack costs at most three times the lists of VMs that it costs with shared disks', async (t) => {
	const [ask, shared] = [await listsWhileHeld('ask'), await listsWhileHeld('shared')];
	t.diagnostic(`${ask} lists with ask, ${shared} with shared`);
	assert.ok(ask <= 3 * shared, `${ask} against ${shared}`);
});

test('a local disk that comes during the hold of a rack is seen before the power-off of its host', async () => {
	const { hostsOf } = await play({
		otherSettings: { vm_disks: 'ask' },
		change: ({ nova, time }) =>
			time.at(dueAt - 30, () => Object.assign(nova.addVm('n02'), { hasLocalDisk: true })),
	});
	assert.deepEqual([hostsOf('power-off'), hostsOf('report')], Array(2).fill(['n01', 'n03']));
});
