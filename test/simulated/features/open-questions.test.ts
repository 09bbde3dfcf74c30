/** Only an answer from Nova, or an operator, ends the search for a VM or its alert. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { acknowledge } from '#cli/operate/acknowledge.ts';
import { status } from '#cli/operate/status/command.ts';
import { vms } from '#cli/operate/vms/list-command.ts';
import type { Cloud } from '#cli/simulator/cloud.ts';
import { startCloud } from './operated-cloud.ts';

const startWithDefaults = () =>
	startCloud({ otherSettings: { fencing: undefined, vm_disks: undefined } });

type Story = Awaited<ReturnType<typeof startCloud>>;

const lastEventAbout = (host: string, { events }: Story) =>
	events.findLast((event) => (event.group?.hosts ?? [event.host]).includes(host));

const isWarnedOfNova = ({ events }: Story) =>
	events.findLast(({ code }) => code === 'nova-unreadable')?.level === 'warning';

/** n01 resets itself while the hub has no leader, and is back before that has one again. */
async function bootUnseen({ cloud, wait }: Story): Promise<void> {
	await wait(120);
	cloud.networks.stalledNetworks.add('management');
	cloud.machine('n01').enter('booting');
	await wait(400);
	cloud.networks.stalledNetworks.delete('management');
}

test('a refused credential warns, and ends no alert about a host that has booted', async () => {
	const story = await startWithDefaults();
	const { cloud, wait, run } = story;
	await wait(60);
	cloud.nova.refusesCredential = true;
	cloud.machine('n01').enter('booting');
	await wait(1800);
	assert.deepEqual([lastEventAbout('n01', story)?.code, isWarnedOfNova(story)], ['vms-down', true]);
	cloud.nova.refusesCredential = false;
	await wait(180);
	assert.match((await run(vms)).text, /^2 VMs are down/);
	assert.deepEqual(
		[lastEventAbout('n01', story)?.level, isWarnedOfNova(story)],
		['critical', false],
	);
});

test('a cloud that has never let us read Nova gets its all-clear, and status says what it cannot see', async () => {
	const story = await startCloud({ fencing: 'none', features: ['long-grace'] });
	const { cloud, wait, run, events } = story;
	const record = cloud.kv.readAll().entries.find(({ Key }) => Key.includes('heartbeats/'));
	cloud.kv.deleteCas(record?.Key ?? '', record?.ModifyIndex ?? 0);
	cloud.nova.refusesCredential = true;
	cloud.machine('n01').fail('hung', 20, 80);
	await wait(1200);
	assert.deepEqual(
		events.filter(({ level }) => level !== 'info'),
		[],
	);
	assert.match((await run(status)).text, /never been able to read Nova, so it cannot see/);
});

test('a host that has booted unseen pages while its nova-compute is late, and until its VMs run', async () => {
	const story = await startWithDefaults();
	const { cloud, wait, run, pages } = story;
	cloud.nova.hostsWithLateCompute.add('n01');
	await bootUnseen(story);
	await wait(600);
	const ofHost = pages().filter(({ host }) => host === 'n01');
	assert.match(ofHost[0]?.text ?? '', /2 VMs may be down.* check that its nova-compute runs/);
	await wait(900);
	cloud.nova.hostsWithLateCompute.clear();
	await wait(300);
	assert.match((await run(vms)).text, /^2 VMs are down/);
	assert.equal(lastEventAbout('n01', story)?.level, 'critical');
});

test('an operator ends that alert for good', async () => {
	const story = await startWithDefaults();
	const { cloud, wait, until, run, pages } = story;
	cloud.nova.hostsWithLateCompute.add('n01');
	await bootUnseen(story);
	await until(() => lastEventAbout('n01', story));
	assert.ok((await run(acknowledge, 'n01')).ok);
	await wait(1500);
	assert.equal(pages().filter(({ host }) => host === 'n01').length, 1);
	assert.match((await run(vms)).text, /^Only acknowledged VMs may be down/);
});

test('a late nova-compute without VMs pages nobody, and keeps no search open', async () => {
	const story = await startWithDefaults();
	const { cloud, wait, run, own } = story;
	for (const vm of own) cloud.nova.deleteVm(vm);
	cloud.nova.hostsWithLateCompute.add('n01');
	await bootUnseen(story);
	await wait(1200);
	assert.equal(lastEventAbout('n01', story), undefined);
	assert.equal((await run(vms)).text, 'No VM is down.');
});

const obstacles: Readonly<Record<string, (cloud: Cloud, isOn: boolean) => unknown>> = {
	'refuses our credential': ({ nova }, isOn) => Object.assign(nova, { refusesCredential: isOn }),
	'lists no VMs': ({ nova }, isOn) => Object.assign(nova, { omitsVms: isOn }),
	"lacks the host's cell": ({ nova }, isOn) => nova.hostsInDownCell[isOn ? 'add' : 'delete']('n01'),
	'has no message bus': ({ nova }, isOn) => Object.assign(nova, { isBrokerAway: isOn }),
};

for (const [what, set] of Object.entries(obstacles))
	test(`the search after an outage of Consul warns and waits while Nova ${what}`, async () => {
		const story = await startWithDefaults();
		const { cloud, wait, run } = story;
		await wait(60);
		set(cloud, true);
		await bootUnseen(story);
		await wait(1500);
		assert.ok(isWarnedOfNova(story));
		set(cloud, false);
		await wait(1200);
		assert.match((await run(vms)).text, /^2 VMs are down/);
		assert.equal(lastEventAbout('n01', story)?.level, 'critical');
	});

test('that search also follows a loss of the quorum that only one controller has recorded', async () => {
	const story = await startWithDefaults();
	const { cloud, wait } = story;
	for (const name of ['c2', 'c3']) cloud.stopController(name, 120, 540);
	await wait(130);
	cloud.machine('n01').enter('booting');
	await wait(900);
	assert.equal(lastEventAbout('n01', story)?.code, 'vms-stopped');
});

test('no search follows if one controller was cut off, and the others have observed the hosts', async () => {
	const { cloud, wait, events } = await startWithDefaults();
	await wait(100);
	cloud.nova.serviceOf('n01').isStarted = false;
	cloud.networks.cut('c2', 400, 520, ['management']);
	await wait(1100);
	assert.deepEqual(
		events.filter(({ host }) => host === 'n01'),
		[],
	);
});

test('a late nova-compute pages also if all its VMs were created during the outage of Consul', async () => {
	const story = await startWithDefaults();
	story.cloud.nova.hostsWithLateCompute.add('n01');
	await bootUnseen(story);
	for (const vm of story.own) vm.arrivedAt = story.cloud.nova.clockSeconds - 395;
	await story.wait(600);
	assert.equal(lastEventAbout('n01', story)?.code, 'vms-down');
});

test('that search finds a host although one of its networks cannot be read', async () => {
	const story = await startWithDefaults();
	await story.wait(60);
	story.cloud.networks.stalledNetworks.add('storage');
	await bootUnseen(story);
	await story.wait(600);
	assert.equal(lastEventAbout('n01', story)?.code, 'vms-stopped');
});
