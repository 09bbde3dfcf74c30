/** Where a demo plays: its hosts, its Masakari, who plays which part, and how to ask them. */

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { systemClock } from '../../../handlers/lib/io/clock.ts';
import { loadConfig } from '../../../handlers/lib/io/load-config.ts';
import type { Stored } from '../../../handlers/lib/model/world.ts';
import { consulGet, consulUntil, type NodeCheck, serfHealth, storedIn } from '../consul/api.ts';
import { type Cloud, startCloud } from '../consul/cloud.ts';
import { eventually } from '../eventually.ts';
import { type MasakariApi, startMasakariApi } from '../masakari/api.ts';
import { type Ledger, openLedger } from './ledger.ts';
import type { Teller } from './terminal.ts';

/** Where the story happens, and who plays which part. */
export interface Demo {
	readonly cloud: Cloud;
	readonly masakari: MasakariApi;
	readonly ledger: Ledger;
	readonly teller: Teller;
	/** Loses one network, and is shut down later. */
	readonly cut: string;
	/** Dies alone, and comes back. */
	readonly killed: string;
	/** Die together. */
	readonly pair: readonly string[];
	readonly confirmSeconds: number;
	close(): Promise<void>;
}

const computes = ['compute-1', 'compute-2', 'compute-3', 'compute-4'] as const;

/** What runs on the controllers. */
const dist = resolve(import.meta.dirname, '../../../dist');

/** How long anything that is sure to happen may take on a busy machine. */
export const patienceMs = 180_000;

/** Starts all there is; what it starts also ends with this process. `settings` go into hostmonitor.yaml. */
export async function setUp(teller: Teller, settings: object): Promise<Demo> {
	if (!existsSync(join(dist, 'checks/pipeline.js'))) throw new Error('no dist/: npm run build');
	const { tell } = teller;
	const masakari = await startMasakariApi({ hosts: computes });
	tell('masakari_ready', 'a Masakari API that keeps what it is told', { url: masakari.url });
	const cloud = await startCloud({ computes: computes.length, args: ['-ui'] });
	const { networks, controllers } = cloud;
	const hosts = `${controllers.length} controllers and ${computes.length} compute hosts`;
	tell(
		'clusters_ready',
		`${hosts}, each with a real Consul agent on\nthree networks: ${networks.join(', ')}`,
		{ networks, directory: cloud.dir },
	);
	const all = { masakari: { endpoint: masakari.url, auth: 'none' }, ...settings };
	await Promise.all(controllers.map((one) => cloud.install(one, { settings: all })));
	tell('plugins_installed', 'hostmonitor on the controllers: files, and one `consul reload`');
	const { confirmMs } = (await loadConfig(configFileOf(cloud))).settings;
	const [cut, killed, ...pair] = computes;
	return {
		cloud,
		masakari,
		ledger: openLedger(masakari),
		teller,
		cut,
		killed,
		pair,
		confirmSeconds: confirmMs / 1000,
		close: async () => {
			await cloud.close();
			await masakari.close();
		},
	};
}

/** The first controller's configuration, for all that is asked through its agents. */
export function configFileOf({ controllers }: Cloud): string {
	return join(controllers[0]?.dir ?? '', 'hostmonitor.yaml');
}

/** How the operator's command is called here. */
export const commandOf = (cloud: Cloud): readonly string[] => [
	process.execPath,
	join(dist, 'scripts/hostmonitor.js'),
	'--config',
	configFileOf(cloud),
];

/** Runs the operator's command as on the first controller, and gives what it prints. */
export async function hostmonitor(cloud: Cloud, ...args: readonly string[]): Promise<string> {
	const [node = '', ...command] = commandOf(cloud);
	const options = { timeout: 60_000, reject: false };
	const { failed, stdout, stderr, shortMessage } = await execa(
		node,
		[...command, ...args],
		options,
	);
	if (failed) throw new Error(stderr || shortMessage);
	return stdout;
}

/** Where the first controller's agent of a network answers: the demo leaves that host alone. */
export function agentOf({ controllers }: Cloud, network: string): string {
	const [first] = controllers;
	if (first === undefined) throw new Error('a cloud without controllers');
	return first.agent(network).http;
}

/** The uptime at a wall time (ms) that somebody recorded on this machine. */
export function uptimeAt(wallMs: number): number {
	return systemClock.uptime() - (systemClock.now() - wallMs) / 1000;
}

/** What the probe finds in the hub's KV, as soon as it finds anything: a blocking query, no sleep. */
export async function untilStored<Found>(
	cloud: Cloud,
	what: string,
	probe: (stored: Stored) => Found | undefined,
): Promise<Found> {
	const found: Found[] = [];
	const look = (body: unknown) => {
		const one = probe(storedIn(body));
		if (one !== undefined) found.push(one);
		return one !== undefined;
	};
	const path = '/v1/kv/hostmonitor/?recurse&consistent';
	await consulUntil(agentOf(cloud, cloud.hub), path, look, { timeoutMs: patienceMs, what });
	const [first] = found;
	if (first === undefined) throw new Error(`${what}: nothing was found`);
	return first;
}

/** Resolves when the cluster of a network says so of a host's serfHealth. */
export async function untilSerf(
	cloud: Cloud,
	network: string,
	host: string,
	status: 'passing' | 'critical',
): Promise<void> {
	const what = `${host} ${status} on ${network}`;
	const done = (byNode: ReadonlyMap<string, string>) => byNode.get(host) === status;
	await serfHealth(agentOf(cloud, network), done, { timeoutMs: patienceMs, what });
}

/** The check that says what a controller sees; the service has others. */
const pipelineCheck = 'hostmonitor-pipeline';

/** What the check of a controller says now, from its own agent: the catalog may be minutes behind. */
export async function checkOf(cloud: Cloud, controller: string): Promise<NodeCheck> {
	const { http } = cloud.host(controller).agent(cloud.hub);
	const checks = (await consulGet(http, '/v1/agent/checks')) as Record<string, NodeCheck>;
	const check = checks[pipelineCheck];
	if (check === undefined) throw new Error(`${controller} has no check`);
	return check;
}

/** The first finding of any controller's check that this `linePattern` finds, once there is one. */
export function untilCheckSays(
	cloud: Cloud,
	pattern: RegExp,
): Promise<{ readonly controller: string; readonly line: string }> {
	const ask = async ({ name }: { readonly name: string }) => {
		const { Output } = await checkOf(cloud, name);
		const [, line] = pattern.exec(Output) ?? [];
		if (line === undefined) throw new Error(`${name}: ${Output}`);
		return { controller: name, line };
	};
	return eventually(() => Promise.any(cloud.controllers.map(ask)), {
		timeoutMs: patienceMs,
		what: `a check that says ${pattern}`,
	});
}

/** Resolves when every controller sees all hosts up, and its check is passing. */
export async function untilReady({ cloud, teller }: Pick<Demo, 'cloud' | 'teller'>): Promise<void> {
	const { networks, controllers, computes, hub } = cloud;
	await untilStored(cloud, 'all hosts up in every view', ({ views, snapshots }) => {
		const isUp = networks.every((network) =>
			computes.every(({ name }) => snapshots[network]?.value.up[name] !== undefined),
		);
		const isSeen = controllers.every(({ name }) => {
			const view = views[name]?.value;
			return view && networks.every((network) => view.networks[network] === null);
		});
		return (isUp && isSeen) || undefined;
	});
	const passing = (body: unknown) => {
		const checks = (body as NodeCheck[]).filter(({ CheckID }) => CheckID === pipelineCheck);
		return checks.filter(({ Status }) => Status === 'passing').length === controllers.length;
	};
	const path = '/v1/health/checks/hostmonitor?consistent';
	const patience = { timeoutMs: patienceMs, what: 'a passing check on every controller' };
	await consulUntil(agentOf(cloud, hub), path, passing, patience);
	teller.tell('ready', 'every controller sees every host up, and its check is passing');
}
