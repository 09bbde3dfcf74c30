/** One process of an OpenStack, and where all of them live. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
	chmodSync,
	closeSync,
	mkdirSync,
	mkdtempSync,
	openSync,
	readFileSync,
	rmSync,
	writeFileSync,
} from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { eventually } from '../eventually.ts';
import { CLOUD_MARK, claimNumber, dyingWithParent, hostAddress } from '../processes.ts';

/** Not the usual ones: a service of this machine may listen on all addresses. */
const PORTS = {
	keystone: 25000,
	postgres: 25432,
	rabbit: 25672,
	nova: 28774,
	placement: 28778,
	glance: 29292,
	neutron: 29696,
	masakari: 25868,
} as const;

/** What has a port of its own. */
type Listener = keyof typeof PORTS;

/** One OpenStack's place on this machine. */
export interface Site {
	readonly dir: string;
	/** The one loopback address that everything listens on. */
	readonly address: string;
	/** No other cloud of this machine has it. */
	readonly number: number;
	readonly mark: string;
	port(of: Listener): number;
	/** `http://ADDRESS:PORT` */
	url(of: Listener): string;
	/** Path of a file or directory below `dir`. */
	path(...parts: string[]): string;
	/** Writes a file below `dir` and gives its path. */
	write(name: string, content: string): string;
	/** A directory below `dir` for one user alone. */
	directory(name: string, owner?: string): Promise<string>;
	/** The environment of everything that runs here. */
	env(more?: Readonly<Record<string, string>>): Record<string, string>;
	/** Runs a command to its end and gives its output. */
	run(command: readonly string[], env?: Readonly<Record<string, string>>): Promise<string>;
	/** Removes the directory and gives the address back. */
	release(): void;
}

/** Claims an address and makes the directory. */
export async function openSite(): Promise<Site> {
	const claim = await claimNumber();
	const { number } = claim;
	const address = hostAddress(0, number, 1);
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-openstack-'));
	chmodSync(dir, 0o711); // other users own what is below
	for (const name of ['conf', 'log', 'lock', 'state']) mkdirSync(join(dir, name), { mode: 0o700 });
	const mark = `openstack-${process.pid}-${number}`;
	const path = (...parts: string[]) => join(dir, ...parts);
	const env = (more: Readonly<Record<string, string>> = {}) => ({
		PATH: '/usr/sbin:/usr/bin:/sbin:/bin',
		HOME: dir,
		LC_ALL: 'C.UTF-8',
		[CLOUD_MARK]: mark,
		...more,
	});
	const run = async (line: readonly string[], more: Readonly<Record<string, string>> = {}) => {
		const [command = '', ...args] = dyingWithParent(line);
		const options = { env: env(more), extendEnv: false, cwd: '/', timeout: 300_000 } as const;
		const { stdout } = await execa(command, args, options);
		return stdout;
	};
	return {
		dir,
		address,
		number,
		mark,
		port: (of) => PORTS[of],
		url: (of) => `http://${address}:${PORTS[of]}`,
		path,
		write: (name, content) => {
			writeFileSync(path(name), content, { mode: 0o600 });
			return path(name);
		},
		directory: async (name, owner) => {
			mkdirSync(path(name), { recursive: true, mode: 0o700 });
			if (owner !== undefined) await run(['chown', `${owner}:${owner}`, path(name)]);
			return path(name);
		},
		env,
		run,
		release: () => {
			rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
			claim.release();
		},
	};
}

// One process of an OpenStack: started, stopped, killed, and started again where it was.

/** How a service is run, and how to tell that it is ready. */
interface ServiceSpec {
	readonly name: string;
	readonly command: readonly string[];
	readonly env?: Readonly<Record<string, string>>;
	/** Default: root. */
	readonly user?: string;
	/** Tried again until it is true. */
	readonly ready: () => Promise<boolean> | boolean;
	/** What `stop` sends, and the kernel when this process dies. Default: TERM, KILL. */
	readonly signals?: { readonly stop: NodeJS.Signals; readonly orphan: string };
}

/** A service of an OpenStack. */
export interface Service {
	/** Undefined while it does not run. */
	readonly pid: number | undefined;
	/** Resolves when it is ready. */
	start(): Promise<void>;
	/** As its unit is stopped; what does not end in ten seconds is killed. */
	stop(): Promise<void>;
	/** SIGKILL, children too. */
	kill(): Promise<void>;
}

const READY_MS = 240_000;
const STOP_MS = 10_000;

/** The service is not started yet. */
export function createService(site: Site, spec: ServiceSpec): Service {
	const { name, ready, signals = { stop: 'SIGTERM', orphan: 'KILL' } } = spec;
	const logFile = site.path('log', `${name}.out`);
	let child: ChildProcess | undefined;

	const start = async () => {
		if (child !== undefined) throw new Error(`${name} runs already`);
		const started = launch(site, spec, logFile, signals.orphan);
		child = started;
		started.once('exit', () => {
			if (child === started) child = undefined;
		});
		const state = async () => (child === started ? await ready() : 'ended');
		const patience = { timeoutMs: READY_MS, everyMs: 50, what: `${name} being ready` };
		if ((await eventually(state, patience)) !== 'ended') return;
		throw new Error(`${name} ended: ${readFileSync(logFile, 'utf8').slice(-2_000)}`);
	};
	const end = async (signal: (ending: ChildProcess) => void) => {
		const ending = child;
		if (ending === undefined) return;
		const ended = once(ending, 'exit');
		signal(ending);
		const timer = setTimeout(() => killGroup(ending), STOP_MS);
		await ended;
		clearTimeout(timer);
		killGroup(ending);
	};
	return {
		get pid() {
			return child?.pid;
		},
		start,
		stop: () => end((ending) => void ending.kill(signals.stop)),
		kill: () => end(killGroup),
	};
}

// In a process group of its own, so that its workers end with it.
function launch(site: Site, spec: ServiceSpec, logFile: string, orphan: string): ChildProcess {
	const [command = '', ...args] = dyingWithParent(spec.command, orphan, spec.user);
	const log = openSync(logFile, 'a');
	try {
		const env = site.env(spec.env);
		return spawn(command, args, { cwd: '/', env, detached: true, stdio: ['ignore', log, log] });
	} finally {
		closeSync(log);
	}
}

function killGroup({ pid }: ChildProcess): void {
	if (pid === undefined) return;
	try {
		process.kill(-pid, 'SIGKILL');
	} catch {
		// Nothing of it is left.
	}
}

// How to tell from outside that a service is there.

/** Something accepts connections. */
export function listens(host: string, port: number): Promise<boolean> {
	return new Promise((resolve) => {
		const socket = connect({ host, port });
		const end = (open: boolean) => () => {
			socket.destroy();
			resolve(open);
		};
		socket.once('connect', end(true));
		socket.once('error', end(false));
	});
}

/** Something answers HTTP, whatever it says but that it failed. */
export async function answers(url: string): Promise<boolean> {
	const response = await fetch(url, { signal: AbortSignal.timeout(60_000) });
	await response.arrayBuffer();
	return response.status < 500;
}
