/** Real Consul clusters on loopback addresses, one per network, with the files of `consul.d/`. */

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { valueAt } from '../../../handlers/lib/schema/validate.ts';
import { renderPlugins } from '../../../scripts/lib/install/agent-config.ts';
import { eventually } from '../eventually.ts';
import { atExit, claimNumber, hostAddress, killMarked } from '../processes.ts';
import { type Agent, createAgent } from './agent.ts';
import { consulGet, serfHealth } from './api.ts';

/** How large a cloud is and how it behaves. */
export interface CloudOptions {
	readonly controllers?: number;
	/** How many, or their names. */
	readonly computes?: number | readonly string[];
	/** With `fast` a dead host is noticed within 3 s instead of 8. `fast-controllers` are as `render` writes them with fencing. */
	readonly gossip?: 'default' | 'fast' | 'fast-controllers';
	/** More `consul agent` flags for every agent. */
	readonly args?: readonly string[];
	/** Default: loopback addresses of this machine. */
	readonly place?: Place;
	/** What the agents' units set, for all that they run. */
	readonly env?: Readonly<Record<string, string>>;
}

/** Real Consul clusters on loopback addresses, one per network, with the files of `consul.d/`. */
export interface Cloud {
	readonly dir: string;
	readonly networks: readonly string[];
	readonly hub: string;
	readonly controllers: readonly Host[];
	readonly computes: readonly Host[];
	host(name: string): Host;
	/** Waits for the controller that leads the cluster of a network (default: the hub). */
	leader(network?: string): Promise<Host>;
	/** Renders the plugin set for a controller's agents, and reloads them. */
	install(controller: Host, plugins: Plugins): Promise<void>;
	/** Kills all that the cloud started, also what its agents run. */
	close(): Promise<void>;
}

/** Names of folders in `consul.d/`; the first is the hub. */
const networks = ['management', 'tenant', 'storage'] as const;

/** Resolves when every cluster has a leader and every host is passing in all of them. */
export async function startCloud(options: CloudOptions): Promise<Cloud> {
	const claim = await claimNumber();
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-cloud-'));
	const mark = `${process.pid}-${claim.number}`;
	const hosts = createHosts({ ...options, cloud: claim.number, dir, mark });
	const controllers = hosts.filter(({ role }) => role === 'controller');
	const computes = hosts.filter(({ role }) => role === 'compute');
	const host = (name: string) => found(hosts, (one) => one.name === name, `host ${name}`);

	const clear = () => {
		killMarked(mark);
		rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
	};
	const forget = atExit(clear);
	const close = async () => {
		await Promise.all(hosts.map((one) => one.kill()));
		clear();
		forget();
		claim.release();
	};
	const leader = (network: string = networks[0]) =>
		eventually(() => currentLeader(controllers, network), { what: `a leader of ${network}` });
	try {
		// Not all at once: that starves every cloud on this machine, until its own gossip calls hosts dead.
		for (const one of hosts) await one.start();
		await Promise.all(networks.map((network) => allPassing(hosts, network)));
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
		host,
		leader,
		install: installPlugins,
		close,
	};
}

// A follower names a leader that died for some seconds more; one that is paused does not answer.
async function currentLeader(controllers: readonly Host[], network: string) {
	const live = controllers.filter((one) => one.agent(network).pid !== undefined);
	const ask = ({ http }: Agent) => consulGet(http, '/v1/status/leader', 2_000);
	const rpc = String(await Promise.any(live.map((one) => ask(one.agent(network)))));
	return live.find((one) => rpc.startsWith(`${one.agent(network).address}:`));
}

async function allPassing(hosts: readonly Host[], network: string): Promise<void> {
	const { http } = found(hosts, () => true, 'controller').agent(network);
	await serfHealth(http, (byNode) => hosts.every(({ name }) => byNode.get(name) === 'passing'), {
		timeoutMs: 60_000,
		what: `${hosts.length} hosts passing on ${network}`,
	});
}

function found(hosts: readonly Host[], wanted: (host: Host) => boolean, what: string): Host {
	const host = hosts.find(wanted);
	if (host === undefined) throw new Error(`no ${what} in this cloud`);
	return host;
}

const CONSUL_D = resolve(import.meta.dirname, '../../../consul.d');

// A crash is noticed within 3 s instead of 8; gossiping oftener costs a core for 36 agents.
const FAST = {
	gossip_lan: { probe_interval: '500ms', probe_timeout: '400ms', suspicion_mult: 3 },
	performance: { raft_multiplier: 1 },
};

/** Where hosts are when not on loopback: each in a network namespace of its own. */
export interface Place {
	/** The address of a host (counted from 1) on a network (from 0). */
	address(network: number, host: number): string;
	/** Where its agents' HTTP API is, whatever becomes of its networks. */
	httpAddress(host: number): string;
	/** What a command that is to run on it begins with. */
	enter(host: number): readonly string[];
}

/** Which hosts there are, and where. */
interface HostsOptions extends CloudOptions {
	readonly cloud: number;
	readonly dir: string;
	readonly mark: string;
}

/** Compute hosts are called as somebody says, or counted; four by default. */
export function computeNames(computes: number | readonly string[] = 4): readonly string[] {
	return typeof computes === 'number' ? counted('compute', computes) : computes;
}

/** Controllers first; nothing is started yet. */
function createHosts(options: HostsOptions): Host[] {
	const { controllers = 3, place } = options;
	const common = join(options.dir, 'common.json');
	writeFileSync(common, JSON.stringify(options.gossip === 'fast' ? FAST : {}));
	const names = [...counted('controller', controllers), ...computeNames(options.computes)];
	return names.map((name, index) => {
		const isController = index < controllers;
		const role = isController ? 'controller' : 'compute';
		const dir = join(options.dir, name);
		const isFast = isController && options.gossip === 'fast-controllers';
		const agents = networks.map((network, position) => {
			const at = (host: number) =>
				place?.address(position, host) ?? hostAddress(position, options.cloud, host);
			const file = join(CONSUL_D, network, isController ? 'server.json' : 'client.json');
			const address = at(index + 1);
			const httpAddress = place?.httpAddress(index + 1) ?? address;
			const join_ = Array.from({ length: controllers }, (_, other) => [
				'-retry-join',
				at(other + 1),
			]);
			return createAgent({
				node: name,
				network,
				address,
				http: `${httpAddress}:${httpPortOf(file)}`,
				enter: place?.enter(index + 1) ?? [],
				dir: join(dir, network),
				mark: options.mark,
				// As systemd does by the agents' unit.
				env: { CACHE_DIRECTORY: dir, ...options.env },
				args: [
					...['-config-file', file, '-config-file', common, '-retry-interval', '500ms'],
					...(isFast ? ['-config-file', join(CONSUL_D, 'fast-gossip.json')] : []),
					...join_.flat(),
					...(isController ? ['-bootstrap-expect', String(controllers)] : []),
					// The examples bind HTTP to 127.0.0.1, which every host would share here.
					...['-hcl', `addresses { http = "${httpAddress}" }`],
					...(options.args ?? []),
				],
			});
		});
		return createHost(name, role, dir, agents);
	});
}

function counted(what: string, length: number): readonly string[] {
	return Array.from({ length }, (_, index) => `${what}-${index + 1}`);
}

function httpPortOf(file: string): number {
	const { ports } = JSON.parse(readFileSync(file, 'utf8')) as { ports: { http: number } };
	return ports.http;
}

const DIST = resolve(import.meta.dirname, '../../../dist');

/** What the controllers run: `prefix` is a copy of `dist/`, `settings` go into hostmonitor.yaml. */
interface Plugins {
	readonly prefix?: string;
	readonly node?: string;
	readonly settings?: Readonly<Record<string, unknown>>;
}

/** Installing is what an operator does: copy the files, then reload each agent once. */
async function installPlugins(
	controller: Host,
	{ prefix = DIST, node = process.execPath, settings = {} }: Plugins,
): Promise<void> {
	const configFile = controller.configure(settings);
	const usual = { networks, hub: networks[0], kvPrefix: 'hostmonitor' };
	const fencing = (valueAt(settings, '/fencing/mode') ?? 'none') !== 'none';
	for (const network of networks) {
		const { configDir } = controller.agent(network);
		const input = {
			...usual,
			configFile,
			network,
			prefix,
			node,
			fencing,
			events: 'events' in settings,
			room: valueAt(settings, '/masakari/cloud') !== undefined,
		};
		const { name, content } = renderPlugins(input);
		writeFileSync(join(configDir, name), content);
	}
	await Promise.all(controller.agents.map((agent) => agent.reload()));
}

/** A controller runs servers, a compute host clients: one agent per network, all of one name. */
export interface Host {
	readonly name: string;
	readonly role: 'controller' | 'compute';
	readonly dir: string;
	/** In the networks' order. */
	readonly agents: readonly Agent[];
	/** Throws where the host has no such network. */
	agent(network: string): Agent;
	/** Each of these does it to all agents at once. */
	start(): Promise<void>;
	stop(): Promise<void>;
	kill(): Promise<void>;
	leave(): Promise<void>;
	pause(): void;
	resume(): void;
	/** Writes the host's own hostmonitor.yaml: its networks, then `settings`; gives its path. */
	configure(settings?: Readonly<Record<string, unknown>>): string;
}

/** The host's agents are not started yet. */
function createHost(name: string, role: Host['role'], dir: string, agents: readonly Agent[]): Host {
	const all = async (act: (agent: Agent) => Promise<void>) => {
		await Promise.all(agents.map(act));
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
		start: () => all((agent) => agent.start()),
		stop: () => all((agent) => agent.stop()),
		kill: () => all((agent) => agent.kill()),
		leave: () => all((agent) => agent.leave()),
		pause: () => {
			for (const agent of agents) agent.pause();
		},
		resume: () => {
			for (const agent of agents) agent.resume();
		},
		configure: (settings = {}) => {
			const networks = Object.fromEntries(
				agents.map(({ network, http }) => [network, { http_addr: http }]),
			);
			const file = join(dir, 'hostmonitor.yaml');
			// All hosts share one kernel here: a refused connection proves nothing.
			const content = { networks, agent_probe: false, ...settings };
			writeFileSync(file, `${JSON.stringify(content, null, '\t')}\n`);
			return file;
		},
	};
}
