/**
 * The nemesis faults for controllers: their processes, agents and files, and the state in KV and
 * Consul.
 */

import assert from 'node:assert/strict';
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { matrixYamlOf, yamlRowsOf } from '#test/fixtures/samples/matrix.ts';
import {
	type InstalledCloud,
	runningHubUrl,
	untilFaultTolerant,
	waitTimeoutMs,
} from '#test/support/clusters/installed-cloud.ts';
import { notifiedIncident } from '#test/support/clusters/notifications.ts';
import type { Agent } from '#test/support/consul/agent.ts';
import { consulGet } from '#test/support/consul/api.ts';
import type { Host } from '#test/support/consul/cloud.ts';
import { eventually } from '#test/support/eventually.ts';
import type { Fault, FaultTarget, Heal } from './rounds.ts';

/**
 * The duration range of a short fault: less than any session's TTL, and than Consul's check
 * timeout.
 */
export const briefRangeMs = [1000, 5000] as const;

/** The duration range of a fault that ends as soon as it has been triggered. */
export const healAtOnceRangeMs = [0, 0] as const;

function readCommandLine(pid: string): readonly string[] {
	try {
		return readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
	} catch {
		return [];
	}
}

/**
 * Sends a signal to every process that a controller's agents have started. The processes are found
 * by their configuration argument, so this also works if the agents are dead.
 */
export function signalProcesses({ dir }: Host, signal: NodeJS.Signals): void {
	const config = join(dir, 'hostmonitor.yaml');
	const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
	for (const pid of pids.filter((candidate) => readCommandLine(candidate).includes(config))) {
		try {
			process.kill(Number(pid), signal);
		} catch {
			// The process has already exited.
		}
	}
}

/**
 * Sends the signal to all handlers and checks of these controllers at random intervals, until the
 * fault is healed.
 */
function signalRepeatedly(
	{ random }: FaultTarget,
	controllers: readonly Host[],
	signal: NodeJS.Signals,
): Heal {
	const healed = new AbortController();
	const loop = (async () => {
		while (!healed.signal.aborted) {
			for (const controller of controllers) signalProcesses(controller, signal);
			const pause = sleep(random.between(50, 1500), null, { signal: healed.signal });
			await pause.catch(() => {});
		}
	})();
	return async () => {
		healed.abort();
		await loop;
		if (signal === 'SIGSTOP')
			for (const controller of controllers) signalProcesses(controller, 'SIGCONT');
	};
}

/** Returns the controller that holds the lock. Null if it is free, or if the hub cannot be read. */
async function readLockHolder(cloud: InstalledCloud): Promise<string | null> {
	const path = '/v1/kv/hostmonitor/lock?recurse&consistent';
	const rows = (await consulGet(runningHubUrl(cloud), path).catch(() => [])) as LockRow[];
	const [row] = rows.filter(({ Session }) => Session);
	return row ? String(JSON.parse(Buffer.from(row.Value, 'base64').toString()).controller) : null;
}

interface LockRow {
	readonly Session?: string;
	readonly Value: string;
}

/**
 * Sends SIGSTOP to the processes of the lock's holder, and returns that controller. Null if all
 * hosts were reported before a holder was caught.
 */
async function suspendLockHolder({ cloud, hostsToReport }: FaultTarget): Promise<Host | null> {
	let areAllNotified = false;
	const allNotified = cloud.until('all notified', (stored) =>
		hostsToReport.every((h) => notifiedIncident(h)(stored)),
	);
	const markNotified = () => {
		areAllNotified = true;
	};
	allNotified.then(markNotified, markNotified);
	const trySuspendHolder = async () => {
		const name = await readLockHolder(cloud);
		if (name === null) return areAllNotified && 'nobody';
		const holder = cloud.host(name);
		signalProcesses(holder, 'SIGSTOP');
		if ((await readLockHolder(cloud)) === name) return holder;
		signalProcesses(holder, 'SIGCONT');
		return areAllNotified && 'nobody';
	};
	const waitOptions = { timeoutMs: waitTimeoutMs, everyMs: 50, what: 'a holder that was stopped' };
	const stopped = await eventually(trySuspendHolder, waitOptions);
	return stopped === 'nobody' ? null : stopped;
}

/** SIGKILL and SIGSTOP for handlers and checks, while the agents keep running. */
const processFaults: readonly Fault[] = [
	{
		name: 'processes killed',
		kind: 'processes',
		scope: 'controller',
		durationRangeMs: briefRangeMs,
		inject: async (target) => signalRepeatedly(target, [target.controller], 'SIGKILL'),
	},
	{
		name: 'all processes killed',
		kind: 'processes',
		durationRangeMs: briefRangeMs,
		inject: async (target) => signalRepeatedly(target, target.cloud.controllers, 'SIGKILL'),
	},
	{
		name: 'processes stopped',
		kind: 'processes',
		scope: 'controller',
		durationRangeMs: briefRangeMs,
		inject: async (target) => signalRepeatedly(target, [target.controller], 'SIGSTOP'),
	},
	{
		name: 'all processes stopped',
		kind: 'processes',
		durationRangeMs: briefRangeMs,
		inject: async (target) => signalRepeatedly(target, target.cloud.controllers, 'SIGSTOP'),
	},
	{
		// The session lasts 20 s at most. So the holder reads the response to its POST only after other
		// controllers have acted.
		name: "the lock's holder stopped for longer than its session",
		kind: 'processes',
		durationRangeMs: [21_000, 24_000],
		needsReport: true,
		awaitsTrigger: true,
		inject: async (target) => {
			const stopped = await suspendLockHolder(target);
			return () => {
				if (stopped) signalProcesses(stopped, 'SIGCONT');
			};
		},
	},
];

async function stopAgents(agents: readonly Agent[], method: 'kill' | 'stop'): Promise<Heal> {
	await Promise.all(agents.map((agent) => agent[method]()));
	return async () => {
		await Promise.all(agents.map((agent) => agent.start()));
	};
}

/** Adds an invalid watch. The reload then fails, and leaves the agent without any watch. */
async function breakWatches(controllers: readonly Host[]): Promise<Heal> {
	const agents = controllers.flatMap((controller) => controller.agents);
	const invalidFileOf = ({ configDir }: Agent) => join(configDir, 'nonsense.json');
	const invalidWatch = { watches: [{ type: 'nonsense', handler_type: 'script', args: ['true'] }] };
	for (const agent of agents) {
		writeFileSync(invalidFileOf(agent), JSON.stringify(invalidWatch));
		await assert.rejects(agent.reload(), /500/, `${agent.node} must reject the invalid watch`);
	}
	return async () => {
		for (const agent of agents) {
			rmSync(invalidFileOf(agent));
			await agent.reload();
		}
	};
}

/**
 * Faults of the controllers' agents. Only one controller is affected per round: a restarted server
 * forgets dead hosts, and a host that all servers have forgotten stays `unknown`.
 */
const agentFaults: readonly Fault[] = [
	{
		name: 'agent killed',
		kind: 'agents',
		scope: 'agent',
		durationRangeMs: briefRangeMs,
		inject: ({ controller, network }) => stopAgents([controller.agent(network)], 'kill'),
	},
	{
		name: 'agent restarted',
		kind: 'agents',
		scope: 'agent',
		durationRangeMs: [0, 1000],
		inject: ({ controller, network }) => stopAgents([controller.agent(network)], 'stop'),
	},
	{
		name: 'controller without power',
		kind: 'agents',
		scope: 'controller',
		durationRangeMs: briefRangeMs,
		inject: async ({ controller }) => {
			signalProcesses(controller, 'SIGKILL');
			await controller.kill();
			// Also kills what the agents started just before they died.
			signalProcesses(controller, 'SIGKILL');
			return () => controller.start();
		},
	},
	{
		name: "the hub's leader killed",
		kind: 'agents',
		durationRangeMs: briefRangeMs,
		inject: async ({ cloud }) => stopAgents([(await cloud.untilLeader()).agent(cloud.hub)], 'kill'),
	},
	{
		name: 'agent stopped',
		kind: 'agents',
		scope: 'agent',
		durationRangeMs: [1000, 10_000],
		inject: async ({ controller, network }) => {
			const agent = controller.agent(network);
			agent.pause();
			return agent.resume;
		},
	},
	{
		name: 'watches lost',
		kind: 'agents',
		scope: 'controller',
		durationRangeMs: briefRangeMs,
		inject: ({ controller }) => breakWatches([controller]),
	},
	{
		name: 'all watches lost',
		kind: 'agents',
		durationRangeMs: [6000, 10_000],
		inject: ({ cloud }) => breakWatches(cloud.controllers),
	},
];

/** Replaces a file atomically, as a deployment tool does. */
function replaceFile(file: string, text: string): void {
	writeFileSync(`${file}.new`, text);
	renameSync(`${file}.new`, file);
}

/**
 * Gives one controller another matrix, which recovers either every host that is not fully up, or
 * none.
 */
async function changeMatrix({ cloud, controller, random }: FaultTarget): Promise<Heal> {
	const config = join(controller.dir, 'hostmonitor.yaml');
	const matrix_file = join(controller.dir, 'matrix.yaml');
	const action = random.pick(['recovery', 'none'] as const);
	const actions = Array.from({ length: 2 ** cloud.networks.length }, (_, i) =>
		i === 0 ? 'none' : action,
	);
	writeFileSync(
		matrix_file,
		matrixYamlOf(cloud.networks, yamlRowsOf(cloud.networks.length, actions)),
	);
	const before = readFileSync(config, 'utf8');
	replaceFile(config, JSON.stringify({ ...JSON.parse(before), matrix_file }));
	return () => replaceFile(config, before);
}

const bundles = ['handlers/snapshot-network', 'handlers/aggregate-hosts', 'checks/pipeline'];

/** Files that are missing or wrong during an upgrade. */
const fileFaults: readonly Fault[] = [
	...bundles.map(
		(bundle): Fault => ({
			name: `${bundle} missing on all controllers`,
			kind: 'files',
			durationRangeMs: briefRangeMs,
			inject: async ({ cloud }) => {
				const file = join(cloud.prefix, `${bundle}.js`);
				renameSync(file, `${file}.away`);
				return () => renameSync(`${file}.away`, file);
			},
		}),
	),
	{
		// This controller may vote against a recovery for five minutes. If another had forgotten the host,
		// the vote would be a tie, which holds it (I9).
		name: 'another matrix',
		kind: 'agents',
		scope: 'controller',
		durationRangeMs: [5000, 15_000],
		inject: changeMatrix,
	},
];

/** Faults that lose KV records, or Consul's memory of dead hosts, after Masakari was notified. */
const recordFaults: readonly Fault[] = [
	{
		// The snapshot is saved at a random moment: before, during or after the incident.
		name: 'hub restored',
		kind: 'records',
		durationRangeMs: healAtOnceRangeMs,
		late: true,
		losesRecords: true,
		needsReport: true,
		inject: async ({ cloud, allNotified }) => {
			const file = join(cloud.dir, 'hub.snapshot');
			const run = async (verb: 'save' | 'restore') => {
				const agent = (await cloud.untilLeader()).agent(cloud.hub);
				return await agent.runConsul('snapshot', verb, file);
			};
			const waitOptions = { timeoutMs: waitTimeoutMs, what: 'a snapshot of the hub' };
			await eventually(() => run('save'), waitOptions);
			await allNotified;
			await eventually(() => run('restore'), waitOptions);
			return () => {};
		},
	},
	{
		name: 'agents restarted, controller by controller',
		kind: 'records',
		durationRangeMs: healAtOnceRangeMs,
		late: true,
		needsReport: true,
		inject: async ({ cloud, allNotified, hostsToReport }) => {
			await allNotified;
			for (const controller of cloud.controllers) {
				await untilFaultTolerant(cloud);
				await controller.stop();
				await controller.start();
			}
			await untilFaultTolerant(cloud);
			await cloud.until('vanished', ({ snapshots }) =>
				hostsToReport.every((host) => snapshots['storage']?.value.vanished[host] !== undefined),
			);
			return () => {};
		},
	},
];

/** All faults of controllers. */
export const controllerFaults: readonly Fault[] = [
	...processFaults,
	...agentFaults,
	...fileFaults,
	...recordFaults,
];
