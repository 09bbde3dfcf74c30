/** What goes wrong with controllers: their processes, agents, files, and what KV and Consul know. */

import assert from 'node:assert/strict';
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
	type InstalledCloud,
	liveHub,
	untilServersWell,
	waitTimeoutMs,
} from '../fixtures/clusters/installed-cloud.ts';
import { notified } from '../fixtures/clusters/notified.ts';
import { fileOf, rowsOf } from '../fixtures/samples/matrix.ts';
import type { Agent } from '../harness/consul/agent.ts';
import { consulGet } from '../harness/consul/api.ts';
import type { Host } from '../harness/consul/cloud.ts';
import { eventually } from '../harness/eventually.ts';
import type { Fault, Heal, Target } from './rounds.ts';

/** What some faults last: shorter than any session, and than Consul's patience with a check. */
export const briefly = [1000, 5000] as const;

/** For faults that end when they have met what they wait for. */
export const untilMet = [0, 0] as const;

function commandOf(pid: string): readonly string[] {
	try {
		return readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
	} catch {
		return [];
	}
}

/** Sends a signal to all that a controller's agents have started, also if they are dead: by its configuration. */
export function signalProcesses({ dir }: Host, signal: NodeJS.Signals): void {
	const config = join(dir, 'hostmonitor.yaml');
	const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
	for (const pid of pids.filter((one) => commandOf(one).includes(config))) {
		try {
			process.kill(Number(pid), signal);
		} catch {
			// It has ended by itself.
		}
	}
}

/** Whatever these controllers run, and will run until it is healed, gets the signal, at random moments. */
function again({ chance }: Target, controllers: readonly Host[], signal: NodeJS.Signals): Heal {
	const healed = new AbortController();
	const ended = (async () => {
		while (!healed.signal.aborted) {
			for (const one of controllers) signalProcesses(one, signal);
			const pause = sleep(chance.between(50, 1500), null, { signal: healed.signal });
			await pause.catch(() => {});
		}
	})();
	return async () => {
		healed.abort();
		await ended;
		if (signal === 'SIGSTOP') for (const one of controllers) signalProcesses(one, 'SIGCONT');
	};
}

/** The controller whose process holds the lock now; null also if nobody can say so. */
async function readHolder(cloud: InstalledCloud): Promise<string | null> {
	const path = '/v1/kv/hostmonitor/lock?recurse&consistent';
	const rows = (await consulGet(liveHub(cloud), path).catch(() => [])) as LockRow[];
	const [row] = rows.filter(({ Session }) => Session);
	return row ? String(JSON.parse(Buffer.from(row.Value, 'base64').toString()).controller) : null;
}

interface LockRow {
	readonly Session?: string;
	readonly Value: string;
}

/** Stops all that the lock's holder runs; null if all hosts were reported before one was caught. */
async function stopHolder({ cloud, reported }: Target): Promise<Host | null> {
	let over = false;
	const all = cloud.until('all notified', (stored) => reported.every((h) => notified(h)(stored)));
	const end = () => {
		over = true;
	};
	all.then(end, end);
	const stop = async () => {
		const name = await readHolder(cloud);
		if (name === null) return over && 'nobody';
		const holder = cloud.host(name);
		signalProcesses(holder, 'SIGSTOP');
		if ((await readHolder(cloud)) === name) return holder;
		signalProcesses(holder, 'SIGCONT');
		return over && 'nobody';
	};
	const patience = { timeoutMs: waitTimeoutMs, everyMs: 50, what: 'a holder that was stopped' };
	const stopped = await eventually(stop, patience);
	return stopped === 'nobody' ? null : stopped;
}

/** SIGKILL and SIGSTOP for what controllers run, while their agents go on. */
const processFaults: readonly Fault[] = [
	{
		name: 'processes killed',
		kind: 'processes',
		hurts: 'controller',
		lastsMs: briefly,
		do: async (on) => again(on, [on.controller], 'SIGKILL'),
	},
	{
		name: 'all processes killed',
		kind: 'processes',
		lastsMs: briefly,
		do: async (on) => again(on, on.cloud.controllers, 'SIGKILL'),
	},
	{
		name: 'processes stopped',
		kind: 'processes',
		hurts: 'controller',
		lastsMs: briefly,
		do: async (on) => again(on, [on.controller], 'SIGSTOP'),
	},
	{
		name: 'all processes stopped',
		kind: 'processes',
		lastsMs: briefly,
		do: async (on) => again(on, on.cloud.controllers, 'SIGSTOP'),
	},
	{
		// Its session lives for 20 s at most. If its POST is answered, that is when others have acted.
		name: "the lock's holder stopped for longer than its session",
		kind: 'processes',
		lastsMs: [21_000, 24_000],
		needsReport: true,
		waits: true,
		do: async (on) => {
			const stopped = await stopHolder(on);
			return () => {
				if (stopped) signalProcesses(stopped, 'SIGCONT');
			};
		},
	},
];

async function ended(agents: readonly Agent[], how: 'kill' | 'stop'): Promise<Heal> {
	await Promise.all(agents.map((agent) => agent[how]()));
	return async () => {
		await Promise.all(agents.map((agent) => agent.start()));
	};
}

/** A fragment that no agent takes: the reload fails, and leaves the agent without any watch. */
async function loseWatches(controllers: readonly Host[]): Promise<Heal> {
	const agents = controllers.flatMap((one) => one.agents);
	const fileOf = ({ configDir }: Agent) => join(configDir, 'nonsense.json');
	const nonsense = { watches: [{ type: 'nonsense', handler_type: 'script', args: ['true'] }] };
	for (const agent of agents) {
		writeFileSync(fileOf(agent), JSON.stringify(nonsense));
		await assert.rejects(agent.reload(), /500/, `${agent.node} takes nonsense`);
	}
	return async () => {
		for (const agent of agents) {
			rmSync(fileOf(agent));
			await agent.reload();
		}
	};
}

/**
 * What happens to controllers' agents. A server that is restarted does not know who is dead already, and a host that
 * all have forgotten is unknown for good: so one controller a round.
 */
const agentFaults: readonly Fault[] = [
	{
		name: 'agent killed',
		kind: 'agents',
		hurts: 'agent',
		lastsMs: briefly,
		do: ({ controller, network }) => ended([controller.agent(network)], 'kill'),
	},
	{
		name: 'agent restarted',
		kind: 'agents',
		hurts: 'agent',
		lastsMs: [0, 1000],
		do: ({ controller, network }) => ended([controller.agent(network)], 'stop'),
	},
	{
		name: 'controller without power',
		kind: 'agents',
		hurts: 'controller',
		lastsMs: briefly,
		do: async ({ controller }) => {
			signalProcesses(controller, 'SIGKILL');
			await controller.kill();
			// What its agents started last.
			signalProcesses(controller, 'SIGKILL');
			return () => controller.start();
		},
	},
	{
		name: "the hub's leader killed",
		kind: 'agents',
		lastsMs: briefly,
		do: async ({ cloud }) => ended([(await cloud.leader()).agent(cloud.hub)], 'kill'),
	},
	{
		name: 'agent stopped',
		kind: 'agents',
		hurts: 'agent',
		lastsMs: [1000, 10_000],
		do: async ({ controller, network }) => {
			const agent = controller.agent(network);
			agent.pause();
			return agent.resume;
		},
	},
	{
		name: 'watches lost',
		kind: 'agents',
		hurts: 'controller',
		lastsMs: briefly,
		do: ({ controller }) => loseWatches([controller]),
	},
	{
		name: 'all watches lost',
		kind: 'agents',
		lastsMs: [6000, 10_000],
		do: ({ cloud }) => loseWatches(cloud.controllers),
	},
];

/** Puts other text in a file at once, as a deployment tool does. */
function replaceFile(file: string, text: string): void {
	writeFileSync(`${file}.new`, text);
	renameSync(`${file}.new`, file);
}

/** One controller has a matrix that recovers everybody who is not up, or nobody at all. */
async function changeMatrix({ cloud, controller, chance }: Target): Promise<Heal> {
	const config = join(controller.dir, 'hostmonitor.yaml');
	const matrix_file = join(controller.dir, 'matrix.yaml');
	const action = chance.pick(['recovery', 'none'] as const);
	const actions = Array.from({ length: 2 ** cloud.networks.length }, (_, i) =>
		i === 0 ? 'none' : action,
	);
	writeFileSync(matrix_file, fileOf(cloud.networks, rowsOf(cloud.networks.length, actions)));
	const before = readFileSync(config, 'utf8');
	replaceFile(config, JSON.stringify({ ...JSON.parse(before), matrix_file }));
	return () => replaceFile(config, before);
}

const bundles = ['handlers/snapshot-network', 'handlers/aggregate-hosts', 'checks/pipeline'];

/** Files that are missing or wrong in the middle of an update. */
const fileFaults: readonly Fault[] = [
	...bundles.map(
		(bundle): Fault => ({
			name: `${bundle} missing on all controllers`,
			kind: 'files',
			lastsMs: briefly,
			do: async ({ cloud }) => {
				const file = join(cloud.prefix, `${bundle}.js`);
				renameSync(file, `${file}.away`);
				return () => renameSync(`${file}.away`, file);
			},
		}),
	),
	{
		name: 'another matrix',
		kind: 'files',
		hurts: 'controller',
		lastsMs: [5000, 15_000],
		do: changeMatrix,
	},
];

/** What was agreed on, or known of the dead, is lost after Masakari was told. */
const recordFaults: readonly Fault[] = [
	{
		// Saved at a random moment: before the incident, in the middle of it, or when all was done.
		name: 'hub restored',
		kind: 'records',
		lastsMs: untilMet,
		late: true,
		losesRecords: true,
		needsReport: true,
		do: async ({ cloud, told }) => {
			const file = join(cloud.dir, 'hub.snapshot');
			const run = async (verb: 'save' | 'restore') => {
				const agent = (await cloud.leader()).agent(cloud.hub);
				return await agent.consul('snapshot', verb, file);
			};
			const patience = { timeoutMs: waitTimeoutMs, what: 'a snapshot of the hub' };
			await eventually(() => run('save'), patience);
			await told;
			await eventually(() => run('restore'), patience);
			return () => {};
		},
	},
	{
		name: 'agents restarted, controller by controller',
		kind: 'records',
		lastsMs: untilMet,
		late: true,
		needsReport: true,
		do: async ({ cloud, told, reported }) => {
			await told;
			for (const controller of cloud.controllers) {
				await untilServersWell(cloud);
				await controller.stop();
				await controller.start();
			}
			await untilServersWell(cloud);
			await cloud.until('vanished', ({ snapshots }) =>
				reported.every((host) => snapshots['storage']?.value.vanished[host] !== undefined),
			);
			return () => {};
		},
	},
];

/** Everything that goes wrong with controllers. */
export const controllerFaults: readonly Fault[] = [
	...processFaults,
	...agentFaults,
	...fileFaults,
	...recordFaults,
];
