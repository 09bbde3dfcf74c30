/** What real libvirt does with a start that has waited in the queue of a dead host. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isStored } from '#test/support/guests/guest.ts';
import { slow } from '#test/support/suites/slow.ts';
import { openLab } from './real-lab.ts';
import { openStory } from './story.ts';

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
	const start = () =>
		openstack.rest('POST', `${openstack.novaUrl}/servers/${id}/action`, { 'os-start': null });
	await guest.stop();
	await lab.until('the stop', async () => (await guest.readStatus()) === 'SHUTOFF');
	await host.losePower();
	await start();
	// Masakari moves the VM, and stops it, because it was stopped when its host failed.
	await story.untilNotified('finished');
	await lab.until('the stop', async () => (await guest.readStatus()) === 'SHUTOFF');
	await start();
	const preview = await controllers.hostmonitor(['return', host.name, '--power-on', '--dry-run']);
	t.diagnostic(preview.all);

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
	assert.match(preview.all, /would be refused: .*purge_queue/);

	const { machine } = hosts.find(({ name }) => name === host.name) ?? assert.fail();
	await machine.run('virsh', 'destroy', id);
	await controllers.hostmonitor(['acknowledge', host.name]);
	await lab.returnToService();
});
