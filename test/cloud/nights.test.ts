/**
 * The five nights of `npm run night`, each repaired by what the pager, the runbook and the commands themselves tell to
 * type, while Debian's Prometheus watches: which alerts fire, when they end, and what the dashboard shows.
 */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { after, before, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { execa } from 'execa';
import { linePattern } from '../../handlers/lib/messages/findings.ts';
import { forgetThePast } from '../fixtures/clusters/installed-cloud.ts';
import { type Found, type Prometheus, startPrometheus } from '../fixtures/clusters/prometheus.ts';
import { wellText } from '../fixtures/findings.ts';
import { eventually } from '../harness/eventually.ts';
import { nights, pagerText } from '../harness/night/nights.ts';
import { openShell, type Shell } from '../harness/night/shell.ts';
import { filesOf, isAlive, openStage, type Stage } from '../harness/night/testbed.ts';

const root = resolve(import.meta.dirname, '../..');
const runbook = readFileSync(join(root, 'checks/README.md'), 'utf8').replaceAll(/\n */g, ' ');
const patience = { timeoutMs: 120_000, everyMs: 500 };

const controllerNames = ['controller-1', 'controller-2', 'controller-3'];

let stage: Stage;
let shell: Shell;
let prometheus: Prometheus;

before(async () => {
	stage = await openStage();
	shell = await openShell(stage);
	const controllers = stage.cloud.controllers.map((one) => {
		return { name: one.name, metrics: filesOf(one).metrics };
	});
	prometheus = await startPrometheus(join(stage.cloud.dir, 'prometheus'), controllers);
});
after(async () => {
	await prometheus?.close();
	await shell?.close();
	await stage?.close();
});

/** Everything that the person on call has read. */
let read = '';

/** Whether a text tells to type this. Its words in capitals stand for others. */
function isSaid(command: string): boolean {
	const [program = ''] = command.split(' ');
	const told = read.match(new RegExp(`\\b${program} [^\`\n#[]+`, 'g')) ?? [];
	return told.some((text) => {
		const escaped = text.trim().replace(/[.*+?^${}()|[\]\\]/g, '\\$&');
		return new RegExp(`^${escaped.replace(/\b[A-Z]{2,}…?/g, '.+')}$`).test(command);
	});
}

/** Types on the first controller what nobody has to be told. */
async function know(command: string, input = ''): Promise<string> {
	const ran = await execa('bash', ['-c', command], {
		env: shell.env,
		input,
		all: true,
		reject: false,
	});
	read += `\n${ran.all}\n`;
	return ran.all;
}

/** Types what a text told, word for word; `at` is the controller on which it says so. */
async function type(command: string, { at = '', input = '' } = {}): Promise<string> {
	assert.ok(isSaid(command), `nobody tells to type: ${command}`);
	return await know(at ? `ssh ${at} ${command}` : command, input);
}

const alertsNow = async () =>
	(await prometheus.firing()).map(({ labels }) => labels['alertname']?.replace('Hostmonitor', ''));

/** Each query of the dashboard while compute-1 is dead and its recovery has failed: its labels and its number. */
const panels: Readonly<Record<string, readonly string[]>> = {
	'Hosts that would be recovered if they died now': ['2'],
	'Hosts that would not': ['1'],
	'Controllers that work': ['3'],
	Recoveries: ['0'],
	'Hosts that are not up, by network': [
		...['management', 'storage', 'tenant'].flatMap((network) =>
			['down 1', 'left 0', 'unknown 0', 'vanished 0'].map((state) => `${network} ${state}`),
		),
	],
	'Why hosts would not be recovered': ['dead 1'],
	'Open incidents': ['compute-1 failed +'],
	'What was done, a day': [
		...['accepted +', 'ambiguous 0', 'refused 0', 'unsent 0'],
		...['failed +', 'finished 0', 'ignored 0', 'failed 0', 'proven 0'],
	],
	'How long the checks take': ['masakari', 'pipeline'].flatMap((check) =>
		controllerNames.map((name) => `${check} ${name} +`),
	),
	"Clocks beside Masakari's": controllerNames.map((name) => `${name} +`),
};

interface Dashboard {
	readonly panels: readonly {
		readonly title: string;
		readonly targets?: readonly { readonly expr: string }[];
	}[];
}

/** What each panel shows now. */
async function readPanels(): Promise<unknown> {
	const file = join(root, 'consul.d/monitoring/dashboard.json');
	const dashboard: Dashboard = JSON.parse(readFileSync(file, 'utf8'));
	const shown = dashboard.panels.map(async ({ title, targets = [] }) => {
		const lines = targets.map(async ({ expr }) => {
			const found = await prometheus.query(expr);
			return found.map(({ labels, value }) => lineOf(labels, value)).sort();
		});
		return [title, (await Promise.all(lines)).flat()] as const;
	});
	return Object.fromEntries(await Promise.all(shown));
}

/** Each controller tells what it knows every 10 s: for so long they may differ. */
async function assertDashboard(): Promise<void> {
	const isShown = async () => isDeepStrictEqual(await readPanels(), panels);
	await eventually(isShown, patience).catch(async () => {
		assert.deepEqual(await readPanels(), panels);
	});
}

/** Counts as they are. Of what is measured, or grows, only whether it is there. */
function lineOf({ __name__: raw, job: _, ...labels }: Found['labels'], value: number): string {
	const names = Object.keys(labels).sort();
	const isMeasured = raw !== undefined || value > 3 || (value > 0 && 'result' in labels);
	return [...names.map((name) => labels[name]), isMeasured ? '+' : value].join(' ');
}

const repairs: Readonly<Record<string, () => Promise<void>>> = {
	'storage-switch': async () => {
		await type('hostmonitor status');
		assert.match(await type('hostmonitor explain compute-1'), /management up, .*storage down/);
		// Whoever recovers it all the same is stopped.
		const recover = 'hostmonitor recover compute-1 --reason dead';
		assert.match(await type(recover), /they would run twice\. Power it off first\n/);
		await know('ssh storage-switch reload');
	},
	'password-expired': async () => {
		const said = await type('hostmonitor status');
		assert.match(said, linePattern('masakari-unreadable', 2, 'clouds.yaml: 401'));
		await type('openstack user set --password-prompt hostmonitor', { input: 'autumn\n' });
		for (const { name } of stage.cloud.controllers) {
			await know(`ssh ${name} sed -i 's/password:.*/password:\\ autumn/' clouds.yaml`);
		}
	},
	'wrong-clock': async () => {
		assert.match(
			await type('hostmonitor status'),
			linePattern('controller-cannot-notify', 1, 'controller-3'),
		);
		assert.match(await type('chronyc tracking', { at: 'controller-3' }), /95.* seconds fast/);
		await type('chronyc makestep', { at: 'controller-3' });
	},
	'neighbour-fell': async () => {
		await type('hostmonitor status');
		assert.match(await type('hostmonitor explain compute-1'), /management down, .*storage down/);
		for (const host of ['compute-1', 'compute-2']) {
			const ask = `ipmitool -I lanplus -U admin -a -H ${host}-bmc power status`;
			assert.match(await type(ask, { input: 'admin\n' }), /off/);
		}
		await type("hostmonitor recover compute-1 compute-2 --reason 'no power'");
	},
	'recovery-refused': async () => {
		await assertDashboard();
		const explained = await type('hostmonitor explain compute-1');
		const [, uuid = ''] = /recovery: failed \((.*)\)/.exec(explained) ?? [];
		assert.match(await type(`openstack notification show ${uuid}`), /No valid host/);
		const listed = await type('openstack server list --host compute-1 --all-projects');
		assert.match(listed, /vm-1/);
		assert.match(await type('openstack server show vm-1'), /booted from volume/);
		const services = await type('openstack compute service list --long');
		assert.match(services, /compute-2 +disabled +up +Masakari detected/);
		assert.match(await type('hostmonitor return compute-2'), /compute-2 is in service/);
		assert.match(
			await type('hostmonitor return compute-3'),
			/not returned to service: .*ann: new disks/,
		);
		const evacuate = 'openstack --os-compute-api-version 2.14 server evacuate vm-1';
		assert.match(await type(evacuate), /host +compute-2/);
		await type('hostmonitor acknowledge compute-1');
	},
};

/** Every host is well, and nobody remembers the night. */
async function nextDay(): Promise<void> {
	const { cloud, openstack } = stage;
	for (const host of cloud.computes) if (!isAlive(host)) await stage.powerOn(host);
	for (const { name } of cloud.controllers) stage.setClock(name, 0);
	stage.setSwitch(true);
	for (const service of openstack.nova.services) service.disabled = null;
	openstack.masakari.setOutcome('compute-1', 'finished');
	const isWell = async () => {
		await forgetThePast({ ...cloud, masakari: openstack.masakari });
		const said = await Promise.all(cloud.controllers.map((one) => stage.check(one, 'pipeline')));
		return said.every((text) => text === wellText(3));
	};
	await eventually(isWell, { ...patience, what: 'a cloud that is well' });
}

for (const [name, night] of Object.entries(nights)) {
	test(`${name}: one alert fires, and ends when the texts were followed`, async () => {
		const fired = `Hostmonitor${night.alert}`;
		await nextDay();
		await eventually(async () => (await alertsNow()).length === 0, {
			...patience,
			what: 'no alert',
		});
		await night.stage(stage);
		// As each agent runs them within a minute.
		await stage.problems();
		// Masakari may have begun a recovery before it failed: then somebody was told of that first.
		const isAlone = async () => {
			const [first, ...others] = await prometheus.firing();
			return others.length === 0 && first?.labels['alertname'] === fired && first;
		};
		const alert = await eventually(isAlone, { ...patience, what: `${fired}, and no other alert` });
		const { summary, description = '' } = alert.annotations;
		const pager = pagerText(night.alert, 'compute-1');
		// The clocks' difference is measured in whole seconds.
		const said = `${summary}\n${description.trim()}`.replace('96 s', '95 s');
		assert.equal(pager.split('\n').slice(0, 2).join('\n'), said);

		read = `${pager}\n${runbook}`;
		await (repairs[name] ?? assert.fail(`nobody repairs ${name}`))();

		const isRepaired = async () => (await stage.problems()).length === 0;
		await eventually(isRepaired, { ...patience, what: 'a repaired cloud' });
		const isQuiet = async () => (await alertsNow()).every((one) => one === 'HostRecovered');
		await eventually(isQuiet, { ...patience, what: 'the end of the alert' });
	});
}
