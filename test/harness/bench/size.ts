/** What a quiet run of checks/pipeline takes, and `hostmonitor status`, in a small cloud and in a large one. */

import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import type { Agent } from '../consul/agent.ts';
import { consulGet } from '../consul/api.ts';
import { startCloud } from '../consul/cloud.ts';
import { startMasakariApi } from '../masakari/api.ts';
import { childrenSeconds, ownSeconds } from '../processes.ts';

const pipeline = resolve(import.meta.dirname, '../../../dist/checks/pipeline.js');
const command = resolve(import.meta.dirname, '../../../dist/scripts/hostmonitor.js');
/** Consul takes this many operations in one transaction. */
const mostOperations = 64;
/** How often a run is repeated that was not quiet, since a busy Consul answers too late. */
const tries = 3;
/** A run that stays begins one cycle every 10 s while nothing changes. By the first of these times it has looked. */
const [staysSeconds, lookedMs, cyclesMs] = [50, 15_000, 30_000];
const cycles = 3;

interface HostAt {
	readonly Node: string;
	readonly Address: string;
}

/** Enters hosts in the catalog, as their agents would. */
async function register({ http }: Agent, hosts: readonly HostAt[]): Promise<void> {
	const serfHealth = { CheckID: 'serfHealth', Name: 'Serf Health Status', Status: 'passing' };
	const operations = hosts.flatMap((host) => [
		{ Node: { Verb: 'set', Node: host } },
		{ Check: { Verb: 'set', Check: { ...serfHealth, Node: host.Node } } },
	]);
	for (let i = 0; i < operations.length; i += mostOperations) {
		const body = JSON.stringify(operations.slice(i, i + mostOperations));
		const { ok, status } = await fetch(`${http}/v1/txn`, { method: 'PUT', body });
		if (!ok) throw new Error(`/v1/txn: ${status}`);
	}
}

/** The agent's API, but all these hosts are in its gossip, too: each is like the one that runs. */
async function startProxy({ http }: Agent, one: string, hosts: readonly HostAt[]): Promise<string> {
	const members = (await consulGet(http, '/v1/agent/members')) as readonly { Name: string }[];
	const running = members.find(({ Name }) => Name === one);
	const others = hosts.map(({ Node, Address }) => ({ ...running, Name: Node, Addr: Address }));
	const gossip = JSON.stringify([...members, ...others]);
	const proxy = createServer((incoming, outgoing) => {
		const { method, url, headers } = incoming;
		if (url === '/v1/agent/members') {
			outgoing.writeHead(200, { 'Content-Type': 'application/json' }).end(gossip);
			return;
		}
		const onward = request(`${http}${url}`, { method, headers }, (answer) => {
			answer.pipe(outgoing.writeHead(answer.statusCode ?? 502, answer.headers));
		});
		onward.on('error', () => outgoing.destroy());
		// Whoever waits for a change may have enough of it.
		outgoing.on('close', () => onward.destroy());
		incoming.pipe(onward);
	});
	await once(proxy.unref().listen(0, '127.0.0.1'), 'listening');
	return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

/** A cloud whose catalog and KV are real. One of its hosts runs, and the others are only entered. */
export async function openSized(count: number, node: string) {
	const one = 'host-0';
	const hosts = Array.from({ length: count - 1 }, (_, i) => {
		return { Node: `host-${i + 1}`, Address: `10.1.${i >> 8}.${i & 255}` };
	});
	const cloud = await startCloud({ controllers: 1, computes: [one] });
	const [controller] = cloud.controllers;
	if (!controller) throw new Error('a cloud without controllers');
	const { agents } = controller;
	const proxies = agents.map(async (agent) => {
		return [agent.network, { http_addr: await startProxy(agent, one, hosts) }] as const;
	});
	const networks = Object.fromEntries(await Promise.all(proxies));
	const api = await startMasakariApi({ hosts: [one, ...hosts.map(({ Node }) => Node)] });
	const masakari = { endpoint: api.url, auth: 'none' };
	const config = controller.configure({ networks, masakari });
	const env = { CACHE_DIRECTORY: cloud.dir };
	const run = (...args: string[]) =>
		execa(node, [pipeline, '--config', config, ...args], { env, reject: false });
	/** The hub's agent says that this is what the check told it: whoever has nothing new to tell stays. */
	const told = async (text: string) => {
		const id = 'hostmonitor-pipeline';
		const put = async (path: string, body: unknown) => {
			const url = `${controller.agent(cloud.hub).http}/v1/agent/check/${path}`;
			const { ok, status } = await fetch(url, { method: 'PUT', body: JSON.stringify(body) });
			if (!ok) throw new Error(`${path}: ${status}`);
		};
		await put('register', { ID: id, Name: id, TTL: '10m' });
		await put(`update/${id}`, { Status: 'passing', Output: `${text}\n` });
	};
	const tooBusy = (said: string) =>
		new Error(`no quiet run in a cloud of ${count} hosts, this machine may be too busy: ${said}`);
	/** What a quiet run says, and the seconds of processor time that it takes. */
	const runQuiet = async () => {
		let said = '';
		for (let i = 0; i < tries; i++) {
			const before = childrenSeconds(process.pid);
			({ stdout: said } = await run());
			const seconds = childrenSeconds(process.pid) - before;
			if (Number.parseInt(said, 10) === count) return { said, seconds };
			// At first, and once a minute, when Consul's leader removes whoever is not in its own gossip.
			await Promise.all(agents.map((agent) => register(agent, hosts)));
			await run(); // writes the snapshots
		}
		throw tooBusy(said);
	};
	return {
		close: () => Promise.all([cloud.close(), api.close()]),
		/** Seconds of processor time that one look takes while nothing happens. */
		measureLook: async (): Promise<number> => (await runQuiet()).seconds,
		/** The same for `hostmonitor status`. */
		measureStatus: async (): Promise<number> => {
			let said = '';
			for (let i = 0; i < tries; i++) {
				await runQuiet();
				const before = childrenSeconds(process.pid);
				({ stdout: said } = await execa(node, [command, 'status', '--config', config], { env }));
				if (said.startsWith(`${count} of ${count} `)) return childrenSeconds(process.pid) - before;
			}
			throw tooBusy(said);
		},
		/** The same for one cycle of a run that has looked, and stays. */
		measureCycle: async (): Promise<number> => {
			for (let i = 0; i < tries; i++) {
				const { said } = await runQuiet();
				await told(said);
				const staying = run('--for', `${staysSeconds}s`);
				await sleep(lookedMs);
				const before = ownSeconds(staying.pid);
				await sleep(cyclesMs);
				const seconds = (ownSeconds(staying.pid) - before) / cycles;
				if ((await staying).stdout === said) return seconds;
			}
			throw tooBusy('it did not stay');
		},
	};
}
