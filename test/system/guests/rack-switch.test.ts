/** With `storm.recover_after: 5m`. */

import assert from 'node:assert/strict';
import { isEvacuationOver } from '#core/model/incident.ts';
import { notifiedIncident } from '#test/support/clusters/notifications.ts';
import { isStored } from '#test/support/guests/guest.ts';
import { type Story, story } from './story.ts';

const setting = { monitoring: 'recover-after', hostCount: 2 } as const;
const [holdMs, maxDelayMs] = [300_000, 120_000];

/** Gives both hosts a guest that no lock in Ceph would keep from writing twice. */
async function openRack({ t, lab, guest }: Story) {
	const members = [
		{ host: lab.host, guest },
		{ host: lab.neighbour, guest: await lab.bootGuest(lab.neighbour) },
	];
	const hosts = members.map(({ host }) => host);
	for (const member of members) await member.guest.removeExclusiveLock();
	await lab.runFencingCheck();
	const cut = async (network?: 'storage') => {
		await Promise.all(hosts.map((host) => host.cut(network)));
		return lab.now();
	};
	const assertRecovered = async (cutAt: number) => {
		const isAnyOff = () => hosts.some((host) => host.countPowerOffs() > 0);
		await lab.until('a power-off', isAnyOff, holdMs + maxDelayMs);
		assert.ok(lab.now() - cutAt >= holdMs, `a power-off after ${lab.now() - cutAt} ms`);
		for (const { host, guest: moved } of members) {
			const { notified_at = Infinity } = await lab.untilStored(
				'the report',
				notifiedIncident(host.name),
			);
			t.diagnostic(`${host.name} was reported after ${Math.round((notified_at - cutAt) / 1000)} s`);
			assert.ok(notified_at - cutAt < holdMs + maxDelayMs);
			await moved.untilWrite('a write elsewhere', (one) => isStored(one) && one.host !== host.name);
			const { copies, sawOtherWriter, lateWrites, lostWrites } = await moved.readDisk();
			assert.deepEqual([copies, sawOtherWriter, lateWrites, lostWrites], [2, 0, 0, 0], host.name);
		}
	};
	const repair = async (network?: 'storage') => {
		// A host that boots during its evacuation would be powered off again. That evacuation ends as
		// `failed` if the trial VM of `isChosenByNova` is stuck in its build, for lack of storage.
		for (const { name } of hosts)
			await lab.untilStored('the end', (stored) => {
				const incident = notifiedIncident(name)(stored);
				return incident && isEvacuationOver(incident);
			});
		await Promise.all(hosts.map((host) => host.reconnect(network).then(() => host.boot())));
		for (const host of hosts) await lab.returnToService(host);
	};
	return { members, cut, assertRecovered, repair };
}

story(
	'a rack keeps its power while its switch restarts, and is powered off and evacuated when that dies',
	setting,
	async (story) => {
		const { lab } = story;
		const rack = await openRack(story);
		await rack.cut();
		await story.untilFinding('held-by-together');
		await lab.untilService('enabled', 'down');
		await Promise.all(rack.members.map(({ host }) => host.reconnect()));
		const backAt = lab.now();
		for (const { guest } of rack.members)
			await guest.untilWrite('a new write', (write) => isStored(write) && write.at > backAt);
		await lab.untilService('enabled', 'up');
		await lab.until('the end of the hold', async () =>
			(await lab.readStatus()).findings.every(({ code }) => code !== 'held-by-together'),
		);

		await rack.assertRecovered(await rack.cut());
		await rack.repair();
	},
);

story(
	'a rack that loses only storage stays in the choice of Nova, and none of its VMs is sent there',
	setting,
	async (story) => {
		const rack = await openRack(story);
		const cutAt = await rack.cut('storage');
		const { lab } = story;
		await lab.until("the end of Nova's timeouts", () => lab.now() - cutAt > holdMs / 2, holdMs);
		assert.ok(await lab.neighbour.isChosenByNova());
		await rack.assertRecovered(cutAt);
		await rack.repair('storage');
	},
);
