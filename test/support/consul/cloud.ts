/**
 * Starts a test cloud: one real Consul cluster per network, on loopback addresses, configured with
 * the files that `render` writes for the version of Consul.
 */

import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { renderClient, renderServer, renderWatchesAndChecks } from '#cli/install/agent-config.ts';
import { fromRoot } from '#cli/repository.ts';
import { valueAt } from '#core/schema/validate.ts';
import { waivers, withWaivers } from '#test/support/waivers.ts';
import { eventually } from '../eventually.ts';
import { atExit, claimCloudNumber, hostAddress, killMarked } from '../processes.ts';
import { type Agent, consulVersion, createAgent } from './agent.ts';
import { consulGet, untilSerfHealth } from './api.ts';

/** The size and the settings of a test cloud. */
export interface CloudOptions {
	readonly controllers?: number;
	/** The number of compute hosts, or their names. */
	readonly computes?: number | readonly string[];
	/**
	 * `fast` detects a dead host within 3 s instead of 8. `fast-controllers` gives only the
	 * controllers the gossip settings that `render` writes when fencing is on.
	 */
	readonly gossip?: 'default' | 'fast' | 'fast-controllers';
	/** More `consul agent` flags for every agent. */
	readonly args?: readonly string[];
	/** Where the hosts run. Default: on loopback addresses of this machine. */
	readonly place?: HostPlacement;
	/** Environment variables for the agents and their children, as a systemd unit would set them. */
	readonly env?: Readonly<Record<string, string>>;
}

/** A running test cloud. */
export interface Cloud {
	readonly dir: string;
	readonly networks: readonly string[];
	readonly hub: string;
	readonly controllers: readonly Host[];
	readonly computes: readonly Host[];
	host(name: string): Host;
	/** Waits for the controller that leads the cluster of a network (default: the hub). */
	untilLeader(network?: string): Promise<Host>;
	/** Renders the plugin set for a controller's agents, and reloads them. */
	install(controller: Host, plugins: InstallOptions): Promise<void>;
	/** Kills every process of the cloud, including the agents' children. */
	close(): Promise<void>;
}

/** Names of folders in `consul.d/`. The first network is the hub. */
const networks = ['management', 'tenant', 'storage'] as const;

/** Resolves when every cluster has a leader and every host is passing in all of them. */
export async function startCloud(options: CloudOptions): Promise<Cloud> {
	const claim = await claimCloudNumber();
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-cloud-'));
	const mark = `${process.pid}-${claim.number}`;
	const hosts = createHosts({ ...options, cloudNumber: claim.number, dir, mark });
	const controllers = hosts.filter(({ role }) => role === 'controller');
	const computes = hosts.filter(({ role }) => role === 'compute');
	const hostByName = (name: string) =>
		findHost(hosts, (member) => member.name === name, `host ${name}`);

	const cleanUp = () => {
		killMarked(mark);
		rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
	};
	const cancelCleanup = atExit(cleanUp);
	const close = async () => {
		await Promise.all(hosts.map((member) => member.kill()));
		cleanUp();
		cancelCleanup();
		claim.release();
	};
	const untilLeader = (network: string = networks[0]) =>
		eventually(() => readRunningLeader(controllers, network), { what: `a leader of ${network}` });
	try {
		// One host at a time. Starting all at once starves every cloud on this machine of CPU, until
		// gossip declares hosts dead.
		for (const member of hosts) await member.start();
		await Promise.all(networks.map((network) => untilAllPassing(hosts, network)));
	} catch (error) {
		await close();
		throw error;
	}
	return {
		dir,
		networks,
		hub: networks[0],
		controllers,
		computes,
		host: hostByName,
		untilLeader,
		install: installPlugins,
		close,
	};
}

// A follower names a dead leader for some more seconds, and a paused agent does not answer. So this
// queries all running controllers, and accepts only a leader that runs.
async function readRunningLeader(controllers: readonly Host[], network: string) {
	const running = controllers.filter((controller) => controller.agent(network).pid !== undefined);
	const readLeader = ({ http }: Agent) => consulGet(http, '/v1/status/leader', 2_000);
	const leaderAddress = String(
		await Promise.any(running.map((controller) => readLeader(controller.agent(network)))),
	);
	return running.find((controller) =>
		leaderAddress.startsWith(`${controller.agent(network).address}:`),
	);
}

async function untilAllPassing(hosts: readonly Host[], network: string): Promise<void> {
	const { http } = findHost(hosts, () => true, 'controller').agent(network);
	await untilSerfHealth(
		http,
		(byNode) => hosts.every(({ name }) => byNode.get(name) === 'passing'),
		{ what: `${hosts.length} hosts passing on ${network}` },
	);
}

function findHost(
	hosts: readonly Host[],
	matches: (host: Host) => boolean,
	description: string,
): Host {
	const host = hosts.find(matches);
	if (host === undefined) throw new Error(`no ${description} in this cloud`);
	return host;
}

const CONSUL_D = fromRoot('consul.d');

// Detects a crash within 3 s instead of 8. More frequent gossip would cost a core for 36 agents.
const FAST_GOSSIP = {
	gossip_lan: { probe_interval: '500ms', probe_timeout: '400ms', suspicion_mult: 3 },
	performance: { raft_multiplier: 1 },
};

/**
 * The location of hosts that are not on loopback addresses, but each in its own network namespace.
 */
export interface HostPlacement {
	/** Returns the address of a host (counted from 1) on a network (counted from 0). */
	address(network: number, host: number): string;
	/**
	 * Returns the address of the HTTP API of the host's agents. It stays reachable when the host's
	 * networks fail.
	 */
	httpAddress(host: number): string;
	/** Returns the prefix that makes a command run on the host. */
	enter(host: number): readonly string[];
}

/** The options, with the number, the directory and the process mark of this cloud. */
interface HostsOptions extends CloudOptions {
	readonly cloudNumber: number;
	readonly dir: string;
	readonly mark: string;
}

/** Returns the given names of compute hosts, or that many numbered names. */
export function computeNames(computes: number | readonly string[] = 4): readonly string[] {
	return typeof computes === 'number' ? numberedNames('compute', computes) : computes;
}

/** Creates the hosts, controllers first, without starting them. */
function createHosts(options: HostsOptions): Host[] {
	const { controllers = 3, place } = options;
	const commonConfig = join(options.dir, 'common.json');
	writeFileSync(commonConfig, JSON.stringify(options.gossip === 'fast' ? FAST_GOSSIP : {}));
	const names = [...numberedNames('controller', controllers), ...computeNames(options.computes)];
	return names.map((name, index) => {
		const isController = index < controllers;
		const role = isController ? 'controller' : 'compute';
		const dir = join(options.dir, name);
		const hasFastGossip = isController && options.gossip === 'fast-controllers';
		const agents = networks.map((network, networkIndex) => {
			const addressOf = (host: number) =>
				place?.address(networkIndex, host) ?? hostAddress(networkIndex, options.cloudNumber, host);
			const file = writeAgentFile(options.dir, networkIndex, role);
			const address = addressOf(index + 1);
			const httpAddress = place?.httpAddress(index + 1) ?? address;
			const joinArgs = Array.from({ length: controllers }, (_, other) => [
				'-retry-join',
				addressOf(other + 1),
			]);
			return createAgent({
				node: name,
				network,
				address,
				http: `${httpAddress}:${httpPortOf(file)}`,
				enter: place?.enter(index + 1) ?? [],
				dir: join(dir, network),
				mark: options.mark,
				// systemd sets this variable for the agents' unit.
				env: { CACHE_DIRECTORY: dir, ...options.env },
				args: [
					...['-config-file', file, '-config-file', commonConfig, '-retry-interval', '500ms'],
					...(hasFastGossip ? ['-config-file', join(CONSUL_D, 'fast-gossip.json')] : []),
					...joinArgs.flat(),
					...(isController ? ['-bootstrap-expect', String(controllers)] : []),
					// The example files bind HTTP to 127.0.0.1, which all hosts would share here.
					...['-hcl', `addresses { http = "${httpAddress}" }`],
					...(options.args ?? []),
				],
			});
		});
		return createHost(name, role, dir, agents);
	});
}

/** Writes what `consul.d/` has for this network and role, but for our Consul. Returns its path. */
function writeAgentFile(dir: string, networkIndex: number, role: Host['role']): string {
	const network = networks[networkIndex] ?? '';
	const httpAddr = `unix:///run/consul/${network}.sock`;
	const input = { network, networkIndex, httpAddr, controllerCount: 3, version: consulVersion() };
	const { name, content } = role === 'controller' ? renderServer(input) : renderClient(input);
	const file = join(dir, `${network}-${name}`);
	writeFileSync(file, content);
	return file;
}

function numberedNames(kind: string, length: number): readonly string[] {
	return Array.from({ length }, (_, index) => `${kind}-${index + 1}`);
}

function httpPortOf(file: string): number {
	const { ports } = JSON.parse(readFileSync(file, 'utf8')) as { ports: { http: number } };
	return ports.http;
}

const DIST = fromRoot('dist');

/**
 * What to install on a controller: `prefix` is the directory of the build (default: `dist/`),
 * `node` the binary that runs it, and `settings` go into hostmonitor.yaml.
 */
interface InstallOptions {
	readonly prefix?: string;
	readonly node?: string;
	readonly settings?: Readonly<Record<string, unknown>>;
}

/** Installs as an operator would: writes the files, then reloads each agent once. */
async function installPlugins(
	controller: Host,
	{ prefix = DIST, node = process.execPath, settings = {} }: InstallOptions,
): Promise<void> {
	const configFile = controller.writeConfig(settings);
	const defaults = { networks, hub: networks[0], kvPrefix: 'hostmonitor' };
	const fencing = valueAt({ ...waivers, ...settings }, '/fencing/mode') !== 'none';
	for (const network of networks) {
		const { configDir } = controller.agent(network);
		const input = {
			...defaults,
			configFile,
			network,
			prefix,
			node,
			hasFencing: fencing,
			hasEventsCheck: 'events' in settings,
			hasCapacityCheck: valueAt(settings, '/masakari/cloud') !== undefined,
			// Unlike in production it is off by default, because it would cost every test cloud CPU.
			hasLinksCheck: settings['measure_links'] === true,
		};
		const { name, content } = renderWatchesAndChecks(input);
		writeFileSync(join(configDir, name), content);
	}
	await Promise.all(controller.agents.map((agent) => agent.reload()));
}

/**
 * A host has one agent per network, all with the same node name. A controller runs Consul servers,
 * and a compute host runs clients.
 */
export interface Host {
	readonly name: string;
	readonly role: 'controller' | 'compute';
	readonly dir: string;
	/** In the order of the cloud's networks. */
	readonly agents: readonly Agent[];
	/** Throws if the host is not on this network. */
	agent(network: string): Agent;
	/** This method and the following five act on all of the host's agents at once. */
	start(): Promise<void>;
	stop(): Promise<void>;
	kill(): Promise<void>;
	leave(): Promise<void>;
	pause(): void;
	resume(): void;
	/** Writes the host's hostmonitor.yaml with its networks and `settings`, and returns the path. */
	writeConfig(settings?: Readonly<Record<string, unknown>>): string;
}

/** Groups agents into a host, without starting them. */
function createHost(name: string, role: Host['role'], dir: string, agents: readonly Agent[]): Host {
	const onAllAgents = async (action: (agent: Agent) => Promise<void>) => {
		await Promise.all(agents.map(action));
	};
	return {
		name,
		role,
		dir,
		agents,
		agent: (network) => {
			const found = agents.find((agent) => agent.network === network);
			if (found === undefined) throw new Error(`${name} has no network ${network}`);
			return found;
		},
		start: () => onAllAgents((agent) => agent.start()),
		stop: () => onAllAgents((agent) => agent.stop()),
		kill: () => onAllAgents((agent) => agent.kill()),
		leave: () => onAllAgents((agent) => agent.leave()),
		pause: () => {
			for (const agent of agents) agent.pause();
		},
		resume: () => {
			for (const agent of agents) agent.resume();
		},
		writeConfig: (settings = {}) => {
			const networks = Object.fromEntries(
				agents.map(({ network, http }) => [network, { http_addr: http }]),
			);
			const file = join(dir, 'hostmonitor.yaml');
			// Probes are off: all hosts share one kernel here, so a refused connection proves nothing.
			// The default `cache_dir` would be shared by all hosts, and only root may create it.
			const content = {
				networks,
				agent_probe: false,
				cache_dir: 'cache',
				...withWaivers(settings),
			};
			// A check may be reading it.
			writeFileSync(`${file}.new`, `${JSON.stringify(content, null, '\t')}\n`);
			renameSync(`${file}.new`, file);
			return file;
		},
	};
}
