/**
 * `npm run capture`: adds the folder of this commit to `fixtures/released`, once it is a release. A real cloud on this
 * machine has a bad day, and what it stores and prints is kept. The configuration and the commands are those of the release
 * before; what is new since then is in `shapes.txt`, `help.txt` and `names.txt`.
 */

import {
	cpSync,
	existsSync,
	mkdtempSync,
	readdirSync,
	readFileSync,
	rmSync,
	writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { loadConfig } from '../../handlers/lib/io/load-config.ts';
import { type KvEntry, textOf } from '../../handlers/lib/schema/answers/consul-answers.ts';
import manifest from '../../package.json' with { type: 'json' };
import { helpOf } from '../../scripts/lib/cli/help.ts';
import { loadSecrets } from '../../scripts/lib/install/secrets.ts';
import { commands, generalHelp } from '../../scripts/lib/main.ts';
import { openHubKv } from '../fixtures/clusters/hub-kv.ts';
import { liveHub, observeCloud } from '../fixtures/clusters/installed-cloud.ts';
import { recordKv } from '../fixtures/clusters/kv-recorder.ts';
import { notified } from '../fixtures/clusters/notified.ts';
import { eventually } from '../harness/eventually.ts';
import { filesOf, openStage, type Stage } from '../harness/night/testbed.ts';
import { atExit } from '../harness/processes.ts';
import {
	fileShapes,
	filesBelow,
	hubPlugins,
	readDigests,
	readGiven,
	readSums,
	released,
	storedShapes,
} from './release.ts';

const root = resolve(import.meta.dirname, '../..');
const work = mkdtempSync(join(tmpdir(), 'hostmonitor-capture-'));
atExit(() => rmSync(work, { recursive: true, force: true }));
const out = join(work, 'release');

const read = (file: string) => readFileSync(resolve(root, file), 'utf8');
const keep = (file: string, ...lines: readonly string[]) =>
	writeFileSync(join(out, file), `${lines.join('\n')}\n`);
const keepJson = (file: string, value: unknown) => keep(file, JSON.stringify(value, null, '\t'));
const lineOf = (key: string, text: string) =>
	JSON.stringify({ key: `hostmonitor/${key}`, value: text && JSON.parse(text) });
const switchOn = (host: string) => writeFileSync(join(work, host), '');

async function operate({ cloud }: Stage, ...args: readonly string[]): Promise<string> {
	const { node } = filesOf(cloud.host('controller-1'));
	return (
		await execa(node, [join(root, 'dist/scripts/hostmonitor.js'), ...args], { timeout: 700_000 })
	).stdout;
}

/** A host is recovered and returns. Another one is held until it is back. The recovery of a third fails. */
async function playBadDay(stage: Stage): Promise<void> {
	const { cloud, openstack } = stage;
	const { until } = observeCloud(cloud);
	await operate(stage, 'maintenance', 'compute-3', '--for', '2h', '--reason', 'new disks');
	await Promise.all(['compute-1', 'compute-3'].map((host) => cloud.host(host).kill()));
	await until('a recovery', notified('compute-1', 'finished'));
	switchOn('compute-1');
	await Promise.all(['compute-1', 'compute-3'].map((host) => stage.powerOn(cloud.host(host))));
	await until('its end', ({ incidents }) => !incidents['compute-1']);
	await operate(stage, 'return', 'compute-1');

	openstack.masakari.setOutcome('compute-2', 'failed');
	await openstack.masakari.stopListening();
	await stage.check(cloud.host('controller-1'), 'masakari');
	await cloud.host('compute-2').kill();
	await until(
		'a hold',
		({ views }) => views['controller-1']?.value.hosts['compute-2']?.held['masakari'],
	);
	await operate(stage, 'recover', 'compute-2', '--reason', 'its power supply burned');
	await openstack.masakari.listenAgain();
	await until('a failure', notified('compute-2', 'failed'));
	await operate(stage, 'acknowledge', 'compute-2', '--reason', 'ann is on her way');
	await operate(stage, 'pause', '--name', 'switch', '--for', '2h', '--reason', 'new firmware');
}

/** Of values that differ only in their numbers and ids, the last. */
function oneOfEachShape(entries: readonly KvEntry[]): string[] {
	const lines = entries.map((entry) => lineOf(entry.Key, textOf(entry)));
	return [
		...new Map(lines.map((line) => [line.replace(/[\da-f-]{36}|[\d.]+/g, ''), line])).values(),
	].sort();
}

async function captureCloud(): Promise<void> {
	const names = ['compute-1', 'compute-2', 'compute-3'];
	names.forEach(switchOn);
	const agent = join(root, 'test/fixtures/fence/by-file');
	const hosts = names.map((host) => [host, { agent, options: { file: join(work, host) } }]);
	const file = join(work, 'fencing.yaml');
	writeFileSync(file, JSON.stringify({ hosts: Object.fromEntries(hosts) }), { mode: 0o600 });
	const stage = await openStage({ fencing: { mode: 'off', file }, storm: { at_once: 2 } });
	const endRecording = recordKv(liveHub(stage.cloud));
	try {
		await playBadDay(stage);
		const readKv = async () =>
			(await openHubKv(liveHub(stage.cloud)).all())
				.map(({ key, text }) => lineOf(key, text))
				.join('\n');
		const keepEnd = async () => {
			const kv = await readKv();
			keep('kv-end.jsonl', kv);
			keep('status.json', await operate(stage, 'status', '--json'));
			return kv === (await readKv());
		};
		await eventually(keepEnd, { timeoutMs: 120_000, what: 'a status while KV does not change' });
		keep('metrics.txt', ...filesBelow(filesOf(stage.cloud.host('controller-1')).metrics).map(read));
	} finally {
		keep('kv.jsonl', ...oneOfEachShape(await endRecording()));
		await stage.close();
	}
}

async function captureFiles(before: string): Promise<void> {
	for (const name of ['etc', 'commands.txt'])
		cpSync(join(before, name), join(out, name), { recursive: true });
	keep('etc/example.yaml', read('consul.d/hostmonitor.yaml'));
	const { settings, kvPrefix } = await loadConfig(join(out, 'etc/hostmonitor.yaml'));
	keepJson('etc/means.json', { settings, kvPrefix });
	const configurations = ['hostmonitor.yaml', 'plain.yaml', 'example.yaml'];
	keepJson('etc/digests.json', await readDigests(join(out, 'etc'), configurations));
	keep('shapes.txt', ...storedShapes(), ...fileShapes());
	await loadSecrets(join(out, 'keys'));
	keepJson('keys/gives.json', Object.values(await readGiven(join(out, 'keys'))));
	keep(
		'help.txt',
		generalHelp(),
		...Object.entries(commands).map(([name, one]) => helpOf(name, one)),
	);
}

function captureNames(): void {
	const find = (kind: string, text: string, pattern: RegExp) =>
		[...new Set(text.match(pattern))].map((name) => `${kind} ${name}`);
	keep(
		'names.txt',
		...find('npm run', Object.keys(manifest.scripts).join('\n'), /^(?!pre).+/gm),
		...find('ansible', read('scripts/ansible/roles/hostmonitor/defaults/main.yml'), /^\w+/gm),
		...find('metric', read(join(out, 'metrics.txt')), /^\w+/gm),
		...find('alert', read('consul.d/monitoring/alerts.yaml'), /(?<=alert: )\w+/g),
		...find('check', hubPlugins, /hostmonitor-\w+/g),
		...find('path', hubPlugins, /(?<=")\/[^"]+/g),
	);
}

function refuse(why: string): never {
	console.error(`capture: ${why}`);
	process.exit(1);
}

const git = execa({ cwd: root, lines: true });
const commits = (await git`git rev-list HEAD`).stdout.map((commit) => commit.slice(0, 7));
const target = join(released, commits[0] ?? '');
if (existsSync(target)) refuse(`${target} is there, and is never written again`);
if ((await git`git status --porcelain`).stdout.length > 0) refuse('commit your changes first');
const releases = readdirSync(released);
const before = commits.find((commit) => releases.includes(commit));
await captureFiles(
	join(released, before ?? refuse('the history has no release: git fetch --unshallow')),
);
console.error('capture: hosts die and return on real Consul, which takes some minutes');
await captureCloud();
captureNames();
keep('SHA256SUMS', ...readSums(out));
cpSync(out, target, { recursive: true });
console.log(target);
