/** A fenced host that boots during Masakari's wait, and that hostmonitor cannot stop, is not evacuated (I12). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { drain } from '#cli/operate/drain/command.ts';
import { maintenance } from '#cli/operate/overrides/maintenance.ts';
import { pause } from '#cli/operate/overrides/pause.ts';
import { restartVms } from '#cli/operate/restart-vms/command.ts';
import { returnHost } from '#cli/operate/return/command.ts';
import { status } from '#cli/operate/status/command.ts';
import { requestOnVm } from '#cli/simulator/vm-requests.ts';
import { startCloud } from './operated-cloud.ts';

type Story = Awaited<ReturnType<typeof startCloud>>;

const defaults = { fencing: undefined, vm_disks: undefined };

/** n01 loses its power, and is switched on right after its notification. It resumes its VMs. */
async function bootsDuringWait(otherSettings: object, beforeBoot?: (story: Story) => unknown) {
	const story = await startCloud({ otherSettings });
	const { cloud, until } = story;
	const machine = cloud.machine('n01');
	[cloud.engine.waitSeconds, cloud.nova.resumesVms, machine.bootSeconds] = [180, true, 100];
	machine.fail('off', 20);
	await until(() => cloud.masakari.rows.length > 0);
	assert.ok(cloud.nova.serviceOf('n01').flags.isForcedDown);
	await beforeBoot?.(story);
	machine.enter('booting');
	await until(() => ['finished', 'failed'].includes(cloud.masakari.rows[0]?.status ?? ''));
	return story;
}

const guestsOf = ({ own }: Story) => own.map(({ copies }) => [...copies.keys()].join());

for (const [what, settings, beforeBoot] of [
	['with the defaults', defaults, undefined],
	['during a pause', {}, ({ run }: Story) => run(pause, '--reason test')],
	[
		'if its BMC has stopped answering',
		{},
		({ cloud }: Story) => Object.assign(cloud.power, { bmcReading: () => 'nothing' }),
	],
] as const)
	test(`a host that boots during Masakari's wait keeps the only guests of its VMs, ${what} (I12)`, async () => {
		const story = await bootsDuringWait(settings, beforeBoot);
		assert.deepEqual([guestsOf(story), story.cloud.nova.evacuations], [['n01', 'n01'], []]);
	});

test('the commands of its alerts start the VMs of such a host, and return it to service', async () => {
	const story = await bootsDuringWait(defaults, ({ cloud }) => {
		cloud.nova.resumesVms = false;
	});
	const { cloud, run, until, wait, pages } = story;
	await wait(120);
	assert.match(pages().at(-1)?.parts?.next ?? '', /hostmonitor restart-vms n01/);
	assert.ok((await run(restartVms, 'n01 --yes')).ok);
	assert.ok((await run(returnHost, 'n01')).ok);
	await until(() => guestsOf(story).join() === 'n01,n01' && cloud.nova.isSchedulable('n01'));
});

test('once Nova shows that no VM has moved, status no longer says that they may run twice', async () => {
	const { run, wait } = await bootsDuringWait(defaults);
	await wait(180);
	assert.match((await run(status)).text, /WARNING +n01 came back .* has moved no VM/);
});

test('status goes on saying so if the host has come back too late for that', async () => {
	const { cloud, run, until, wait } = await startCloud({ otherSettings: defaults });
	[cloud.engine.waitSeconds, cloud.nova.resumesVms] = [180, true];
	cloud.machine('n01').fail('off', 20);
	await until(() => cloud.masakari.rows.length > 0);
	Object.assign(cloud.machine('n01'), { bootSeconds: 175 }).enter('booting');
	await wait(900);
	assert.notDeepEqual(cloud.nova.evacuations, []);
	assert.match((await run(status)).text, /CRITICAL +n01 runs despite its evacuation/);
});

test('a host that is powered off again stays forced down, and is evacuated', async () => {
	const { cloud, own } = await bootsDuringWait({});
	assert.ok(cloud.nova.serviceOf('n01').flags.isForcedDown);
	assert.ok(own.every(({ host, copies }) => host !== 'n01' && copies.size === 1));
});

test('after lost evacuations, the steps of return lead to a nova-compute whose restart removes no guest', async () => {
	const { cloud, run, wait, own, copies } = await startCloud({ fencing: 'verify' });
	const { nova } = cloud;
	nova.hostsWithHangingEvacuations.add('n01');
	cloud.machine('n01').enter('off');
	await wait(1200);
	nova.hostsWithHangingEvacuations.clear();
	cloud.machine('n01').enter('booting');
	await wait(400);
	for (const vm of own) requestOnVm(nova, vm, 'resetState', 'admin');
	assert.ok((await run(restartVms, 'n01')).ok);
	await wait(1200);
	assert.match((await run(status)).text, /WARNING +n01 came back.*hostmonitor return n01/s);

	const refused = await run(returnHost, 'n01');
	assert.ok(!refused.ok);
	assert.match(
		refused.text,
		/removes their guests.*vm1.*hostmonitor drain n01.*Only once they have left/s,
	);
	assert.ok((await run(drain, 'n01 --reason records')).ok);
	nova.startCompute('n01');
	assert.ok((await run(maintenance, '--clear n01')).ok);
	assert.ok((await run(returnHost, 'n01')).ok);
	assert.deepEqual([copies(), nova.evacuations.filter((one) => one.isAbandoned)], [[1, 1], []]);
});
