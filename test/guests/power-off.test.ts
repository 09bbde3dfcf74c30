/** With `fencing.mode: power-off`: the main job, and what can go wrong around it. */

import assert from 'node:assert/strict';
import { eventually } from '../harness/eventually.ts';
import { slowDownNova } from '../harness/guests/slow-nova.ts';
import { story } from './story.ts';

const monitoring = 'power-off';

story(
	'a host that hangs is powered off, and its guest writes again elsewhere',
	{ monitoring },
	async (story) => {
		const { host, guest } = story;
		await host.hang();
		await guest.untilWritesElsewhere(host.name);
		assert.deepEqual([host.bmc.power(), story.countPowerOffs()], ['off', 1]);
		await story.untilEvent('host-recovered', 'info');
		await story.repair();
		await story.assertMovedSafely();
	},
);

story(
	'a host that loses only storage is powered off, and its guest writes again elsewhere',
	{ monitoring },
	async (story) => {
		const { lab, host, guest } = story;
		await lab.nets.cut(host.name, 'storage');
		await guest.untilWritesElsewhere(host.name);
		assert.deepEqual([host.machine.isOn(), story.countPowerOffs()], [false, 1]);
		await story.repair();
		await story.assertMovedSafely();
	},
);

story(
	'a host that loses libvirt, and then its power, is recovered and returns to service',
	{
		monitoring,
		// At its very first start, nova-compute gets no events from libvirt.
		prepare: async (_, { novaCompute }) => {
			await novaCompute.kill();
			await novaCompute.start();
		},
	},
	async (story) => {
		const { lab, host, guest } = story;
		await host.libvirtd.kill();
		await lab.nova.untilService(host.name, 'disabled', 'up');
		await host.losePower();
		await guest.untilWritesElsewhere(host.name);
		assert.equal(story.countPowerOffs(), 0);
		await story.repair();
		await story.assertMovedSafely();
	},
);

story(
	"a host that boots during Masakari's wait, and resumes its guests, is powered off although Nova is slow",
	{ monitoring, masakariWaitSeconds: 15 },
	async (story) => {
		const { t, lab, host, guest } = story;
		t.after(await slowDownNova(lab.openstack.site, 6000));
		await host.losePower();
		assert.ok((await story.untilNotified()).nova?.down_at, 'it is forced down');
		await story.whileMasakariWaits(async () => {
			// The power-off may end the boot.
			await Promise.allSettled([host.boot({ resumesGuests: true })]);
			await eventually(() => !host.machine.isOn(), { what: 'the power-off' });
		});
		await guest.untilWritesElsewhere(host.name);
		assert.equal(story.countPowerOffs(), 1);
		assert.equal((await story.untilFinding('vms-run-twice')).level, 2);
		await story.repair();
		// The resumed copy may have written before the power-off.
		const { sawOtherWriter, lateWrites, lostWrites } = await story.readDisk();
		assert.deepEqual([sawOtherWriter, lateWrites, lostWrites], [0, 0, 0]);
	},
);
