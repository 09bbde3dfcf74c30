/**
 * Starts clusters on loopback addresses with nothing but the files of `hostmonitor render --host`: TLS,
 * ACLs and encrypted gossip, for the version of Consul under test. It needs no root.
 */

import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { loadOrCreateSecrets, tokenPurposes } from '#cli/install/secrets.ts';
import { fromRoot } from '#cli/repository.ts';
import { runBundle } from '#test/support/bundle.ts';
import { type Agent, consulBinary, createAgent } from '#test/support/consul/agent.ts';
import { eventually } from '#test/support/eventually.ts';
import { atExit, claimCloudNumber, hostAddress, killMarked } from '#test/support/processes.ts';
import { type MasakariApi, startMasakariApi } from '#test/support/stand-in/masakari/api.ts';
import { waivers } from '#test/support/waivers.ts';

export const networks = ['management', 'storage'] as const;
export const controllers = ['controller-1', 'controller-2', 'controller-3'] as const;
export const computes = ['compute-1', 'compute-2'] as const;
type Network = (typeof networks)[number];

export interface Cluster {
	readonly masakari: MasakariApi;
	/** The management token. */
	readonly token: string;
	agent(host: string, network?: Network): Agent;
	agentsOf(host: string): Agent[];
	/** Sends a request such as `GET /v1/…` to the host's agent on the hub, with the management token. */
	send(host: string, request: string, body?: string): Promise<Response>;
	/** Runs the command on a host, and returns its stdout. Throws if it fails. */
	hostmonitor(host: string, ...args: readonly string[]): Promise<string>;
	close(): Promise<void>;
}

export async function startCluster(): Promise<Cluster> {
	const claim = await claimCloudNumber();
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-consul-'));
	const mark = `${process.pid}-${claim.number}`;
	atExit(() => {
		killMarked(mark);
		rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
	});
	const masakari = await startMasakariApi({ hosts: computes });
	const keys = join(dir, 'keys');
	const names: readonly string[] = [...controllers, ...computes];
	const addressOf = (host: string, network: Network) =>
		hostAddress(networks.indexOf(network), claim.number, names.indexOf(host) + 1);
	const socketOf = (host: string, network: Network) => `unix://${dir}/${host}/${network}.sock`;
	const byNetwork = (settingsOf: (network: Network) => object) =>
		Object.fromEntries(networks.map((network) => [network, settingsOf(network)]));

	const hostmonitor: Cluster['hostmonitor'] = async (host, ...args) => {
		const argv = [...args, '--config', join(dir, host, 'hostmonitor.yaml')];
		const env = { CONSUL_BIN: consulBinary() };
		const { exitCode, stdout, all } = await runBundle('scripts/hostmonitor', argv, '', env);
		assert.equal(exitCode, 0, all);
		return stdout;
	};

	const install = async (host: string, role: string): Promise<Agent[]> => {
		const [hostDir, directory] = [join(dir, host), join(dir, host, 'consul.d')];
		const token_file = join(hostDir, 'consul.token');
		const config = {
			networks: byNetwork((network) => ({ http_addr: socketOf(host, network), token_file })),
			masakari: { endpoint: masakari.url, auth: 'none' },
			confirm: '5s',
			...waivers,
			// All hosts share one kernel here, so probes and pings prove nothing.
			agent_probe: false,
			measure_links: false,
			cache_dir: hostDir,
			agents: {
				directory,
				networks: byNetwork((network) => ({
					join: controllers.map((name) => addressOf(name, network)),
				})),
			},
		};
		mkdirSync(hostDir, { mode: 0o700 });
		writeFileSync(join(hostDir, 'hostmonitor.yaml'), JSON.stringify(config));
		const options = ['--role', role, '--host', host, '--certificates', keys, '--out', directory];
		await hostmonitor(
			host,
			'render',
			...options,
			'--prefix',
			fromRoot('dist'),
			'--node',
			process.execPath,
		);
		const controllerToken = (await loadOrCreateSecrets(keys)).token(tokenPurposes.controller(host));
		writeFileSync(token_file, controllerToken, { mode: 0o600 });
		return networks.map((network, index) => {
			const address = addressOf(host, network);
			// The tests' own requests use TCP, beside the rendered socket.
			const http = `addresses { http = "${socketOf(host, network)} ${address}" }`;
			return createAgent({
				node: host,
				network,
				address,
				http: `${address}:${8500 + 10 * index}`,
				dir: join(hostDir, network),
				mark,
				args: ['-config-dir', join(directory, network), '-hcl', http, '-retry-interval', '1s'],
			});
		});
	};

	const agents: Agent[] = [];
	const agentsOf = (host: string) => agents.filter(({ node }) => node === host);
	const agent: Cluster['agent'] = (host, network = 'management') =>
		agentsOf(host).find((one) => one.network === network) ?? assert.fail(host);
	const close = async () => {
		await Promise.all(agents.map((one) => one.kill()));
		await masakari.close();
		claim.release();
	};
	try {
		// The order is that of `install-agents` in the manual.
		for (const [role, hosts] of [
			['controller', controllers],
			['compute', computes],
		] as const) {
			for (const host of hosts) agents.push(...(await install(host, role)));
			const createTokens = () =>
				hostmonitor(controllers[0], 'tokens', '--role', role, '--keys', keys, ...hosts);
			if (role === 'compute') await createTokens();
			// An agent answers only once its default token exists, which needs running servers.
			const started = hosts.flatMap(agentsOf).map((one) => one.start());
			const tokens = role === 'controller' && eventually(createTokens, { everyMs: 2000 });
			await Promise.all([...started, tokens]);
		}
	} catch (error) {
		await close();
		throw error;
	}
	const token = (await loadOrCreateSecrets(keys)).token(tokenPurposes.management);
	const send: Cluster['send'] = (host, request, body) => {
		const [method = '', path = ''] = request.split(' ');
		const signal = AbortSignal.timeout(120_000);
		const init = { method, signal, headers: { 'x-consul-token': token }, body: body ?? null };
		return fetch(agent(host).http + path, init);
	};
	return { masakari, token, agent, agentsOf, send, hostmonitor, close };
}
