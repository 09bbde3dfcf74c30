/**
 * Benchmarks one controller: its CPU use while idle, and how fast it notifies Masakari of a
 * failure.
 */

import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { valueAt } from '#core/schema/validate.ts';
import { type NodeCheck, untilConsulResponse, untilSerfHealth } from '#test/support/consul/api.ts';
import { type Cloud, startCloud } from '#test/support/consul/cloud.ts';
import { childrenCpuSeconds } from '#test/support/processes.ts';
import { type MasakariApi, startMasakariApi } from '#test/support/stand-in/masakari/api.ts';
import { untilControllersReady } from '../demo/observer.ts';
import type { Printer } from '../demo/terminal.ts';

/** Short, but still longer than a handler's pause between two cycles. */
const confirmSeconds = 2;
/**
 * The hosts lose only one network and stay partly reachable, so their grace period is four times as
 * long.
 */
const gracePeriodSeconds = 4 * confirmSeconds;
const failureCount = 5;
/**
 * Within this time checks/pipeline and checks/masakari, the only periodic work, each start three
 * times.
 */
const idleSeconds = 180;
const checkRunsWhileIdle = 6;
/**
 * After this time the last runs of the watches have ended, and the output of checks/pipeline is
 * stable.
 */
const settleMs = 45_000;

/** The measurements, each with a baseline that shows the least possible value. */
interface ControllerMeasurements {
	/** CPU use while idle, in per cent of one core. */
	readonly idleCpuPercent: number;
	/** The same for a bare Node that is started as often. */
	readonly baselineCpuPercent: number;
	/**
	 * For each host, the time from its failure in Consul's catalog to the notification, minus the
	 * grace period.
	 */
	readonly latencySeconds: readonly number[];
	/** The same for two minimal scripts. */
	readonly baselineLatencySeconds: readonly number[];
}

/** Returns the CPU use of all that the controller's agents run, in per cent of one core. */
async function measureIdleCpuPercent({ controllers }: Cloud): Promise<number> {
	const agents = controllers.flatMap((controller) => controller.agents);
	// A check that has not run yet is critical, and its change to passing triggers the watches.
	const allPassing = (checks: unknown) =>
		(checks as NodeCheck[]).every(({ Status }) => Status === 'passing');
	const path = '/v1/health/checks/hostmonitor?consistent';
	await untilConsulResponse(agents[0]?.http ?? '', path, allPassing, { timeoutMs: 120_000 });
	await sleep(settleMs);
	const cpuSeconds = () => agents.reduce((sum, { pid }) => sum + childrenCpuSeconds(pid), 0);
	const before = cpuSeconds();
	await sleep(idleSeconds * 1000);
	return (100 * (cpuSeconds() - before)) / idleSeconds;
}

async function measureBareNodeCpuPercent(node: string): Promise<number> {
	const before = childrenCpuSeconds(process.pid);
	const rounds = 5;
	for (let i = 0; i < rounds * checkRunsWhileIdle; i++) await execa(node, ['--eval', '']);
	return (100 * (childrenCpuSeconds(process.pid) - before)) / rounds / idleSeconds;
}

/** The network that the hosts lose. Its loss alone makes the matrix recover a host. */
const lostNetwork = 'storage';

/**
 * Installs the baseline beside hostmonitor: one minimal script writes the critical nodes to KV, and
 * another notifies Masakari.
 */
async function installBaseline({ hub, controllers }: Cloud, url: string, node: string) {
	const key = 'minimal/critical';
	const script = (name: string, target: string) => {
		return { handler_type: 'script', args: [node, resolve(import.meta.dirname, name), target] };
	};
	for (const controller of controllers) {
		const kv = `${controller.agent(hub).http}/v1/kv/${key}`;
		const snapshot = script('minimal-snapshot.cjs', kv);
		const notify = script('minimal-notify.cjs', `${url}/notifications`);
		for (const [network, watch] of [
			[lostNetwork, { type: 'checks', state: 'critical', ...snapshot }],
			[hub, { type: 'key', key, ...notify }],
		] as const) {
			const agent = controller.agent(network);
			writeFileSync(`${agent.configDir}/minimal.json`, JSON.stringify({ watches: [watch] }));
			await agent.reload();
		}
	}
}

/** Resolves with the wall time in ms at which Masakari first receives a POST for this host. */
function untilNotified(host: string, masakari: MasakariApi): Promise<number> {
	return new Promise((resolve) => {
		const stopListening = masakari.on('call', ({ method, body, at }) => {
			if (method !== 'POST' || valueAt(body, '/notification/hostname') !== host) return;
			stopListening();
			resolve(at);
		});
	});
}

/** Uses a cloud with only one controller, because others would compete for this machine's CPU. */
export async function measureController(
	node: string,
	printer: Printer,
): Promise<ControllerMeasurements> {
	const cloud = await startCloud({ controllers: 1, computes: failureCount, gossip: 'fast' });
	const hosts = cloud.computes.map(({ name }) => name);
	const masakari = await startMasakariApi({ hosts });
	const baselineMasakari = await startMasakariApi({ hosts });
	const settings = {
		confirm: `${confirmSeconds}s`,
		storm: { at_once: 100, per_hour: 100 },
		masakari: { endpoint: masakari.url, auth: 'none' },
	};
	await Promise.all(
		cloud.controllers.map((controller) => cloud.install(controller, { node, settings })),
	);
	await untilControllersReady({ cloud, printer });
	printer.log('rest', `nothing happens for ${idleSeconds} s`);
	const idleCpuPercent = await measureIdleCpuPercent(cloud);
	const baselineCpuPercent = await measureBareNodeCpuPercent(node);
	await installBaseline(cloud, baselineMasakari.url, node);
	const latencySeconds: number[] = [];
	const baselineLatencySeconds: number[] = [];
	const http = cloud.controllers[0]?.agent(lostNetwork).http ?? '';
	for (const host of hosts) {
		await sleep(settleMs);
		const notified = Promise.all([
			untilNotified(host, masakari),
			untilNotified(host, baselineMasakari),
		]);
		const isCritical = (byNode: ReadonlyMap<string, string>) => byNode.get(host) === 'critical';
		const detected = untilSerfHealth(http, isCritical).then(Date.now);
		await cloud.host(host).agent(lostNetwork).kill();
		const detectedAt = await detected;
		const [notifiedAt, baselineNotifiedAt] = await notified;
		latencySeconds.push((notifiedAt - detectedAt) / 1000 - gracePeriodSeconds);
		baselineLatencySeconds.push((baselineNotifiedAt - detectedAt) / 1000);
		printer.log(
			'way',
			`${host}: ${latencySeconds.at(-1)?.toFixed(2)} s, two minimal scripts: ${baselineLatencySeconds.at(-1)?.toFixed(2)} s`,
		);
	}
	await cloud.close();
	await Promise.all([masakari.close(), baselineMasakari.close()]);
	return { idleCpuPercent, baselineCpuPercent, latencySeconds, baselineLatencySeconds };
}
