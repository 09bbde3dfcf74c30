/** Failed evacuations on the simulator: the stories of the real lab, and some that need exact timing. */

import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { testFailedEvacuations } from '#test/system/forty-vms/failed-evacuations.ts';
import {
	untilAllClear,
	untilPage,
	untilRecord,
	withVms,
} from '#test/system/forty-vms/full-host.ts';
import { fortyVms, type Lab } from '#test/system/forty-vms/lab.ts';
import { openLab } from '#test/system/forty-vms/simulated-lab.ts';

describe('a failed evacuation', () =>
	testFailedEvacuations(openLab, (title, story) => void test(title, story)));

const untilStatus = (lab: Lab, status: string) =>
	lab.until(status, async () => (await lab.readStatuses())[0] === status);
const readGuests = async (lab: Lab) => (await lab.readVms()).flatMap(({ runsOn }) => runsOn);

test('without a proof, start_vms leaves the VMs that a retry has moved and stopped', async () => {
	const lab = await openLab('n1', { ...fortyVms, masakariWaitSeconds: 20 });
	await lab.createVms('db', 'bank', 1);
	await lab.crash();
	await untilStatus(lab, 'error');
	await lab.setRoom(['s1']);
	const { text } = await untilPage(lab, 'recovery-failed');
	assert.match(text, /Masakari has moved it, and then stopped it.* restart-vms n1/);
	assert.doesNotMatch(text, /No valid host|fix that cause/);
	assert.deepEqual(await readGuests(lab), []);
});

test('a retry that works elsewhere gets no all-clear and no start while the first guest may run', async () => {
	const lab = await openLab('n1', { ...fortyVms, masakariWaitSeconds: 20, fencing: 'power-off' });
	await lab.createVms('db', 'bank', 1);
	await lab.setRoom(['s1']);
	const release = await lab.holdRebuilds('s1');
	await lab.crash();
	await lab.until('the rebuild', async () => (await lab.readEvacuations())[0]?.to);
	await lab.request('db', 'resetState');
	release();
	await lab.setRoom(['s2']);
	await untilPage(lab, 'evacuated-twice');
	await lab.until('the stop', async () => (await lab.readList())?.vms?.[0]?.state === 'stopped');
	assert.deepEqual(await readGuests(lab), ['s1']);

	await lab.request('db', 'reboot');
	await lab.until('a running VM', async () => (await lab.readList())?.running_at);
	const isResolved = () => lab.readEvents().some(({ level }) => level === 'info');
	await assert.rejects(lab.until('an all-clear', isResolved));
	await lab.destroyGuest('db', 's1');
	await lab.run('acknowledge');
	await lab.until('the all-clear', isResolved);
});

test('a VM that arrives locked after Masakari has given up gets no all-clear while it may be stopped again', async () => {
	const lab = await openLab('n1', { ...fortyVms, fencing: 'power-off' });
	await lab.createVms('db', 'bank', 1);
	await lab.crash();
	await untilPage(lab, 'recovery-failed');
	await lab.request('db', 'lock');
	await lab.setRoom(['s1']);
	await lab.run('restart-vms');
	const { at } = await lab.until('the all-clear', () =>
		lab.readEvents().find(({ level }) => level === 'info'),
	);
	const { running_at = Infinity } = (await lab.readList()) ?? {};
	assert.ok(new Date(at).getTime() - running_at >= 120_000);
});

test('return waits for an open record, for which nova-compute would remove a VM that has come back', async () => {
	const lab = await withVms(openLab('n1', { ...fortyVms, fencing: 'power-off' }));
	const { nova } = lab.cloud;
	await lab.setRoom(['s1']);
	await lab.holdRebuilds('s1');
	await lab.crash();
	await untilRecord(lab, 0, 'pre-migrating');
	await lab.crash('s1');
	await lab.setRoom(['s2']);
	await untilAllClear(lab);
	await lab.start();
	await untilRecord(lab, 1, 'completed');
	assert.match((await lab.hostmonitor('return', 'n1')).text, /if this lasts, restart it/);

	nova.startCompute('n1');
	assert.ok((await lab.hostmonitor('return', 'n1')).ok);
	await lab.migrate('db', 'live', 'n1');
	await lab.until('the move', async () => (await readGuests(lab)).includes('n1'));
	nova.startCompute('n1');
	assert.deepEqual(await readGuests(lab), ['n1']);
});

test('a host gets its all-clear once the VMs of its failed destination run on a third host', async () => {
	const lab = await withVms(openLab('n1', { ...fortyVms, fencing: 'power-off' }));
	await lab.setRoom(['s1']);
	await lab.crash();
	await untilRecord(lab, 0, 'done');
	await lab.crash('s1');
	await lab.setRoom(['s2']);
	await untilAllClear(lab);
	assert.deepEqual(await readGuests(lab), ['s2']);
});
