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

test('a local disk that comes during the hold of a rack is seen before the fencing of its host begins', async () => {
	const inRounds = new Set<string>();
	const { hostsOf } = await play({
		otherSettings: { vm_disks: 'ask' },
		change: (cloud) => {
			const { nova, controllers, time } = cloud;
			// A round that has begun may still spare a host, but only if it happens to observe again.
			const startRound = cloud.startFencingProcess.bind(cloud);
			cloud.startFencingProcess = (name, job) => {
				for (const { host } of [job, ...(('alongWith' in job && job.alongWith) || [])])
					inRounds.add(host);
				return startRound(name, job);
			};
			time.at(dueAt - 30, () => {
				Object.assign(nova.addVm('n01'), { hasLocalDisk: true });
				// As if the kept lists had just been renewed.
				for (const { heldVms } of controllers)
					for (const list of heldVms?.values() ?? []) Object.assign(list, { at: time.wallTimeMs });
			});
		},
	});
	assert.deepEqual(
		[[...inRounds].sort(), hostsOf('power-off'), hostsOf('report')],
		Array(3).fill(['n02', 'n03']),
	);
});

test('a host of a rack keeps its power if a migration has begun since the last list of its VMs', async () => {
	const { hostsOf } = await play({
		change: ({ nova, time }) => {
			const [vm = assert.fail()] = nova.vmsOn('n03');
			// The task shows only between the readings of the whole list.
			nova.onListing = () => {
				vm.task = null;
				time.after(0, () => Object.assign(vm, { task: 'migrating' }));
			};
		},
	});
	assert.deepEqual(hostsOf('power-off'), ['n01', 'n02']);
});
