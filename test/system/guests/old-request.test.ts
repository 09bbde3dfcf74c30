/** What becomes of a start that was sent to a dead host, with the section `rabbitmq` and without it. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isStored } from '#test/support/guests/guest.ts';
import { slow } from '#test/support/suites/slow.ts';
import { openLab } from './real-lab.ts';
import { openStory, type Story, story } from './story.ts';

/** An owner starts a VM just after its host has died, and again once the VM was evacuated. */
async function startTwice({ lab, host, guest, untilNotified }: Story): Promise<void> {
	const untilStatus = (status: string) =>
		lab.until(status, async () => (await guest.readStatus()) === status);
	await guest.stop();
	await untilStatus('SHUTOFF');
	await host.losePower();
	await guest.start();
	// Masakari moves the VM, and stops it, because it was stopped when its host failed.
	await untilNotified('finished');
	await untilStatus('SHUTOFF');
	const startedAt = lab.now();
	await guest.start();
	await guest.untilWrite('a write elsewhere', (write) => isStored(write) && write.at > startedAt);
}

story(
	'a host whose queue was deleted starts no second guest at its boot, so the disk has one writer (I25)',
	{ monitoring: 'deletes-queues' },
	async (story) => {
		const { lab, host, guest } = story;
		await startTwice(story);
		await story.repair();
		const returnedAt = lab.now();
		await guest.untilWrite('a later write', (write) => isStored(write) && write.at > returnedAt);
		const { sawOtherWriter, lateWrites, lostWrites } = await story.readDisk();
		assert.deepEqual([sawOtherWriter, lateWrites, lostWrites], [0, 0, 0]);
		assert.equal(await host.hasDomains(), false);
	},
);

void test('a host that takes an old start from its queue writes to the disk of a VM that has moved, and the alert names it', {
	timeout: 1_800_000,
	skip: process.env['LAB'] === 'simulated' || slow.skip,
}, async (t) => {
	const lab = await openLab(t, { monitoring: 'power-off' });
	const story = openStory(t, lab, await lab.bootGuest());
	const { host, guest } = story;
	const { openstack, hosts, controllers } = lab.cloud;
	const [[id = ''] = []] = await openstack.sql(
		'nova',
		'select uuid from instances where deleted = 0',
	);
	await startTwice(story);

	const bootedAt = lab.now();
	await host.boot();
	const { at } = await guest.untilWrite(
		'a write of the second guest',
		(write) => isStored(write) && write.host === host.name && write.at > bootedAt,
	);
	await guest.untilWrite(
		'a later write on the new host',
		(write) => isStored(write) && write.host !== host.name && write.at > at,
	);
	assert.ok((await story.readDisk()).sawOtherWriter > 0);
	const { text } = await lab.until('the alert', () =>
		lab.readEvents().find(({ code, level }) => code === 'evacuated-twice' && level === 'critical'),
	);
	t.diagnostic(`${Math.round((lab.now() - at) / 1000)} s after the first write: ${text}`);
	assert.ok(text.includes(`on ${host.name}, look for the guest`), text);

	const { machine } = hosts.find(({ name }) => name === host.name) ?? assert.fail();
	await machine.run('virsh', 'destroy', id);
	await controllers.hostmonitor(['acknowledge', host.name]);
	await lab.returnToService();
});
