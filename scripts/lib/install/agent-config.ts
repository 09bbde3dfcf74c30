/** The configuration of a network's Consul agents: pure, the same input gives the same bytes. */

import { posix } from 'node:path';
import fastGossip from '../../../consul.d/fast-gossip.json' with { type: 'json' };
import { UsageError } from '../../../handlers/lib/errors.ts';
import { socketOf } from '../../../handlers/lib/schema/parts.ts';

/** One file of an agent's configuration directory. */
export interface RenderedFile {
	readonly name: string;
	readonly content: string;
}

/** A file of JSON. */
export const file = (name: string, content: Record<string, unknown>): RenderedFile => ({
	name,
	content: `${JSON.stringify(content, null, '\t')}\n`,
});

/** What the watches and checks of one network depend on. */
export interface PluginInput {
	/** Network names in the matrix' order. */
	readonly networks: readonly string[];
	readonly hub: string;
	readonly kvPrefix: string;
	readonly configFile: string;
	readonly network: string;
	/** Whether hosts are fenced: then their BMCs are asked, too. */
	readonly fencing?: boolean;
	/** Whether a program is started for events. */
	readonly events?: boolean;
	/** Whether Keystone says where Nova is: then the room for VMs is read. */
	readonly room?: boolean;
	/** Where the copy of `dist/` is. */
	readonly prefix?: string;
	readonly node?: string;
	/** The token that registers the service, if the cluster has ACLs. */
	readonly serviceToken?: string | undefined;
}

/** What the agent of this network runs on a controller: `hostmonitor.json`. Agents run in `/`: paths are absolute. */
export function renderPlugins(input: PluginInput): RenderedFile {
	const { networks, hub, kvPrefix, network, configFile } = input;
	if (!networks.includes(network)) {
		throw new UsageError(`no network "${network}": there are ${networks.join(', ')}`);
	}
	const node = absolute('node', input.node ?? '/usr/lib/hostmonitor/bin/node');
	const prefix = absolute('prefix', input.prefix ?? '/usr/lib/hostmonitor');
	const config = ['--config', absolute('configuration file', configFile)];
	const run = (bundle: string) => [node, posix.join(prefix, bundle), ...config];
	const watch = (what: Record<string, string>, args: readonly string[]) => {
		return { ...what, handler_type: 'script', args };
	};
	const snapshot = watch({ type: 'checks', state: 'critical' }, [
		...run('handlers/snapshot-network.js'),
		'--network',
		network,
	]);
	if (network !== hub) return file('hostmonitor.json', { watches: [snapshot] });
	const aggregate = watch(
		{ type: 'keyprefix', prefix: `${kvPrefix}/networks/` },
		run('handlers/aggregate-hosts.js'),
	);
	// A critical check of the node itself would take every service of the controller out of discovery.
	const check = (name: string, interval: string, timeout: string, ...options: string[]) => {
		const id = name.toLowerCase();
		const args = [...run(`checks/${id}.js`), ...options];
		return { id: `hostmonitor-${id}`, name, args, interval, timeout };
	};
	const service = {
		id: 'hostmonitor',
		name: 'hostmonitor',
		...(input.serviceToken !== undefined && { token: input.serviceToken }),
		checks: [
			check('Pipeline', '10s', '90s', '--for', '50s'),
			check('Masakari', '60s', '50s'),
			...(input.fencing ? [check('Fencing', '5m', '2m')] : []),
			...(input.events ? [check('Events', '10s', '90s')] : []),
			// Consul would call it critical until its first run, for up to ten minutes.
			...(input.room ? [{ ...check('Room', '10m', '30m'), status: 'passing' }] : []),
		],
	};
	return file('hostmonitor.json', {
		enable_local_script_checks: true,
		watches: [snapshot, aggregate],
		services: [service],
	});
}

/** In place of that file, for an agent that has to be restarted before it takes script checks. */
export const scriptChecksOnly = file('hostmonitor.json', { enable_local_script_checks: true });

function absolute(what: string, path: string): string {
	if (!posix.isAbsolute(path)) {
		throw new UsageError(`the ${what} must be an absolute path: ${path}`);
	}
	return posix.normalize(path);
}

/** Consul's version as numbers: what it knows decides what may stand in its files. */
export type ConsulVersion = readonly [major: number, minor: number, patch: number];

/** The versions from which the files differ, oldest first. */
export const since = {
	tlsSection: [1, 12, 0],
	grpcPort: [1, 14, 0],
	rejoinLimit: [1, 15, 3],
	httpLimit: [1, 22, 4],
	idleLimit: [2, 0, 4],
} as const;

/** What one network's agent itself depends on. */
export interface AgentInput {
	readonly network: string;
	/** Which of the networks it is, from 0: each has ports of its own. */
	readonly position: number;
	/** Where hostmonitor reaches it, as the configuration says. */
	readonly httpAddr: string;
	readonly controllers: number;
	/** Null where it shall run on any version. */
	readonly version: ConsulVersion | null;
	/** The first of its ports; the next one is for gossip. */
	readonly port?: number | undefined;
	/** Whether controllers are compute hosts as well. */
	readonly isCompute?: boolean;
	/** Whether controllers shall notice a death sooner than Consul does by default. */
	readonly hasFastGossip?: boolean;
}

function isAtLeast(version: ConsulVersion | null, wanted: ConsulVersion): boolean {
	const differing = wanted.findIndex((number, place) => version?.[place] !== number);
	return version !== null && (version[differing] ?? 0) >= (wanted[differing] ?? 0);
}

/** Where the agent answers HTTP: a unix socket, or a TCP port that any local user could take while it restarts. */
function httpPart(httpAddr: string, fallback: number) {
	if (socketOf(httpAddr)) {
		return { addresses: { http: httpAddr }, port: { http: fallback }, sockets: { mode: '0660' } };
	}
	const { protocol, hostname, port } = new URL(httpAddr);
	const number = Number(port || (protocol === 'https:' ? 443 : 80));
	// Consul takes neither a name nor brackets.
	const ip = hostname === 'localhost' ? '127.0.0.1' : hostname.replace(/^\[|\]$/g, '');
	return protocol === 'https:'
		? { addresses: { https: ip }, port: { http: -1, https: number } }
		: { addresses: { http: ip }, port: { http: number } };
}

/** The port for RPC; the next one is for gossip. */
export const firstPort = (position: number, port?: number): number => port ?? 8300 + 10 * position;

/** What all agents of a network have in common. */
function commonPart({ network, position, httpAddr, port, version }: AgentInput) {
	const first = firstPort(position, port);
	const { addresses, port: httpPort, sockets } = httpPart(httpAddr, 8500 + 10 * position);
	return {
		datacenter: network,
		addresses,
		...(sockets && { unix_sockets: sockets }),
		ports: {
			server: first,
			serf_lan: first + 1,
			serf_wan: -1,
			...httpPort,
			dns: -1,
			grpc: -1,
			// Since 1.14 every server opens 8503 as well; 1.8 refuses this setting.
			...(isAtLeast(version, since.grpcPort) && { grpc_tls: -1 }),
		},
		leave_on_terminate: false,
		rejoin_after_leave: true,
		disable_update_check: true,
	};
}

/** `server.json`: an agent of a controller. */
export function renderServer(input: AgentInput): RenderedFile {
	const { position, controllers, version } = input;
	return file('server.json', {
		server: true,
		bootstrap_expect: controllers,
		...commonPart(input),
		// These files cannot turn port 8503 off. If a newer Consul reads them, the servers of a host must not share it.
		...(!isAtLeast(version, since.grpcPort) &&
			position > 0 && { client_addr: `127.0.0.${position + 1}` }),
		enable_local_script_checks: true,
		skip_leave_on_interrupt: true,
		// Or the death of a server would look like a leave. A running cluster keeps what it has.
		...(input.isCompute && { autopilot: { cleanup_dead_servers: false } }),
		// Each agent counts down by itself, and the first to end tells all others. So clients need no such setting.
		...(input.hasFastGossip && fastGossip),
		...versionTraps(version),
	});
}

/** `client.json`: an agent of a compute host, which needs nothing else. */
export function renderClient(input: AgentInput): RenderedFile {
	return file('client.json', { ...commonPart(input), skip_leave_on_interrupt: false });
}

/** Settings without which a newer Consul hurts us; an older one does not start with those that it does not know. */
function versionTraps(version: ConsulVersion | null): Record<string, unknown> {
	return {
		// A server that was off for a week would not start again until a file is deleted.
		...(isAtLeast(version, since.rejoinLimit) && { server_rejoin_age_max: '8760h' }),
		// Answers are cut after 30 s, and a watch waits for up to ten minutes.
		...(isAtLeast(version, since.httpLimit) && {
			http_config: { read_timeout: '11m', write_timeout: '11m' },
		}),
		// Servers close connections between agents that were idle for 5 s, and the next request fails (issue 23923).
		...(isAtLeast(version, since.idleLimit) && { limits: { rpc_handshake_timeout: '30s' } }),
	};
}

/** Where an agent finds its certificates: beside its configuration, under the same names on every host. */
export const tlsFiles = { ca: 'ca.pem', cert: 'agent.pem', key: 'agent-key.pem' };

/**
 * `tls.json`: RPC with certificates in both directions, and server names checked. Without it, anybody who reaches a
 * server's RPC port writes himself a management token. Gossip encryption does not help there.
 */
export function renderTls(
	{ version }: Pick<AgentInput, 'version'>,
	directory: string,
): RenderedFile {
	const path = (name: string) => posix.join(directory, name);
	const files = {
		ca_file: path(tlsFiles.ca),
		cert_file: path(tlsFiles.cert),
		key_file: path(tlsFiles.key),
		verify_incoming: true,
		verify_outgoing: true,
	};
	return isAtLeast(version, since.tlsSection)
		? file('tls.json', {
				tls: { defaults: files, internal_rpc: { verify_server_hostname: true } },
			})
		: file('tls.json', { ...files, verify_server_hostname: true });
}

/** By this metadata a node shows in the catalog what its agent has loaded. `hostmonitor rotate` waits for it. */
export const marks = { certificates: 'hostmonitor-certificates', keys: 'hostmonitor-keys' };

/** `certificates.json`: an agent reads it whenever it reads its certificates. */
export const renderMark = (mark: string): RenderedFile =>
	file('certificates.json', { node_meta: { [marks.certificates]: mark } });

/** Consul takes a name for a pattern: `bond0` would fit `bond0.100`, too. What is a pattern already stays one. */
const interfacePattern = (name: string) =>
	/[\^$*?|[(\\]/.test(name) ? name : `^${name.replaceAll(/[.+]/g, '[$&]')}$`;

/** What differs from site to site; gossip's key is a secret. */
export interface SiteInput {
	readonly interface?: string | undefined;
	/** The controllers' addresses on this network. */
	readonly join?: readonly string[] | undefined;
	readonly gossipKey?: string | undefined;
	/** Stands for the secret from which keys and tokens follow. */
	readonly mark?: string;
	/** Default: the host's name. */
	readonly node?: string | undefined;
	/** ACL tokens: the agent's own, and the one that it lends to requests without one; of a server also the first of all. */
	readonly tokens?:
		| { readonly agent: string; readonly default: string; readonly master?: string }
		| undefined;
}

/** `local.json`: address, controllers, keys. Only the agents' user may read it. */
export function renderSite(input: SiteInput): RenderedFile {
	const { interface: name, join, node, gossipKey, tokens, mark } = input;
	return file('local.json', {
		...(node !== undefined && { node_name: node }),
		...(name !== undefined && { bind_addr: `{{ GetInterfaceIP "${interfacePattern(name)}" }}` }),
		...(join !== undefined && { retry_join: join }),
		// With a keyring file, the key of the agent's first start would count for ever.
		...(gossipKey !== undefined && { encrypt: gossipKey, disable_keyring_file: true }),
		...(mark !== undefined && { node_meta: { [marks.keys]: mark } }),
		...(tokens && {
			acl: { enabled: true, default_policy: 'deny', enable_token_persistence: false, tokens },
		}),
	});
}

/** The unit that runs one agent: the instance is called as its network. */
export const renderUnit = (): RenderedFile => ({
	name: 'systemd/consul@.service',
	content: String.raw`# One Consul agent a network: systemctl enable --now consul@management consul@tenant consul@storage
# Its configuration is /etc/consul.d/NETWORK/, its further flags are in /etc/default/consul-NETWORK.

[Unit]
Description=Consul agent of the %i network
Documentation=https://developer.hashicorp.com/consul/docs
Wants=network-online.target
# Stopped in the reverse order: the network is still up when the agent says that it leaves.
After=network-online.target
ConditionDirectoryNotEmpty=/etc/consul.d/%i
# A dead agent looks like a dead network: it is restarted for ever.
StartLimitIntervalSec=0

[Service]
User=consul
Group=consul
Environment=CONSUL_ARGS=
EnvironmentFile=-/etc/default/consul-%i
StateDirectory=consul/%i
StateDirectoryMode=0750
# For the agents' sockets. All of them share it: without the second line, stopping one agent deletes the others'.
RuntimeDirectory=consul
RuntimeDirectoryPreserve=yes
# For handlers and checks, which run as the agent's user: compiled code, and Keystone's tokens.
CacheDirectory=hostmonitor
CacheDirectoryMode=0700
ExecStart=/usr/bin/consul agent -config-dir=/etc/consul.d/%i -data-dir=/var/lib/consul/%i $CONSUL_ARGS
ExecReload=/bin/kill -HUP $MAINPID
# A controller does not leave. If it is a compute host, too, it goes into maintenance while the system shuts down.
# Root runs no code from the agent's cache.
ExecStop=-+/bin/sh -c '[ "$$(systemctl is-system-running)" != stopping ] || ! command -v hostmonitor >/dev/null || \
	env -u CACHE_DIRECTORY timeout 18 hostmonitor shutting-down'
# A client leaves on SIGINT and not on SIGTERM, a server on neither (client.json, server.json). So a
# host that shuts down leaves, and a restarted unit, or a stopped one, is no leave. systemd would send
# SIGTERM as soon as this ends: it waits. As root, because the bus may be gone by then.
ExecStop=+/bin/sh -c 'signal=TERM; \
	[ "$$(systemctl is-system-running)" != stopping ] || signal=INT; \
	kill -s "$$signal" "$$MAINPID"; \
	while kill -0 "$$MAINPID" 2>/dev/null; do sleep 0.2; done'
TimeoutStopSec=20
Restart=always
RestartSec=2
# An agent ends with 0 where it left, and at no other end: consul leave holds until the unit is started.
RestartPreventExitStatus=0
LimitNOFILE=65536

[Install]
WantedBy=multi-user.target
`,
});
