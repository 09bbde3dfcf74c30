/** With `fencing.block_after`. */

import assert from 'node:assert/strict';
import { isStored } from '#test/support/guests/guest.ts';
import { story } from './story.ts';

story(
	'two hosts that are cut off with their BMCs are evacuated, and their old guests write nothing afterwards',
	{ monitoring: 'block-after', hostCount: 2 },
	async (story) => {
		const { lab } = story;
		const rack = [
			{ host: lab.host, guest: story.guest },
			{ host: lab.neighbour, guest: await lab.bootGuest(lab.neighbour) },
		];
		// Without that lock, only the block stops an old guest.
		for (const { guest } of rack) await guest.removeExclusiveLock();
		await lab.runFencingCheck();
		for (const { host } of rack) host.setBmcSilent(true);
		await Promise.all(rack.map(({ host }) => host.cut()));
		await story.untilFinding('held-by-together');
		await lab.untilService('enabled', 'down');
		const hasNoSession = async () =>
			!(await Promise.all(rack.map(({ host }) => host.hasCephSession()))).includes(true);
		await lab.until('Ceph has lost the sessions', hasNoSession, 480_000);
		await lab.renewForecast();
		await story.untilNotified();

		for (const { host, guest } of rack)
			await guest.untilWrite('a write elsewhere', (one) => isStored(one) && one.host !== host.name);
		const reconnectedAt = lab.now();
		for (const { host, guest } of rack) {
			await host.reconnect();
			await guest.untilWrite(
				'a refused write',
				(one) => one.host === host.name && !one.isAcknowledged && one.at >= reconnectedAt,
			);
			assert.equal(host.countPowerOffs(), 0);
		}
		for (const { host, guest } of rack) {
			const { copies, sawOtherWriter, lateWrites } = await guest.readDisk();
			assert.deepEqual([copies, sawOtherWriter, lateWrites], [2, 0, 0], host.name);
		}
		for (const { host } of rack) host.setBmcSilent(false);
		await lab.until('the pending power-offs', () => rack.every(({ host }) => host.isOff()));
		await Promise.all(rack.map(({ host }) => host.boot()));
		for (const { host } of rack) await lab.returnToService(host);
	},
);
