/**
 * Finishes evacuations that have failed, with fencing. The same stories run on the real Nova and
 * Masakari, and on the simulator. Each is judged by the guests that really run, not by Nova's records.
 */

import assert from 'node:assert/strict';
import {
	allClearsOf,
	assertNames,
	failWithoutRoom,
	pagesOf,
	readGuests,
	untilAllClear,
	untilFirstAttemptFailed,
	untilPage,
	untilRecord,
	untilStatus,
	withVms,
} from './full-host.ts';
import type { Lab, LabSetup } from './lab.ts';

/** Masakari's wait leaves a story the time to make room before a retry. Only one story uses `s3`. */
const setup: LabSetup = {
	sources: ['n1', 'n2', 'n3', 'n4', 'n5', 'n6'],
	spares: ['s1', 's2', 's3'],
	masakariWaitSeconds: 20,
	moveTimeoutSeconds: 60,
	fencing: 'power-off',
};

async function assertLeftToMasakari(lab: Lab): Promise<void> {
	const { text } = await lab.run('restart-vms');
	assert.match(text, /Masakari may still move it.* \d+ min/);
	assert.doesNotMatch(text, /Evacuating/);
}

/** `test` comes from the calling file, so that the runner has that file as the place of each story. */
export function testFailedEvacuations(
	openLab: (host: string, setup: LabSetup) => Promise<Lab>,
	test: (title: string, story: () => Promise<void>) => void,
): void {
	const openHostWithVms = (host: string, count = 1) => withVms(openLab(host, setup), count);

	test('a VM whose failed evacuation has left a guest is moved only after an operator has looked', async () => {
		const lab = await openHostWithVms('n1');
		await lab.setRoom(['s1']);
		const release = await lab.holdRebuilds('s1');
		await lab.crash();
		await untilRecord(lab, 0, 'pre-migrating');
		await lab.setRoom([]);
		// The retry resets the VM during its rebuild, and finds no room.
		await untilRecord(lab, 1, 'error');
		release();
		await untilRecord(lab, 0, 'failed');
		assert.deepEqual(await readGuests(lab), ['s1']);
		await untilStatus(lab, 'failed');

		await lab.setRoom(['s2']);
		const [{ id } = assert.fail()] = await lab.readVms();
		assertNames((await lab.run('restart-vms')).text, ['s1', `virsh domstate ${id}`]);
		assertNames((await untilPage(lab, 'evacuated-twice')).text, ['s1', `virsh domstate ${id}`]);
		assert.deepEqual([await readGuests(lab), allClearsOf(lab)], [['s1'], []]);

		await lab.destroyGuest('db', 's1');
		assert.ok((await lab.run('acknowledge')).ok);
		await lab.until('restart-vms', async () => (await lab.run('restart-vms')).ok);
		assert.deepEqual(await readGuests(lab), ['s2']);
		await untilAllClear(lab);
	});

	test('start_vms starts the VMs that a retry has moved and stopped, unless their owner has stopped them', async () => {
		const lab = await openHostWithVms('n2', 3);
		await lab.crash();
		await lab.until('the list of VMs', async () => (await lab.readList())?.vms);
		await lab.request('db-3', 'stop');
		await untilFirstAttemptFailed(lab);
		await lab.setRoom(['s2']);
		await untilAllClear(lab);
		assert.deepEqual([await readGuests(lab), pagesOf(lab)], [['s2', 's2', ''], []]);
	});

	test('a rebuild whose destination is proven off is repeated without a person having to look', async () => {
		const lab = await openHostWithVms('n3');
		await failWithoutRoom(lab);
		await lab.setRoom(['s3']);
		await lab.holdRebuilds('s3');
		await lab.run('restart-vms', [], /Evacuating/);
		await lab.until('a rebuild', () => lab.hasHangingRebuild('s3'));
		await lab.crash('s3');
		await lab.setRoom(['s2']);
		await lab.until('restart-vms', async () => (await lab.run('restart-vms')).ok);
		assert.deepEqual(await readGuests(lab), ['s2']);
		await untilAllClear(lab);
		assert.ok(!pagesOf(lab).some(({ code }) => code === 'evacuated-twice'));
	});

	test('restart-vms leaves the VMs to an engine that goes on after its notification has expired', async () => {
		const lab = await openHostWithVms('n4', 5);
		await lab.setRoom(['s1']);
		const release = await lab.holdRebuilds('s1');
		await lab.crash();
		await untilRecord(lab, 2, 'pre-migrating');
		await lab.expireNotification();
		await assertLeftToMasakari(lab).finally(release);
		await untilAllClear(lab);
		assert.deepEqual(await readGuests(lab), Array(5).fill('s1'));
		assert.equal((await lab.readEvacuations()).length, 5);
	});

	for (const [host, what, again] of [
		['n5', 'takes a failed notification up again', (lab: Lab) => lab.repeatRetry()],
		['n6', 'has a second notification from an operator', (lab: Lab) => lab.notifyByHand()],
	] as const) {
		test(`restart-vms leaves the VMs to a Masakari that ${what}`, async () => {
			const lab = await openHostWithVms(host);
			await failWithoutRoom(lab);
			await lab.setRoom(['s2']);
			await again(lab);
			await untilStatus(lab, 'running');
			await assertLeftToMasakari(lab);
			await untilAllClear(lab);
			assert.deepEqual(await readGuests(lab), ['s2']);
			assert.equal((await lab.readEvacuations()).length, 3);
		});
	}
}
