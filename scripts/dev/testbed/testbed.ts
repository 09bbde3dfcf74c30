/**
 * The test bed of the demo and the exercises: real Consul clusters and controllers, with a simulated
 * OpenStack, BMCs, switch, clocks and journals that can be broken.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import type { Parts } from '#checks/model/finding.ts';
import { fromRoot } from '#cli/repository.ts';
import { untilSerfHealth } from '#test/support/consul/api.ts';
import {
	type Cloud,
	type CloudOptions,
	type Host,
	startCloud,
} from '#test/support/consul/cloud.ts';
import { eventually } from '#test/support/eventually.ts';
import { newServer } from '#test/support/stand-in/nova/state.ts';
import { monitorUser, type StandIn, startStandIn } from '#test/support/stand-in/openstack.ts';
import { type Bmcs, openBmcs } from './bmcs.ts';
import {
	controllerPaths,
	writeEnvironmentAndClouds,
	writeNodeWrapper,
} from './controller-files.ts';
import { type Journal, openJournal } from './fake-journal.ts';

export interface TestbedOptions extends Pick<CloudOptions, 'gossip'> {
	/** The compute hosts, with the names of their VMs. */
	readonly vmsByHost?: Readonly<Record<string, readonly string[]>>;
	/** The hosts behind the storage switch. */
	readonly rack?: readonly string[];
	readonly hasFencing?: boolean;
	readonly hasAlerts?: boolean;
	/** Nova's `resume_guests_state_on_host_boot`. Without it, a boot leaves the host's VMs stopped. */
	readonly resumesGuests?: boolean;
	/** These go into hostmonitor.yaml. */
	readonly settings?: Readonly<Record<string, unknown>>;
}

/** The fields of an event that the demo reads. */
export interface Alert
	extends Partial<Parts>,
		Readonly<Record<'id' | 'level' | 'text' | 'controller', string>> {
	readonly code: string | null;
	readonly hosts?: readonly string[] | null;
}

/** A cloud, and the controls that break and repair it. */
export interface Testbed {
	readonly cloud: Cloud;
	readonly openstack: StandIn;
	/** The hosts whose storage network goes through the rack's switch. */
	readonly rackHosts: readonly Host[];
	/** Whether the rack's storage switch forwards traffic. */
	readonly isSwitchForwarding: () => boolean;
	setSwitch(state: 'on' | 'off'): void;
	readonly bmcs: Bmcs;
	/** Returns the events that were sent, oldest first. */
	alerts(): Alert[];
	powerOff(host: Host): Promise<void>;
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

export const adminUser = { name: 'admin', password: 'admin', role: 'admin' } as const;

/** Whether any of a host's agents runs. One that has crashed still has power. */
export const isRunning = (host: Host): boolean => host.agents.some(({ pid }) => pid !== undefined);

/** Returns the hosts on which a copy of this VM runs. */
export function hostsRunning({ cloud, openstack }: Testbed, vm: string): string[] {
	const server = openstack.nova.servers.find(
		({ name, status }) => name === vm && status !== 'SHUTOFF',
	);
	return server?.hostsWithCopy.filter((host) => isRunning(cloud.host(host))) ?? [];
}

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

/** Starts three controllers and the compute hosts, and installs hostmonitor. */
export async function openTestbed({
	vmsByHost = { 'compute-1': ['vm-1'], 'compute-2': ['vm-2'], 'compute-3': ['vm-3'] },
	rack = ['compute-1', 'compute-2'],
	gossip = 'fast',
	hasFencing,
	hasAlerts,
	resumesGuests,
	settings,
}: TestbedOptions): Promise<Testbed> {
	const hosts = Object.keys(vmsByHost);
	const cloud = await startCloud({ computes: hosts, gossip, args: ['-ui'] });
	const { controllers } = cloud;
	const vms = Object.entries(vmsByHost).flatMap(([host, names]) =>
		names.map((name) => ({ host, name })),
	);
	const openstack = await startStandIn({
		hosts,
		servers: vms.map(({ host, name }, i) => newServer(i + 1, host, 1024, { name, imageId: null })),
		users: [monitorUser, adminUser],
		sendsHeartbeats: (name) => cloud.host(name).agent(cloud.hub).pid !== undefined,
	});
	const bmcs = openBmcs(cloud.dir, hosts, (name, isOn) => {
		void (isOn ? testbed.powerOn(cloud.host(name)) : cloud.host(name).kill());
	});
	const alertsFile = join(cloud.dir, 'alerts.jsonl');
	writeFileSync(alertsFile, '');
	const clockOffsets = new Map<string, number>();
	const journals = new Map<string, Journal>();
	const rackHosts = rack.map(cloud.host);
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
		setSwitch: (state) => {
			const next = state === 'on';
			isSwitchForwarding = next;
			rackHosts.forEach(applySwitchState);
		},
		bmcs,
		alerts: () =>
			readFileSync(alertsFile, 'utf8')
				.split('\n')
				.slice(0, -1)
				.map((line) => JSON.parse(line)),
		powerOff: (host) => {
			bmcs.set(host.name, 'off');
			return host.kill();
		},
		powerOn: async (host) => {
			bmcs.set(host.name, 'on');
			await host.start();
			applySwitchState(host);
			if (resumesGuests) openstack.nova.removeEvacuatedVms(host.name);
			else openstack.nova.bootHost(host.name);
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
			bmcs.close();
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
			...(hasFencing && { fencing: { mode: 'power-off', file: bmcs.file } }),
			...(hasAlerts && {
				events: { run: ['/bin/sh', '-c', 'printf "%s\\n" "$(cat)" >>"$0"', alertsFile] },
			}),
		};
		const allSettings = {
			...baseSettings,
			masakari: { cloud: 'monitor', retrying_engines: 1 },
			...settings,
		};
		await cloud.install(controller, { node, settings: allSettings });
	}
	return testbed;
}

/** Starts the cloud of the exercises, and waits until no check is critical. */
export async function openHealthyTestbed(options: TestbedOptions = {}): Promise<Testbed> {
	const testbed = await openTestbed(options);
	const isHealthy = async () => (await testbed.findProblems()).length === 0;
	await eventually(isHealthy, { timeoutMs: 120_000, what: 'a healthy cloud' });
	return testbed;
}

/** The cloud is repaired when each VM runs exactly once, and no check is critical. */
async function findProblems(testbed: Testbed): Promise<string[]> {
	const { cloud, openstack, runCheck } = testbed;
	const vmProblems = openstack.nova.servers.flatMap(({ name }) => {
		const running = hostsRunning(testbed, name);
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
