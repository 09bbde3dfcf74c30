/** On the simulator: Nova evacuates VMs to a host that cannot serve them. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { maintenance } from '#cli/operate/overrides/maintenance.ts';
import { status } from '#cli/operate/status/command.ts';
import { vms } from '#cli/operate/vms/list-command.ts';
import { startCloud } from './operated-cloud.ts';

/** n01 crashes after ten minutes, and only n02 is enabled in Nova. */
async function withOneDestination(fencing: 'none' | 'power-off' = 'power-off') {
	const story = await startCloud({ fencing });
	const { cloud, events } = story;
	for (const host of ['n03', 'n04']) cloud.nova.editService(host, { isEnabled: false });
	cloud.machine('n01').fail('hung', 600);
	const recoveries = () => events.filter(({ kind }) => kind === 'host-recovered').length;
	return { ...story, recoveries };
}

test('VMs on a host without its tenant network page, and are recovered only with that network', async () => {
	const { cloud, run, wait, events, pages, recoveries } = await withOneDestination();
	cloud.networks.cut('n02', 20, 1200, ['tenant']);
	await wait(1000);
	assert.match(events[0]?.text ?? '', /hostmonitor drain n02 --reason "TEXT"$/);
	assert.deepEqual([pages().length, recoveries()], [2, 0]);
	for (const { text } of [...pages().slice(1), await run(status), await run(vms)]) {
		assert.match(text, /Evacuated from n01 to n02, .*: vm1, vm\d+\./);
		assert.doesNotMatch(text, /none is down/);
	}
	await wait(400);
	assert.equal(recoveries(), 1);
	await wait(200);
	assert.ok(events.some(({ text }) => text.endsWith('--enable n02 nova-compute')));
});

test('such VMs page in a maintenance of that host too, and are recovered once somebody moves them', async () => {
	const { cloud, run, wait, own, pages, recoveries } = await withOneDestination();
	await run(maintenance, 'n02 --reason cable');
	cloud.networks.cut('n02', 20, Infinity, ['tenant']);
	await wait(1000);
	assert.deepEqual([pages().length, recoveries()], [1, 0]);
	for (const vm of own) vm.host = 'n03';
	await wait(300);
	assert.equal(recoveries(), 1);
});

test('a tenant network that is lost after the recovery pages for its own host, and does not repeat the recovery', async () => {
	const { cloud, wait, pages, recoveries } = await withOneDestination();
	cloud.networks.cut('n02', 1000, 1900, ['tenant']);
	await wait(2200);
	assert.deepEqual([pages().map(({ host }) => host), recoveries()], [['n02'], 1]);
});

test('when the destination fails too, status calls no VM running, and has the step of the page', async () => {
	const { cloud, run, until, wait, pages } = await withOneDestination('none');
	cloud.machine('n02').fail('hung', 1300);
	await wait(1300);
	await until(() => pages()[0]);
	const [{ text }, next = ''] = [await run(status), pages()[0]?.parts?.next];
	assert.match(text, /n01 has failed: 2 moved VMs may not be working/);
	assert.doesNotMatch(text, /2 VMs are ACTIVE/);
	assert.match(next, /^make sure that n02 is off\. Ask who disabled n03, n04/);
	assert.ok(text.includes(next), text);
});
