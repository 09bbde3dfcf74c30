/**
 * `history --by-project` agrees with what has really happened in a month of a simulated cloud. The quiet days
 * between its faults take nearly all of the CPU time, so a day lasts five minutes unless `DAY_SECONDS=86400` is set.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { updateProjectNames } from '#checks/stored-projects.ts';
import type { ProjectHistory } from '#cli/operate/history/projects.ts';
import { history } from '#cli/operate/history.ts';
import { maintenance } from '#cli/operate/overrides/maintenance.ts';
import { restartVms } from '#cli/operate/restart-vms/command.ts';
import { status } from '#cli/operate/status/command.ts';
import { vms } from '#cli/operate/vms/list-command.ts';
import { timersMs } from '#core/model/timers.ts';
import { afterReboot, startCloud } from './operated-cloud.ts';

const daySeconds = Number(process.env['DAY_SECONDS'] ?? 300);
const projects = ['bank', 'shop', 'lab'];

test("each project's minutes of a month are within 5 % of the truth", async (t) => {
	const { cloud, run, wait } = await startCloud({
		hostCount: 12,
		otherSettings: { start_vms: 'auto' },
	});
	const { nova, time, networks, engine } = cloud;
	[cloud.scheduler.publishesReports, engine.waitSeconds] = [true, 180];
	for (const name of projects) nova.projectNames.set(`id-of-${name}`, name);
	const addVms = (host: string) => {
		while (nova.vmsOn(host).length < projects.length) nova.addVm(host);
		for (const [i, vm] of nova.vmsOn(host).entries()) vm.project ??= `id-of-${projects[i % 3]}`;
	};
	cloud.presentHosts.forEach(addVms);
	const startOfDay = (day: number) => time.runUntil(60 + day * daySeconds);
	await startOfDay(0);
	const since = new Date(time.wallTimeMs).toISOString();

	const truth = new Map(
		projects.map((name) => [`id-of-${name}`, { down: 0, cut_off: 0, planned: 0, lifetime: 0 }]),
	);
	const [withoutTenant, inMaintenance] = [new Set<string>(), new Set<string>()];
	const sampleSeconds = 2;
	const sample = () => {
		for (const { project = '', state, copies, host } of nova.vms) {
			const seconds = truth.get(project);
			if (!seconds || state === 'deleted') continue;
			seconds.lifetime += sampleSeconds;
			if (copies.size === 0) seconds[inMaintenance.has(host) ? 'planned' : 'down'] += sampleSeconds;
			else if (withoutTenant.has(host)) seconds.cut_off += sampleSeconds;
		}
		time.after(sampleSeconds, sample);
	};
	time.after(sampleSeconds, sample);
	const fail = (state: 'hung' | 'off', seconds: number, ...hosts: string[]) => {
		for (const host of hosts) cloud.machine(host).stopFor(state, seconds);
	};

	await startOfDay(1);
	fail('hung', Infinity, 'n01');
	await startOfDay(4);
	fail('hung', 25, 'n02');
	await startOfDay(6);
	nova.deleteVm(nova.vmsOn('n11')[0] ?? assert.fail());
	nova.addVm('n11').project = 'id-of-lab';
	await startOfDay(8);
	fail('off', 1200, 'n04', 'n05', 'n06');
	await startOfDay(16);
	networks.cut('n08', time.seconds, time.seconds + 1000, ['tenant']);
	withoutTenant.add('n08');
	await wait(1000);
	withoutTenant.clear();
	await startOfDay(20);
	await run(maintenance, 'n10 --for 1h --reason firmware');
	inMaintenance.add('n10');
	cloud.machine('n10').shutDown('off');
	await wait(600);
	cloud.machine('n10').enter('running');
	await wait(200);
	await run(restartVms, 'n10 --yes');
	await startOfDay(24);
	fail('hung', 25, 'n09');
	await startOfDay(26);
	fail('off', Infinity, 'n12');
	await startOfDay(30);

	t.diagnostic((await run(history, `--by-project --since ${since}`)).text);
	const report: ProjectHistory = JSON.parse(
		(await run(history, `--by-project --json --since ${since}`)).text,
	);
	assert.deepEqual([report.period.is_complete, report.no_percentage_because], [true, null]);
	assert.deepEqual(report.projects.map((row) => row.project_name).sort(), projects.toSorted());
	for (const row of report.projects) {
		const real = truth.get(row.project ?? '') ?? assert.fail();
		t.diagnostic(`${row.project_name}, really: ${JSON.stringify(real)}`);
		for (const kind of ['down', 'cut_off', 'planned', 'lifetime'] as const) {
			const error = Math.abs(Number(row[`${kind}_seconds`]) / real[kind] - 1);
			assert.ok(
				error <= (kind === 'lifetime' ? 0.001 : 0.05),
				`${row.project_name}, ${kind}: ${row[`${kind}_seconds`]} s, really ${real[kind]} s`,
			);
		}
	}
});

type Story = Awaited<ReturnType<typeof startCloud>>;
const cut = ({ cloud: { networks, time } }: Story, network: string, minutes: number) =>
	networks.cut('n01', time.seconds, time.seconds + minutes * 60, [network]);
const agentOf = (name: string) => ({ http_addr: `unix:///run/consul/${name}.sock` });
const withBond = {
	networks: {
		management: agentOf('management'),
		tenant: { same_as: 'management' },
		storage: agentOf('storage'),
	},
};

/** Each story lasts 30 minutes. The figures are each VM's minutes: down, cut off, and planned. */
const columns: readonly [
	string,
	(story: Story) => unknown,
	number[],
	Parameters<typeof startCloud>[0]?,
][] = [
	[
		'a shutdown is planned only until its maintenance ends',
		async ({ run, cloud }) => {
			await run(maintenance, 'n01 --for 15m --reason reboot');
			cloud.machine('n01').shutDown('off');
		},
		[15, 0, 15],
	],
	[
		'a maintenance that is renewed in time keeps a shutdown planned',
		async ({ run, cloud, wait }) => {
			await run(maintenance, 'n01 --for 15m --reason reboot');
			cloud.machine('n01').shutDown('off');
			await wait(600);
			await run(maintenance, 'n01 --reason reboot');
		},
		[0, 0, 30],
	],
	[
		'a shutdown without a maintenance is planned only until it pages',
		({ cloud }) => cloud.machine('n01').shutDown('off'),
		[30 - timersMs.vmsDown / 60_000, 0, timersMs.vmsDown / 60_000],
	],
	[
		'a maintenance that is set after the loss of a network does not end the count',
		async (story) => {
			cut(story, 'tenant', 25);
			await story.wait(300);
			await story.run(maintenance, 'n01 --reason cable');
		},
		[0, 25, 0],
	],
	[
		'the loss of a network in a maintenance is planned until that is cleared',
		async (story) => {
			await story.run(maintenance, 'n01 --reason cable');
			cut(story, 'tenant', 25);
			await story.wait(720);
			await story.run(maintenance, '--clear n01');
		},
		[0, 13, 12],
	],
	[
		'the loss of a bond that carries the tenant network cuts VMs off',
		(story) => cut(story, 'management', 15),
		[0, 15, 0],
		{ otherSettings: withBond },
	],
	[
		'the VMs of a host that is held without its storage are cut off',
		(story) => cut(story, 'storage', 10),
		[0, 10, 0],
		{ fencing: 'verify', features: ['local-disks'] },
	],
	[
		'those VMs stay cut off if Consul loses their host on all networks for a moment',
		({ cloud: { networks, time } }) => {
			networks.cut('n01', time.seconds, time.seconds + 1200, ['storage']);
			networks.cut('n01', time.seconds + 600, time.seconds + 640, ['management', 'tenant']);
		},
		[0, 20, 0],
		{ fencing: 'verify', features: ['local-disks'] },
	],
];
for (const [rule, cause, expected, variant] of columns)
	test(rule, async () => {
		const story = await startCloud(variant);
		story.cloud.scheduler.publishesReports = true;
		await story.wait(60);
		await cause(story);
		await story.cloud.time.runUntil(60 + 1800);
		const { total }: ProjectHistory = JSON.parse(
			(await story.run(history, '--by-project --json')).text,
		);
		const {
			down_seconds: down,
			uncertain_seconds: uncertain,
			cut_off_seconds,
			planned_seconds,
		} = total;
		const minutes = [down + uncertain, cut_off_seconds, planned_seconds].map((all) => all / 120);
		assert.ok(
			minutes.every((one, i) => Math.abs(one - (expected[i] ?? 0)) < 1),
			`${minutes}`,
		);
	});

async function reportAfter(cause: (story: Story) => void) {
	const story = await startCloud({ fencing: 'none' });
	story.cloud.scheduler.publishesReports = true;
	await story.wait(60);
	const since = new Date(story.cloud.time.wallTimeMs).toISOString();
	cause(story);
	await story.wait(1500);
	const { ok, text } = await story.run(history, `--by-project --json --since ${since}`);
	const { total }: ProjectHistory = JSON.parse(text);
	return { ok, total };
}

for (const [what, names, minutes] of [
	['a core switch has cut off all machines', ['c1', 'c2', 'c3', 'n01', 'n02', 'n03', 'n04'], 10],
	['one controller was cut off', ['c1'], 0],
] as const)
	test(`each VM has ${minutes} uncertain minutes if ${what} for ten`, async () => {
		const { ok, total } = await reportAfter(({ cloud: { networks, time } }) => {
			for (const name of names) networks.cut(name, time.seconds, time.seconds + 600);
		});
		const each = Math.round(total.uncertain_seconds / 60 / Number(total.vms));
		assert.deepEqual([ok, total.down_seconds, each], [true, 0, minutes]);
	});

for (const survivor of ['c1', 'c2', 'c3'])
	test(`each VM has ten uncertain minutes if only ${survivor} has run for that long`, async () => {
		const { total } = await reportAfter(({ cloud }) => {
			for (const { name } of cloud.controllers)
				if (name !== survivor) cloud.machine(name).stopFor('off', 600);
		});
		assert.equal(Math.round(total.uncertain_seconds / 60 / Number(total.vms)), 10);
	});

test('each VM has ten uncertain minutes if the agents of two controllers were stopped for that long', async () => {
	const { total } = await reportAfter(({ cloud }) => {
		const { seconds } = cloud.time;
		for (const name of ['c1', 'c2']) cloud.stopController(name, seconds, seconds + 600);
	});
	// The controller that keeps the records did not see the gap, and dates its end by the next cycle.
	const minutes = total.uncertain_seconds / 60 / Number(total.vms);
	assert.ok(minutes >= 10 && minutes < 12, `${minutes}`);
});

for (const [what, hosts, hasPercentage] of [
	['the whole site has', ['n01', 'n02', 'n03', 'n04'], false],
	['only the controllers have', [], true],
] as const)
	test(`there is ${hasPercentage ? 'a' : 'no'} percentage if ${what} lost power`, async () => {
		const { ok, total } = await reportAfter(({ cloud }) => {
			for (const name of ['c1', 'c2', 'c3', ...hosts]) cloud.machine(name).stopFor('off', 600);
		});
		assert.deepEqual([ok, total.availability_percent !== null], [hasPercentage, hasPercentage]);
	});

test('vms and the status page show the stored name of a project', async () => {
	const { cloud, own, run, wait } = await afterReboot();
	for (const vm of own) cloud.nova.update(vm, { project: 'id-of-bank' });
	cloud.nova.projectNames.set('id-of-bank', 'the-bank');
	cloud.scheduler.spawn(cloud.controller('c1'), 'masakari', updateProjectNames);
	await wait(120);
	assert.match((await run(vms)).text, / the-bank +n01 /);
	assert.match((await run(status, '--html -')).text, /"project":"the-bank"/);
});
