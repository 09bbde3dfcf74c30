/** Starts, stops and inspects one real Consul agent. */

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
import type { ConsulVersion } from '#cli/install/agent-config.ts';
import { fromRoot } from '#cli/repository.ts';
import type { Member } from '#core/protocol/consul.ts';
import { alive } from '#core/protocol/consul.ts';
import { eventually } from '../eventually.ts';
import { CLOUD_MARK_VARIABLE, withParentDeathSignal } from '../processes.ts';
import { consulGet } from './api.ts';

/**
 * One Consul agent. It can be stopped, killed or paused to simulate a host's faults, and restarted.
 */
export interface Agent {
	readonly node: string;
	readonly network: string;
	readonly address: string;
	/** The URL of its HTTP API, such as `http://127.21.7.1:8500`. */
	readonly http: string;
	/** Its configuration directory. A new file takes effect after a start or a reload. */
	readonly configDir: string;
	/** Undefined while it is not running. */
	readonly pid: number | undefined;
	/** Its last exit code, by which systemd would decide on a restart. Null if a signal killed it. */
	readonly exitCode: number | null;
	/** Returns all that it has logged since the cloud was started. */
	logs(): string;
	/**
	 * Starts the agent with its previous data directory, and resolves when it answers. The binary and
	 * the address may differ from the last start.
	 */
	start(binary?: string, address?: string): Promise<void>;
	/** Sends SIGTERM, like a restart of its systemd unit. The agent does not leave the cluster. */
	stop(): Promise<void>;
	/** Sends SIGKILL, to simulate a power cut. */
	kill(): Promise<void>;
	/** Sends SIGSTOP. The kernel still accepts connections, but the agent does not answer. */
	pause(): void;
	resume(): void;
	/** Runs `consul leave`, like a host that shuts down. */
	leave(): Promise<void>;
	reload(): Promise<void>;
	/**
	 * Runs `consul ARGS` against this agent and returns its stdout. Throws on a non-zero exit code.
	 */
	runConsul(...args: string[]): Promise<string>;
}

/** Creates the agent's directories, but does not start it. */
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

	const start = async (binary = consulBinary(), bindAddress = address) => {
		if (child !== undefined) throw new Error(`${node} already runs on ${network}`);
		const started = spawnAgent({ ...options, address: bindAddress }, binary, configDir, logFile);
		child = started;
		started.once('exit', (code) => {
			exitCode = code;
			if (child === started) child = undefined;
		});
		const answerOrEnded = () =>
			child === started ? consulGet(http, '/v1/agent/members', 2_000) : 'ended';
		const waitOptions = { everyMs: 50, what: `an answer from ${node} at ${http}` };
		if ((await eventually(answerOrEnded, waitOptions)) !== 'ended') return;
		throw new Error(`${node} ended on ${network}: ${logs().slice(-2_000)}`);
	};
	const signal = (name: NodeJS.Signals) => {
		if (child === undefined) throw new Error(`${node} does not run on ${network}`);
		child.kill(name);
	};
	const signalAndWait = async (name: NodeJS.Signals) => {
		const ending = child;
		if (ending === undefined) return;
		const ended = once(ending, 'exit');
		ending.kill(name);
		await ended;
	};
	const runConsul = async (...args: string[]) => {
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
		stop: () => signalAndWait('SIGTERM'),
		kill: () => signalAndWait('SIGKILL'),
		pause: () => signal('SIGSTOP'),
		resume: () => signal('SIGCONT'),
		leave: async () => {
			const ended = child && once(child, 'exit');
			await runConsul('leave');
			await ended;
		},
		reload: async () => void (await runConsul('reload')),
		runConsul,
	};
}

/** The settings that one agent is started with. */
interface AgentOptions {
	readonly node: string;
	readonly network: string;
	readonly address: string;
	/** Address and port of its HTTP API. */
	readonly http: string;
	/** A prefix for its command, such as one that enters a network namespace. */
	readonly enter?: readonly string[];
	readonly dir: string;
	readonly mark: string;
	readonly env?: Readonly<Record<string, string>>;
	readonly args: readonly string[];
}

// util-linux's setpriv is not installed everywhere. Without it an agent can outlive this process.
const [setpriv = '', ...setprivTestArgs] = withParentDeathSignal(['true']);
const lacksSetpriv = execaSync(setpriv, setprivTestArgs, { reject: false }).failed;

// Dozens of agents share a few cores. These settings save a third of their CPU time.
const lowCpuEnv = { GOMAXPROCS: '1', GOGC: '400' };

// Does not use execa, because an agent must be able to log without this process reading its pipes.
// The environment has only what the systemd unit sets, and the mark that identifies the agent's
// children.
function spawnAgent(
	options: AgentOptions,
	binary: string,
	configDir: string,
	logFile: string,
): ChildProcess {
	const { node, address, dir, mark, enter = [] } = options;
	const identityArgs = [
		'-node',
		node,
		'-bind',
		address,
		'-client',
		address,
		'-data-dir',
		join(dir, 'data'),
	];
	const agent = [binary, 'agent', ...identityArgs, ...options.args];
	const [command = '', ...args] = [
		...enter,
		...(lacksSetpriv ? agent : withParentDeathSignal(agent)),
	];
	const log = openSync(logFile, 'a');
	try {
		return spawn(command, [...args, '-config-dir', configDir], {
			cwd: '/',
			env: { PATH: '/usr/bin:/bin', ...lowCpuEnv, ...options.env, [CLOUD_MARK_VARIABLE]: mark },
			stdio: ['ignore', log, log],
		});
	} finally {
		closeSync(log);
	}
}

const CACHED_BINARY = fromRoot('.cache/consul/consul');

/**
 * Finds Consul's binary in the same order as `scripts/setup`: CONSUL_BIN, then PATH, then .cache.
 */
export function consulBinary(): string {
	const { env } = process;
	if (env['CONSUL_BIN']) {
		if (isExecutable(env['CONSUL_BIN'])) return resolve(env['CONSUL_BIN']);
		throw new Error(`CONSUL_BIN=${env['CONSUL_BIN']} is not an executable file`);
	}
	const onPath = (env['PATH'] ?? '').split(delimiter).filter((directory) => directory !== '');
	const candidates = [...onPath.map((directory) => resolve(directory, 'consul')), CACHED_BINARY];
	const found = candidates.find(isExecutable);
	if (found === undefined) throw new Error('no Consul binary: run scripts/setup');
	return found;
}

let versionOutput: string | undefined;

/** Returns the version of `consulBinary`. */
export function consulVersion(): ConsulVersion {
	versionOutput ??= execaSync(consulBinary(), ['version']).stdout;
	const [major = 0, minor = 0, patch = 0] = versionOutput.match(/\d+/g)?.map(Number) ?? [];
	return [major, minor, patch];
}

function isExecutable(file: string): boolean {
	try {
		accessSync(file, constants.X_OK);
		return statSync(file).isFile();
	} catch {
		return false;
	}
}

/**
 * Rejoins the agent until the server has it alive. A server that was restarted while a host had
 * left can keep that host as `leaving` forever, because the leave counts as no older than the new
 * join (seen on Consul 1.8.7). Another join fixes that.
 */
export async function rejoinUntilAlive(agent: Agent, server: Agent): Promise<void> {
	const isAlive = async () => {
		const members = (await consulGet(server.http, '/v1/agent/members')) as Member[];
		const isUp = members.some(({ Name, Status }) => Name === agent.node && Status === alive);
		if (!isUp) await agent.runConsul('join', server.address);
		return isUp;
	};
	const what = `${agent.node} to be a member of ${agent.network} for ${server.node}`;
	await eventually(isAlive, { everyMs: 1000, what });
}
