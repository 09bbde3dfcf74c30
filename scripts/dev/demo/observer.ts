/** The helpers with which both demos query their cloud, and wait for it. */

import { join } from 'node:path';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { systemClock } from '#core/io/clock.ts';
import type { Stored } from '#core/model/world.ts';
import {
	consulGet,
	isAliveInGossip,
	type NodeCheck,
	parseKvResponse,
	untilConsulResponse,
	untilSerfHealth,
} from '#test/support/consul/api.ts';
import type { Cloud } from '#test/support/consul/cloud.ts';
import { eventually } from '#test/support/eventually.ts';
import type { Printer } from './terminal.ts';

/** The build that runs on the controllers. */
const dist = fromRoot('dist');

/** The timeout for anything that is certain to happen. It allows for a busy machine. */
export const waitTimeoutMs = 180_000;

/**
 * Returns the path of the first controller's hostmonitor.yaml. All queries go through its agents.
 */
export function firstControllerConfigFile({ controllers }: Cloud): string {
	return join(controllers[0]?.dir ?? '', 'hostmonitor.yaml');
}

/** Returns the command line that runs `hostmonitor` with the first controller's configuration. */
export const hostmonitorCommand = (cloud: Cloud): readonly string[] => [
	process.execPath,
	join(dist, 'scripts/hostmonitor.js'),
	'--config',
	firstControllerConfigFile(cloud),
];

/** Runs `hostmonitor` as on the first controller, and returns its stdout. Throws if it fails. */
export async function runHostmonitor(cloud: Cloud, ...args: readonly string[]): Promise<string> {
	const [node = '', ...command] = hostmonitorCommand(cloud);
	const options = { timeout: 60_000, reject: false };
	const { failed, stdout, stderr, shortMessage } = await execa(
		node,
		[...command, ...args],
		options,
	);
	if (failed) throw new Error(stderr || shortMessage);
	return stdout;
}

/**
 * Returns the URL of the first controller's agent on a network. The demos never break that host.
 */
export function firstControllerUrl({ controllers }: Cloud, network: string): string {
	const [first] = controllers;
	if (first === undefined) throw new Error('a cloud without controllers');
	return first.agent(network).http;
}

/** Converts a wall time that was recorded on this machine to an uptime in seconds. */
export function wallTimeToUptime(wallMs: number): number {
	return systemClock.uptime() - (systemClock.now() - wallMs) / 1000;
}

/**
 * Watches the hub's KV with blocking queries. Returns the first result of `find` that is not
 * undefined.
 */
export async function untilStored<Found>(
	cloud: Cloud,
	what: string,
	find: (stored: Stored) => Found | undefined,
): Promise<Found> {
	const found: Found[] = [];
	const inspect = (body: unknown) => {
		const result = find(parseKvResponse(body));
		if (result !== undefined) found.push(result);
		return result !== undefined;
	};
	const path = '/v1/kv/hostmonitor/?recurse&consistent';
	await untilConsulResponse(firstControllerUrl(cloud, cloud.hub), path, inspect, {
		timeoutMs: waitTimeoutMs,
		what,
	});
	const [first] = found;
	if (first === undefined) throw new Error(`${what}: nothing was found`);
	return first;
}

/**
 * Resolves when the host's serfHealth has this status on the network, and the first controller's
 * gossip agrees. That may take longer, and the commands that run there depend on it.
 */
export async function untilSerfStatus(
	cloud: Cloud,
	network: string,
	host: string,
	status: 'passing' | 'critical',
): Promise<void> {
	const url = firstControllerUrl(cloud, network);
	const wait = { timeoutMs: waitTimeoutMs, what: `${host} ${status} on ${network}` };
	await untilSerfHealth(url, (byNode) => byNode.get(host) === status, wait);
	await eventually(async () => (await isAliveInGossip(url, host)) === (status === 'passing'), wait);
}

/** The waits on Consul from which a demo's story is told. A unit test replaces them. */
export interface ConsulObserver {
	readonly networks: readonly string[];
	readonly controllers: readonly string[];
	untilStored<Found>(what: string, find: (stored: Stored) => Found | undefined): Promise<Found>;
	untilSerfStatus(network: string, host: string, status: 'passing' | 'critical'): Promise<void>;
}

export const observerOf = (cloud: Cloud): ConsulObserver => ({
	networks: cloud.networks,
	controllers: cloud.controllers.map(({ name }) => name),
	untilStored: (what, find) => untilStored(cloud, what, find),
	untilSerfStatus: (network, host, status) => untilSerfStatus(cloud, network, host, status),
});

/** The check that reports a controller's findings about hosts. The service has other checks too. */
const pipelineCheckId = 'hostmonitor-pipeline';

/**
 * Reads a controller's pipeline check from its own agent, because the catalog may be minutes
 * behind.
 */
export async function readPipelineCheck(cloud: Cloud, controller: string): Promise<NodeCheck> {
	const { http } = cloud.host(controller).agent(cloud.hub);
	const checks = (await consulGet(http, '/v1/agent/checks')) as Record<string, NodeCheck>;
	const check = checks[pipelineCheckId];
	if (check === undefined) throw new Error(`${controller} has no check`);
	return check;
}

/**
 * Waits until a line of any controller's pipeline check matches this `linePattern`, and returns it.
 */
export function untilCheckMatches(
	cloud: Cloud,
	pattern: RegExp,
): Promise<{ readonly controller: string; readonly line: string }> {
	const readMatch = async ({ name }: { readonly name: string }) => {
		const { Output } = await readPipelineCheck(cloud, name);
		const [, line] = pattern.exec(Output) ?? [];
		if (line === undefined) throw new Error(`${name}: ${Output}`);
		return { controller: name, line };
	};
	return eventually(() => Promise.any(cloud.controllers.map(readMatch)), {
		timeoutMs: waitTimeoutMs,
		what: `a check whose output matches ${pattern}`,
	});
}

/** Resolves when every controller sees all hosts up, and its check is passing. */
export async function untilControllersReady({
	cloud,
	printer,
}: {
	readonly cloud: Cloud;
	readonly printer: Printer;
}): Promise<void> {
	const { networks, controllers, computes, hub } = cloud;
	await untilStored(cloud, 'all hosts up in every view', ({ views, snapshots }) => {
		const isUp = networks.every((network) =>
			computes.every(({ name }) => snapshots[network]?.value.up[name] !== undefined),
		);
		const haveViewsNoReadError = controllers.every(({ name }) => {
			const view = views[name]?.value;
			// `view.networkErrors` holds each network's read error, or null if there was none.
			return view && networks.every((network) => view.networkErrors[network] === null);
		});
		return (isUp && haveViewsNoReadError) || undefined;
	});
	const allPassing = (body: unknown) => {
		const checks = (body as NodeCheck[]).filter(({ CheckID }) => CheckID === pipelineCheckId);
		return checks.filter(({ Status }) => Status === 'passing').length === controllers.length;
	};
	const path = '/v1/health/checks/hostmonitor?consistent';
	const waitOptions = { timeoutMs: waitTimeoutMs, what: 'a passing check on every controller' };
	await untilConsulResponse(firstControllerUrl(cloud, hub), path, allPassing, waitOptions);
	printer.log('ready', "All hosts are up, and every controller's health check is passing.");
}
