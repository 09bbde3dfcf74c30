/** Without fencing: what still works, and the control in which the disk must show two writers. */

import assert from 'node:assert/strict';
import { isStored } from '#test/support/guests/guest.ts';
import { story } from './story.ts';

const setting = { monitoring: 'no-fencing', masakariWaitSeconds: 15 } as const;

story(
	'without fencing, the guest of a host that hangs writes again elsewhere',
	setting,
	async (story) => {
		await story.host.hang();
		await story.untilWritesElsewhere();
		await story.repair();
		await story.assertMovedSafely();
	},
);

story(
	'the control: a host that is cut off, and gets its storage back, makes two writers, which is critical',
	{ ...setting, isInRelease: true },
	async (story) => {
		const { lab, host, guest } = story;
		await host.cut();
		await story.untilNotified();
		// A new copy that finds the lock's owner unreachable blocklists it, which hides the missing fence.
		await lab.whileMasakariWaits(async () => {
			await host.reconnect('storage');
			const backAt = lab.now();
			await guest.untilWrite('the old copy', (write) => isStored(write) && write.at > backAt);
		});
		const { at } = await story.untilWritesElsewhere();
		await guest.untilWrite(
			'the old copy beside the new one',
			(write) => isStored(write) && write.host === host.name && write.at > at + 5000,
		);

		// With its other networks the host looks healthy again, and both copies still write (I17).
		await host.reconnect();
		const { level, host: named } = await story.untilFinding('vms-run-twice');
		assert.deepEqual([level, named], [2, host.name]);
		const foundAt = lab.now();
		for (const isOld of [true, false]) {
			await guest.untilWrite(
				`the ${isOld ? 'old' : 'new'} copy after the finding`,
				(write) => isStored(write) && (write.host === host.name) === isOld && write.at > foundAt,
			);
		}
		await story.untilNotified('finished');
		assert.equal((await story.untilFinding('vms-run-twice')).level, 2);

		await story.repair();
		const { copies, sawOtherWriter, lateWrites } = await story.readDisk();
		assert.equal(copies, 2);
		assert.ok(sawOtherWriter > 0 && lateWrites > 0);
	},
);

story(
	'a host that loses only storage pages at once, and a power-off by hand lets its guest move',
	setting,
	async (story) => {
		const { lab, host } = story;
		await host.cut('storage');
		await story.untilNotified();
		await lab.whileMasakariWaits(async () => {
			const page = await story.untilEvent('recovery-failed', 'critical');
			assert.equal(page.code, 'needs-power-off');
			await host.losePower();
			await lab.untilService('disabled', 'down');
		});
		await story.untilWritesElsewhere();
		await story.untilNotified('finished');
		await story.repair();
		await story.assertMovedSafely();
	},
);

story(
	'if nobody powers such a host off, Nova refuses, and its guest waits for the link',
	setting,
	async (story) => {
		const { lab, host, guest } = story;
		await host.cut('storage');
		await story.untilNotified('failed');
		assert.equal(await guest.readHost(), host.name);
		await host.reconnect();
		const backAt = lab.now();
		await guest.untilWrite('the old copy', (write) => isStored(write) && write.at > backAt);
		await lab.returnToService();
		const { copies, lostWrites, refusedWrites } = await story.readDisk();
		assert.deepEqual([copies, lostWrites, refusedWrites], [1, 0, 0]);
	},
);
