/** Outages whose VMs the real Nova does not show as stopped: a late nova-compute, and a VM that ran in ERROR. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { pagesOf, readGuests, untilPage, untilState, withVms } from './full-host.ts';
import type { LabSetup } from './lab.ts';
import { openLab } from './real-lab.ts';

const setup: LabSetup = {
	sources: ['n1', 'n2'],
	spares: ['s1'],
	masakariWaitSeconds: 1,
	moveTimeoutSeconds: 90,
	fencing: 'power-off',
	controllers: 3,
};

/** Longer than the quarter of an hour for which the search goes on after its last find. */
const lateMs = 20 * 60_000;

test('a VM that ran in ERROR pages after its evacuation, and only restart-vms starts it', async (t) => {
	const lab = await withVms(openLab('n2', setup));
	await lab.request('db', 'resetState');
	await untilState(lab, 'db', 'error');
	await lab.setRoom(['s1']);
	await lab.crash();
	t.diagnostic((await untilPage(lab, 'recovery-failed')).text);
	assert.deepEqual(await readGuests(lab), ['']);
	const { ok, text } = await lab.run('restart-vms');
	assert.ok(ok, text);
	assert.deepEqual(await readGuests(lab), ['s1']);
});

test('a host boots while Consul has no quorum, and its nova-compute starts 20 minutes late', async (t) => {
	const lab = await withVms(openLab('n1', setup), 3);
	const { cloud } = lab.real;
	const others = cloud.controllers.slice(1);
	await Promise.all(others.map((controller) => controller.kill()));
	await lab.crash();
	const late = sleep(lateMs);
	await Promise.all(cloud.host('n1').agents.map((agent) => agent.start()));
	lab.real.bmcs.set('n1', 'on');
	await lab.until('the page about Consul', () =>
		lab.readAllEvents().some(({ code }) => code === 'hub-unreadable'),
	);
	await Promise.all(others.map((controller) => controller.start()));
	const quorumAt = Date.now();

	const page = await untilPage(lab, 'vms-down');
	t.diagnostic(`${Math.round((Date.now() - quorumAt) / 1000)} s after the quorum: ${page.text}`);
	assert.match(page.text, /3 VMs may be down.* check that its nova-compute runs/);
	await late;
	assert.deepEqual(lab.readEvents(), [page]);
	assert.match((await lab.hostmonitor('vms')).text, /3 VMs may be down/);

	await lab.real.openstack.service('nova-compute-n1').start();
	// No controller has seen the boot, so the guests may have shut down, and only an operator starts them.
	await lab.until('the stopped VMs', async () =>
		(await lab.readList())?.vms?.every(({ state }) => state === 'stopped'),
	);
	const { ok, text } = await lab.run('restart-vms');
	assert.ok(ok, text);
	const allClear = await lab.until('the all-clear', () =>
		lab.readEvents().find(({ level }) => level === 'info'),
	);
	t.diagnostic(allClear.text);
	assert.deepEqual(
		[await readGuests(lab), pagesOf(lab), await lab.readStatuses()],
		[['n1', 'n1', 'n1'], [page], []],
	);
});
