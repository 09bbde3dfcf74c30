/** With `fencing.mode: power-off`: the main job, and what can go wrong around it. */

import assert from 'node:assert/strict';
import { story } from './story.ts';

const monitoring = 'power-off';

story(
	'a host that hangs is powered off, and its guest writes again elsewhere',
	{ monitoring },
	async (story) => {
		const { host } = story;
		await host.hang();
		await story.untilWritesElsewhere();
		assert.deepEqual([host.isOff(), host.countPowerOffs()], [true, 1]);
		await story.untilEvent('host-recovered', 'info');
		await story.repair();
		await story.assertMovedSafely();
	},
);

story(
	'a host that loses only storage is powered off, and its guest writes again elsewhere',
	{ monitoring, isInRelease: true },
	async (story) => {
		const { host } = story;
		await host.cut('storage');
		await story.untilWritesElsewhere();
		assert.deepEqual([host.isOff(), host.countPowerOffs()], [true, 1]);
		await story.repair();
		await story.assertMovedSafely();
	},
);

story(
	'a host that loses libvirt, and then its power, is recovered and returns to service',
	{
		monitoring,
		// At its very first start, nova-compute gets no events from libvirt.
		prepare: ({ host }) => host.restartNovaCompute(),
	},
	async (story) => {
		const { lab, host } = story;
		await host.killLibvirt();
		await lab.untilService('disabled', 'up');
		await host.losePower();
		await story.untilWritesElsewhere();
		assert.equal(host.countPowerOffs(), 0);
		await story.repair();
		await story.assertMovedSafely();
	},
);

story(
	"a host that boots during Masakari's wait, and resumes its guests, is powered off although Nova is slow",
	{ monitoring, masakariWaitSeconds: 15 },
	async (story) => {
		const { lab, host } = story;
		await lab.slowDownNova(6000);
		await host.losePower();
		assert.ok((await story.untilNotified()).nova?.down_at, 'it is forced down');
		await lab.whileMasakariWaits(async () => {
			// The power-off may end the boot.
			await Promise.allSettled([host.boot({ resumesGuests: true })]);
			await lab.until('the power-off', host.isOff);
		});
		await story.untilWritesElsewhere();
		assert.equal(host.countPowerOffs(), 1);
		await story.repair();
		// The resumed copy may have written before the power-off.
		const { sawOtherWriter, lateWrites, lostWrites } = await story.readDisk();
		assert.deepEqual([sawOtherWriter, lateWrites, lostWrites], [0, 0, 0]);
	},
);
