/** What real libvirt does with the guest of a failed evacuation. The other labs only imitate that. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventually } from '#test/support/eventually.ts';
import { isStored } from '#test/support/guests/guest.ts';
import { slow } from '#test/support/suites/slow.ts';
import { openLab } from './real-lab.ts';
import { openStory } from './story.ts';

/** What `os-resetState` stores. A request to the API would often miss the seconds of the spawn. */
const resetDuringSpawn = `update instances set vm_state = 'error', task_state = null
	where task_state = 'rebuild_spawning' returning uuid`;

void test('the guest of an evacuation that Nova records as failed goes on writing, and the alert names its host', {
	timeout: 1_800_000,
	skip: process.env['LAB'] === 'simulated' || slow.skip,
}, async (t) => {
	const lab = await openLab(t, { monitoring: 'power-off' });
	const { host, guest, untilWritesElsewhere, untilFinding, repair } = openStory(
		t,
		lab,
		await lab.bootGuest(),
	);
	const { openstack, hosts, controllers } = lab.cloud;
	const firstRow = (query: string) =>
		eventually(async () => (await openstack.sql('nova', query))[0], { what: query, everyMs: 50 });
	await host.losePower();
	const [id = ''] = await firstRow(resetDuringSpawn);
	// Masakari's retry would evacuate the VM once more.
	const engine = openstack.service('masakari-engine');
	await engine.kill();
	await lab.expireNotifications();
	await engine.start();

	const stray = await untilWritesElsewhere();
	await firstRow(`select 1 from migrations where instance_uuid = '${id}' and status = 'failed'`);
	const { novaCompute, machine } = hosts.find(({ name }) => name === stray.host) ?? assert.fail();
	await novaCompute.kill();
	await novaCompute.start();
	const { text } = await untilFinding('evacuated-twice');
	assert.ok(text.includes(`on ${stray.host}, look for the guest`), text);
	const alertedAt = lab.now();
	await guest.untilWrite('a late write', (write) => isStored(write) && write.at > alertedAt);
	assert.deepEqual([await guest.readHost(), await guest.readStatus()], [host.name, 'ERROR']);

	assert.match(await machine.run('virsh', 'domstate', id), /running/);
	await machine.run('virsh', 'destroy', id);
	await controllers.hostmonitor(['acknowledge', host.name]);
	await repair();
});
