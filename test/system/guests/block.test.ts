/** With `fencing.block`, and so with access to Ceph. */

import assert from 'node:assert/strict';
import { type Story, story } from './story.ts';

const monitoring = 'power-off-or-block';

story(
	'a guest whose key may not blocklist is found beforehand, and cannot write after its evacuation',
	{ monitoring, prepare: (lab) => lab.setMayBlocklist(false) },
	async (story) => {
		const { lab, host, guest } = story;
		await lab.runFencingCheck();
		assert.equal((await story.untilFinding('ceph-caps-missing')).level, 2);
		assert.equal((await lab.readStatus()).protection[host.name]?.code, 'ceph-caps-missing');

		await host.losePower();
		await guest.untilWrite(
			'a refused write',
			(write) => write.host !== host.name && !write.isAcknowledged,
		);
		assert.match((await story.untilEvent('host-recovered', 'info')).text, /ACTIVE in Nova/);
		assert.equal((await story.readDisk()).copies, 1);

		// A client keeps the capabilities with which it has connected.
		await lab.setMayBlocklist(true);
		await guest.hardReboot();
		await story.untilWritesElsewhere();
		await story.repair();
		await story.assertMovedSafely();
	},
);

/**
 * Cuts the host off together with its BMC, and lets it come back with its old guest still running.
 * Its storage is back first, so that only the block stops that guest. Its BMC stays silent, or the host
 * would be powered off.
 */
async function blockAndReconnect(story: Story): Promise<void> {
	const { host, guest } = story;
	host.setBmcSilent(true);
	await host.cut();
	await story.untilNotified();
	await host.reconnect('storage');
	await story.untilWritesElsewhere();
	await guest.untilWrite(
		'a refused write',
		(write) => write.host === host.name && !write.isAcknowledged,
	);
	await story.untilNotified('finished');
	await host.reconnect();
	await story.untilFinding('host-blocked');
}

story(
	'a blocked host keeps its block until nova-compute has removed the old guest',
	{ monitoring },
	async (story) => {
		const { lab, host } = story;
		await blockAndReconnect(story);
		assert.equal(await lab.tryToReturn(), false);
		assert.ok(await lab.isBlocked());

		await host.restartNovaCompute();
		await lab.returnToService();
		host.setBmcSilent(false);
		assert.equal(await lab.isBlocked(), false);
		assert.equal(await host.hasDomains(), false);
		await story.assertMovedSafely();
	},
);

story(
	'a block alone stops the old guest of a disk without an exclusive lock, and outlasts the deletion of its VM',
	{ monitoring, isInRelease: true },
	async (story) => {
		const { lab, host, guest } = story;
		await guest.removeExclusiveLock();
		await blockAndReconnect(story);
		// Lost writes are not judged: on such a disk, librbd's cache acknowledges some that Ceph refuses.
		const { copies, sawOtherWriter, lateWrites } = await story.readDisk();
		assert.deepEqual([copies, sawOtherWriter, lateWrites], [2, 0, 0]);

		// Nova deletes the record of an evacuation with its VM, so only Ceph shows the old copy (I16).
		await guest.delete();
		assert.ok(await host.hasDomains());
		assert.ok(await host.hasCephSession());
		assert.equal(await lab.tryToReturn(), false);
		assert.ok(await lab.isBlocked());

		host.setBmcSilent(false);
		await story.repair();
		assert.equal(await lab.isBlocked(), false);
	},
);
