/** Planned work is quiet, but hides nothing that its operator has not planned for. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { maintenance } from '#cli/operate/overrides/maintenance.ts';
import { pause, resume } from '#cli/operate/overrides/pause.ts';
import { returnHost } from '#cli/operate/return/command.ts';
import { status } from '#cli/operate/status/command.ts';
import { migrateLive } from '#cli/simulator/live-migration.ts';
import { afterReboot, startCloud } from './operated-cloud.ts';

type Story = Awaited<ReturnType<typeof startCloud>>;

const told = ({ events }: Story) =>
	events.map(({ level, code, kind }) => `${level} ${code ?? kind}`);

/** n02 is in maintenance, has one VM, and is the only host with room. */
async function inMaintenance() {
	const story = await startCloud();
	await story.wait(60);
	const { text } = await story.run(maintenance, 'n02 --reason dimm');
	story.cloud.nova.fullHosts = new Set(['n03', 'n04']);
	await story.wait(10);
	return { ...story, text };
}

test('a maintenance says that Nova may still send VMs, unless the host is disabled there', async () => {
	const { cloud, run, text } = await inMaintenance();
	assert.match(text, /Nova may still send VMs to n02\..*--disable n02 nova-compute/s);
	cloud.nova.editService('n02', { isEnabled: false });
	assert.doesNotMatch((await run(maintenance, 'n02 --reason dimm')).text, /Nova may/);
});

test('VMs that are evacuated to a host in maintenance cause one warning, which ends with the maintenance', async () => {
	const story = await inMaintenance();
	const { cloud, run, wait, events } = story;
	const aboutHost = () => events.filter(({ host }) => host === 'n02');
	cloud.machine('n01').enter('off');
	await wait(1800);
	assert.equal(aboutHost().length, 1);
	assert.match(
		aboutHost()[0]?.text ?? '',
		/^n02 is in maintenance, and has just got 2 evacuated VMs/,
	);
	await run(maintenance, '--clear n02');
	await wait(120);
	assert.deepEqual(
		aboutHost().map(({ level }) => level),
		['warning', 'info'],
	);
	assert.match(aboutHost()[1]?.text ?? '', /no longer in maintenance/);
});

const arrivals: Readonly<Record<string, (story: Story) => unknown>> = {
	evacuated: ({ cloud }) => cloud.machine('n01').enter('off'),
	migrated: ({ cloud, own }) => migrateLive(cloud.nova, own[0] ?? assert.fail(), 'n02', 20),
	created: ({ cloud }) => cloud.nova.addVm('n02'),
};
for (const [how, arrive] of Object.entries(arrivals))
	for (const end of ['loses its power', 'is shut down'])
		test(`a host in maintenance that ${end} pages for a VM that was ${how} later, and is left alone`, async () => {
			const story = await inMaintenance();
			const { cloud, wait, pages } = story;
			arrive(story);
			await wait(400);
			if (end === 'is shut down') cloud.machine('n02').shutDown('off');
			else cloud.machine('n02').enter('off');
			await wait(600);
			assert.deepEqual(
				pages().map(({ host, code }) => `${host} ${code}`),
				['n02 vms-down'],
			);
			assert.match(pages()[0]?.text ?? '', /after its maintenance began/);
			assert.ok(cloud.masakari.rows.every(({ host }) => host !== 'n02'));
		});

const furtherOrders: Readonly<Record<string, (story: Story) => unknown>> = {
	'the maintenance is renewed': ({ run }) => run(maintenance, 'n02 --reason longer --for 9h'),
	"Nova's clock is behind": ({ cloud }) => Object.assign(cloud.nova, { clockErrorSeconds: -300 }),
};
for (const [what, happen] of Object.entries(furtherOrders))
	test(`a VM that came later pages also if ${what}`, async () => {
		const story = await inMaintenance();
		await happen(story);
		story.cloud.nova.addVm('n02');
		await happen(story);
		await story.wait(200);
		story.cloud.machine('n02').enter('off');
		await story.wait(600);
		assert.deepEqual(told(story), ['critical vms-down']);
	});

test('a host in maintenance with only its own VMs pages nobody, and is one line of status', async () => {
	const { cloud, run, wait, pages } = await inMaintenance();
	cloud.machine('n02').shutDown('off');
	await wait(1200);
	assert.deepEqual(pages(), []);
	const { text } = await run(status);
	assert.match(text, /n02 .*in maintenance.*dimm.*\[held-by-maintenance\]/s);
	assert.doesNotMatch(text, /Another obstacle|Next:/);
});

for (const minutes of [2, 30])
	test(`a page that is answered with a maintenance and a reboot of ${minutes} min is not repeated`, async () => {
		const story = await afterReboot();
		const { cloud, run, wait, until, pages } = story;
		await until(() => pages().length > 0);
		await wait(500);
		await run(maintenance, 'n01 --reason bios');
		cloud.machine('n01').stopFor('hung', 60 * minutes);
		await wait(60 * minutes + 600);
		await run(maintenance, '--clear n01');
		await wait(600);
		assert.deepEqual(told(story), ['critical vms-stopped']);
	});

test('a page that is answered with a pause is neither followed by a warning nor repeated', async () => {
	const story = await startCloud({ fencing: 'none' });
	const { cloud, run, wait, until, pages } = story;
	for (const host of ['n01', 'n02']) cloud.machine(host).fail('hung', 20);
	await until(() => pages().length > 0);
	await run(pause, '--reason looking');
	await wait(1200);
	await run(resume);
	await wait(600);
	assert.deepEqual(told(story), ['critical held-by-together']);
});

test('maintenance --clear does not ask about a host that is due without it', async () => {
	const { cloud, run, until } = await startCloud();
	await run(maintenance, 'n02 --reason dimm');
	for (const one of cloud.controllers) one.reachesMasakari = one.name === 'c1';
	cloud.machine('n01').fail('hung', 20);
	await until(() => cloud.machine('n01').state === 'off');
	for (const one of cloud.controllers) one.reachesMasakari = false;
	assert.deepEqual(await run(maintenance, '--clear n02'), {
		ok: true,
		text: 'No longer in maintenance: n02.',
	});
});

const lossesOfHub: readonly (readonly [string, readonly string[], (story: Story) => unknown])[] = [
	['in a pause', ['warning'], ({ run }) => run(pause, '--reason switch')],
	[
		'just after a pause',
		['critical'],
		async ({ run, wait }) => {
			await run(pause, '--reason switch');
			await wait(60);
			await run(resume);
		},
	],
	[
		'beyond the end of a pause',
		['warning', 'critical'],
		({ run }) => run(pause, '--reason switch --for 5m'),
	],
	[
		'in a pause that has stopped a recovery',
		['critical'],
		async ({ cloud, run, until }) => {
			cloud.machine('n01').fail('hung', 20);
			await until(() => cloud.machine('n01').state === 'off');
			await run(pause, '--reason switch');
		},
	],
];
for (const [when, levels, prepare] of lossesOfHub)
	test(`a quorum that is lost ${when} is told as ${levels.join(', and then ')}`, async () => {
		const story = await startCloud();
		await story.wait(60);
		await prepare(story);
		for (const name of ['c2', 'c3']) story.cloud.machine(name).enter('off');
		await story.wait(900);
		const ofHub = story.events.filter(({ code }) => code === 'hub-unreadable');
		assert.deepEqual(
			ofHub.map(({ level }) => level),
			levels,
		);
	});

const setLink = ({ cloud }: Story, hosts: readonly string[], network: string, isUp: boolean) => {
	for (const host of hosts)
		if (isUp) cloud.networks.reconnect(host, [network]);
		else cloud.networks.cut(host, cloud.time.seconds, Infinity, [network]);
};

for (const hosts of [['n01'], ['n01', 'n02', 'n03']])
	test(`a tenant link of ${hosts} that drops out three times causes one alert and one all-clear`, async () => {
		const story = await startCloud({ hostCount: 9 });
		for (const _ of [1, 2, 3]) {
			setLink(story, hosts, 'tenant', false);
			await story.wait(260);
			setLink(story, hosts, 'tenant', true);
			await story.wait(120);
		}
		assert.equal(story.events.length, 1);
		await story.wait(240);
		assert.deepEqual(
			story.events.map(({ kind }) => kind),
			['host-waits', 'host-back'],
		);
	});

test('a repaired host that lacks its tenant network is told as such, and not returned until it has it', async () => {
	const story = await startCloud();
	const { cloud, run, wait, until, events } = story;
	cloud.machine('n01').fail('hung', 20);
	await until(() => events.length > 0);
	setLink(story, ['n01'], 'tenant', false);
	cloud.machine('n01').enter('booting');
	await wait(400);
	const { ok, text } = await run(returnHost, 'n01');
	assert.deepEqual([ok, cloud.nova.isSchedulable('n01'), events.length], [false, false, 2]);
	assert.match(
		events[1]?.text ?? '',
		/^n01 has booted, but is not up on the tenant network[^:]*: repair its networks\.$/,
	);
	assert.match(text, /not up on the tenant network/);
	setLink(story, ['n01'], 'tenant', true);
	await until(() => events.length > 2);
	assert.match(events[2]?.text ?? '', /run: hostmonitor return n01/);
});

const lossesOfQuorum: Readonly<Record<string, (story: Story, at: number) => unknown>> = {
	'Consul has no quorum': ({ cloud }, at) => {
		for (const name of ['c2', 'c3']) cloud.networks.cut(name, at, at + 660, ['management']);
	},
	'all controllers are off': ({ cloud }, at) => {
		for (const name of ['c1', 'c2', 'c3']) cloud.machine(name).fail('off', at, at + 660);
	},
};

/** The quorum is lost a minute after the maintenance has begun, and n01 hangs a minute later. */
async function hangsUnobserved(
	loseQuorum: (story: Story, at: number) => unknown,
	length: string,
	waitSeconds = 0,
) {
	const story = await startCloud();
	await story.wait(60);
	await story.run(maintenance, `n01 --for ${length} --reason firmware`);
	await story.wait(waitSeconds);
	loseQuorum(story, story.cloud.time.seconds + 60);
	story.cloud.machine('n01').fail('hung', story.cloud.time.seconds + 120);
	await story.wait(1500);
	return story;
}

for (const [what, loseQuorum] of Object.entries(lossesOfQuorum))
	test(`a host that goes down in a maintenance which expires while ${what} stays held (I4)`, async () => {
		const { cloud, pages } = await hangsUnobserved(loseQuorum, '10m');
		assert.deepEqual([cloud.masakari.rows, [...cloud.power.poweredOff]], [[], []]);
		assert.ok(cloud.kv.read('in-repair/n01/'));
		assert.ok(pages().some(({ host }) => host === 'n01'));
	});

test('a maintenance whose end was observed does not hold a host that fails later without a quorum', async () => {
	const loseQuorum = lossesOfQuorum['Consul has no quorum'] ?? assert.fail();
	const { cloud } = await hangsUnobserved(loseQuorum, '2m', 240);
	assert.equal(cloud.masakari.rows.length, 1);
});
