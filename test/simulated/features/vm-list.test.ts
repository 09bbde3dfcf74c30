/** What operators are told about VMs, and which VMs `start_vms: auto` starts, in whole simulated clouds. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { QueuedEvent } from '#checks/model/event.ts';
import { acknowledge } from '#cli/operate/acknowledge.ts';
import { maintenance } from '#cli/operate/overrides/maintenance.ts';
import { pause } from '#cli/operate/overrides/pause.ts';
import { Cloud } from '#cli/simulator/cloud.ts';
import { evacuate } from '#cli/simulator/evacuation.ts';
import { Programs } from '#cli/simulator/programs.ts';
import { loadConfigFor } from '#test/simulated/search/world/setup.ts';

const hosts = ['n1', 'n2', 'n3', 'n4'];
/** The grace period outlasts a quick boot. */
const autoStart = { start_vms: 'auto', grace_period: '110s' };

/** A cloud with the default settings, apart from these. Each host has one VM. */
async function openCloud(settings: object = {}, fencing: 'none' | 'power-off' = 'none') {
	const config = await loadConfigFor({ fencing, features: [] }, settings);
	const cloud = new Cloud(1, hosts, config.settings);
	const { nova, time, engine } = cloud;
	const programs = new Programs(cloud, config);
	const events: QueuedEvent[] = [];
	programs.startChecks((event) => events.push(event));
	[cloud.skipsIdleCycles, nova.resumesVms, engine.waitSeconds] = [true, false, 180];
	const runFor = async (seconds: number) => {
		await time.runUntil(time.seconds + seconds);
		assert.deepEqual(cloud.bugs, []);
	};
	const reboot = async (names: readonly string[], downSeconds: number) => {
		for (const name of names) cloud.machine(name).enter('hung');
		await runFor(downSeconds);
		for (const name of names) cloud.machine(name).enter('running');
	};
	await runFor(120);
	return {
		...{ cloud, nova, programs, runFor, reboot, events },
		vm: nova.vmsOn('n1')[0] ?? assert.fail(),
		told: () => events.map(({ level, kind, code }) => `${level} ${code ?? kind}`),
	};
}

test('a host that reboots while Nova is away gets no all-clear until its VM runs', async () => {
	const { nova, vm, runFor, reboot, told } = await openCloud();
	nova.isAway = true;
	await reboot(['n1'], 150);
	await runFor(300);
	assert.deepEqual(told(), ['critical held-by-nova', 'warning nova-unreadable']);
	nova.isAway = false;
	await runFor(60);
	nova.startVm(vm);
	await runFor(90);
	const ofHost = told().filter((event) => !event.endsWith('nova-unreadable'));
	assert.deepEqual(ofHost.slice(1), ['critical vms-stopped', 'info host-back']);
});

test('a VM that runs on through a reported outage causes no page', async () => {
	const { cloud, runFor, told } = await openCloud();
	cloud.networks.cut('n1', cloud.time.seconds, cloud.time.seconds + 90);
	await runFor(900);
	assert.equal(cloud.masakari.rows[0]?.status, 'failed');
	assert.deepEqual(told(), ['info host-back', 'warning out-of-service']);
});

test("a host that is back within Masakari's wait pages once, before the evacuation has failed", async () => {
	const { cloud, runFor, reboot, told } = await openCloud();
	await reboot(['n1'], 120);
	await runFor(150);
	assert.deepEqual([cloud.masakari.rows[0]?.status, told()], ['error', ['critical vms-stopped']]);
	await runFor(600);
	assert.deepEqual(
		[cloud.masakari.rows[0]?.status, told()],
		['failed', ['critical vms-stopped', 'warning out-of-service']],
	);
});

for (const allowsVmActions of [true, false]) {
	test(`one alarm names the hosts of a site that has lost its power, ${allowsVmActions ? 'with' : 'without'} the action log`, async () => {
		const { cloud, nova, runFor, reboot, events } = await openCloud();
		nova.allowsVmActions = allowsVmActions;
		nova.addVm('n4');
		await reboot([...hosts, ...cloud.controllers.map(({ name }) => name)], 300);
		// All VMs of n4 run again before anybody looks.
		cloud.journal.on('happening', (happening, host) => {
			if (happening === 'nova-compute' && host === 'n4')
				nova.vmsOn(host).map((vm) => nova.startVm(vm));
		});
		await runFor(420);
		const alarms = events.map(({ code, group, text }) => [
			code,
			group?.hosts,
			/may have/.test(text),
		]);
		assert.deepEqual(alarms, [['vms-stopped', ['n1', 'n2', 'n3'], !allowsVmActions]]);
	});
}

test('an acknowledged alarm does not return when the failed evacuation outlasts its list', async () => {
	const { programs, runFor, reboot, told } = await openCloud();
	await reboot(['n1'], 120);
	await runFor(150);
	void programs.runCommand('c1', acknowledge, ['n1', '--yes']);
	await runFor(1500);
	assert.deepEqual(told(), ['critical vms-stopped', 'info host-back', 'warning out-of-service']);
});

test('a host that reboots while its cell is down pages at the deadline', async () => {
	const { nova, runFor, reboot, told } = await openCloud({ grace_period: '110s' });
	nova.hostsInDownCell.add('n1');
	await reboot(['n1'], 40);
	await runFor(1200);
	nova.hostsInDownCell.clear();
	await runFor(90);
	assert.equal(told().at(-1), 'critical vms-down');
	assert.ok(!told().includes('info host-back'));
});

test('a second power cut of the site pages, although start_vms has mended the first', async () => {
	const { cloud, nova, runFor, reboot, told } = await openCloud(autoStart);
	const statusesAfterPowerCut = async () => {
		await reboot([...hosts, ...cloud.controllers.map(({ name }) => name)], 300);
		await runFor(420);
		return [...new Set(nova.vms.map(({ status }) => status))];
	};
	assert.deepEqual(await statusesAfterPowerCut(), ['ACTIVE']);
	assert.ok(told().every((event) => event.startsWith('info')));
	assert.deepEqual(await statusesAfterPowerCut(), ['SHUTOFF']);
	assert.equal(told().at(-1), 'critical vms-stopped');
});

test('a host that is back without its nova-compute pages after ten minutes', async () => {
	const { cloud, nova, runFor, reboot, told } = await openCloud({ grace_period: '110s' });
	nova.onBoot = () => {};
	await reboot(['n1'], 40);
	await runFor(780);
	assert.deepEqual([cloud.masakari.rows, told()], [[], ['critical vms-down']]);
});

test('with masakari.wait, an evacuation that a restarted engine has lost pages within seven minutes', async () => {
	const masakari = { cloud: 'monitor', wait: '180s' };
	const { cloud, runFor, events } = await openCloud({ masakari }, 'power-off');
	cloud.machine('n1').enter('off');
	await runFor(60);
	cloud.engine.restart();
	await runFor(360);
	assert.deepEqual(
		events.map(({ code }) => code),
		['recovery-stalled'],
	);
	assert.match(events[0]?.text ?? '', /hostmonitor restart-vms n1/);
});

test('a lost evacuation stays critical after an operator has moved only some of its VMs', async () => {
	const masakari = { cloud: 'monitor', wait: '180s' };
	const { cloud, nova, vm, programs, runFor } = await openCloud({ masakari }, 'power-off');
	nova.addVm('n1');
	cloud.machine('n1').enter('off');
	await runFor(60);
	cloud.engine.restart();
	await runFor(360);
	evacuate(nova, vm, 'admin');
	await runFor(60);
	const findings = programs.readFindings('c1');
	await runFor(10);
	const codes = (await findings)?.flatMap(({ code, level }) => (level === 2 ? code : []));
	assert.deepEqual([vm.host === 'n1', codes], [false, ['recovery-stalled']]);
});

test('start_vms starts what a crash has stopped without a page, and not what an owner has', async () => {
	const { cloud, nova, vm, runFor, reboot, told } = await openCloud(autoStart);
	nova.addVm('n1');
	const owners = nova.vms.at(-1) ?? assert.fail();
	cloud.time.after(35, () => nova.stopVm(owners));
	await reboot(['n1'], 40);
	await runFor(420);
	assert.deepEqual([vm.copies.size, owners.status, told()], [1, 'SHUTOFF', ['info host-back']]);
});

test('start_vms pages instead if the host crashes again within the hour', async () => {
	const { vm, runFor, reboot, told } = await openCloud(autoStart);
	for (const seconds of [1500, 240]) {
		await reboot(['n1'], 40);
		await runFor(seconds);
	}
	assert.deepEqual([vm.status, told()], ['SHUTOFF', ['info host-back', 'critical vms-stopped']]);
});

test('start_vms pages after three tries', async () => {
	const { nova, runFor, reboot, told } = await openCloud(autoStart);
	let tries = 0;
	nova.startVm = () => void tries++;
	await reboot(['n1'], 40);
	await runFor(600);
	assert.deepEqual([tries, told()], [3, ['critical vms-stopped']]);
});

test('start_vms waits for the end of an evacuation, without a page', async () => {
	const { cloud, nova, vm, runFor, reboot, told } = await openCloud({ start_vms: 'auto' });
	await reboot(['n1'], 120);
	// An operator has undone what Masakari did, which does not end its evacuation.
	nova.editService('n1');
	await runFor(170);
	assert.deepEqual([vm.status, told()], ['SHUTOFF', []]);
	await runFor(600);
	assert.ok(!told().some((event) => event.startsWith('critical')));
	assert.deepEqual(
		[cloud.masakari.rows[0]?.status, vm.host, vm.status],
		['failed', 'n1', 'ACTIVE'],
	);
});

type Opened = Awaited<ReturnType<typeof openCloud>>;
const reason = ['--reason', 'work'];
const obstacles: readonly (readonly [string, object, (opened: Opened) => unknown])[] = [
	['a pause', {}, ({ programs }) => programs.runCommand('c1', pause, reason)],
	[
		'a maintenance',
		{},
		({ programs }) => programs.runCommand('c1', maintenance, ['n1', ...reason]),
	],
	['the mode observe', { mode: 'observe' }, () => {}],
	["0.5.0's credentials", {}, ({ nova }) => Object.assign(nova, { allowsVmActions: false })],
	[
		'a lost link',
		{},
		({ cloud }) => cloud.networks.cut('n1', cloud.time.seconds, Infinity, ['tenant']),
	],
];
for (const [obstacle, settings, arrange] of obstacles) {
	test(`start_vms starts nothing with ${obstacle}, and pages`, async () => {
		const opened = await openCloud({ ...autoStart, ...settings });
		void arrange(opened);
		await opened.runFor(10);
		await opened.reboot(['n1'], 40);
		await opened.runFor(420);
		assert.deepEqual([opened.vm.status, opened.told().at(-1)], ['SHUTOFF', 'critical vms-stopped']);
	});
}

/** All hosts boot while no controller runs. */
async function rebootUnseen({ cloud, reboot }: Opened): Promise<void> {
	for (const host of hosts)
		cloud.machine(host).fail('off', cloud.time.seconds + 10, cloud.time.seconds + 100);
	await reboot(['c1', 'c2', 'c3'], 300);
}

for (const [what, fault, expected] of [
	['crashes with its VM sends a warning', 'stop', ['warning vms-down']],
	['is only behind a firewall sends nothing', 'firewall', []],
] as const) {
	test(`a host in maintenance that ${what}`, async () => {
		const { cloud, programs, runFor, told } = await openCloud();
		void programs.runCommand('c1', maintenance, ['n1', ...reason]);
		await runFor(10);
		if (fault === 'stop') cloud.machine('n1').enter('off');
		else cloud.networks.cut('n1', cloud.time.seconds, Infinity, undefined, fault);
		await runFor(900);
		assert.deepEqual(told(), expected);
	});
}

test('VMs that stop unobserved in a maintenance page when that has ended', async () => {
	const opened = await openCloud();
	const { programs, runFor, told } = opened;
	void programs.runCommand('c1', maintenance, [...hosts, '--for', '30m', ...reason]);
	await runFor(10);
	await rebootUnseen(opened);
	await runFor(1400);
	assert.deepEqual(told(), []);
	await runFor(400);
	assert.deepEqual(told(), ['critical vms-stopped']);
});

test('a VM that is left from an earlier outage hides no power cut of the site', async () => {
	const opened = await openCloud({ grace_period: '110s' });
	const { nova, programs, runFor, reboot } = opened;
	const other = nova.addVm('n1');
	await reboot(['n1'], 40);
	await runFor(300);
	nova.startVm(other);
	await runFor(90);
	await rebootUnseen(opened);
	await runFor(420);
	const findings = programs.readFindings('c1');
	await runFor(10);
	assert.match((await findings)?.find(({ host }) => host === 'n1')?.text ?? '', /2 VMs stopped/);
});

test('VMs that arrive after an observation gap show no boot of their host', async () => {
	const { nova, vm, runFor, reboot, told } = await openCloud();
	nova.deleteVm(vm);
	await reboot(['c1', 'c2', 'c3'], 60);
	await runFor(60);
	nova.addVm('n1');
	nova.powerOff(nova.addVm('n1'), 'error');
	await runFor(420);
	assert.deepEqual(told(), []);
});

test('hosts whose VMs are started minutes apart are each named in one all-clear', async () => {
	const { nova, runFor, reboot, events } = await openCloud({ grace_period: '110s' });
	await reboot(hosts.slice(0, 3), 40);
	await runFor(300);
	for (const vm of nova.vms.slice(0, 3)) {
		nova.startVm(vm);
		await runFor(120);
	}
	assert.deepEqual(
		events
			.flatMap(({ level, host, group }) => (level === 'info' ? (group?.hosts ?? host) : []))
			.sort(),
		hosts.slice(0, 3),
	);
});
