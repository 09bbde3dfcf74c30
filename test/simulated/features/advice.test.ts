/** On the simulator: what a page or a refusal advises does help. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { acknowledge } from '#cli/operate/acknowledge.ts';
import { maintenance } from '#cli/operate/overrides/maintenance.ts';
import { pause } from '#cli/operate/overrides/pause.ts';
import { recover } from '#cli/operate/recover.ts';
import { restartVms } from '#cli/operate/restart-vms/command.ts';
import { returnHost } from '#cli/operate/return/command.ts';
import { afterEngineRestart, afterReboot, startCloud } from './operated-cloud.ts';

test('the command of the page about a failed evacuation brings the VMs back', async () => {
	const { cloud, run, until, events, copies } = await startCloud();
	cloud.nova.fullHosts = new Set(cloud.hosts);
	cloud.machine('n01').fail('hung', 20);
	await until(() => events[0]);
	cloud.nova.fullHosts = new Set();
	assert.equal(events[0]?.fix, 'hostmonitor restart-vms n01');
	assert.deepEqual([(await run(restartVms, 'n01')).ok, copies()], [true, [1, 1]]);
});

test('recover evacuates a host that its last recovery has left on maintenance, but not in a dry run', async () => {
	const { cloud, run, until, wait, copies } = await startCloud({ fencing: 'none' });
	cloud.nova.resumesVms = true;
	cloud.machine('n01').fail('hung', 20, 100);
	cloud.machine('n01').fail('off', 900);
	await wait(1000);
	assert.ok((await run(recover, 'n01 --dry-run --reason seen')).ok);
	assert.ok(cloud.masakari.isOnMaintenance('n01'));
	assert.match((await run(recover, 'n01 --reason seen')).text, /Masakari will be notified/);
	await until(() => copies().every((count) => count === 1));
});

test('return names the notification that a restarted engine has lost', async () => {
	const { cloud, run, wait } = await afterEngineRestart();
	await run(restartVms, 'n01');
	await wait(60);
	cloud.machine('n01').enter('running');
	await wait(120);
	assert.match(
		(await run(returnHost, 'n01')).text,
		/^n01 is not returned .* row-0 for n01, .*only one engine retries.*notifications_expired_interval in that engine's .* restore/,
	);
});

test('acknowledge refuses a held host at once, and names recover', async () => {
	const { cloud, run, wait } = await startCloud();
	for (const host of ['n01', 'n02']) cloud.machine(host).fail('hung', 20);
	await wait(120);
	assert.match(
		(await run(acknowledge, 'n01')).text,
		/^The alert about n01 cannot be acknowledged.*hostmonitor recover n01/,
	);
});

test('with verify, the page asks for a power-off, which is noticed within 90 s', async () => {
	const { cloud, wait, events } = await startCloud({ fencing: 'verify' });
	cloud.machine('n01').fail('hung', 20);
	await wait(900);
	assert.match(
		events[0]?.text ?? '',
		/reports power on.* run: hostmonitor recover n01 --power-off/,
	);
	cloud.machine('n01').enter('off');
	await wait(90);
	assert.equal(cloud.masakari.rows.length, 1);
});

test('return does not wait for a lost evacuation of a host that is off, and puts its VMs first', async () => {
	const { cloud, run, wait } = await afterEngineRestart();
	assert.match((await run(returnHost, 'n01 --power-on')).text, /^n01 is not .* restart-vms n01$/m);
	await run(restartVms, 'n01');
	await wait(60);
	for (const line of ['n01', 'n01 --power-on'])
		assert.match(
			(await run(returnHost, line)).text,
			/^n01 is not .* lost its notification row-0 for/m,
		);
	assert.equal(cloud.machine('n01').state, 'off');
});

test('maintenance and pause say that a failed host is not evacuated, and of no other', async () => {
	const { cloud, run, wait } = await startCloud();
	cloud.machine('n01').fail('hung', 20);
	await wait(45);
	assert.match((await run(maintenance, 'n01 n02 --reason x')).text, /are not evacuated .*: n01\./);
	assert.match((await run(pause, '--reason x')).text, /are not evacuated .*: n01\./);
});

test('maintenance says that VMs stay down which a reboot has stopped', async () => {
	const { run, wait } = await afterReboot();
	await wait(60);
	assert.match((await run(maintenance, 'n01 --reason x')).text, /you bring them back: n01\./);
});

for (const [hosts, names] of [
	[['n01'], 'vm1'],
	[['n01', 'n02'], 'vm1, vm2'],
] as const)
	test(`the page about ${hosts.join(' and ')}, and recover, name the VMs that may lose their disks`, async () => {
		const { cloud, run, until, pages } = await startCloud({
			features: ['local-disks'],
			otherSettings: { storm: { at_once: 2 } },
		});
		for (const vm of cloud.nova.vms.slice(0, 2)) vm.hasLocalDisk = true;
		for (const host of hosts) cloud.machine(host).fail('hung', 20);
		await until(() => pages()[0]);
		assert.match(pages()[0]?.text ?? '', new RegExp(`VMs that may have local disks: ${names}\\.`));
		assert.match((await run(recover, 'n01 --reason x')).text, /of its VMs: vm1\./);
	});

test('a dead host that is gone from Nova and Masakari pages nobody, and leads to forget', async () => {
	const { cloud, untilFinding, wait, own, pages } = await startCloud();
	await wait(120);
	for (const vm of own) vm.host = 'n02';
	cloud.absentHosts.add('n01');
	cloud.machine('n01').fail('off', 180);
	await wait(900);
	assert.match(await untilFinding('no-segment'), /hostmonitor forget n01/);
	assert.deepEqual(pages(), []);
});
