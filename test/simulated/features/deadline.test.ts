/** On the simulator: VMs that are down cause one alert within ten minutes, and no command denies that. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { acknowledge } from '#cli/operate/acknowledge.ts';
import { maintenance } from '#cli/operate/overrides/maintenance.ts';
import { pause } from '#cli/operate/overrides/pause.ts';
import { restartVms } from '#cli/operate/restart-vms/command.ts';
import { status } from '#cli/operate/status/command.ts';
import { afterReboot, startCloud } from './operated-cloud.ts';

const tenMinutes = 600;

/** n01 crashes, and no other host has room. Masakari takes over ten minutes to give up. */
async function withoutRoom(otherSettings = {}) {
	const story = await startCloud({ otherSettings });
	const { nova, engine, time } = story.cloud;
	nova.fullHosts = new Set(['n02', 'n03', 'n04']);
	Object.assign(engine, { waitSeconds: 120, moveTimeoutSeconds: 360 });
	story.cloud.machine('n01').fail('hung', time.seconds);
	return story;
}

test('a host that does not come back from a clean shutdown alerts once, within ten minutes', async () => {
	const { cloud, wait, pages } = await startCloud();
	await wait(20);
	cloud.machine('n01').shutDown('off');
	await wait(tenMinutes);
	assert.match(pages()[0]?.text ?? '', /you accept a power-off, run: hostmonitor recover n01/);
	await wait(1500);
	assert.equal(pages().length, 1);
});

test('an evacuation that finds no room alerts once, before Masakari has given up', async () => {
	const { cloud, run, wait, pages } = await withoutRoom();
	await wait(tenMinutes);
	assert.notEqual(cloud.masakari.rows[0]?.status, 'failed');
	assert.match(pages()[0]?.text ?? '', /No valid host.* run: hostmonitor restart-vms n01/);
	await wait(1200);
	assert.match((await run(status)).text, /recovery-failed/);
	assert.equal(pages().length, 1);
});

test('with evacuate_vms, that alert says that hostmonitor will try, and one more follows if it cannot', async () => {
	const { cloud, wait, pages } = await withoutRoom({ evacuate_vms: 'auto', vm_disks: 'shared' });
	await wait(tenMinutes);
	assert.match(pages()[0]?.text ?? '', /hostmonitor evacuates those that Masakari does not/);
	cloud.nova.allowsVmActions = false;
	await wait(1800);
	assert.match(pages()[1]?.text ?? '', /cannot bring all its VMs back without you/);
	assert.equal(pages().length, 2);
});

for (const [what, command, args] of [
	['a pause', pause, '--reason work'],
	['a maintenance', maintenance, 'n01 --reason work'],
] as const) {
	test(`${what} holds the alert after a shutdown back`, async () => {
		const { cloud, run, wait, pages } = await startCloud();
		await wait(20);
		await run(command, args);
		cloud.machine('n01').shutDown('off');
		await wait(2 * tenMinutes);
		assert.deepEqual(pages(), []);
	});
}

test('the VMs of a host that has left Consul, but sends heartbeats, are not called down', async () => {
	const { cloud, run, wait, events } = await startCloud();
	const { networks } = cloud;
	for (const network of networks.names) networks.leaveNetwork('n01', 20, network);
	// Its ports would otherwise show that it runs.
	networks.cut('n01', 25, Infinity, networks.names, 'firewall');
	await wait(2 * tenMinutes);
	assert.deepEqual(
		events.map(({ level }) => level),
		['warning'],
	);
	const { text } = await run(status);
	assert.match(text, /has left Consul, but still sends heartbeats/);
	assert.doesNotMatch(text, /may be down/);
});

const acknowledgedOutages = {
	'a failed evacuation': async () => {
		const story = await withoutRoom();
		await story.wait(1200);
		story.cloud.nova.fullHosts = new Set();
		return story;
	},
	'a reboot': async () => {
		const story = await afterReboot();
		await story.until(() => story.pages().length > 0);
		return story;
	},
};
for (const [what, begin] of Object.entries(acknowledgedOutages)) {
	test(`after ${what} is acknowledged, restart-vms still leads to running VMs`, async () => {
		const { run, wait, until, copies, events } = await begin();
		assert.ok((await run(acknowledge, 'n01 --reason night')).ok);
		await wait(2400);
		assert.match((await run(restartVms, 'n01')).text, /run: hostmonitor restart-vms n01 --vm '\*'/);
		assert.ok((await run(restartVms, 'n01 --vm * --yes')).ok);
		assert.deepEqual(copies(), [1, 1]);
		await until(() => events.at(-1)?.level === 'info');
	});
}

test('status does not pass over VMs that Nova has yet to confirm', async () => {
	const { cloud, run, wait } = await startCloud({ features: ['long-grace'], fencing: 'none' });
	cloud.machine('n01').fail('hung', 20, 80);
	await wait(95);
	assert.match((await run(status)).text, /^2 VMs may be down\. .*2 down\?.*Nova checks its VMs/s);
});

test('no alert denies that hostmonitor starts the VMs of a host that boots around their deadline', async () => {
	for (let upAt = 380; upAt <= 520; upAt += 35) {
		const story = await startCloud({ fencing: 'none', features: ['auto-start'] });
		const { cloud, wait, pages, copies } = story;
		[cloud.nova.fullHosts, cloud.engine.waitSeconds] = [new Set(cloud.hosts), 180];
		cloud.machine('n01').fail('hung', 20, upAt);
		await wait(750);
		assert.deepEqual(copies(), [1, 1]);
		for (const { text } of pages()) assert.doesNotMatch(text, /Nothing is known|does not start/);
	}
});
