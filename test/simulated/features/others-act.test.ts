/** What hostmonitor says and does when somebody else has moved VMs or changed Ceph's blocklist. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { history } from '#cli/operate/history.ts';
import { status } from '#cli/operate/status/command.ts';
import { evacuate } from '#cli/simulator/evacuation.ts';
import { startCloud } from './operated-cloud.ts';

test('in mode observe, an evacuation by another monitor ends the alert, and old copies raise one', async () => {
	const otherSettings = { mode: 'observe' };
	const { cloud, until, run, own, events } = await startCloud({ fencing: 'none', otherSettings });
	cloud.networks.cut('n01', 20, 600);
	await until(() => events.length > 0 && !cloud.nova.isUp('n01'));
	for (const vm of own) evacuate(cloud.nova, vm, 'admin');
	await until(() => events.length > 1);
	assert.match((await run(status)).text, /2 VMs moved, and none is down/);
	assert.match((await run(history)).text, /2 of 2 .*evacuated by somebody else/);
	await until(() => events.length > 2);
	assert.deepEqual(
		events.map(({ level, code }) => `${level} ${code}`),
		['warning held-by-mode', 'info host-reported', 'critical vms-run-twice'],
	);
});

test('no VM is started beside a blocked host just after the blocklist was cleared', async () => {
	const { cloud, until, wait, own, copies, pages } = await startCloud({
		features: ['block', 'auto-start'],
		vmCount: 1,
	});
	const { nova, masakari, power, ceph } = cloud;
	await wait(320);
	nova.fullHosts = new Set(cloud.hosts);
	power.bmcReading = (host) => (host === 'n01' ? 'nothing' : 'on');
	cloud.networks.cut('n01', cloud.time.seconds, Infinity);
	await until(() => masakari.rows[0]?.status === 'error');
	nova.fullHosts = new Set();
	await until(() => own.every(({ host, isLocked }) => host !== 'n01' && !isLocked));
	ceph.blocked.clear();
	await wait(120);
	assert.deepEqual(copies(), [1]);
	assert.ok(pages().some(({ code }) => code === 'block-missing'));
});

test('an empty host that dies with its BMC causes one warning, and no page', async () => {
	const { cloud, wait, own, events } = await startCloud();
	for (const vm of own) cloud.nova.deleteVm(vm);
	cloud.power.bmcReading = (host) => (host === 'n01' ? 'nothing' : 'on');
	cloud.machine('n01').fail('hung', 1);
	await wait(900);
	assert.deepEqual(
		events.map(({ level, code }) => `${level} ${code}`),
		['warning not-reported-yet'],
	);
});

test('an evacuated host that flaps holds no host that fails in the same moment', async () => {
	const { cloud, wait } = await startCloud({ fencing: 'none' });
	cloud.networks.cut('n01', 20, 460);
	for (const at of [480, 720, 960]) cloud.networks.cut('n01', at, at + 220);
	cloud.networks.cut('n02', 960, Infinity, ['storage']);
	await wait(1100);
	assert.ok(cloud.masakari.stoppedNotifications.some(({ host }) => host === 'n02'));
});
