/**
 * Benchmarks the CPU time of checks/pipeline and `hostmonitor status` in a healthy cloud of any
 * size.
 */

import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import type { Agent } from '#test/support/consul/agent.ts';
import { consulGet } from '#test/support/consul/api.ts';
import { startCloud } from '#test/support/consul/cloud.ts';
import { childrenCpuSeconds, ownCpuSeconds } from '#test/support/processes.ts';
import { startMasakariApi } from '#test/support/stand-in/masakari/api.ts';

const pipelineScript = fromRoot('dist/checks/pipeline.js');
const hostmonitorScript = fromRoot('dist/scripts/hostmonitor.js');
/** Consul's limit of operations in one transaction. */
const maxTransactionOperations = 64;
/** How often a disturbed run is tried. A busy Consul may answer too late. */
const maxAttempts = 3;
/**
 * With `--for`, the check keeps running and starts a cycle every 10 s while nothing changes. Its
 * first, full observation is over after `warmUpMs`.
 */
const [runSeconds, warmUpMs, measuredMs] = [50, 15_000, 30_000];
const measuredCycles = 3;

interface CatalogNode {
	readonly Node: string;
	readonly Address: string;
}

/** Registers hosts in the catalog, as their agents would. */
async function registerHosts({ http }: Agent, hosts: readonly CatalogNode[]): Promise<void> {
	const serfHealth = { CheckID: 'serfHealth', Name: 'Serf Health Status', Status: 'passing' };
	const operations = hosts.flatMap((host) => [
		{ Node: { Verb: 'set', Node: host } },
		{ Check: { Verb: 'set', Check: { ...serfHealth, Node: host.Node } } },
	]);
	for (let i = 0; i < operations.length; i += maxTransactionOperations) {
		const body = JSON.stringify(operations.slice(i, i + maxTransactionOperations));
		const { ok, status } = await fetch(`${http}/v1/txn`, { method: 'PUT', body });
		if (!ok) throw new Error(`/v1/txn: ${status}`);
	}
}

/**
 * Starts a proxy for the agent's API that adds `hosts` to its gossip members, each as a copy of
 * `realHost`. Returns the proxy's URL.
 */
async function startMembersProxy(
	{ http }: Agent,
	realHost: string,
	hosts: readonly CatalogNode[],
): Promise<string> {
	const members = (await consulGet(http, '/v1/agent/members')) as readonly { Name: string }[];
	const realMember = members.find(({ Name }) => Name === realHost);
	const others = hosts.map(({ Node, Address }) => ({ ...realMember, Name: Node, Addr: Address }));
	const membersJson = JSON.stringify([...members, ...others]);
	const proxy = createServer((incoming, outgoing) => {
		const { method, url, headers } = incoming;
		if (url === '/v1/agent/members') {
			outgoing.writeHead(200, { 'Content-Type': 'application/json' }).end(membersJson);
			return;
		}
		const upstream = request(`${http}${url}`, { method, headers }, (answer) => {
			answer.pipe(outgoing.writeHead(answer.statusCode ?? 502, answer.headers));
		});
		upstream.on('error', () => outgoing.destroy());
		// The client may abort a blocking query.
		outgoing.on('close', () => upstream.destroy());
		incoming.pipe(upstream);
	});
	await once(proxy.unref().listen(0, '127.0.0.1'), 'listening');
	return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

/**
 * Starts a cloud with a real catalog and KV. Only one host runs agents: the others are just
 * registered.
 */
export async function startSizedCloud(hostCount: number, node: string) {
	const realHost = 'host-0';
	const hosts = Array.from({ length: hostCount - 1 }, (_, i) => {
		return { Node: `host-${i + 1}`, Address: `10.1.${i >> 8}.${i & 255}` };
	});
	const cloud = await startCloud({ controllers: 1, computes: [realHost] });
	const [controller] = cloud.controllers;
	if (!controller) throw new Error('a cloud without controllers');
	const { agents } = controller;
	const proxies = agents.map(async (agent) => {
		return [agent.network, { http_addr: await startMembersProxy(agent, realHost, hosts) }] as const;
	});
	const networks = Object.fromEntries(await Promise.all(proxies));
	const api = await startMasakariApi({ hosts: [realHost, ...hosts.map(({ Node }) => Node)] });
	const masakari = { endpoint: api.url, auth: 'none' };
	const config = controller.writeConfig({ networks, masakari });
	const env = { CACHE_DIRECTORY: cloud.dir };
	const runPipelineCheck = (...args: string[]) =>
		execa(node, [pipelineScript, '--config', config, ...args], { env, reject: false });
	/**
	 * Sets the check's last output on the hub's agent. The check keeps running only while its output
	 * is unchanged.
	 */
	const setLastOutput = async (text: string) => {
		const id = 'hostmonitor-pipeline';
		const put = async (path: string, body: unknown) => {
			const url = `${controller.agent(cloud.hub).http}/v1/agent/check/${path}`;
			const { ok, status } = await fetch(url, { method: 'PUT', body: JSON.stringify(body) });
			if (!ok) throw new Error(`${path}: ${status}`);
		};
		await put('register', { ID: id, Name: id, TTL: '10m' });
		await put(`update/${id}`, { Status: 'passing', Output: `${text}\n` });
	};
	const tooBusyError = (output: string) =>
		new Error(
			`no quiet run in a cloud of ${hostCount} hosts, this machine may be too busy: ${output}`,
		);
	/** Returns the output and the CPU seconds of a run that found all hosts up. */
	const runUndisturbed = async () => {
		let output = '';
		for (let i = 0; i < maxAttempts; i++) {
			const before = childrenCpuSeconds(process.pid);
			({ stdout: output } = await runPipelineCheck());
			const seconds = childrenCpuSeconds(process.pid) - before;
			if (Number.parseInt(output, 10) === hostCount) return { output, seconds };
			// Needed at first, and once a minute, when Consul's leader removes the nodes that are not in
			// its own gossip.
			await Promise.all(agents.map((agent) => registerHosts(agent, hosts)));
			await runPipelineCheck(); // This run writes the snapshots.
		}
		throw tooBusyError(output);
	};
	return {
		close: () => Promise.all([cloud.close(), api.close()]),
		/** Returns the CPU seconds of one run with a full observation, while nothing changes. */
		measureObservation: async (): Promise<number> => (await runUndisturbed()).seconds,
		/** Returns the CPU seconds of `hostmonitor status`. */
		measureStatus: async (): Promise<number> => {
			let output = '';
			for (let i = 0; i < maxAttempts; i++) {
				await runUndisturbed();
				const before = childrenCpuSeconds(process.pid);
				({ stdout: output } = await execa(node, [hostmonitorScript, 'status', '--config', config], {
					env,
				}));
				if (output.startsWith(`${hostCount} of ${hostCount} `))
					return childrenCpuSeconds(process.pid) - before;
			}
			throw tooBusyError(output);
		},
		/** Returns the CPU seconds of one later cycle of a check that keeps running. */
		measureCycle: async (): Promise<number> => {
			for (let i = 0; i < maxAttempts; i++) {
				const { output } = await runUndisturbed();
				await setLastOutput(output);
				const longRun = runPipelineCheck('--for', `${runSeconds}s`);
				await sleep(warmUpMs);
				const before = ownCpuSeconds(longRun.pid);
				await sleep(measuredMs);
				const seconds = (ownCpuSeconds(longRun.pid) - before) / measuredCycles;
				if ((await longRun).stdout === output) return seconds;
			}
			throw tooBusyError('it did not stay');
		},
	};
}
