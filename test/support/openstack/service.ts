/**
 * Runs the processes of a real OpenStack. A `Site` is their directory and address, and a `Service`
 * is one process.
 */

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
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { eventually } from '../eventually.ts';
import {
	CLOUD_MARK_VARIABLE,
	claimCloudNumber,
	hostAddress,
	withParentDeathSignal,
} from '../processes.ts';

/**
 * Not the default ports, because a real service on this machine may listen on those on all
 * addresses.
 */
const PORTS = {
	keystone: 25000,
	postgres: 25432,
	rabbit: 25672,
	rabbitApi: 25673,
	nova: 28774,
	cinder: 28776,
	placement: 28778,
	glance: 29292,
	neutron: 29696,
	masakari: 25868,
} as const;

/** A service that has a port. */
type ServiceWithPort = keyof typeof PORTS;

/** Where the programs of an OpenStack are installed and run. */
export interface Installation {
	/** The one address that everything listens on. */
	readonly address: string;
	/** The path of its root file system, as this process sees it. */
	readonly root: string;
	/** Returns the prefix that runs a command there. */
	enter(): readonly string[];
	/** A directory that has the same path there and here. */
	readonly sharedDir: string;
}

/** The directory, the address and the environment of one OpenStack on this machine. */
export interface Site extends Installation {
	readonly dir: string;
	/** A number that no other cloud on this machine has. */
	readonly cloudNumber: number;
	readonly mark: string;
	port(listener: ServiceWithPort): number;
	/** Returns `http://ADDRESS:PORT`. */
	url(listener: ServiceWithPort): string;
	/** Returns the path of a file or directory below `dir`. */
	path(...parts: string[]): string;
	/** Writes a file below `dir`, and returns its path. */
	write(name: string, content: string): string;
	/** Creates a directory below `dir` that only its owner can access, and returns its path. */
	createDirectory(name: string, owner?: string): Promise<string>;
	/** Returns the environment for the site's processes. */
	env(extraEnv?: Readonly<Record<string, string>>): Record<string, string>;
	/** Runs a command to completion, and returns its stdout. */
	run(command: readonly string[], env?: Readonly<Record<string, string>>): Promise<string>;
	/** Removes the directory, and releases the address. */
	release(): void;
}

/** Creates the directory. The default is this machine's own packages, on a loopback address. */
export async function openSite(elsewhere?: Installation): Promise<Site> {
	const claim = await claimCloudNumber();
	const { number: cloudNumber } = claim;
	const installation = elsewhere ?? {
		address: hostAddress(0, cloudNumber, 1),
		root: '/',
		enter: () => [],
		sharedDir: tmpdir(),
	};
	const { address, enter, sharedDir } = installation;
	const dir = mkdtempSync(join(sharedDir, 'hostmonitor-openstack-'));
	chmodSync(dir, 0o711); // Other users own subdirectories.
	for (const name of ['conf', 'log', 'lock', 'state']) mkdirSync(join(dir, name), { mode: 0o700 });
	const mark = `openstack-${process.pid}-${cloudNumber}`;
	const path = (...parts: string[]) => join(dir, ...parts);
	const env = (extraEnv: Readonly<Record<string, string>> = {}) => ({
		PATH: '/usr/sbin:/usr/bin:/sbin:/bin',
		HOME: dir,
		LC_ALL: 'C.UTF-8',
		[CLOUD_MARK_VARIABLE]: mark,
		...extraEnv,
	});
	const run = async (
		commandLine: readonly string[],
		extraEnv: Readonly<Record<string, string>> = {},
	) => {
		const [command = '', ...args] = [...enter(), ...withParentDeathSignal(commandLine)];
		const options = { env: env(extraEnv), extendEnv: false, cwd: '/', timeout: 300_000 } as const;
		const { stdout } = await execa(command, args, options);
		return stdout;
	};
	return {
		...installation,
		dir,
		cloudNumber,
		mark,
		port: (listener) => PORTS[listener],
		url: (listener) => `http://${address}:${PORTS[listener]}`,
		path,
		write: (name, content) => {
			writeFileSync(path(name), content, { mode: 0o600 });
			return path(name);
		},
		createDirectory: async (name, owner) => {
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

// One process of an OpenStack, which can be stopped, killed and restarted

/** How to run a service, and how to check that it is ready. */
interface ServiceSpec {
	readonly name: string;
	readonly command: readonly string[];
	readonly env?: Readonly<Record<string, string>>;
	/** Default: root. */
	readonly user?: string;
	/** Polled until it returns true. */
	readonly isReady: () => Promise<boolean> | boolean;
	/**
	 * The signal that `stop` sends, and the one that the kernel sends when this process dies.
	 * Defaults: TERM and KILL.
	 */
	readonly signals?: { readonly stop: NodeJS.Signals; readonly orphan: string };
}

/** A service of an OpenStack. */
export interface Service {
	/** Undefined while it does not run. */
	readonly pid: number | undefined;
	/** Starts the service, and resolves when it is ready. */
	start(): Promise<void>;
	/** Stops the service as systemd would. It is killed if it has not ended after ten seconds. */
	stop(): Promise<void>;
	/** Sends SIGKILL to the service and its children. */
	kill(): Promise<void>;
	/** Kills the service and starts it again, as after a crash. */
	restart(): Promise<void>;
	/** Returns all that it has logged. */
	readLog(): string;
}

const READY_TIMEOUT_MS = 240_000;
const STOP_TIMEOUT_MS = 10_000;

/** Creates a service, but does not start it. */
export function createService(site: Site, spec: ServiceSpec): Service {
	const { name, isReady, signals = { stop: 'SIGTERM', orphan: 'KILL' } } = spec;
	const logFile = site.path('log', `${name}.out`);
	let child: ChildProcess | undefined;
	let lastChild: ChildProcess | undefined;

	const start = async () => {
		// Otherwise nothing is awaited, because a simulated BMC needs the pid as soon as this call has returned.
		if (lastChild && !child && signalGroup(lastChild, 0)) await untilGroupHasEnded(lastChild);
		if (child !== undefined) throw new Error(`${name} runs already`);
		const started = launch(site, spec, logFile, signals.orphan);
		child = started;
		lastChild = started;
		started.once('exit', () => {
			if (child === started) child = undefined;
		});
		const state = async () => (child === started ? await isReady() : 'ended');
		const waitOptions = { timeoutMs: READY_TIMEOUT_MS, everyMs: 50, what: `${name} being ready` };
		if ((await eventually(state, waitOptions)) !== 'ended') return;
		throw new Error(`${name} ended: ${readFileSync(logFile, 'utf8').slice(-2_000)}`);
	};
	const end = async (signal: (ending: ChildProcess) => void) => {
		const ending = child;
		if (ending === undefined) return;
		const ended = once(ending, 'exit');
		signal(ending);
		const timer = setTimeout(() => killGroup(ending), STOP_TIMEOUT_MS);
		await ended;
		clearTimeout(timer);
		killGroup(ending);
	};
	return {
		get pid() {
			return child?.pid;
		},
		start,
		readLog: () => readFileSync(logFile, 'utf8'),
		stop: () => end((ending) => void ending.kill(signals.stop)),
		kill: () => end(killGroup),
		restart: () => end(killGroup).then(start),
	};
}

// The service gets its own process group, so that its workers can be killed with it.
function launch(
	site: Site,
	spec: ServiceSpec,
	logFile: string,
	parentDeathSignal: string,
): ChildProcess {
	const program = withParentDeathSignal(spec.command, parentDeathSignal, spec.user);
	const [command = '', ...args] = [...site.enter(), ...program];
	const log = openSync(logFile, 'a');
	try {
		const env = site.env(spec.env);
		return spawn(command, args, { cwd: '/', env, detached: true, stdio: ['ignore', log, log] });
	} finally {
		closeSync(log);
	}
}

/** Returns false if no process of the group is left. */
function signalGroup({ pid }: ChildProcess, signal: 'SIGKILL' | 0): boolean {
	try {
		return pid !== undefined && process.kill(-pid, signal);
	} catch {
		return false;
	}
}

const killGroup = (leader: ChildProcess): void => void signalGroup(leader, 'SIGKILL');

/**
 * A killed worker outlives its master for a moment, and still listens. A new master would then end with
 * "Address already in use", perhaps after the old socket has made it look ready. The wait has a limit,
 * because in a container without an init process the dead workers stay in their group as zombies.
 */
async function untilGroupHasEnded(leader: ChildProcess): Promise<void> {
	const deadline = performance.now() + STOP_TIMEOUT_MS;
	while (signalGroup(leader, 0) && performance.now() < deadline) await sleep(20);
}

/** Stops a service until `during` is over, so that no phase depends on the machine's speed. */
export async function whilePaused({ pid }: Service, during: () => Promise<void>): Promise<void> {
	if (pid === undefined) throw new Error('the service does not run');
	process.kill(-pid, 'SIGSTOP');
	await during().finally(() => process.kill(-pid, 'SIGCONT'));
}

// Readiness checks

/** Whether the port accepts TCP connections. */
export function isListening(host: string, port: number): Promise<boolean> {
	return new Promise((resolve) => {
		const socket = connect({ host, port });
		const end = (isOpen: boolean) => () => {
			socket.destroy();
			resolve(isOpen);
		};
		socket.once('connect', end(true));
		socket.once('error', end(false));
	});
}

/** Whether the URL answers with a status below 500. Throws if it cannot be reached. */
export async function isAnswering(url: string): Promise<boolean> {
	const response = await fetch(url, { signal: AbortSignal.timeout(60_000) });
	await response.arrayBuffer();
	return response.status < 500;
}
