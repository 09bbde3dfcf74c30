/**
 * Upgrades a cloud from an earlier release and rolls it back, controller by controller, on real
 * Consul, while hosts fail and return. `UPGRADE_FROM` names the release, by default the latest.
 * It is built from this repository's history.
 */

import assert from 'node:assert/strict';
import { copyFileSync, mkdirSync, readFileSync, renameSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import { isHeldBy, lastOutageStart } from '#core/decide/host/state.ts';
import type { parseStored } from '#core/schema/kv/stored.ts';
import { ensureCachedFolder } from '#dev/build/cached.ts';
import manifest from '#package.json' with { type: 'json' };
import { openHubKv } from '#test/support/clusters/hub-kv.ts';
import {
	type CloudObserver,
	observeCloud,
	runningHubUrl,
	waitTimeoutMs,
} from '#test/support/clusters/installed-cloud.ts';
import { recordKv } from '#test/support/clusters/kv-recorder.ts';
import {
	assertNotifiedOnce,
	notifiedIncident,
	stoppedPosts,
} from '#test/support/clusters/notifications.ts';
import { consulGet, type NodeCheck } from '#test/support/consul/api.ts';
import { type Cloud, computeNames, type Host, startCloud } from '#test/support/consul/cloud.ts';
import { eventually } from '#test/support/eventually.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { type MasakariApi, startMasakariApi } from '#test/support/stand-in/masakari/api.ts';
import { filesBelow } from './release.ts';
import { upgradeSources } from './upgrade-sources.ts';

interface Release {
	readonly version: string;
	readonly root: string;
}

const requestedVersion = process.env['UPGRADE_FROM'];
const source =
	upgradeSources.findLast(
		({ version }) => requestedVersion === undefined || version === requestedVersion,
	) ?? assert.fail(`UPGRADE_FROM=${requestedVersion} is not a release that can be upgraded`);

const current: Release = { version: manifest.version, root: root };
let earlier: Release;
let cloud: Cloud & CloudObserver;
let masakari: MasakariApi;
let stopRecording: ReturnType<typeof recordKv> | undefined;
let pollTimer: NodeJS.Timeout | undefined;
/** Every line that any check has printed, except each output's first line, which is a summary. */
const checkLines = new Set<string>();

const controller = (number: number) => cloud.host(`controller-${number}`);

async function buildEarlier(): Promise<Release> {
	const root = await ensureCachedFolder(`release-${source.commit}`, async (cwd) => {
		const archive = join(cwd, 'source.tar');
		await execa('git', ['archive', '--output', archive, source.commit], { cwd: current.root });
		await execa('tar', ['-xf', archive], { cwd });
		await execa('npm', ['run', 'build'], { cwd, timeout: 600_000 });
	});
	return { version: source.version, root };
}

/** Installs the files as a package does: each is replaced atomically, and no agent is restarted. */
function unpack({ root }: Release, { dir }: Host): void {
	for (const file of filesBelow(join(root, 'dist'))) {
		const target = join(dir, relative(root, file));
		mkdirSync(dirname(target), { recursive: true });
		copyFileSync(file, `${target}.new`);
		renameSync(`${target}.new`, target);
	}
}

/** Installs a release on these controllers, and waits until their checks run it. */
async function install(release: Release, ...numbers: readonly number[]): Promise<void> {
	const hosts = numbers.map(controller);
	for (const host of hosts) unpack(release, host);
	const runsRelease = ({ dir }: Host) =>
		readFileSync(join(dir, 'hostmonitor-pipeline.prom'), 'utf8').includes(
			`version="${release.version}"`,
		);
	await eventually(() => hosts.every(runsRelease), {
		timeoutMs: waitTimeoutMs,
		what: release.version,
	});
}

/** Runs the command that is installed on a controller. */
async function runCli({ dir }: Host, ...args: readonly string[]): Promise<string> {
	const command = [
		join(dir, 'dist/scripts/hostmonitor.js'),
		'--config',
		join(dir, 'hostmonitor.yaml'),
	];
	return (await execa(process.execPath, [...command, ...args], { timeout: 60_000 })).stdout;
}

async function readChecks(): Promise<NodeCheck[]> {
	const readChecksOf = async (host: Host) =>
		(await consulGet(host.agent(cloud.hub).http, '/v1/agent/checks')) as object;
	return (await Promise.all(cloud.controllers.map(readChecksOf))).flatMap(Object.values);
}

const untilAllPass = () =>
	eventually(async () => (await readChecks()).every(({ Status }) => Status === 'passing'), {
		timeoutMs: waitTimeoutMs,
		everyMs: 500,
		what: 'checks that pass',
	});

before(async () => {
	earlier = await buildEarlier();
	masakari = await startMasakariApi({ hosts: computeNames(4) });
	const started = await startCloud({ computes: 4 });
	cloud = { ...started, ...observeCloud(started) };
	for (const host of cloud.controllers) {
		const directories = { cache_dir: host.dir, metrics_dir: host.dir };
		// These tests kill two hosts within minutes, which must not close the storm gate.
		host.writeConfig({
			...directories,
			masakari: { endpoint: masakari.url, auth: 'none' },
			storm: { at_once: 2 },
		});
		unpack(earlier, host);
		for (const agent of host.agents) {
			const paths = ['--prefix', join(host.dir, 'dist'), '--node', process.execPath];
			await runCli(host, 'render', '--network', agent.network, '--out', agent.configDir, ...paths);
			await agent.reload();
		}
	}
	await untilAllPass();
	stopRecording = recordKv(runningHubUrl(cloud));
	// Polls the agents, because the catalog gets a check's new output late. An output lasts at least
	// 10 s, so none is missed.
	pollTimer = setInterval(async () => {
		for (const { Output } of await readChecks().catch(() => [])) {
			for (const line of Output.trim().split('\n').slice(1)) checkLines.add(line);
		}
	}, 1000);
});
after(async () => {
	clearInterval(pollTimer);
	await stopRecording?.();
	await cloud?.close();
	await masakari?.close();
});

test('a host that dies in the middle of an upgrade is reported once (I2)', async () => {
	await runCli(controller(1), 'maintenance', 'compute-3', '--reason', 'new disks');
	await cloud.host('compute-3').kill();
	await install(current, 1);
	await cloud.host('compute-1').kill();
	await install(current, 2);
	assertNotifiedOnce(
		masakari,
		'compute-1',
		await cloud.until('reported', notifiedIncident('compute-1', 'finished')),
	);
});

test('while both releases run, each counts the running hosts as protected', async () => {
	// A key of a future release, placed by the rule in schema/kv/stored.ts.
	await openHubKv(runningHubUrl(cloud)).put('later/compute-2/', '{"version":1}');
	for (const host of cloud.controllers) {
		const { protection } = JSON.parse(await runCli(host, 'status', '--json'));
		assert.deepEqual([protection['compute-2'], protection['compute-4']], [null, null], host.name);
	}
});

test('a host that dies while the last controller is upgraded is reported once (I2)', async () => {
	await cloud.host('compute-2').kill();
	await install(current, 3);
	assertNotifiedOnce(
		masakari,
		'compute-2',
		await cloud.until('reported', notifiedIncident('compute-2')),
	);
});

test(`after a rollback, ${source.version} closes the incidents that this release opened`, async () => {
	await runCli(controller(1), 'pause', '--name', 'back', '--reason', 'the way back');
	await runCli(controller(1), 'maintenance', 'compute-3', '--reason', 'more disks', '--for', '1h');
	const bringBack = (name: string) => {
		masakari.clearMaintenance(name);
		return cloud.host(name).start();
	};
	await bringBack('compute-1');
	await install(earlier, 1);
	await install(earlier, 2, 3);
	await Promise.all(['compute-2', 'compute-3'].map(bringBack));
	await cloud.until('both are back', ({ history }) => {
		return (
			Object.values(history).filter(({ value }) => value.started?.state === 'accepted').length === 2
		);
	});
	// compute-3 has no incident, so the history does not show that gossip has found it again.
	await cloud.until('compute-3 is back', ({ snapshots }) =>
		cloud.networks.every((network) => snapshots[network]?.value.up['compute-3'] !== undefined),
	);
	await runCli(controller(2), 'resume', 'back');
	await runCli(controller(2), 'maintenance', '--clear', 'compute-3');
	await untilAllPass();
	const reportedHosts = stoppedPosts(masakari).map(({ notification }) => notification.hostname);
	assert.deepEqual(
		reportedHosts,
		['compute-1', 'compute-2'],
		'the host in maintenance must not be reported',
	);
});

test(`${source.version} can read every value that was stored, and all controllers had the same digest`, async () => {
	const earlierParser: { parseStored: typeof parseStored } = await import(
		join(earlier.root, source.kvParser)
	);
	const values = ((await stopRecording?.()) ?? []).map((entry) =>
		earlierParser.parseStored([entry], 0),
	);
	assert.deepEqual(
		values.flatMap(({ unreadable }) => unreadable),
		[],
	);
	const views = values.flatMap((stored) => Object.values(stored.views));
	assert.equal(new Set(views.map(({ value }) => value.digest)).size, 1);
});

/** The words of 0.4.0 and earlier, whose checks are critical between a POST and its record. */
const earlierPageDuringPost =
	/Not evacuated yet: .*is still recording that|its answer is being read/;

test('no check was critical, or mentioned anything but the dead hosts and the pause', (t) => {
	for (const line of checkLines) t.diagnostic(line);
	assert.ok(checkLines.size > 0);
	assert.doesNotMatch([...checkLines].join('\n'), findingLinePattern('held-by-outvoted'));
	assert.deepEqual(
		[...checkLines].filter(
			(line) =>
				!/^warning: .*(compute-[123]|the way back)/.test(line) && !earlierPageDuringPost.test(line),
		),
		[],
	);
});

// This comes last, because its checks are critical, and its hosts hold others for minutes afterwards.
test('hosts that have failed together stay held, with their dates, through an upgrade and a rollback (I6)', async () => {
	const rack = ['compute-2', 'compute-3', 'compute-4'];
	const datesOfHeldRack = () =>
		cloud.until('every controller holds the rack', ({ views }) => {
			const states = cloud.controllers.flatMap(({ name }) =>
				rack.map((host) => views[name]?.value.hosts.get(host)),
			);
			return states.every((state) => isHeldBy(state, 'together')) && states.map(lastOutageStart);
		});
	const postsBefore = stoppedPosts(masakari).length;
	await Promise.all(rack.map((host) => cloud.host(host).kill()));
	const dates = await datesOfHeldRack();

	await install(current, 1);
	await install(current, 2, 3);
	await cloud.until('every ledger has the rack', ({ annotations }) =>
		cloud.controllers.every(({ name }) =>
			rack.every((host) => annotations.outages[name]?.value.hosts[host]),
		),
	);
	assert.deepEqual(await datesOfHeldRack(), dates);

	await install(earlier, 1, 2, 3);
	assert.deepEqual(await datesOfHeldRack(), dates);
	assert.equal(stoppedPosts(masakari).length, postsBefore);
});
