/** A real cloud that runs an earlier release, built from this repository's history, and can change it. */

import { copyFileSync, mkdirSync, readFileSync, renameSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import { ensureCachedFolder } from '#dev/build/cached.ts';
import manifest from '#package.json' with { type: 'json' };
import { waitTimeoutMs } from '#test/support/clusters/installed-cloud.ts';
import { consulGet, type NodeCheck } from '#test/support/consul/api.ts';
import type { Cloud, Host } from '#test/support/consul/cloud.ts';
import { eventually } from '#test/support/eventually.ts';
import type { MasakariApi } from '#test/support/stand-in/masakari/api.ts';
import { filesBelow } from './release.ts';
import type { UpgradeSource } from './upgrade-sources.ts';

export interface Release {
	readonly version: string;
	readonly root: string;
}

export const current: Release = { version: manifest.version, root };

export async function buildRelease(source: UpgradeSource): Promise<Release> {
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
export async function install(release: Release, ...hosts: readonly Host[]): Promise<void> {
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
export async function runCli({ dir }: Host, ...args: readonly string[]): Promise<string> {
	const command = [
		join(dir, 'dist/scripts/hostmonitor.js'),
		'--config',
		join(dir, 'hostmonitor.yaml'),
	];
	return (await execa(process.execPath, [...command, ...args], { timeout: 60_000 })).stdout;
}

export async function readChecks(cloud: Cloud): Promise<NodeCheck[]> {
	const readChecksOf = async (host: Host) =>
		(await consulGet(host.agent(cloud.hub).http, '/v1/agent/checks')) as object;
	return (await Promise.all(cloud.controllers.map(readChecksOf))).flatMap(Object.values);
}

export const untilAllPass = (cloud: Cloud) =>
	eventually(async () => (await readChecks(cloud)).every(({ Status }) => Status === 'passing'), {
		timeoutMs: waitTimeoutMs,
		everyMs: 500,
		what: 'checks that pass',
	});

/** Installs a release on a bare cloud, and waits until its checks pass. */
export async function setUp(release: Release, cloud: Cloud, masakari: MasakariApi): Promise<void> {
	for (const host of cloud.controllers) {
		const directories = { cache_dir: host.dir, metrics_dir: host.dir };
		// These tests kill two hosts within minutes, which must not close the storm gate.
		host.writeConfig({
			...directories,
			masakari: { endpoint: masakari.url, auth: 'none' },
			storm: { at_once: 2 },
		});
		unpack(release, host);
		for (const agent of host.agents) {
			const paths = ['--prefix', join(host.dir, 'dist'), '--node', process.execPath];
			await runCli(host, 'render', '--network', agent.network, '--out', agent.configDir, ...paths);
			await agent.reload();
		}
	}
	await untilAllPass(cloud);
}
