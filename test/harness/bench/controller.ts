/** What one controller takes at rest, and how long it takes to tell Masakari of a dead host. */

import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { valueAt } from '../../../handlers/lib/schema/validate.ts';
import { consulUntil, type NodeCheck, serfHealth } from '../consul/api.ts';
import { type Cloud, startCloud } from '../consul/cloud.ts';
import type { Teller } from '../demo/terminal.ts';
import { untilReady } from '../demo/testbed.ts';
import { type MasakariApi, startMasakariApi } from '../masakari/api.ts';
import { childrenSeconds } from '../processes.ts';

/** Short, and still longer than a handler's pause between two cycles. */
const confirmSeconds = 2;
/** The hosts lose one network only, so they wait four times as long. */
const livingSeconds = 4 * confirmSeconds;
const deaths = 5;
/** All that is repeated starts three times within this time: checks/pipeline and checks/masakari. */
const restSeconds = 180;
const startsAtRest = 6;
/** After this time the watches' last runs are over, and checks/pipeline has nothing new to say. */
const settleMs = 45_000;

/** What was measured; each number beside the least that it could be. */
interface ControllerTimes {
	/** Per cent of a core. */
	readonly rest: number;
	/** The same for Node alone, started as often. */
	readonly restOfNode: number;
	/** Seconds from Consul's catalog to Masakari, for each host; `confirm` is taken off. */
	readonly ways: readonly number[];
	/** The same for two scripts that do the least. */
	readonly minimalWays: readonly number[];
}

/** Per cent of a core that all takes which the controller's agents run. */
async function measureRest({ controllers }: Cloud): Promise<number> {
	const agents = controllers.flatMap((controller) => controller.agents);
	// A check that has not run yet is critical, and the watches see that.
	const isQuiet = (checks: unknown) =>
		(checks as NodeCheck[]).every(({ Status }) => Status === 'passing');
	const path = '/v1/health/checks/hostmonitor?consistent';
	await consulUntil(agents[0]?.http ?? '', path, isQuiet, { timeoutMs: 120_000 });
	await sleep(settleMs);
	const seconds = () => agents.reduce((sum, { pid }) => sum + childrenSeconds(pid), 0);
	const before = seconds();
	await sleep(restSeconds * 1000);
	return (100 * (seconds() - before)) / restSeconds;
}

async function measureNode(node: string): Promise<number> {
	const before = childrenSeconds(process.pid);
	const rounds = 5;
	for (let i = 0; i < rounds * startsAtRest; i++) await execa(node, ['--eval', '']);
	return (100 * (childrenSeconds(process.pid) - before)) / rounds / restSeconds;
}

/** The network that hosts lose: the matrix calls them dead by that alone. */
const lost = 'storage';

/** Two scripts that do the least, beside ours: one writes to KV who is critical, the other tells Masakari. */
async function installMinimal({ hub, controllers }: Cloud, url: string, node: string) {
	const key = 'minimal/critical';
	const script = (name: string, target: string) => {
		return { handler_type: 'script', args: [node, resolve(import.meta.dirname, name), target] };
	};
	for (const controller of controllers) {
		const kv = `${controller.agent(hub).http}/v1/kv/${key}`;
		const snapshot = script('minimal-snapshot.cjs', kv);
		const notify = script('minimal-notify.cjs', `${url}/notifications`);
		for (const [network, watch] of [
			[lost, { type: 'checks', state: 'critical', ...snapshot }],
			[hub, { type: 'key', key, ...notify }],
		] as const) {
			const agent = controller.agent(network);
			writeFileSync(`${agent.configDir}/minimal.json`, JSON.stringify({ watches: [watch] }));
			await agent.reload();
		}
	}
}

/** When Masakari is first told of this host, wall ms. */
function toldOf(host: string, masakari: MasakariApi): Promise<number> {
	return new Promise((resolve) => {
		const forget = masakari.on('call', ({ method, body, at }) => {
			if (method !== 'POST' || valueAt(body, '/notification/hostname') !== host) return;
			forget();
			resolve(at);
		});
	});
}

/** One cloud with one controller: on this machine others would take its processor. */
export async function measureController(node: string, teller: Teller): Promise<ControllerTimes> {
	const cloud = await startCloud({ controllers: 1, computes: deaths, gossip: 'fast' });
	const hosts = cloud.computes.map(({ name }) => name);
	const masakari = await startMasakariApi({ hosts });
	const told = await startMasakariApi({ hosts });
	const settings = {
		confirm: `${confirmSeconds}s`,
		storm: { at_once: 100, per_hour: 100 },
		masakari: { endpoint: masakari.url, auth: 'none' },
	};
	await Promise.all(cloud.controllers.map((one) => cloud.install(one, { node, settings })));
	await untilReady({ cloud, teller });
	teller.tell('rest', `nothing happens for ${restSeconds} s`);
	const rest = await measureRest(cloud);
	const restOfNode = await measureNode(node);
	await installMinimal(cloud, told.url, node);
	const ways: number[] = [];
	const minimalWays: number[] = [];
	const http = cloud.controllers[0]?.agent(lost).http ?? '';
	for (const host of hosts) {
		await sleep(settleMs);
		const both = Promise.all([toldOf(host, masakari), toldOf(host, told)]);
		const isCritical = (byNode: ReadonlyMap<string, string>) => byNode.get(host) === 'critical';
		const noticed = serfHealth(http, isCritical).then(Date.now);
		await cloud.host(host).agent(lost).kill();
		const since = await noticed;
		const [ours, minimal] = await both;
		ways.push((ours - since) / 1000 - livingSeconds);
		minimalWays.push((minimal - since) / 1000);
		teller.tell(
			'way',
			`${host}: ${ways.at(-1)?.toFixed(2)} s, two minimal scripts: ${minimalWays.at(-1)?.toFixed(2)} s`,
		);
	}
	await cloud.close();
	await Promise.all([masakari.close(), told.close()]);
	return { rest, restOfNode, ways, minimalWays };
}
