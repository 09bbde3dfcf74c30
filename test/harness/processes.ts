/** Processes and addresses of a cloud on this machine: nothing outlives whoever started it. */

import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';

/** The environment variable that marks all a cloud has started: its agents, and what they run. */
export const CLOUD_MARK = 'HOSTMONITOR_CLOUD';

const pending = new Set<() => void>();
let watching = false;

/** Runs when this process ends for whatever reason but SIGKILL, unless it is taken back before. */
export function atExit(cleanup: () => void): () => void {
	if (!watching) watchProcess();
	watching = true;
	pending.add(cleanup);
	return () => pending.delete(cleanup);
}

/** What forks faster than this is nothing that a cloud starts. */
const passes = 20;

/**
 * Handlers outlive a killed agent as orphans: only the mark finds them. What was started while /proc was
 * being read is found by the next pass.
 */
export function killMarked(mark: string, list = processes): void {
	for (let pass = 0; pass < passes; pass++) {
		const found = list().filter((pid) => pid !== process.pid && isMarked(pid, mark));
		if (found.length === 0) return;
		for (const pid of found) kill(pid);
	}
}

function kill(pid: number): void {
	try {
		process.kill(pid, 'SIGKILL');
	} catch {
		// It ended by itself.
	}
}

function processes(): number[] {
	try {
		return readdirSync('/proc')
			.filter((name) => /^\d+$/.test(name))
			.map(Number);
	} catch {
		return []; // no /proc: agents are killed by pid, handlers end by themselves within a minute
	}
}

function isMarked(pid: number, mark: string): boolean {
	try {
		const environment = readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0');
		return environment.includes(`${CLOUD_MARK}=${mark}`);
	} catch {
		return false;
	}
}

function watchProcess(): void {
	process.on('exit', () => {
		for (const cleanup of pending) cleanup();
	});
	for (const [signal, number] of [
		['SIGHUP', 1],
		['SIGINT', 2],
		['SIGTERM', 15],
	] as const) {
		process.on(signal, () => process.exit(128 + number));
	}
}

/** A command whose process dies with this one, even where that is killed itself. */
export function dyingWithParent(
	command: readonly string[],
	signal = 'KILL',
	user?: string,
): readonly string[] {
	const as = user === undefined ? [] : [`--reuid=${user}`, `--regid=${user}`, '--init-groups'];
	return ['setpriv', ...as, '--pdeathsig', signal, ...command];
}

// All of 127/8 is this machine's: a network is its second octet, a cloud its third, a host its last.
const LOCK_OCTET = 20;
const FIRST_NETWORK_OCTET = 21;
const LOCK_PORT = 8300;

/** Which third octet a cloud has for itself, and how to give it back. */
interface CloudNumber {
	readonly number: number;
	release(): void;
}

/** An open socket holds the number: clouds of any process exclude each other, and none outlives one. */
export async function claimNumber(): Promise<CloudNumber> {
	for (let step = 0; step < 254; step += 1) {
		const number = ((process.pid + step) % 254) + 1;
		const lock = await listen(`127.${LOCK_OCTET}.${number}.1`);
		if (lock === undefined) continue;
		const unused = await listen(hostAddress(0, number, 1));
		if (unused !== undefined) {
			unused.close();
			return { number, release: () => lock.close() };
		}
		lock.close();
	}
	throw new Error('254 clouds are running already');
}

/** The address of a host on a network, both counted (hosts from 1). */
export function hostAddress(network: number, cloud: number, host: number): string {
	if (host < 1 || host > 254) throw new Error(`no address for host ${host}`);
	return `127.${FIRST_NETWORK_OCTET + network}.${cloud}.${host}`;
}

async function listen(host: string): Promise<Server | undefined> {
	const server = createServer().unref();
	try {
		server.listen({ host, port: LOCK_PORT, exclusive: true });
		await once(server, 'listening');
		return server;
	} catch {
		return undefined;
	}
}

/** What Linux counts processor time in, on every machine that Node runs on. */
const ticksPerSecond = 100;

/** A process' parent, and the processor time that it and its ended children have had, in ticks; null if it is gone. */
function timesOf(pid: number | undefined) {
	try {
		const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
		// The command stands in parentheses, and may hold anything.
		const fields = stat
			.slice(stat.lastIndexOf(')') + 2)
			.split(' ')
			.map(Number);
		const [parent = 0, own = 0, system = 0, ended = 0, endedSystem = 0] = [1, 11, 12, 13, 14].map(
			(place) => fields[place],
		);
		return { parent, own: own + system, ended: ended + endedSystem };
	} catch {
		return null;
	}
}

/** Seconds of processor time that a running process itself has had, finer than ticks. */
export function ownSeconds(pid: number | undefined): number {
	const threads = readdirSync(`/proc/${pid}/task`);
	const times = threads.map((thread) => {
		const [nanoseconds] = readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').split(' ');
		return Number(nanoseconds) / 1e9;
	});
	return times.reduce((sum, time) => sum + time, 0);
}

/** Seconds of processor time that a process' children have had, those that still run included. */
export function childrenSeconds(pid: number | undefined): number {
	let ticks = timesOf(pid)?.ended ?? 0;
	for (const times of processes().map(timesOf)) {
		if (times?.parent === pid) ticks += (times?.own ?? 0) + (times?.ended ?? 0);
	}
	return ticks / ticksPerSecond;
}
