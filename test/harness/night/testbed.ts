/** Where a staged night plays: real Consul clusters and controllers, and around them a cloud that can be broken. */

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { type Cloud, type Host, startCloud } from '../consul/cloud.ts';
import { eventually } from '../eventually.ts';
import { type Journal, openJournal } from './fake-journal.ts';
import { type OpenStack, startOpenStack } from './fake-openstack.ts';

/** A cloud with one rack, and what can go wrong in it. */
export interface Stage {
	readonly cloud: Cloud;
	readonly openstack: OpenStack;
	/** The hosts whose storage goes through the rack's switch. */
	readonly rack: readonly Host[];
	/** Whether the rack's storage switch forwards anything. */
	readonly isSwitchAlive: () => boolean;
	setSwitch(isAlive: boolean): void;
	/** Starts a compute host with all that runs on it. */
	powerOn(host: Host): Promise<void>;
	restartAgents(host: Host, networks: readonly string[]): Promise<void>;
	/** How far each controller's clock is ahead, seconds. */
	clockOf(controller: string): number;
	setClock(controller: string, seconds: number): void;
	/** What a controller's journal has of hostmonitor. */
	journalOf(controller: string): string;
	/** What a controller's check says, run at once as its agent runs it. */
	check(controller: Host, name: 'pipeline' | 'masakari'): Promise<string>;
	/** What is not repaired yet, a line each. */
	problems(): Promise<string[]>;
	close(): Promise<void>;
}

const dist = resolve(import.meta.dirname, '../../../dist');
const firstPassword = 'spring';

/** Whether a host has power: a dead one runs no agent. */
export const isAlive = (host: Host): boolean => host.agents.some(({ pid }) => pid !== undefined);

/** Names of the files that a controller has for itself. */
export const filesOf = ({ dir }: Host) => {
	return {
		/** Runs as `node`, with this controller's environment, clock and journal. */
		node: join(dir, 'node'),
		/** Makes any shell one of this controller. */
		environment: join(dir, 'environment'),
		config: join(dir, 'hostmonitor.yaml'),
		clouds: join(dir, 'clouds.yaml'),
		metrics: join(dir, 'metrics'),
		journal: join(dir, 'journal'),
	};
};

/** Commands that stand for the machines around hostmonitor are here. */
export const binOf = ({ dir }: Cloud): string => join(dir, 'bin');

/** The password that a controller's clouds.yaml has for hostmonitor's user. */
export const passwordOf = (controller: Host): string =>
	/password: (\S+)/.exec(readFileSync(filesOf(controller).clouds, 'utf8'))?.[1] ?? '';

/** Starts three controllers and three compute hosts on this machine, all well. `settings` go into hostmonitor.yaml. */
export async function openStage(settings: Readonly<Record<string, unknown>> = {}): Promise<Stage> {
	const cloud = await startCloud({ computes: 3, gossip: 'fast' });
	const { controllers, computes } = cloud;
	const names = computes.map(({ name }) => name);
	const openstack = await startOpenStack(names, firstPassword, (name) => isAlive(cloud.host(name)));
	const clocks = new Map<string, number>();
	const journals = new Map<string, Journal>();
	const rack = computes.slice(0, 2);
	let isSwitchAlive = true;

	const setClock = (name: string, seconds: number) => {
		clocks.set(name, seconds);
		writeNode(cloud.host(name), seconds);
	};
	const check: Stage['check'] = async (controller, name) => {
		const { node, config } = filesOf(controller);
		const argv = [join(dist, `checks/${name}.js`), '--config', config];
		return (await execa(node, argv, { reject: false, timeout: 60_000 })).stdout;
	};
	/** An agent that is stopped is a host whose packets nobody forwards. */
	const plugIn = (host: Host) => {
		const agent = host.agent('storage');
		if (!rack.includes(host) || agent.pid === undefined) return;
		if (isSwitchAlive) agent.resume();
		else agent.pause();
	};
	const stage: Stage = {
		cloud,
		openstack,
		rack,
		isSwitchAlive: () => isSwitchAlive,
		setSwitch: (next) => {
			isSwitchAlive = next;
			rack.forEach(plugIn);
		},
		powerOn: async (host) => {
			await host.start();
			plugIn(host);
			openstack.nova.welcome(host.name);
		},
		restartAgents: async (host, networks) => {
			for (const network of networks) {
				await host.agent(network).kill();
				await host.agent(network).start();
			}
			plugIn(host);
		},
		clockOf: (name) => clocks.get(name) ?? 0,
		setClock,
		journalOf: (name) => journals.get(name)?.text() ?? '',
		check,
		problems: () => problemsOf(stage),
		close: async () => {
			await cloud.close();
			for (const journal of journals.values()) journal.close();
			await openstack.close();
		},
	};
	for (const one of controllers) {
		journals.set(one.name, await openJournal(one.name, filesOf(one).journal));
		writeFiles(one, cloud, openstack.keystone);
		setClock(one.name, 0);
		const { node, metrics } = filesOf(one);
		const own = { cache_dir: join(one.dir, 'cache'), metrics_dir: metrics, confirm: '5s' };
		const all = { ...own, masakari: { cloud: 'monitor' }, ...settings };
		await cloud.install(one, { node, settings: all });
	}
	const isWell = async () => (await stage.problems()).length === 0;
	await eventually(isWell, { timeoutMs: 120_000, what: 'a cloud that is well' });
	return stage;
}

function writeFiles(controller: Host, cloud: Cloud, keystone: string): void {
	const { environment, config, clouds, metrics } = filesOf(controller);
	mkdirSync(metrics);
	const agents = controller.agents.map(({ network, http }) => [`AGENT_${network}`, http] as const);
	const variables = {
		HOSTMONITOR_CONFIG: config,
		CONSUL_HTTP_ADDR: controller.agents[0]?.http,
		...Object.fromEntries(agents),
		OS_CLIENT_CONFIG_FILE: clouds,
		NIGHT_HOST: controller.name,
		PS1: `${controller.name}$ `,
	};
	const lines = Object.entries(variables).map(([name, value]) => `export ${name}='${value}'`);
	const path = `export PATH='${binOf(cloud)}':"$PATH"`;
	writeFileSync(environment, `${[...lines, path].join('\n')}\n`);
	const text = `clouds:
  monitor:
    auth:
      auth_url: ${keystone}
      username: hostmonitor
      password: ${firstPassword}
      project_name: service
      user_domain_name: Default
      project_domain_name: Default
`;
	writeFileSync(clouds, text, { mode: 0o640 });
}

/** No clock and no journal of this machine is touched: what this controller runs has its own. */
function writeNode(controller: Host, seconds: number): void {
	const { node, environment, journal } = filesOf(controller);
	const script = `import net from "node:net";
const [now, connect] = [Date.now, net.connect];
Date.now = () => now() + ${seconds * 1000};
net.connect = (to, ...rest) =>
	connect(/journal/.test(to.path) ? { ...to, path: "${journal}" } : to, ...rest);`;
	const own = `--import "data:text/javascript;base64,${Buffer.from(script).toString('base64')}"`;
	const text = `#!/bin/sh\n. '${environment}'\nexec '${process.execPath}' ${own} "$@"\n`;
	writeFileSync(node, text, { mode: 0o755 });
}

/** A night is repaired when each VM runs exactly once, and no check is critical. */
async function problemsOf({ cloud, openstack, check }: Stage): Promise<string[]> {
	const vms = openstack.nova.servers.flatMap(({ name, hosts }) => {
		const running = hosts.filter((host) => isAlive(cloud.host(host)));
		if (running.length === 1) return [];
		return running.length === 0
			? [`${name} does not run`]
			: [`${name} runs twice, on ${running.join(' and ')}: its disk is destroyed`];
	});
	const checks = cloud.controllers.flatMap((controller) =>
		(['pipeline', 'masakari'] as const).map(async (name) => {
			const lines = (await check(controller, name)).split('\n');
			return lines
				.filter((line) => /^critical: .* \[[a-z-]+\]$| \[check-(failed|late)\]$/.test(line))
				.map((line) => `${controller.name}: ${line}`);
		}),
	);
	return [...vms, ...(await Promise.all(checks)).flat()];
}
