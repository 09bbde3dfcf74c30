/**
 * Renders the configuration files of the Consul agents. All functions are pure: the same input
 * gives the same bytes.
 */

import { posix } from 'node:path';
import fastGossip from '#consul.d/fast-gossip.json' with { type: 'json' };
import { UsageError } from '#core/base/errors.ts';
import { type CheckName, checkLimits } from '#core/model/time-limits.ts';
import { socketPathOf } from '#core/schema/primitives.ts';

export interface RenderedFile {
	readonly name: string;
	readonly content: string;
}

export const jsonFile = (name: string, content: Record<string, unknown>): RenderedFile => ({
	name,
	content: `${JSON.stringify(content, null, '\t')}\n`,
});

export interface WatchesAndChecksInput {
	readonly hub: string;
	readonly kvPrefix: string;
	readonly configFile: string;
	readonly network: string;
	/** False with `fencing.mode: none`, in which the check `fencing` has no BMC to read. */
	readonly hasFencing?: boolean;
	/** True if an event program is configured. This check runs it. */
	readonly hasEventsCheck?: boolean;
	/** True if Nova can be found through Keystone. In Consul this check is called `Room`. */
	readonly hasCapacityCheck?: boolean;
	/** True unless `measure_links` is false. */
	readonly hasLinksCheck?: boolean;
	/** The directory in which `dist/` is installed. */
	readonly prefix?: string;
	readonly node?: string;
	/** The token that registers the service, if the cluster has ACLs. */
	readonly serviceToken?: string | undefined;
}

export const watchesFileName = 'hostmonitor.json';

/**
 * Renders `hostmonitor.json`: the watches and checks that this network's agent runs on a
 * controller. Paths must be absolute, because agents run in `/`.
 */
export function renderWatchesAndChecks(input: WatchesAndChecksInput): RenderedFile {
	const { hub, kvPrefix, network, configFile } = input;

	const node = requireAbsolute('node', input.node ?? '/usr/lib/hostmonitor/bin/node');
	const prefix = requireAbsolute('prefix', input.prefix ?? '/usr/lib/hostmonitor');
	const config = ['--config', requireAbsolute('configuration file', configFile)];
	const commandFor = (bundle: string) => [node, posix.join(prefix, bundle), ...config];
	const watch = (trigger: Record<string, string>, args: readonly string[]) => {
		return { ...trigger, handler_type: 'script', args };
	};
	const snapshot = watch({ type: 'checks', state: 'critical' }, [
		...commandFor('handlers/snapshot-network.js'),
		'--network',
		network,
	]);
	if (network !== hub) return jsonFile(watchesFileName, { watches: [snapshot] });
	const aggregate = watch(
		{ type: 'keyprefix', prefix: `${kvPrefix}/networks/` },
		commandFor('handlers/aggregate-hosts.js'),
	);
	// The checks belong to a service. A critical check of the node itself would take all of the
	// controller's services out of discovery.
	const check = (id: CheckName, ...options: string[]) => {
		const { interval, timeout } = checkLimits[id];
		const name = id.charAt(0).toUpperCase() + id.slice(1);
		const args = [...commandFor(`checks/${id}.js`), ...options];
		return { id: `hostmonitor-${id}`, name, args, interval, timeout };
	};
	const service = {
		id: 'hostmonitor',
		name: 'hostmonitor',
		...(input.serviceToken !== undefined && { token: input.serviceToken }),
		checks: [
			check('pipeline', '--for', `${checkLimits.pipeline.lifetimeSeconds}s`),
			check('masakari'),
			// It is registered in any mode, so that fencing can be turned on without new files.
			{ ...check('fencing'), ...(input.hasFencing === false && { status: 'passing' }) },
			...(input.hasEventsCheck ? [check('events')] : []),
			// These two start as passing. Otherwise they would be critical until their first run has
			// ended, which can take minutes.
			...(input.hasCapacityCheck ? [{ ...check('room', 'if-due'), status: 'passing' }] : []),
			...(input.hasLinksCheck ? [{ ...check('links'), status: 'passing' }] : []),
		],
	};
	return jsonFile(watchesFileName, {
		enable_local_script_checks: true,
		watches: [snapshot, aggregate],
		services: [service],
	});
}

/**
 * A stand-in for `hostmonitor.json` that only enables script checks, for an agent that must be
 * restarted before it accepts any.
 */
export const enableScriptChecksFile = jsonFile(watchesFileName, {
	enable_local_script_checks: true,
});

function requireAbsolute(description: string, path: string): string {
	if (!posix.isAbsolute(path)) {
		throw new UsageError(`the ${description} must be an absolute path: ${path}`);
	}
	return posix.normalize(path);
}

/** A version of Consul. It determines which settings the rendered files may contain. */
export type ConsulVersion = readonly [major: number, minor: number, patch: number];

/** The Consul versions at which the rendered files change, oldest first. */
export const firstConsulVersionWith = {
	tlsSection: [1, 12, 0],
	tokenName: [1, 12, 0],
	grpcPort: [1, 14, 0],
	rejoinLimit: [1, 15, 3],
	httpLimit: [1, 22, 4],
	idleLimit: [2, 0, 4],
} as const;

export interface AgentInput {
	readonly network: string;
	/** The index of the network, from 0. It determines the default ports. */
	readonly networkIndex: number;
	/** The address at which hostmonitor reaches the agent, from the configuration. */
	readonly httpAddr: string;
	readonly controllerCount: number;
	/** Null if the files must work with any version. */
	readonly version: ConsulVersion | null;
	/** The RPC port. The next port is used for gossip. */
	readonly port?: number | undefined;
	readonly isComputeHost?: boolean;
	/**
	 * Whether controllers use shorter gossip timings than Consul's defaults, to detect failures
	 * sooner. Only `server.json` gets them, which is for clusters that hostmonitor installs. In a
	 * shared cluster they would make other programs lose their locks.
	 */
	readonly hasFastGossip?: boolean;
}

function isAtLeast(version: ConsulVersion | null, minimum: ConsulVersion): boolean {
	const firstDifference = minimum.findIndex((number, index) => version?.[index] !== number);
	return version !== null && (version[firstDifference] ?? 0) >= (minimum[firstDifference] ?? 0);
}

/**
 * Returns the settings of the HTTP listener. It is a unix socket or a TCP port. Any local user
 * could take over a TCP port while the agent restarts.
 */
function httpSettings(httpAddr: string, defaultPort: number) {
	if (socketPathOf(httpAddr)) {
		return {
			addresses: { http: httpAddr },
			port: { http: defaultPort },
			sockets: { mode: '0660' },
		};
	}
	const { protocol, hostname, port } = new URL(httpAddr);
	const portNumber = Number(port || (protocol === 'https:' ? 443 : 80));
	// Consul needs an IP address here, without brackets.
	const ip = hostname === 'localhost' ? '127.0.0.1' : hostname.replace(/^\[|\]$/g, '');
	return protocol === 'https:'
		? { addresses: { https: ip }, port: { http: -1, https: portNumber } }
		: { addresses: { http: ip }, port: { http: portNumber } };
}

/** Returns a network's RPC port. The next port is used for gossip. */
export const rpcPort = (networkIndex: number, port?: number): number =>
	port ?? 8300 + 10 * networkIndex;

function commonSettings({ network, networkIndex, httpAddr, port, version }: AgentInput) {
	const serverPort = rpcPort(networkIndex, port);
	const { addresses, port: httpPort, sockets } = httpSettings(httpAddr, 8500 + 10 * networkIndex);
	return {
		datacenter: network,
		addresses,
		...(sockets && { unix_sockets: sockets }),
		ports: {
			server: serverPort,
			serf_lan: serverPort + 1,
			serf_wan: -1,
			...httpPort,
			dns: -1,
			grpc: -1,
			// Since 1.14 every server also opens port 8503 by default. Consul 1.8 rejects this setting.
			...(isAtLeast(version, firstConsulVersionWith.grpcPort) && { grpc_tls: -1 }),
		},
		leave_on_terminate: false,
		rejoin_after_leave: true,
		disable_update_check: true,
	};
}

export function renderServer(input: AgentInput): RenderedFile {
	const { networkIndex, controllerCount, version } = input;
	return jsonFile('server.json', {
		server: true,
		bootstrap_expect: controllerCount,
		...commonSettings(input),
		// Files for older versions cannot disable port 8503. If a newer Consul reads them, the servers
		// on one host must bind it to different addresses.
		...(!isAtLeast(version, firstConsulVersionWith.grpcPort) &&
			networkIndex > 0 && { client_addr: `127.0.0.${networkIndex + 1}` }),
		enable_local_script_checks: true,
		skip_leave_on_interrupt: true,
		// Otherwise a dead server would seem to have left. A running cluster keeps its current
		// autopilot setting.
		...(input.isComputeHost && { autopilot: { cleanup_dead_servers: false } }),
		// Each agent runs its own suspicion timer, and the first that expires announces the failure to
		// all. So clients do not need these timings.
		...(input.hasFastGossip && fastGossip),
		...versionWorkarounds(version),
	});
}

/** Renders `client.json`, for a compute host's agent, which needs no other file to run. */
export function renderClient(input: AgentInput): RenderedFile {
	return jsonFile('client.json', { ...commonSettings(input), skip_leave_on_interrupt: false });
}

/**
 * Returns settings that override harmful defaults of newer Consul versions. They depend on the
 * version, because Consul does not start with an unknown setting.
 */
function versionWorkarounds(version: ConsulVersion | null): Record<string, unknown> {
	return {
		// By default, a server that was off for a week does not start again until a file is deleted.
		...(isAtLeast(version, firstConsulVersionWith.rejoinLimit) && {
			server_rejoin_age_max: '8760h',
		}),
		// By default, responses time out after 30 s, but a watch waits for up to ten minutes.
		...(isAtLeast(version, firstConsulVersionWith.httpLimit) && {
			http_config: { read_timeout: '11m', write_timeout: '11m' },
		}),
		// By default, servers close agent connections after 5 idle seconds, and the next request fails.
		...(isAtLeast(version, firstConsulVersionWith.idleLimit) && {
			limits: { rpc_handshake_timeout: '30s' },
		}),
	};
}

/**
 * The names of an agent's certificate files in its configuration directory. They are the same on
 * every host.
 */
export const tlsFileNames = { ca: 'ca.pem', cert: 'agent.pem', key: 'agent-key.pem' };

/**
 * Renders `tls.json`: mutual TLS for RPC, with verified server names. Without it, anyone who can
 * reach a server's RPC port can create a management token. Gossip encryption does not prevent that.
 */
export function renderTls(
	{ version }: Pick<AgentInput, 'version'>,
	directory: string,
): RenderedFile {
	const path = (name: string) => posix.join(directory, name);
	const files = {
		ca_file: path(tlsFileNames.ca),
		cert_file: path(tlsFileNames.cert),
		key_file: path(tlsFileNames.key),
		verify_incoming: true,
		verify_outgoing: true,
	};
	return isAtLeast(version, firstConsulVersionWith.tlsSection)
		? jsonFile('tls.json', {
				tls: { defaults: files, internal_rpc: { verify_server_hostname: true } },
			})
		: jsonFile('tls.json', { ...files, verify_server_hostname: true });
}

/**
 * Keys of node metadata. Their values are fingerprints, which show in the catalog which
 * certificates and keys an agent has loaded. `hostmonitor rotate` waits for them.
 */
export const fingerprintMetaKeys = {
	certificates: 'hostmonitor-certificates',
	keys: 'hostmonitor-keys',
};

/**
 * Renders `certificates.json`, which holds the fingerprint of the certificates. An agent loads this
 * file and the certificates together, so its node metadata shows which ones it uses.
 */
export const renderCertificateFingerprint = (fingerprint: string): RenderedFile =>
	jsonFile('certificates.json', { node_meta: { [fingerprintMetaKeys.certificates]: fingerprint } });

/**
 * Anchors an interface name, because Consul treats it as a regular expression: `bond0` would also
 * match `bond0.100`. A name that already is a pattern is left unchanged.
 */
const interfacePattern = (name: string) =>
	/[\^$*?|[(\\]/.test(name) ? name : `^${name.replaceAll(/[.+]/g, '[$&]')}$`;

/** The settings that differ from site to site. The gossip key and the tokens are secrets. */
export interface SiteInput {
	readonly interface?: string | undefined;
	/** The controllers' addresses on this network. */
	readonly join?: readonly string[] | undefined;
	readonly gossipKey?: string | undefined;
	/** A public fingerprint of the secret from which the keys and tokens are derived. */
	readonly fingerprint?: string;
	/** The node name. Defaults to the host name. */
	readonly node?: string | undefined;
	/**
	 * ACL tokens: the agent's own, the default for requests without a token, and on servers the
	 * initial management token.
	 */
	readonly tokens?:
		| { readonly agent: string; readonly default: string; readonly management?: string }
		| undefined;
	readonly version?: ConsulVersion | null;
}

/** Renders `local.json`: bind address, controllers and keys. Only the agents' user may read it. */
export function renderSite(input: SiteInput): RenderedFile {
	const { interface: interfaceName, join, node, gossipKey, tokens, fingerprint } = input;
	const { management, ...otherTokens } = tokens ?? {};
	// Consul has renamed this setting. Its value stays, so a running cluster keeps its token.
	const hasNewName = isAtLeast(input.version ?? null, firstConsulVersionWith.tokenName);
	const named = { [hasNewName ? 'initial_management' : 'master']: management, ...otherTokens };
	return jsonFile('local.json', {
		...(node !== undefined && { node_name: node }),
		...(interfaceName !== undefined && {
			bind_addr: `{{ GetInterfaceIP "${interfacePattern(interfaceName)}" }}`,
		}),
		...(join !== undefined && { retry_join: join }),
		// With a keyring file, the agent would keep using the key of its first start.
		...(gossipKey !== undefined && { encrypt: gossipKey, disable_keyring_file: true }),
		...(fingerprint !== undefined && { node_meta: { [fingerprintMetaKeys.keys]: fingerprint } }),
		...(tokens && {
			acl: {
				enabled: true,
				default_policy: 'deny',
				enable_token_persistence: false,
				tokens: named,
			},
		}),
	});
}
