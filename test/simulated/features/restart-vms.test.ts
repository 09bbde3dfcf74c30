/** On the simulator: `vms` lists the VMs that are down, and `restart-vms` brings them back. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Call, Command } from '#cli/cli/command.ts';
import { acknowledge } from '#cli/operate/acknowledge.ts';
import { history } from '#cli/operate/history.ts';
import { restartVms } from '#cli/operate/restart-vms/command.ts';
import { vms } from '#cli/operate/vms/list-command.ts';
import { evacuate } from '#cli/simulator/evacuation.ts';
import { requestOnVm } from '#cli/simulator/vm-requests.ts';
import { DeadlineError } from '#core/base/errors.ts';
import { afterEngineRestart, afterReboot, startCloud } from './operated-cloud.ts';

const onTerminal = (confirm: () => Promise<boolean>): Partial<Call> => ({
	screen: { terminal: null, showProgress: () => {}, confirm },
});

test('the VMs of a host that has crashed and booted are listed, and started', async () => {
	const { run, copies } = await afterReboot();
	const listed = await run(vms);
	assert.match(listed.text, /^2 VMs are down\.\n/);
	assert.match(listed.text, /^vm1 +- +n01 +\d+ (s|min) +stopped +stopped by the failure$/m);
	assert.equal((await run(vms, 'n02')).text, 'No VM is down.');
	assert.match((await run(restartVms, 'n01 --dry-run')).text, /start +vm1/);
	assert.deepEqual(copies(), [0, 0]);
	const restarted = await run(restartVms, '--all');
	assert.ok(restarted.ok, restarted.text);
	assert.deepEqual(copies(), [1, 1]);
	assert.equal((await run(vms)).text, 'No VM is down.');
	assert.deepEqual(await run(restartVms, 'n01'), { ok: true, text: 'No VM is listed as down.' });
});

test('after acknowledge, restart-vms prints the command that brings the VMs back', async () => {
	const { run, copies } = await afterReboot();
	assert.ok((await run(acknowledge, 'n01')).ok);
	const { text } = await run(restartVms, 'n01');
	assert.doesNotMatch(text, /No VM is listed as down/);
	const [, printed = ''] = /run: hostmonitor restart-vms (.*)/.exec(text) ?? [];
	await run(restartVms, printed.replaceAll("'", ''));
	assert.deepEqual(copies(), [1, 1]);
});

test('nothing is started if the operator declines, or by a pattern without --yes', async () => {
	const { run, copies } = await afterReboot();
	const declines = onTerminal(async () => false);
	assert.match((await run(restartVms, 'n01', declines)).text, /Nothing was changed\.$/);
	assert.match((await run(restartVms, 'n0*')).text, /you mean all of these hosts, add --yes$/);
	assert.deepEqual(copies(), [0, 0]);
});

test('a VM that its owner stops while the operator reads the plan stays stopped', async () => {
	const { cloud, run, own, copies } = await afterReboot();
	const confirm = async () => {
		cloud.nova.stopVm(own[0] ?? assert.fail());
		return true;
	};
	assert.ok((await run(restartVms, 'n01', onTerminal(confirm))).ok);
	assert.deepEqual(copies(), [0, 1]);
});

test('of two runs at once only one works on a host', async () => {
	const { run, copies } = await afterReboot();
	const twice: Command = {
		...restartVms,
		run: async (call) => (await Promise.all([restartVms.run(call), restartVms.run(call)]))[0],
	};
	const { text } = await run(twice, 'n01');
	assert.match(text, /another restart-vms is working on n01/);
	assert.equal(text.match(/^Starting vm1/gm)?.length, 1);
	assert.deepEqual(copies(), [1, 1]);
});

test('an interrupted run begins no further VM, and the next one goes on', async () => {
	const { run, wait, copies } = await afterReboot({ vmCount: 7 });
	const aborter = new AbortController();
	const printProgress = () => aborter.abort(new DeadlineError('interrupted by SIGINT'));
	const { ok, text } = await run(restartVms, 'n01', { signal: aborter.signal, printProgress });
	assert.ok(!ok);
	assert.match(text, /run the command again/);
	await wait(10);
	assert.deepEqual(copies().sort(), [0, 0, 0, 0, 0, 0, 1]);
	assert.ok((await run(restartVms, 'n01')).ok);
});

test('credentials that may not start a VM are named as the cause', async () => {
	const { cloud, run } = await afterReboot();
	cloud.nova.allowsVmActions = false;
	const { ok, text } = await run(restartVms, 'n01');
	assert.ok(!ok);
	assert.match(text, /credentials lack the right/);
});

test('acknowledged VMs leave the list, and are started only by their names', async () => {
	const { run, wait } = await afterReboot();
	await wait(60);
	assert.match((await run(acknowledge, 'n01')).text, /hostmonitor restart-vms n01/);
	assert.match((await run(vms)).text, /^Only acknowledged VMs may be down\.\n.* n01 /);
	assert.match((await run(restartVms, 'n01 --vm vm1')).text, /^1 of 1 VM runs again/m);
});

test('without Nova, vms shows the stored list, and never says that no VM is down', async () => {
	const { cloud, run, wait } = await afterReboot();
	await wait(60);
	cloud.nova.isAway = true;
	assert.match((await run(vms)).text, /stored lists.*\n\nVM .*\nvm1 /);
	assert.match((await run(vms, 'n02')).text, /^Cannot tell whether VMs are down\./);
	cloud.machine('n02').enter('off');
	await wait(60);
	const json = JSON.parse((await run(vms, '--json')).text);
	assert.deepEqual([json.is_complete, json.unlisted_hosts], [false, ['n02']]);
	assert.deepEqual([json.vms[0].id, json.vms[0].source], ['vm1', 'stored']);
});

test('the VMs that a restarted engine has lost are evacuated, and started if they arrive stopped', async () => {
	const { run, own, copies } = await afterEngineRestart({ vmCount: 7 });
	Object.assign(own[1] ?? assert.fail(), { state: 'stopped', power: 'shut-down' });
	assert.match((await run(vms)).text, /left on the failed host: Masakari's recovery has stalled/);
	const { ok, text } = await run(restartVms, 'n01');
	assert.ok(ok, text);
	assert.match(text, /^n01: 7 VMs are down\. Its BMC or PDU reports power off\./);
	assert.deepEqual(copies(), [1, 1, 1, 1, 1, 1, 1]);
});

test('no further batch is evacuated once the host has power again', async () => {
	const { cloud, run, copies } = await afterEngineRestart({ vmCount: 7 });
	const printProgress = () => cloud.machine('n01').enter('hung');
	assert.ok(!(await run(restartVms, 'n01', { printProgress })).ok);
	assert.deepEqual(copies(), [1, 1, 1, 1, 1, 0, 0]);
});

test('a host whose BMC no longer answers needs --is-off', async () => {
	const { cloud, run, copies } = await afterEngineRestart();
	cloud.power.bmcReading = (host) => (host === 'n01' ? 'nothing' : 'on');
	assert.match((await run(restartVms, 'n01')).text, /not proven off: its BMC cannot be read/);
	assert.deepEqual(copies(), [0, 0]);
	assert.ok((await run(restartVms, 'n01 --is-off')).ok);
	assert.deepEqual(copies(), [1, 1]);
});

test('a block is a proof only while Ceph has it', async () => {
	const { cloud, run, copies } = await afterEngineRestart({ features: ['block'] }, ({ power }) => {
		power.bmcReading = (host) => (host === 'n01' ? 'nothing' : 'on');
	});
	assert.match((await run(restartVms, 'n01 --dry-run')).text, /blocked in Ceph\.\n +evacuate/);
	cloud.ceph.blocked.clear();
	assert.match((await run(restartVms, 'n01')).text, /not proven off/);
	assert.deepEqual(copies(), [0, 0]);
});

test('--is-off is refused for a host that is up', async () => {
	const { run } = await afterReboot();
	assert.match((await run(restartVms, 'n01 --is-off')).text, /^n01 is not off: it is up on /);
});

test('a host that Masakari is not notified of, or still works on, is left alone', async () => {
	const { cloud, run, until, wait } = await startCloud({ features: ['long-grace'] });
	cloud.machine('n01').fail('hung', 20);
	await wait(60);
	assert.match((await run(restartVms, 'n01')).text, /not been notified.*hostmonitor explain n01/);
	await until(() => cloud.masakari.rows[0]?.status === 'running');
	assert.match((await run(restartVms, 'n01')).text, /Masakari may still move it/);
	assert.deepEqual(cloud.nova.evacuations, []);
});

for (const [count, obstacle] of [
	[1, null],
	[3, /several of its engines retry/],
	[undefined, /several of its engines may retry, because masakari.retrying_engines is not set/],
] as const) {
	test(`with ${count ?? 'an unknown number of'} retrying engines, Masakari's work on another host ${obstacle ? 'delays an' : 'delays no'} evacuation`, async () => {
		const { cloud, run, until, copies } = await afterEngineRestart();
		cloud.engine.waitSeconds = 150;
		cloud.machine('n02').fail('hung', 20);
		await until(() => cloud.masakari.rows[1]?.status === 'running');
		// With this number from the start, n02 would have waited for its turn.
		for (const controller of cloud.controllers) {
			const { retryingEngines: _, ...others } = controller.settings;
			controller.settings = { ...others, ...(count && { retryingEngines: count }) };
		}
		const { text } = await run(restartVms, 'n01');
		assert.deepEqual(copies(), obstacle ? [0, 0] : [1, 1], text);
		if (obstacle) assert.match(text, obstacle);
		await until(() => cloud.masakari.rows[1]?.status !== 'running');
		await run(restartVms, 'n01');
		assert.deepEqual(copies(), [1, 1]);
	});
}

test('a host that is back and forced down is to be powered off, or returned once Masakari allows that', async () => {
	const { cloud, run, wait, copies } = await afterEngineRestart();
	cloud.machine('n01').enter('running');
	cloud.power.ignoringBmcs.add('n01');
	await wait(200);
	assert.match((await run(restartVms, 'n01')).text, /Power it off, and run this command again/);
	for (const row of cloud.masakari.rows) row.status = 'failed';
	assert.match((await run(restartVms, 'n01')).text, /First run `hostmonitor return n01/);
	assert.deepEqual(copies(), [0, 0]);
});

test('VMs that Masakari would skip are not evacuated, although it has lost the recovery', async () => {
	const { run, copies } = await afterEngineRestart({ evacuatesAll: false });
	assert.match((await run(restartVms, 'n01')).text, /skips it on purpose/);
	assert.deepEqual(copies(), [0, 0]);
});

test('with vm_disks: ask, a local disk is erased only with --yes', async () => {
	const { run, own, copies } = await afterEngineRestart({ features: ['local-disks'] });
	for (const vm of own) vm.hasLocalDisk = true;
	assert.match((await run(restartVms, 'n01')).text, /losing the data on those disks, add --yes$/);
	assert.deepEqual(copies(), [0, 0]);
	assert.ok((await run(restartVms, 'n01 --yes')).ok);
});

test('VMs are started while Masakari waits, and history does not call that a failed evacuation', async () => {
	const { cloud, run, until, wait, own } = await startCloud({ fencing: 'none' });
	cloud.engine.waitSeconds = 900;
	cloud.machine('n01').fail('hung', 20, 200);
	await until(() => own.every(({ status }) => status === 'SHUTOFF'));
	await wait(120);
	assert.ok((await run(restartVms, 'n01')).ok);
	await wait(120);
	assert.match((await run(history)).text, /2 of 2 +back before all its VMs were moved$/m);
});

test('a rebuild that hangs is blamed on Nova, and the printed step ends it', async () => {
	const { cloud, run, untilFinding, wait, own, copies, events } = await startCloud();
	cloud.nova.hostsWithHangingEvacuations.add('n01');
	cloud.machine('n01').fail('hung', 20);
	assert.match(
		await untilFinding('recovery-stalled'),
		/hangs in Nova.* Masakari has ended it.*--state error vm1.* restart-vms n01/s,
	);
	assert.match(events[0]?.text ?? '', /restart-vms n01$/);
	cloud.nova.hostsWithHangingEvacuations.clear();
	assert.match((await run(restartVms, 'n01')).text, /openstack server set --state error vm1/);
	for (const vm of own) requestOnVm(cloud.nova, vm, 'resetState', 'admin');
	assert.ok((await run(restartVms, 'n01')).ok);
	await wait(150);
	assert.deepEqual([copies(), events.at(-1)?.kind], [[1, 1], 'host-recovered']);
});

test('no VM is evacuated beside a Masakari that goes on while the BMC is read', async () => {
	const { cloud, run, own } = await afterEngineRestart({ vmCount: 7 });
	const { nova, time } = cloud;
	const last = own.at(-1) ?? assert.fail();
	const confirm = async () => {
		time.after(
			2,
			() => requestOnVm(nova, last, 'lock', 'masakari') && evacuate(nova, last, 'masakari'),
		);
		return true;
	};
	assert.match(
		(await run(restartVms, 'n01', onTerminal(confirm))).text,
		/vm1 is still down: Masakari may still move it/,
	);
	assert.equal(nova.evacuations.length, 1);
});

test('a VM that was evacuated twice is started only after that is acknowledged', async () => {
	const { cloud, run, wait, own } = await afterEngineRestart({ vmCount: 1 });
	const [{ nova }, [vm = assert.fail()]] = [cloud, own];
	for (const full of ['n02', 'n03']) {
		nova.fullHosts = new Set([full, 'n04']);
		evacuate(nova, vm, 'admin');
	}
	await wait(60);
	assert.match(
		(await run(restartVms, 'n01')).text,
		/leave vm1: an evacuation may have left a guest.* n02 and n03/,
	);
	assert.ok((await run(acknowledge, 'n01')).ok);
	assert.match((await run(restartVms, 'n01')).text, /^1 of 1 VM runs again/m);
});

test('an evacuation by hand that fails on its destination pages, also long after acknowledge', async () => {
	const { cloud, run, until, wait, own, pages } = await startCloud({ vmCount: 1 });
	const [{ nova }, [vm = assert.fail()]] = [cloud, own];
	nova.fullHosts = new Set(cloud.hosts);
	cloud.machine('n01').fail('hung', 20);
	await until(() => cloud.masakari.rows[0]?.status === 'failed');
	await wait(120);
	assert.ok((await run(acknowledge, 'n01')).ok);
	await wait(2 * 3600);
	const before = pages().length;
	nova.fullHosts = new Set();
	assert.equal(evacuate(nova, vm, 'admin', 'n02'), 200);
	// A reset during the rebuild makes it fail after the destination has started its guest.
	nova.update(vm, { state: 'error', task: null });
	await wait(300);
	assert.deepEqual([vm.host, [...vm.copies.keys()]], ['n01', ['n02']]);
	const later = pages().slice(before);
	assert.deepEqual(
		later.map(({ code }) => code),
		['evacuated-twice'],
	);
	assert.match(later[0]?.text ?? '', /went to n02/);
});

test('a recovery that 0.6.0 has seen stall stays stalled, and is finished and counted', async () => {
	const { cloud, run, until, untilFinding, wait, events } = await startCloud({ vmCount: 7 });
	const { kv, nova, engine } = cloud;
	cloud.machine('n01').fail('hung', 20);
	await until(() => nova.evacuations.length > 0);
	engine.restart();
	await untilFinding('recovery-stalled');
	const { Value, ModifyIndex } = kv.read('must-run/n01/') ?? assert.fail();
	const asOf060 = (key: string, value: unknown) =>
		['record', 'locked'].includes(key) ? undefined : value;
	assert.ok(
		kv.putCas('must-run/n01/', JSON.stringify(JSON.parse(atob(Value ?? '')), asOf060), ModifyIndex),
	);
	await wait(60);
	assert.match((await run(restartVms, 'n01')).text, /^4 of 4 VMs run again/m);
	await until(() => events.at(-1)?.level === 'info');
	assert.match(events.at(-1)?.text ?? '', /7 VMs are ACTIVE/);
});

test("a stall is not trusted while Nova's clock is behind", async () => {
	const { run } = await afterEngineRestart({}, ({ nova }) =>
		Object.assign(nova, { clockErrorSeconds: -3600 }),
	);
	assert.match((await run(restartVms, 'n01')).text, /Nova's clock is right/);
});

test('an engine that is restarted during its last moves causes an all-clear that names its locks', async () => {
	const { cloud, until, events } = await startCloud();
	cloud.machine('n01').fail('hung', 20);
	await until(() => cloud.nova.evacuations.length > 0);
	cloud.engine.restart();
	await until(() => events[0]);
	assert.match(
		events[0]?.text ?? '',
		/its running VMs moved: 2 VMs .* Left locked by Masakari: vm\d, vm\d\./,
	);
});
