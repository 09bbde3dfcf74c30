/**
 * A cloud as `hostmonitor render` sets it up: TLS, ACLs, encrypted gossip, HTTP on unix sockets.
 * Each host is a network namespace. Its agents also listen on an out-of-band link that no attack
 * touches. The tests send their requests there, by default with the management token.
 */

import assert from 'node:assert/strict';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import type { Stored } from '#core/model/world.ts';
import type { GossipAddress } from '#test/support/consul/gossip.ts';
import { waivers } from '#test/support/waivers.ts';
import { makeNets, type Nets } from '#test/system/partition/nets.ts';
import { runBundle } from '../bundle.ts';
import { type Agent, consulBinary, consulVersion, createAgent } from '../consul/agent.ts';
import { type NodeCheck, parseKvResponse } from '../consul/api.ts';
import { eventually } from '../eventually.ts';
import { healthyPipelinePattern } from '../findings.ts';
import { atExit, killMarked } from '../processes.ts';
import { type MasakariApi, startMasakariApi } from '../stand-in/masakari/api.ts';
import { createAclTokens } from './acl-tokens.ts';
import type { NotFound } from './until-found.ts';

/** The hub, and the network whose loss makes the matrix recover a host. */
export const networks = ['management', 'storage'] as const;
export type Network = (typeof networks)[number];

/** The ports that `render` assigns. */
const httpPort = { management: 8500, storage: 8510 };
const gossipPort = { management: 8301, storage: 8311 };

/**
 * Polling options. `PATIENCE` shortens the timeout (in seconds) where tests are expected to fail.
 */
const waitOptions = { timeoutMs: 1000 * Number(process.env['PATIENCE'] ?? 90), everyMs: 250 };

/** A controller or a compute host. */
interface RenderedHost {
	readonly name: string;
	/** Its position among all hosts, counted from 1. Controllers come first. */
	readonly number: number;
	readonly role: 'controller' | 'compute';
	readonly dir: string;
	/** The path of its hostmonitor.yaml. */
	readonly config: string;
	readonly agents: Readonly<Record<Network, Agent>>;
}

/**
 * Sends a request such as `GET /v1/…` to a host's agent. An empty token means an anonymous request.
 */
type Send = (
	host: string,
	network: Network,
	request: string,
	token?: string,
	body?: string,
) => Promise<{ readonly status: number; readonly text: string }>;

/** Where the hosts run. */
export type Placement = Pick<Nets, 'address' | 'httpAddress' | 'enter' | 'bridgeAddress' | 'cut'>;

/** A running cloud, and what its tests need to attack it. */
export interface RenderedCloud<P extends Placement = Nets> {
	readonly nets: P;
	readonly masakari: MasakariApi;
	readonly gossipKey: string;
	/** The marker in the environment of all of this cloud's processes, by which they are killed. */
	readonly mark: string;
	readonly controllers: readonly RenderedHost[];
	readonly send: Send;
	host(name: string): RenderedHost;
	/** Returns the gossip addresses of this network's agents, ordered by host number. */
	gossipAddresses(network: Network): GossipAddress[];
	/** Returns the secret of the token that `render --acl` gives this description. */
	token(network: Network, description: string): string;
	/** Waits until `find` returns a truthy value for the contents of KV, and returns that value. */
	until<T>(what: string, find: (stored: Stored) => T | NotFound): Promise<T>;
	/**
	 * Waits until every controller's pipeline check matches `pattern`. Fails as soon as `abortReason`
	 * returns a message.
	 */
	untilAllChecksMatch(pattern: RegExp, abortReason?: () => string | false): Promise<void>;
	/** Cuts all of the host's links and kills its agents. */
	powerOff(name: string): Promise<void>;
	close(): Promise<void>;
}

/** The cloud-wide values on which a host's files depend. */
interface Site {
	readonly dir: string;
	readonly mark: string;
	readonly nets: Placement;
	/** Further keys of hostmonitor.yaml. */
	readonly settings: object;
	readonly masakari: MasakariApi;
	/** The management token, which has all permissions. */
	readonly rootToken: string;
}

/** The paths of the files that hold secrets. */
const gossipKeyFile = ({ dir }: Site) => join(dir, 'gossip.key');
const serviceTokenFile = ({ dir }: Site) => join(dir, 'service.token');
const tokenFile = ({ dir }: Site, host: string, network: string) =>
	join(dir, host, `${network}.token`);
const writeSecret = (file: string, secret: string) => writeFileSync(file, secret, { mode: 0o600 });

/**
 * Creates a host's directories, its hostmonitor.yaml and its agents, without starting them.
 * `render` writes the agents' configuration later.
 */
function createHost(name: string, index: number, site: Site): RenderedHost {
	const { nets, masakari, rootToken, mark } = site;
	const number = index + 1;
	const role = index < 3 ? 'controller' : 'compute';
	const dir = join(site.dir, name);
	const config = join(dir, 'hostmonitor.yaml');
	mkdirSync(join(dir, 'run'), { recursive: true });
	const socket = (network: Network) => `unix://${dir}/run/${network}.sock`;
	const agentOf = (network: Network): Agent => {
		const position = networks.indexOf(network);
		const outOfBandAddress = nets.httpAddress(number);
		const agent = createAgent({
			node: name,
			network,
			address: nets.address(position, number),
			http: `${outOfBandAddress}:${httpPort[network]}`,
			enter: nets.enter(number),
			dir: join(dir, network),
			mark,
			args: ['-config-dir', join(dir, 'consul.d', network)],
		});
		const acl = {
			enabled: true,
			default_policy: 'deny',
			enable_token_persistence: true,
			...(role === 'controller' && { tokens: { master: rootToken } }),
		};
		const testConfig = {
			addresses: { http: `${socket(network)} ${outOfBandAddress}` },
			acl,
			// A crash is detected within 3 s instead of 8.
			gossip_lan: { probe_interval: '500ms', probe_timeout: '400ms', suspicion_mult: 3 },
			performance: { raft_multiplier: 1 },
		};
		writeFileSync(join(agent.configDir, 'own.json'), JSON.stringify(testConfig));
		return agent;
	};
	const agents = { management: agentOf('management'), storage: agentOf('storage') };
	const networkEntries = networks.map((network) => {
		return [network, { http_addr: socket(network), token_file: tokenFile(site, name, network) }];
	});
	const agentEntries = networks.map((network, position) => {
		const controllers = [1, 2, 3].map((hostNumber) => nets.address(position, hostNumber));
		const gossip_key_file = gossipKeyFile(site);
		return [network, { interface: `net${position}`, join: controllers, gossip_key_file }];
	});
	const content = {
		networks: Object.fromEntries(networkEntries),
		masakari: { endpoint: masakari.url, auth: 'none' },
		confirm: '8s',
		cache_dir: 'cache',
		...waivers,
		...site.settings,
		// These tests kill hosts within minutes of each other, which must not close the storm gate.
		storm: { at_once: 10, per_hour: 1000 },
		agents: {
			consul: consulVersion().join('.'),
			directory: join(dir, 'consul.d'),
			service_token_file: serviceTokenFile(site),
			networks: Object.fromEntries(agentEntries),
		},
	};
	writeFileSync(config, JSON.stringify(content));
	return { name, number, role, dir, config, agents };
}

/** Runs the `hostmonitor` command as on the host that holds the CA, and returns its stdout. */
async function runCli(...args: readonly string[]): Promise<string> {
	const env = { CONSUL_BIN: consulBinary() };
	const { exitCode, stdout, all } = await runBundle('scripts/hostmonitor', args, '', env);
	assert.equal(exitCode, 0, all);
	return stdout;
}

/** Writes the configuration files of a host's agents. */
async function render({ role, dir, config }: RenderedHost, site: Site): Promise<void> {
	const dist = fromRoot('dist');
	const outputArgs = ['--out', join(dir, 'consul.d'), '--certificates', join(site.dir, 'pki')];
	const bundleArgs = ['--prefix', dist, '--node', process.execPath];
	await runCli('render', '--role', role, ...outputArgs, ...bundleArgs, '--config', config);
}

/** Starts all agents, without hostmonitor's watches and checks. */
async function startAgents(hosts: readonly RenderedHost[], site: Site, send: Send): Promise<void> {
	const [first = assert.fail(), ...rest] = hosts;
	await render(first, site); // Runs alone, because it creates the certificates.
	await Promise.all(rest.map((host) => render(host, site)));
	const start = ({ agents }: RenderedHost) => networks.map((network) => agents[network].start());
	const controllers = hosts.filter(({ role }) => role === 'controller');
	for (const { dir } of controllers) {
		for (const network of networks) rmSync(join(dir, 'consul.d', network, 'hostmonitor.json'));
	}
	// An agent with ACLs responds only once there is a leader, so the servers start together.
	await Promise.all(controllers.flatMap(start));
	for (const host of hosts.slice(controllers.length)) await Promise.all(start(host));
	const allPass = async (network: Network) => {
		const { text } = await send(first.name, network, 'GET /v1/health/state/passing');
		const checks = JSON.parse(text) as NodeCheck[];
		return checks.filter(({ CheckID }) => CheckID === 'serfHealth').length === hosts.length;
	};
	for (const network of networks) {
		await eventually(() => allPass(network), { ...waitOptions, what: `all passing on ${network}` });
	}
}

/** Creates and distributes the ACL tokens, then loads hostmonitor's watches and checks. */
async function installHostmonitor(
	hosts: readonly RenderedHost[],
	site: Site,
	send: Send,
): Promise<Record<Network, ReadonlyMap<string, string>>> {
	const expectOk = async (...request: Parameters<Send>) => {
		const { status, text } = await send(...request);
		assert.equal(status, 200, text);
	};
	const printed = await runCli('render', '--acl', '--config', hosts[0]?.config ?? '');
	const [management = '', storage = ''] = printed.split(/^(?=### )/m).slice(1);
	const [hubTokens, storageTokens] = await Promise.all([
		createAclTokens(management, site.rootToken, hosts),
		createAclTokens(storage, site.rootToken, hosts),
	]);
	const tokens = { management: hubTokens, storage: storageTokens };
	for (const { name } of hosts) {
		for (const network of networks) {
			for (const [kind, description] of [
				['default', 'agents default'],
				['agent', `agent of ${name}`],
			] as const) {
				const body = JSON.stringify({ Token: tokens[network].get(description) });
				await expectOk(name, network, `PUT /v1/agent/token/${kind}`, site.rootToken, body);
			}
		}
	}
	writeSecret(serviceTokenFile(site), hubTokens.get('service hostmonitor') ?? assert.fail());
	for (const host of hosts.filter(({ role }) => role === 'controller')) {
		for (const network of networks) {
			const controllerToken = tokens[network].get(`hostmonitor of ${host.name}`) ?? assert.fail();
			writeSecret(tokenFile(site, host.name, network), controllerToken);
		}
		await render(host, site);
		for (const network of networks) await expectOk(host.name, network, 'PUT /v1/agent/reload');
	}
	return tokens;
}

/**
 * Starts three controllers and these compute hosts. Resolves when every controller's pipeline check
 * passes or only warns.
 */
export const startRenderedCloud = (computes: readonly string[]): Promise<RenderedCloud> =>
	startRenderedCloudOn((names) => makeNets(networks, names), computes);

/** The same on hosts that `place` makes. */
export async function startRenderedCloudOn<P extends Placement>(
	place: (names: string[]) => Promise<P>,
	computes: readonly string[],
	settings: object = {},
): Promise<RenderedCloud<P>> {
	const { stdout: gossipKey } = await execa(consulBinary(), ['keygen']);
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-attacks-'));
	// An unprivileged user must be stopped by the permissions of the agents' files, not by those of
	// this directory.
	chmodSync(dir, 0o755);
	const names = ['controller-1', 'controller-2', 'controller-3', ...computes];
	const nets = await place(names);
	const masakari = await startMasakariApi({ hosts: computes, address: nets.bridgeAddress });
	const mark = `${process.pid}-attacks`;
	const site = { dir, mark, nets, settings, masakari, rootToken: crypto.randomUUID() };
	writeSecret(gossipKeyFile(site), gossipKey);
	writeSecret(serviceTokenFile(site), '');
	const hosts = names.map((name, index) => createHost(name, index, site));
	const controllers = hosts.filter(({ role }) => role === 'controller');
	const host = (name: string) =>
		hosts.find((candidate) => candidate.name === name) ?? assert.fail(name);

	const send: Send = async (name, network, request, token = site.rootToken, body) => {
		const [method = '', path = ''] = request.split(' ');
		const response = await fetch(host(name).agents[network].http + path, {
			method,
			headers: { 'x-consul-token': token },
			signal: AbortSignal.timeout(30_000),
			...(body !== undefined && { body }),
		});
		return { status: response.status, text: await response.text() };
	};
	const until: RenderedCloud['until'] = (what, find) => {
		const poll = async () => {
			const request = 'GET /v1/kv/hostmonitor/?recurse&consistent';
			const { status, text } = await send('controller-1', 'management', request);
			const found = find(parseKvResponse(status === 404 ? null : JSON.parse(text)));
			return found ? { found } : null;
		};
		return eventually(poll, { ...waitOptions, what }).then(({ found }) => found);
	};
	const untilAllChecksMatch: RenderedCloud['untilAllChecksMatch'] = async (
		pattern,
		abortReason = () => false,
	) => {
		const untilCheckMatches = async ({ name }: RenderedHost) => {
			let lastOutput = '';
			const poll = async () => {
				if (abortReason()) return true;
				const { text } = await send(name, 'management', 'GET /v1/agent/checks');
				const checks = JSON.parse(text) as Readonly<Record<string, NodeCheck>>;
				lastOutput = checks['hostmonitor-pipeline']?.Output ?? '';
				return pattern.test(lastOutput);
			};
			await eventually(poll, waitOptions).catch(() => {
				assert.fail(`the check of ${name} never matched ${pattern}; last output: ${lastOutput}`);
			});
			assert.equal(abortReason(), false);
		};
		await Promise.all(controllers.map(untilCheckMatches));
	};
	const cleanUp = () => {
		killMarked(site.mark);
		rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
	};
	const cancelAtExit = atExit(cleanUp);
	const kill = async ({ agents }: RenderedHost) => {
		await Promise.all(networks.map((network) => agents[network].kill()));
	};
	const close = async () => {
		await Promise.all(hosts.map(kill));
		await masakari.close();
		cleanUp();
		cancelAtExit();
	};
	try {
		await startAgents(hosts, site, send);
		const tokens = await installHostmonitor(hosts, site, send);
		await untilAllChecksMatch(
			new RegExp(`${healthyPipelinePattern(computes.length, 2).source}|^warning: `),
		);
		return {
			nets,
			masakari,
			gossipKey,
			mark: site.mark,
			controllers,
			send,
			host,
			gossipAddresses: (network) =>
				hosts.map(({ number }) => {
					const address = nets.address(networks.indexOf(network), number);
					return { address, port: gossipPort[network] };
				}),
			token: (network, what) => tokens[network].get(what) ?? assert.fail(what),
			until,
			untilAllChecksMatch,
			powerOff: async (name) => {
				await nets.cut(name);
				await kill(host(name));
			},
			close,
		};
	} catch (error) {
		await close();
		throw error;
	}
}
