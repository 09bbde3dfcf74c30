/** One real Consul agent: its files, its process. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
	accessSync,
	closeSync,
	constants,
	mkdirSync,
	openSync,
	readFileSync,
	statSync,
	writeFileSync,
} from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { execa, execaSync } from 'execa';
import { eventually } from '../eventually.ts';
import { CLOUD_MARK, dyingWithParent } from '../processes.ts';
import { consulGet } from './api.ts';

/** One Consul agent: a process that can be hurt in every way a host can, and started again. */
export interface Agent {
	readonly node: string;
	readonly network: string;
	readonly address: string;
	/** Where its HTTP API is: `http://127.21.7.1:8500`. */
	readonly http: string;
	/** Its configuration directory: what is put there works after a start or a reload. */
	readonly configDir: string;
	/** Undefined while it is not running. */
	readonly pid: number | undefined;
	/** How it last ended, which is what its unit goes by; null after a signal that it did not take. */
	readonly exitCode: number | null;
	/** All it has logged since the cloud began. */
	logs(): string;
	/** Resolves when the agent answers; its data directory is the one it had before. Its version and its address may be others. */
	start(binary?: string, address?: string): Promise<void>;
	/** SIGTERM, as its unit's restart does: no leave. */
	stop(): Promise<void>;
	/** SIGKILL, as a power cut does. */
	kill(): Promise<void>;
	/** SIGSTOP: the kernel still accepts connections, and nobody answers. */
	pause(): void;
	resume(): void;
	/** `consul leave`, as a host that shuts down does. */
	leave(): Promise<void>;
	reload(): Promise<void>;
	/** Runs `consul ARGS` against this agent and gives its output; a non-zero exit throws. */
	consul(...args: string[]): Promise<string>;
}

/** The agent is not started yet; its directories exist. */
export function createAgent(options: AgentOptions): Agent {
	const { node, network, address, dir } = options;
	const http = `http://${options.http}`;
	const configDir = join(dir, 'conf');
	const logFile = join(dir, 'agent.log');
	mkdirSync(configDir, { recursive: true });
	writeFileSync(logFile, '');
	const logs = () => readFileSync(logFile, 'utf8');
	let child: ChildProcess | undefined;
	let exitCode: number | null = null;

	const start = async (binary = consulBinary(), at = address) => {
		if (child !== undefined) throw new Error(`${node} already runs on ${network}`);
		const started = spawnAgent({ ...options, address: at }, binary, configDir, logFile);
		child = started;
		started.once('exit', (code) => {
			exitCode = code;
			if (child === started) child = undefined;
		});
		const outcome = () =>
			child === started ? consulGet(http, '/v1/agent/members', 2_000) : 'ended';
		const patience = { timeoutMs: 60_000, everyMs: 50, what: `an answer from ${node} at ${http}` };
		if ((await eventually(outcome, patience)) !== 'ended') return;
		throw new Error(`${node} ended on ${network}: ${logs().slice(-2_000)}`);
	};
	const signal = (name: NodeJS.Signals) => {
		if (child === undefined) throw new Error(`${node} does not run on ${network}`);
		child.kill(name);
	};
	const end = async (name: NodeJS.Signals) => {
		const ending = child;
		if (ending === undefined) return;
		const ended = once(ending, 'exit');
		ending.kill(name);
		await ended;
	};
	const consul = async (...args: string[]) => {
		const env = { CONSUL_HTTP_ADDR: http };
		const { stdout } = await execa(consulBinary(), args, { env, extendEnv: false });
		return stdout;
	};
	return {
		node,
		network,
		address,
		http,
		configDir,
		get pid() {
			return child?.pid;
		},
		get exitCode() {
			return exitCode;
		},
		logs,
		start,
		stop: () => end('SIGTERM'),
		kill: () => end('SIGKILL'),
		pause: () => signal('SIGSTOP'),
		resume: () => signal('SIGCONT'),
		leave: async () => {
			const ended = child && once(child, 'exit');
			await consul('leave');
			await ended;
		},
		reload: async () => void (await consul('reload')),
		consul,
	};
}

/** What one agent is started with, besides its own directory. */
interface AgentOptions {
	readonly node: string;
	readonly network: string;
	readonly address: string;
	/** Address and port of its HTTP API. */
	readonly http: string;
	/** What its command begins with: how to get to where it runs. */
	readonly enter?: readonly string[];
	readonly dir: string;
	readonly mark: string;
	readonly env?: Readonly<Record<string, string>>;
	readonly args: readonly string[];
}

// Not everywhere is util-linux' setpriv.
const [setpriv = '', ...trial] = dyingWithParent(['true']);
const mayOrphan = execaSync(setpriv, trial, { reject: false }).failed;

// Dozens of agents on a few cores: a third less work for the same gossip.
const sparing = { GOMAXPROCS: '1', GOGC: '400' };

// Not execa: an agent must log without this process reading pipes for it.
// The environment is bare but for what its unit sets, and the mark that finds whatever the agent runs.
function spawnAgent(
	options: AgentOptions,
	binary: string,
	configDir: string,
	logFile: string,
): ChildProcess {
	const { node, address, dir, mark, enter = [] } = options;
	const own = ['-node', node, '-bind', address, '-client', address, '-data-dir', join(dir, 'data')];
	const agent = [binary, 'agent', ...own, ...options.args];
	const [command = '', ...args] = [...enter, ...(mayOrphan ? agent : dyingWithParent(agent))];
	const log = openSync(logFile, 'a');
	try {
		return spawn(command, [...args, '-config-dir', configDir], {
			cwd: '/',
			env: { PATH: '/usr/bin:/bin', ...sparing, ...options.env, [CLOUD_MARK]: mark },
			stdio: ['ignore', log, log],
		});
	} finally {
		closeSync(log);
	}
}

const CACHED = resolve(import.meta.dirname, '../../../.cache/consul/consul');

/** Consul's binary is where `scripts/setup` looks: CONSUL_BIN, then PATH, then .cache. */
export function consulBinary(): string {
	const { env } = process;
	if (env['CONSUL_BIN']) {
		if (isExecutable(env['CONSUL_BIN'])) return resolve(env['CONSUL_BIN']);
		throw new Error(`CONSUL_BIN=${env['CONSUL_BIN']} is not an executable file`);
	}
	const onPath = (env['PATH'] ?? '').split(delimiter).filter((directory) => directory !== '');
	const candidates = [...onPath.map((directory) => resolve(directory, 'consul')), CACHED];
	const found = candidates.find(isExecutable);
	if (found === undefined) throw new Error('no Consul binary: run scripts/setup');
	return found;
}

function isExecutable(file: string): boolean {
	try {
		accessSync(file, constants.X_OK);
		return statSync(file).isFile();
	} catch {
		return false;
	}
}
