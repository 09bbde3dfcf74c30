/** The VMs that Masakari does not bring back: `start_vms: auto`, and `hostmonitor restart-vms`. */

import assert from 'node:assert/strict';
import { downVmsOn } from '#core/model/stored-vm-lists.ts';
import { isStored } from '#test/support/guests/guest.ts';
import { story } from './story.ts';

const setting = { monitoring: 'restarts', masakariWaitSeconds: 30 } as const;

story(
	'a host that crashes and is back before it is reported gets its guest started, but not one that its owner stopped',
	{ ...setting, hostCount: 0 },
	async (story) => {
		const { lab, host, guest } = story;
		const owners = await lab.bootGuest();
		// A BMC that shows the power loss would have the host reported within seconds.
		host.setBmcSilent(true);
		await host.losePower();
		const lostAt = lab.now();
		await lab.untilStored('both VMs listed', (stored) => downVmsOn(host.name, stored).length === 2);
		// Only Nova's action log tells this stop from the one that follows the boot.
		await owners.stop();
		await host.boot();
		host.setBmcSilent(false);
		await guest.untilWrite(
			'a write after the boot',
			(write) => isStored(write) && write.at > lostAt,
		);
		await story.untilEvent('host-back', 'info');
		const pages = lab.readEvents().filter(({ level }) => level === 'critical');
		assert.deepEqual(
			[pages, await guest.readHost(), await owners.readStatus()],
			[[], host.name, 'SHUTOFF'],
		);
		await lab.returnToService();
		await story.assertMovedSafely();
	},
);

story(
	'after a restart of masakari-engine the page names restart-vms, which brings the guest back',
	setting,
	async (story) => {
		const { lab, host } = story;
		await host.losePower();
		await lab.restartMasakariInItsWait();
		const { code, text } = await story.untilEvent('recovery-failed', 'critical');
		assert.equal(code, 'recovery-stalled');
		assert.ok(text.includes(`hostmonitor restart-vms ${host.name}`), text);
		await lab.restartVms();
		await story.untilWritesElsewhere();
		await story.untilEvent('host-recovered', 'info');
		await lab.expireNotifications();
		await story.repair();
		await story.assertMovedSafely();
	},
);
