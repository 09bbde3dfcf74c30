/**
 * With `evacuate_vms: auto`, the VMs of a failed evacuation run again without any command. The same
 * stories run on the real Nova and Masakari, and on the simulator.
 */

import assert from 'node:assert/strict';
import {
	assertOneMoverAtATime,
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

/** Only one story uses `s2`. */
const setup: LabSetup = {
	sources: ['n1', 'n2', 'n3', 'n4'],
	spares: ['s1', 's2'],
	masakariWaitSeconds: 20,
	moveTimeoutSeconds: 60,
	fencing: 'power-off',
	evacuatesVms: true,
};

/** Returns the alerts that do not say that hostmonitor is trying by itself. */
const callsForHelp = (lab: Lab) => pagesOf(lab).filter(({ text }) => !text.includes('is trying'));

/** `test` comes from the calling file, so that the runner has that file as the place of each story. */
export function testAutoEvacuations(
	openLab: (host: string, setup: LabSetup) => Promise<Lab>,
	test: (title: string, story: () => Promise<void>) => void,
): void {
	// A restart of the engine drops its work on every host, so the other stories wait for it.
	let onRestart = () => {};
	const restarted = new Promise<void>((resolve) => {
		onRestart = resolve;
	});

	const openHostWithVms = (host: string, count = 1) => withVms(openLab(host, setup), count);

	test('the engine is killed, and hostmonitor evacuates the VMs that it has lost', async () => {
		const lab = await openHostWithVms('n1', 2);
		await lab.setRoom(['s1']);
		await lab.crash();
		await untilStatus(lab, 'running');
		await lab.restartEngine().finally(onRestart);
		await untilAllClear(lab);
		assert.deepEqual(
			[await readGuests(lab), await lab.readStatuses()],
			[['s1', 's1'], ['running']],
		);
		await assertOneMoverAtATime(lab);
	});

	test('hostmonitor tries again until room appears, also after an owner has deleted a VM', async () => {
		const lab = await openHostWithVms('n2', 2);
		await restarted;
		await failWithoutRoom(lab);
		assert.match((await untilPage(lab, 'recovery-failed')).text, /is trying to evacuate them/);
		// Masakari has made two attempts for each VM.
		await untilRecord(lab, 5, 'error');
		await lab.request('db-2', 'delete');
		await lab.setRoom(['s1']);
		await untilAllClear(lab);
		assert.deepEqual([await readGuests(lab), callsForHelp(lab)], [['s1'], []]);
		assert.match((await lab.run('history')).text, /evacuate_vms brought back 1 VM/);
	});

	test("hostmonitor starts the VMs that Masakari's retry has moved and stopped", async () => {
		const lab = await openHostWithVms('n3', 1);
		await restarted;
		await lab.crash();
		await untilFirstAttemptFailed(lab);
		await lab.setRoom(['s1']);
		await untilAllClear(lab);
		assert.deepEqual([await readGuests(lab), pagesOf(lab)], [['s1'], []]);
	});

	test('a destination loses its power during the rebuild, and hostmonitor evacuates the VM again', async () => {
		const lab = await openHostWithVms('n4', 1);
		await restarted;
		await lab.holdRebuilds('s2');
		await failWithoutRoom(lab);
		await lab.setRoom(['s2']);
		await lab.until('a rebuild', () => lab.hasHangingRebuild('s2'));
		await lab.crash('s2');
		await lab.setRoom(['s1']);
		await untilAllClear(lab);
		assert.deepEqual([await readGuests(lab), callsForHelp(lab)], [['s1'], []]);
	});
}
