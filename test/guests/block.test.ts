/** With `fencing.block`, and so with access to Ceph. */

import assert from 'node:assert/strict';
import type { Lab } from '../harness/guests/lab.ts';
import { type Story, story } from './story.ts';

const monitoring = 'power-off-or-block';

const setNovaCaps = ({ ceph }: Lab, mon: string, osd: string) =>
	ceph.run('ceph', 'auth', 'caps', 'client.nova', 'mon', mon, 'osd', osd);
const repairNovaCaps = (lab: Lab) => setNovaCaps(lab, 'profile rbd', 'profile rbd pool=vms');

story(
	'a guest whose key may not blocklist is found beforehand, and cannot write after its evacuation',
	{
		monitoring,
		prepare: async (lab, _, t) => {
			t.after(() => repairNovaCaps(lab));
			// As in Ceph's guide for OpenStack until 2017.
			await setNovaCaps(
				lab,
				'allow r',
				'allow class-read object_prefix rbd_children, allow rwx pool=vms',
			);
		},
	},
	async (story) => {
		const { lab, host, guest } = story;
		await lab.controllers.runCheck('fencing');
		assert.equal((await story.untilFinding('ceph-caps-missing')).level, 2);
		assert.equal(
			(await lab.controllers.readStatus()).protection[host.name]?.code,
			'ceph-caps-missing',
		);

		await host.losePower();
		await guest.untilWrite(
			'a refused write',
			(write) => write.host !== host.name && !write.isAcknowledged,
		);
		assert.match((await story.untilEvent('host-recovered', 'info')).text, /ACTIVE in Nova/);
		assert.equal((await story.readDisk()).copies, 1);

		// A client keeps the capabilities with which it has connected.
		await repairNovaCaps(lab);
		const { rest, novaUrl } = lab.openstack;
		await rest('POST', `${novaUrl}/servers/${guest.id}/action`, { reboot: { type: 'HARD' } });
		await guest.untilWritesElsewhere(host.name);
		await story.repair();
		await story.assertMovedSafely();
	},
);

/**
 * Cuts the host off together with its BMC, and lets it come back with its old guest still running.
 * Its storage is back first, so that only the block stops that guest.
 */
async function blockAndReconnect(story: Story): Promise<void> {
	const { lab, host, guest } = story;
	host.bmc.pause();
	await lab.nets.cut(host.name);
	await story.untilNotified();
	await lab.nets.reconnect(host.name, 'storage');
	await guest.untilWritesElsewhere(host.name);
	await guest.untilWrite(
		'a refused write',
		(write) => write.host === host.name && !write.isAcknowledged,
	);
	await story.untilNotified('finished');
	await lab.nets.reconnect(host.name);
	host.bmc.resume();
	await story.untilFinding('host-blocked');
}

const isBlocked = async ({ lab }: Story) => (await lab.ceph.blocked()).length > 0;

/** Runs `return`, which waits for minutes by itself, for long enough to see several heartbeats. */
const tryToReturn = ({ lab, host }: Story) =>
	lab.controllers.hostmonitor(['return', host.name], 40_000);

story(
	'a blocked host keeps its block until nova-compute has removed the old guest',
	{ monitoring },
	async (story) => {
		const { lab, host } = story;
		await blockAndReconnect(story);
		assert.notEqual((await tryToReturn(story)).exitCode, 0);
		assert.ok(await isBlocked(story));

		await host.novaCompute.kill();
		await host.novaCompute.start();
		await lab.returnToService(host);
		assert.equal(await isBlocked(story), false);
		assert.equal((await host.machine.run('virsh', 'list', '--all', '--name')).trim(), '');
		await story.assertMovedSafely();
	},
);

story(
	'a block alone stops the old guest of a disk without an exclusive lock',
	{ monitoring },
	async (story) => {
		const { t, lab, guest } = story;
		const rbd = (...args: string[]) => lab.ceph.run('rbd', ...args);
		await rbd('feature', 'disable', guest.disk, 'fast-diff', 'object-map', 'exclusive-lock');
		await blockAndReconnect(story);
		// Lost writes are not judged: on such a disk, librbd's cache acknowledges some that Ceph refuses.
		const { copies, sawOtherWriter, lateWrites } = await story.readDisk();
		assert.deepEqual([copies, sawOtherWriter, lateWrites], [2, 0, 0]);

		const todo =
			'a limit of docs/ceph-block.md: Nova deletes the record of an evacuation with its VM';
		await t.test('the block stays if the owner deletes the evacuated VM', { todo }, async () => {
			// The disk outlives its VM, as a multiattach volume does.
			await rbd('rename', guest.disk, `${guest.disk}-kept`);
			await lab.nova.deleteAllVms();
			await tryToReturn(story);
			assert.ok(await isBlocked(story));
		});
		await story.repair();
		assert.equal(await isBlocked(story), false);
	},
);
