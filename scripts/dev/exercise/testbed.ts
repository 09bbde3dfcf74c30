/**
 * The testbed of the on-call exercises: real Consul clusters and controllers, with a fake
 * OpenStack, switch, clocks and journals that an exercise can break.
 */

import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { untilSerfHealth } from '#test/support/consul/api.ts';
import { type Cloud, type Host, startCloud } from '#test/support/consul/cloud.ts';
import { eventually } from '#test/support/eventually.ts';
import { monitorUser, type StandIn, startStandIn } from '#test/support/stand-in/openstack.ts';
import { type Journal, openJournal } from './fake-journal.ts';

/** A cloud with one rack, and the controls that break and repair it. */
export interface Testbed {
	readonly cloud: Cloud;
	readonly openstack: StandIn;
	/** The hosts whose storage network goes through the rack's switch. */
	readonly rackHosts: readonly Host[];
	/** Whether the rack's storage switch forwards traffic. */
	readonly isSwitchForwarding: () => boolean;
	setSwitchForwarding(isForwarding: boolean): void;
	/** Starts a compute host and its services. */
	powerOn(host: Host): Promise<void>;
	restartAgents(host: Host, networks: readonly string[]): Promise<void>;
	/** Returns how many seconds a controller's clock is ahead. */
	clockOffsetSeconds(controller: string): number;
	setClockOffset(controller: string, seconds: number): void;
	/** Returns hostmonitor's entries in a controller's journal. */
	journalOf(controller: string): string;
	/** Runs a controller's check now, as its agent would, and returns the output. */
	runCheck(controller: Host, name: 'pipeline' | 'masakari'): Promise<string>;
	/** Returns a line for each problem that is not repaired yet. */
	findProblems(): Promise<string[]>;
	close(): Promise<void>;
}

const dist = fromRoot('dist');

/** Whether a host has power, which here means that any of its agents runs. */
export const hasPower = (host: Host): boolean => host.agents.some(({ pid }) => pid !== undefined);

/** Waits until the serfHealth of all these hosts has this status, on every network. */
export async function untilOnAllNetworks(
	{ controllers }: Cloud,
	hosts: readonly Host[],
	status: 'passing' | 'critical',
): Promise<void> {
	const names = hosts.map(({ name }) => name);
	for (const { http, network } of controllers[0]?.agents ?? []) {
		await untilSerfHealth(http, (byNode) => names.every((name) => byNode.get(name) === status), {
			timeoutMs: 180_000,
			what: `${names.join(', ')} ${status} on ${network}`,
		});
	}
}

/** Returns the paths of a controller's own files. */
export const controllerPaths = ({ dir }: Host) => {
	return {
		/** A wrapper for `node` that applies this controller's environment, clock and journal. */
		node: join(dir, 'node'),
		/** A shell that sources this file behaves like one on this controller. */
		environment: join(dir, 'environment'),
		config: join(dir, 'hostmonitor.yaml'),
		clouds: join(dir, 'clouds.yaml'),
		metrics: join(dir, 'metrics'),
		journal: join(dir, 'journal'),
	};
};

/** Returns the directory of the commands for the operator's shell. */
export const shellCommandsDir = ({ dir }: Cloud): string => join(dir, 'bin');

/** Reads the password of hostmonitor's user from a controller's clouds.yaml. */
export const readMonitorPassword = (controller: Host): string =>
	/password: (\S+)/.exec(readFileSync(controllerPaths(controller).clouds, 'utf8'))?.[1] ?? '';

/**
 * Starts a healthy cloud of three controllers and three compute hosts. `settings` go into
 * hostmonitor.yaml.
 */
export async function openTestbed(
	settings: Readonly<Record<string, unknown>> = {},
): Promise<Testbed> {
	const cloud = await startCloud({ computes: 3, gossip: 'fast' });
	const { controllers, computes } = cloud;
	const openstack = await startStandIn({
		hosts: computes.map(({ name }) => name),
		sendsHeartbeats: (name) => hasPower(cloud.host(name)),
	});
	const clockOffsets = new Map<string, number>();
	const journals = new Map<string, Journal>();
	const rackHosts = computes.slice(0, 2);
	let isSwitchForwarding = true;

	const setClockOffset = (name: string, seconds: number) => {
		clockOffsets.set(name, seconds);
		writeNodeWrapper(cloud.host(name), seconds);
	};
	const runCheck: Testbed['runCheck'] = async (controller, name) => {
		const { node, config } = controllerPaths(controller);
		const argv = [join(dist, `checks/${name}.js`), '--config', config];
		return (await execa(node, argv, { reject: false, timeout: 60_000 })).stdout;
	};
	/** Pauses the host's storage agent while the switch is down, which simulates the lost packets. */
	const applySwitchState = (host: Host) => {
		const agent = host.agent('storage');
		if (!rackHosts.includes(host) || agent.pid === undefined) return;
		if (isSwitchForwarding) agent.resume();
		else agent.pause();
	};
	const testbed: Testbed = {
		cloud,
		openstack,
		rackHosts,
		isSwitchForwarding: () => isSwitchForwarding,
		setSwitchForwarding: (next) => {
			isSwitchForwarding = next;
			rackHosts.forEach(applySwitchState);
		},
		powerOn: async (host) => {
			await host.start();
			applySwitchState(host);
			openstack.nova.removeEvacuatedVms(host.name);
		},
		restartAgents: async (host, networks) => {
			for (const network of networks) {
				await host.agent(network).kill();
				await host.agent(network).start();
			}
			applySwitchState(host);
		},
		clockOffsetSeconds: (name) => clockOffsets.get(name) ?? 0,
		setClockOffset,
		journalOf: (name) => journals.get(name)?.text() ?? '',
		runCheck,
		findProblems: () => findProblems(testbed),
		close: async () => {
			await cloud.close();
			for (const journal of journals.values()) journal.close();
			await openstack.close();
		},
	};
	for (const controller of controllers) {
		journals.set(
			controller.name,
			await openJournal(controller.name, controllerPaths(controller).journal),
		);
		writeEnvironmentAndClouds(controller, cloud, openstack.keystoneUrl);
		setClockOffset(controller.name, 0);
		const { node, metrics } = controllerPaths(controller);
		const baseSettings = {
			cache_dir: join(controller.dir, 'cache'),
			metrics_dir: metrics,
			confirm: '5s',
		};
		const allSettings = { ...baseSettings, masakari: { cloud: 'monitor' }, ...settings };
		await cloud.install(controller, { node, settings: allSettings });
	}
	const isHealthy = async () => (await testbed.findProblems()).length === 0;
	await eventually(isHealthy, { timeoutMs: 120_000, what: 'a healthy cloud' });
	return testbed;
}

function writeEnvironmentAndClouds(controller: Host, cloud: Cloud, keystoneUrl: string): void {
	const { environment, config, clouds, metrics } = controllerPaths(controller);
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
	const path = `export PATH='${shellCommandsDir(cloud)}':"$PATH"`;
	writeFileSync(environment, `${[...lines, path].join('\n')}\n`);
	const text = `clouds:
  monitor:
    auth:
      auth_url: ${keystoneUrl}
      username: ${monitorUser.name}
      password: ${monitorUser.password}
      project_name: service
      user_domain_name: Default
      project_domain_name: Default
`;
	writeFileSync(clouds, text, { mode: 0o640 });
}

/**
 * Writes the `node` wrapper that gives a controller its own clock and journal. Those of this
 * machine are not touched.
 */
function writeNodeWrapper(controller: Host, offsetSeconds: number): void {
	const { node, environment, journal } = controllerPaths(controller);
	const script = `import net from "node:net";
const [now, connect] = [Date.now, net.connect];
Date.now = () => now() + ${offsetSeconds * 1000};
net.connect = (to, ...rest) =>
	connect(/journal/.test(to.path) ? { ...to, path: "${journal}" } : to, ...rest);`;
	const importOption = `--import "data:text/javascript;base64,${Buffer.from(script).toString('base64')}"`;
	const text = `#!/bin/sh\n. '${environment}'\nexec '${process.execPath}' ${importOption} "$@"\n`;
	// The agents run it at any time, and Linux refuses to open a file for writing while it starts it.
	writeFileSync(`${node}.new`, text, { mode: 0o755 });
	renameSync(`${node}.new`, node);
}

/** The cloud is repaired when each VM runs exactly once, and no check is critical. */
async function findProblems({ cloud, openstack, runCheck }: Testbed): Promise<string[]> {
	const vmProblems = openstack.nova.servers.flatMap(({ name, hostsWithCopy }) => {
		const running = hostsWithCopy.filter((host) => hasPower(cloud.host(host)));
		if (running.length === 1) return [];
		return running.length === 0
			? [`${name} is not running`]
			: [`${name} is running on both ${running.join(' and ')}, which corrupts its disk`];
	});
	const checkProblems = cloud.controllers.flatMap((controller) =>
		(['pipeline', 'masakari'] as const).map(async (name) => {
			const lines = (await runCheck(controller, name)).split('\n');
			return lines
				.filter((line) => /^critical: .* \[[a-z-]+\]$| \[check-(failed|late)\]$/.test(line))
				.map((line) => `${controller.name}: ${line}`);
		}),
	);
	return [...vmProblems, ...(await Promise.all(checkProblems)).flat()];
}
