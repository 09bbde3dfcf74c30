/**
 * Process cleanup, loopback addresses and CPU times for test clouds on this machine. No process of
 * a cloud may outlive the test that started it.
 */

import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';

/** The environment variable that marks every process of a cloud: its agents and their children. */
export const CLOUD_MARK_VARIABLE = 'HOSTMONITOR_CLOUD';

const cleanups = new Set<() => void>();
let hasExitHandlers = false;

/** Runs `cleanup` when this process ends, except by SIGKILL. Returns a function that cancels it. */
export function atExit(cleanup: () => void): () => void {
	if (!hasExitHandlers) installExitHandlers();
	hasExitHandlers = true;
	cleanups.add(cleanup);
	return () => cleanups.delete(cleanup);
}

/**
 * Enough for anything that a cloud starts: none of it forks fast enough to escape so many passes.
 */
const maxKillPasses = 20;

/**
 * Kills every process that has this mark in its environment. Handlers outlive a killed agent as
 * orphans, and only the mark identifies them. A process that starts while /proc is being read is
 * found by the next pass.
 */
export function killMarked(mark: string, listPids = readPids): void {
	for (let pass = 0; pass < maxKillPasses; pass++) {
		const found = listPids().filter((pid) => pid !== process.pid && isMarked(pid, mark));
		if (found.length === 0) return;
		for (const pid of found) kill(pid);
	}
}

function kill(pid: number): void {
	try {
		process.kill(pid, 'SIGKILL');
	} catch {
		// The process has already ended.
	}
}

function readPids(): number[] {
	try {
		return readdirSync('/proc')
			.filter((name) => /^\d+$/.test(name))
			.map(Number);
	} catch {
		return []; // Without /proc, agents are killed by pid and handlers end within a minute.
	}
}

function isMarked(pid: number, mark: string): boolean {
	try {
		const environment = readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0');
		return environment.includes(`${CLOUD_MARK_VARIABLE}=${mark}`);
	} catch {
		return false;
	}
}

function installExitHandlers(): void {
	process.on('exit', () => {
		for (const cleanup of cleanups) cleanup();
	});
	for (const [signal, number] of [
		['SIGHUP', 1],
		['SIGINT', 2],
		['SIGTERM', 15],
	] as const) {
		process.on(signal, () => process.exit(128 + number));
	}
}

/** Wraps a command so that its process gets `signal` when this one ends, even by SIGKILL. */
export function withParentDeathSignal(
	command: readonly string[],
	signal = 'KILL',
	user?: string,
): readonly string[] {
	const userOptions =
		user === undefined ? [] : [`--reuid=${user}`, `--regid=${user}`, '--init-groups'];
	return ['setpriv', ...userOptions, '--pdeathsig', signal, ...command];
}

// All of 127/8 is local. The second octet selects the network, the third the cloud, the last the
// host.
const LOCK_OCTET = 20;
const FIRST_NETWORK_OCTET = 21;
const LOCK_PORT = 8300;

/** The third address octet, reserved for one cloud until it is released. */
interface CloudNumberClaim {
	readonly number: number;
	release(): void;
}

/**
 * Reserves a cloud number by listening on a socket. This excludes the clouds of other processes
 * too, and the reservation ends with this process.
 */
export async function claimCloudNumber(): Promise<CloudNumberClaim> {
	for (let step = 0; step < 254; step += 1) {
		const number = ((process.pid + step) % 254) + 1;
		const lock = await tryListen(`127.${LOCK_OCTET}.${number}.1`);
		if (lock === undefined) continue;
		const unused = await tryListen(hostAddress(0, number, 1));
		if (unused !== undefined) {
			unused.close();
			return { number, release: () => lock.close() };
		}
		lock.close();
	}
	throw new Error('254 clouds are running already');
}

/** Returns the address of a host (counted from 1) on a network (counted from 0). */
export function hostAddress(network: number, cloud: number, host: number): string {
	if (host < 1 || host > 254) throw new Error(`no address for host ${host}`);
	return `127.${FIRST_NETWORK_OCTET + network}.${cloud}.${host}`;
}

async function tryListen(host: string): Promise<Server | undefined> {
	const server = createServer().unref();
	try {
		server.listen({ host, port: LOCK_PORT, exclusive: true });
		await once(server, 'listening');
		return server;
	} catch {
		return undefined;
	}
}

/** Linux's unit of CPU time in /proc. It is the same on every architecture that Node runs on. */
const ticksPerSecond = 100;

/**
 * Returns the parent of a process, its own CPU time, and that of its ended children, in ticks.
 * Returns null if the process is gone.
 */
function readCpuTicks(pid: number | undefined) {
	try {
		const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
		// The command name is in parentheses, and may contain spaces and parentheses.
		const fields = stat
			.slice(stat.lastIndexOf(')') + 2)
			.split(' ')
			.map(Number);
		const [parent = 0, user = 0, system = 0, childrenUser = 0, childrenSystem = 0] = [
			1, 11, 12, 13, 14,
		].map((index) => fields[index]);
		return { parent, own: user + system, ended: childrenUser + childrenSystem };
	} catch {
		return null;
	}
}

/** Returns the CPU time of a running process without its children, more precisely than ticks. */
export function ownCpuSeconds(pid: number | undefined): number {
	const threads = readdirSync(`/proc/${pid}/task`);
	const times = threads.map((thread) => {
		const [nanoseconds] = readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').split(' ');
		return Number(nanoseconds) / 1e9;
	});
	return times.reduce((sum, time) => sum + time, 0);
}

/** Returns the CPU time of a process's children, including those that still run. */
export function childrenCpuSeconds(pid: number | undefined): number {
	let ticks = readCpuTicks(pid)?.ended ?? 0;
	for (const times of readPids().map(readCpuTicks)) {
		if (times?.parent === pid) ticks += (times?.own ?? 0) + (times?.ended ?? 0);
	}
	return ticks / ticksPerSecond;
}
