/** On the simulator, with the defaults: a page says what has failed, and all outputs have the same step. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { acknowledge } from '#cli/operate/acknowledge.ts';
import { drain } from '#cli/operate/drain/command.ts';
import { explain } from '#cli/operate/explain.ts';
import { recover } from '#cli/operate/recover.ts';
import { restartVms } from '#cli/operate/restart-vms/command.ts';
import { status } from '#cli/operate/status/command.ts';
import type { Cloud } from '#cli/simulator/cloud.ts';
import { evacuate } from '#cli/simulator/evacuation.ts';
import { hostNames } from '#test/simulated/scenarios/scenario.ts';
import { startCloud } from './operated-cloud.ts';

const failedAt = 20;
const defaults = { fencing: undefined, vm_disks: undefined };

async function afterPage(fail: (cloud: Cloud) => unknown, settings = {}, hostCount = 4) {
	const story = await startCloud({ otherSettings: { ...defaults, ...settings }, hostCount });
	fail(story.cloud);
	const pagesOfHosts = () => story.pages().filter(({ kind }) => kind === 'host-waits');
	await story.until(() => pagesOfHosts().length > 0);
	return { ...story, page: pagesOfHosts()[0] ?? assert.fail() };
}

const hang = (host: string) => (cloud: Cloud) => cloud.machine(host).fail('hung', failedAt);
const cut =
	(hosts: string[], ...networks: string[]) =>
	(cloud: Cloud) => {
		for (const host of hosts) cloud.networks.cut(host, failedAt, Infinity, networks);
	};
const withoutBmcs = (fail: (cloud: Cloud) => unknown) => (cloud: Cloud) =>
	fail(Object.assign(cloud, { power: Object.assign(cloud.power, { hasEntry: () => false }) }));
const oneLine = (text: string) => text.replace(/\s+/g, ' ');
const argumentsOf = (next = '') => /run: hostmonitor \S+ (.*)/.exec(next)?.[1]?.replaceAll('"', '');

for (const [what, fail, words] of [
	['hangs', hang('n01'), /^n01 is unreachable: .* check its VMs\. .* --power-off/],
	[
		'loses its storage',
		cut(['n01'], 'storage'),
		/^n01 lost storage: .* repair the storage network\. .* --power-off/,
	],
	['hangs without a BMC', withoutBmcs(hang('n01')), /^n01 is unreachable: .* --is-off/],
] as const)
	test(`a host that ${what} pages within 90 s, with what has failed`, async () => {
		const { cloud, page } = await afterPage(fail);
		assert.ok(cloud.time.seconds - failedAt <= 90, `after ${cloud.time.seconds - failedAt} s`);
		assert.match(page.text, words);
	});

test('status, explain and acknowledge have the step of the page', async () => {
	const { page, run } = await afterPage((cloud) => {
		Object.assign(cloud.nova.vmsOn('n01')[0] ?? {}, { hasLocalDisk: true });
		hang('n01')(cloud);
	});
	const next = page.parts?.next ?? assert.fail();
	assert.match(next, /recover n01 --power-off --keep-disks --reason "TEXT"$/);
	for (const [command, args] of [
		[status, ''],
		[explain, 'n01'],
		[acknowledge, 'n01'],
	] as const) {
		const text = oneLine((await run(command, args)).text);
		assert.ok(text.includes(next), text);
	}
});

test('while the order for a rack is carried out, status advises no further command', async () => {
	const hosts = ['n01', 'n02', 'n03'];
	const story = await afterPage((cloud) => hosts.map((host) => hang(host)(cloud)), {}, 9);
	const { cloud, page, pages, run, wait } = story;
	assert.ok((await run(recover, argumentsOf(page.parts?.next))).ok);
	while (cloud.masakari.rows.length < hosts.length) {
		assert.doesNotMatch(oneLine((await run(status)).text), /hostmonitor recover|masakari-api/);
		await wait(10);
	}
	assert.deepEqual(pages().length, 1);
});

test("the drain in a group's page works, and ends that page", async () => {
	const { events, page, run, until } = await afterPage(cut(['n01', 'n02'], 'tenant'));
	const { ok, text } = await run(drain, argumentsOf(page.parts?.next));
	assert.ok(ok, text);
	await until(() => events.some(({ group }) => group?.ends === page.id));
});

test('while Nova can move no VM, the page advises no recover', async () => {
	const { page } = await afterPage((cloud) => {
		cloud.nova.isAway = true;
		hang('n01')(cloud);
	});
	assert.doesNotMatch(page.text, /hostmonitor recover/);
});

test("of a rack's two commands, only the one whose hosts have local disks has --yes", async () => {
	const { page } = await afterPage(
		(cloud) => {
			cloud.power.hasEntry = (host) => host !== 'n03';
			for (const vm of cloud.nova.vmsOn('n03')) vm.hasLocalDisk = true;
			for (const host of ['n01', 'n02', 'n03']) hang(host)(cloud);
		},
		{},
		9,
	);
	assert.match(page.text, /recover n01 n02 --power-off --reason "TEXT"(?! --yes)/);
	assert.match(page.text, /recover n03 --is-off --reason "TEXT" --yes/);
});

test("a group's recover leaves out a host that has only local disks, and says so", async () => {
	const { page } = await afterPage(
		(cloud) => {
			for (const vm of cloud.nova.vmsOn('n03')) vm.hasLocalDisk = true;
			cut(['n01', 'n02', 'n03'], 'storage')(cloud);
		},
		{},
		9,
	);
	assert.match(page.text, /leaves out n03, .* recover n01 n02 --power-off --reason "TEXT"$/);
});

test('status --all fills each command of a large group with its own hosts', async () => {
	const hosts = hostNames(120).slice(0, 52);
	const [answering, silent] = [hosts.slice(0, 50), hosts.slice(50)];
	const { run, wait } = await afterPage(
		(cloud) => {
			cloud.power.hasEntry = (host) => !silent.includes(host);
			for (const host of hosts) hang(host)(cloud);
		},
		{},
		120,
	);
	await wait(60);
	const text = oneLine((await run(status, '--all')).text);
	assert.ok(text.includes(`recover ${answering.join(' ')} --power-off`), text);
	assert.ok(text.includes(`recover ${silent.join(' ')} --is-off`), text);
});

test("a group's restart-vms has --is-off only for the hosts that an operator has seen off", async () => {
	const [answering, silent] = [
		['n01', 'n02', 'n03'],
		['n04', 'n05'],
	];
	const { cloud, pages, run, until } = await afterPage(
		(cloud) => {
			cloud.power.hasEntry = (host) => !silent.includes(host);
			cloud.engine.isAway = true;
			for (const host of [...answering, ...silent]) cloud.machine(host).fail('off', failedAt);
		},
		{},
		12,
	);
	assert.ok((await run(recover, `${answering.join(' ')} --reason paged`)).ok);
	assert.ok((await run(recover, `${silent.join(' ')} --is-off --reason paged`)).ok);
	await until(() => cloud.masakari.rows.length === 5);
	await until(() => pages().some(({ text }) => /restart-vms/.test(text)));
	const text = pages()
		.map(({ text }) => text)
		.join('\n');
	assert.match(text, /restart-vms n01 n02 n03\. .* restart-vms n04 n05 --is-off$/m);
});

test('VMs that somebody else has evacuated and that are stopped get restart-vms, and no repair of their host', async () => {
	const { cloud, own, pages, run, until } = await afterPage(withoutBmcs(hang('n01')));
	cloud.machine('n01').enter('off');
	await until(() => !cloud.nova.isUp('n01'));
	for (const vm of own) evacuate(cloud.nova, vm, 'admin');
	await until(() => own.every(({ host }) => host !== 'n01'));
	for (const vm of own) cloud.nova.stopVm(vm, 'guest');
	await until(() => pages().some(({ code }) => code === 'vms-stopped'));
	const { next } = pages().find(({ code }) => code === 'vms-stopped')?.parts ?? {};
	assert.match(next ?? '', /^make sure that n01 is off .* restart-vms n01 --is-off$/);
	assert.ok((await run(restartVms, argumentsOf(next))).ok);
	await until(() => own.every(({ state }) => state === 'active'));
});

test('a host that can no longer be drained pages again, with a power-off', async () => {
	const { cloud, page, pages, until } = await afterPage(cut(['n01'], 'tenant'));
	assert.match(page.text, /hostmonitor drain n01/);
	cloud.networks.cut('n01', cloud.time.seconds + 1, Infinity, ['management']);
	await until(() => pages().some(({ text }) => /power n01 off/.test(text)));
});

const agentOf = (name: string) => ({ http_addr: `unix:///run/consul/${name}.sock` });

for (const [bond, other] of [
	['management', 'tenant'],
	['tenant', 'management'],
] as const)
	test(`with ${other} on the bond of ${bond}, its loss leads to a power-off, and to no drain`, async () => {
		const networks = {
			[bond]: agentOf(bond),
			[other]: { same_as: bond },
			storage: agentOf('storage'),
		};
		const { page } = await afterPage(cut(['n01'], bond), { networks });
		assert.match(
			page.parts?.next ?? '',
			/power n01 off, so that they can be evacuated \(evacuating erases local disks\)\.$/,
		);
	});

test('hosts with local disks are one note in status, and no warning', async () => {
	const { cloud, run, wait } = await startCloud({ otherSettings: defaults });
	for (const vm of [...cloud.nova.vmsOn('n01'), ...cloud.nova.vmsOn('n02')]) vm.hasLocalDisk = true;
	await wait(30);
	const { ok, text } = await run(status);
	assert.ok(ok, text);
	assert.match(oneLine(text), /^2 of 4 hosts are protected\..* note: .* local disks.*: n01, n02/);
	assert.doesNotMatch(text, /WARNING/);
});
