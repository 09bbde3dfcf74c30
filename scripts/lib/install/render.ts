/** `hostmonitor render`: writes the configuration files of the Consul agents. */

import { join, resolve } from 'node:path';
import { ConfigError, UsageError } from '#core/base/errors.ts';
import { hasFastGossip } from '#core/decide/host/outage.ts';
import { configPath, loadConfig } from '#core/io/config/load-config.ts';
import { type Config, defaultAgents } from '#core/schema/files/config.ts';
import { parseSecret } from '#core/schema/files/operator-file.ts';
import { type Call, defineCommand, type Result } from '../cli/command.ts';
import type { Arguments, Options } from '../cli/options.ts';
import { aclSetupCommandsText } from './acl.ts';
import {
	type ConsulVersion,
	enableScriptChecksFile,
	type RenderedFile,
	renderCertificateFingerprint,
	renderClient,
	renderServer,
	renderSite,
	renderTls,
	renderWatchesAndChecks,
	rpcPort,
	type SiteInput,
	tlsFileNames,
	watchesFileName,
} from './agent-config.ts';
import { ensureCertificates, readCertificates } from './authorities.ts';
import { readConsulVersion } from './consul-program.ts';
import { readEmbeddedFiles } from './embedded.ts';
import { readGossipPort, readScriptCheckSetting } from './existing-agent.ts';
import { readNpmLocation } from './npm-location.ts';
import { requireAnswersAtFirstInstallation, tracesInKeys } from './open-questions.ts';
import { addressesOf, renderReachChecks } from './reach-checks-file.ts';
import { loadOrCreateSecrets, readKeyFile, type Secrets, tokenPurposes } from './secrets.ts';
import { writeOrDiffFiles } from './write-files.ts';

export const roles = ['controller', 'compute'] as const;
export type Role = (typeof roles)[number];

/** Parses the value of `--role`. Returns undefined if the option is absent. */
export function parseRole(text: string | undefined): Role | undefined {
	const role = roles.find((candidate) => candidate === text);
	if (text === undefined || role) return role;
	throw new UsageError(`--role ${text}: expected ${roles.join(' or ')}`);
}

/** Reads a secret from a file. Returns undefined if no path is configured. */
const readOptionalSecretFile = async (path: string | undefined): Promise<string | undefined> =>
	path === undefined ? undefined : parseSecret(path, await readKeyFile(path));

/**
 * Returns the gossip key from the configured file, or else the one that is derived from the secret.
 */
export const readGossipKey = async ({ agents }: Config, network: string, secrets?: Secrets) =>
	(await readOptionalSecretFile(agents?.networks[network]?.gossipKeyFile)) ??
	secrets?.gossipKey(network);

export function withDefaultConsulVersion(config: Config, version: ConsulVersion | null): Config {
	const agents = config.agents ?? defaultAgents;
	return { ...config, agents: { ...agents, version: agents.version ?? version } };
}

/**
 * Adds to `join` the gossip port of each agent that the operator has set up, if ours would have another.
 * Otherwise the reach checks would connect to a port on which nothing listens.
 */
async function withPortsOfExistingAgents(config: Config, signal: AbortSignal): Promise<Config> {
	const { agents, settings } = config;
	if (!agents) return config;
	const sites = Object.entries(agents.networks).map(async ([network, site]) => {
		const address = config.networks[network];
		const isOwn = site.interface !== undefined || site.port !== undefined;
		const port = address && site.join && !isOwn ? await readGossipPort(address, signal) : null;
		if (port === null || port === rpcPort(settings.networks.indexOf(network)) + 1)
			return [network, site];
		const join = site.join?.map((entry) => addressesOf(entry, port)[0] ?? entry);
		return [network, { ...site, join }];
	});
	return {
		...config,
		agents: { ...agents, networks: Object.fromEntries(await Promise.all(sites)) },
	};
}

interface ExecutablePaths {
	readonly prefix?: string | undefined;
	readonly node?: string | undefined;
}

/**
 * A host, and the secrets from which its keys and tokens are derived. Without them, keys and tokens
 * are read from the configured files.
 */
interface HostSecrets {
	readonly host: string;
	readonly secrets: Secrets;
}

async function watchesAndChecksFile(
	config: Config,
	network: string,
	{ prefix, node }: ExecutablePaths,
	hostSecrets?: HostSecrets,
) {
	const { file, kvPrefix, settings } = config;
	const { hub, fencing } = settings;
	return renderWatchesAndChecks({
		hub,
		kvPrefix,
		configFile: file,
		network,
		hasFencing: fencing.mode !== 'none',
		hasEventsCheck: config.eventProgram !== undefined,
		hasCapacityCheck: config.masakari.auth === 'keystone',
		hasLinksCheck: config.measureLinks,
		...readNpmLocation(),
		...(prefix !== undefined && { prefix: resolve(prefix) }),
		// Only a path is resolved. A bare name is rejected later, because it would be looked up in the
		// agent's PATH, which differs from this command's.
		...(node !== undefined && { node: node.includes('/') ? resolve(node) : node }),
		serviceToken:
			hostSecrets?.secrets.token(tokenPurposes.service) ??
			(await readOptionalSecretFile(config.agents?.serviceTokenFile)),
	});
}

export async function renderAgentFiles(
	config: Config,
	network: string,
	role: Role,
	hostSecrets: HostSecrets | undefined,
	executables: ExecutablePaths = {},
): Promise<RenderedFile[]> {
	const agents = config.agents ?? defaultAgents;
	const { version, controllers: controllerCount, tls, directory } = agents;
	const site = agents.networks[network];
	const input = {
		network,
		networkIndex: config.settings.networks.indexOf(network),
		httpAddr: config.networks[network]?.httpAddr ?? '',
		controllerCount,
		version,
		port: site?.port,
		isComputeHost: config.settings.hosts.servers,
		hasFastGossip: hasFastGossip(config.settings),
	};
	const gossipKey = await readGossipKey(config, network, hostSecrets?.secrets);
	const token =
		hostSecrets?.secrets.token(tokenPurposes.agent(hostSecrets.host)) ??
		(await readOptionalSecretFile(site?.reachesTokenFile));
	return [
		role === 'controller' ? renderServer(input) : renderClient(input),
		...(tls ? [renderTls(input, join(directory, network))] : []),
		...(site || hostSecrets
			? [renderSite({ ...site, gossipKey, version, ...hostSettings(role, hostSecrets) })]
			: []),
		...(role === 'controller'
			? [await watchesAndChecksFile(config, network, executables, hostSecrets)]
			: []),
		...renderReachChecks(config, network, role, token),
	];
}

/** Returns the node name, the fingerprint and the tokens for one host's agents. */
function hostSettings(role: Role, hostSecrets: HostSecrets | undefined): SiteInput {
	if (!hostSecrets) return {};
	const { host, secrets } = hostSecrets;
	const management = role === 'controller' ? secrets.token(tokenPurposes.management) : undefined;
	return {
		node: host,
		fingerprint: secrets.token(tokenPurposes.fingerprint),
		tokens: {
			...(management && { management }),
			agent: secrets.token(tokenPurposes.agent(host)),
			default: secrets.token(tokenPurposes.agentDefault),
		},
	};
}

/** Reads a network's certificates for this role, as `ensureCertificates` created them. */
export async function readCertificateFiles(
	directory: string,
	network: string,
	role: Role,
): Promise<RenderedFile[]> {
	const kind = role === 'controller' ? 'server' : 'client';
	const { ca, cert, key, fingerprint } = await readCertificates(join(directory, network), kind);
	return [
		{ name: tlsFileNames.ca, content: ca },
		{ name: tlsFileNames.cert, content: cert },
		{ name: tlsFileNames.key, content: key },
		renderCertificateFingerprint(fingerprint),
	];
}

/**
 * Whether the agent must be restarted before it gets script checks, because a reload would drop all
 * of its services. Only the hub's agent gets script checks.
 */
async function needsRestartForScriptChecks(
	{ networks, settings }: Config,
	network: string,
	call: Call,
) {
	const address = networks[network];
	if (!address || network !== settings.hub) return false;
	const scriptChecks = await readScriptCheckSetting(address, call.signal);
	if (scriptChecks === 'no-agent') {
		call.printToStderr(
			`No Consul agent is running at ${address.httpAddr}. It loads this file when it starts. If this file is for an agent that runs elsewhere, restart that one the first time: a reload would drop its services.`,
		);
	}
	return scriptChecks === 'forbidden';
}

/**
 * If `--host` was given, loads or creates the secret beside the certificates. That host's keys and
 * tokens are derived from it.
 */
async function loadOrCreateHostSecrets(
	host: string | undefined,
	keysDirectory: string | undefined,
	{ isDryRun }: { readonly isDryRun: boolean },
): Promise<HostSecrets | undefined> {
	if (host === undefined) return undefined;
	if (keysDirectory === undefined) throw new UsageError('--host NAME needs --certificates DIR');
	return { host, secrets: await loadOrCreateSecrets(keysDirectory, { isDryRun }) };
}

const options = {
	role: {
		value: 'ROLE',
		offers: roles,
		help: 'controller (Consul servers, with watches and checks) or compute (Consul clients)',
	},
	network: {
		value: 'NAME',
		help: 'write only the files of this network, directly into the output directory',
	},
	out: {
		value: 'DIR',
		offers: 'directories',
		help: 'the output directory, created if it is missing. On the host itself: /etc/consul.d',
	},
	check: { help: 'write nothing, show the differences, and exit with 1 if there are any' },
	certificates: {
		value: 'DIR',
		offers: 'directories',
		help: [
			"the keys directory, with each network's CA and certificates. Missing ones are created.",
			'Keep it secret, and do not leave it on the hosts',
		],
	},
	host: {
		value: 'NAME',
		help: [
			"also write this host's node name, gossip keys and ACL tokens, derived from the secret in",
			'the keys directory. `hostmonitor tokens` creates the tokens in Consul',
		],
	},
	acl: { help: 'print the commands that create the ACL policies and tokens, and write nothing' },
	prefix: {
		value: 'DIR',
		offers: 'directories',
		help: [
			"the directory of hostmonitor's executables. Default: /usr/lib/hostmonitor, or where npm",
			'installed them',
		],
	},
	node: {
		value: 'PATH',
		offers: 'files',
		help: [
			'the Node.js binary. Default: /usr/lib/hostmonitor/bin/node, or after an installation',
			'with npm, the one that runs this command',
		],
	},
} as const satisfies Options;

async function run(call: Call, { values }: Arguments<typeof options>): Promise<Result> {
	const { network, out, acl, certificates, check = false } = values;
	const role = parseRole(values.role);
	const loaded = await loadConfig(configPath(values.config, call.env));
	const config = role
		? withDefaultConsulVersion(
				await withPortsOfExistingAgents(loaded, call.signal),
				await readConsulVersion(call),
			)
		: loaded;
	if (acl) return { output: aclSetupCommandsText(config) };
	const networks = config.settings.networks.filter(
		(networkName) => !network || networkName === network,
	);
	if (networks.length === 0) {
		throw new UsageError(
			`unknown network "${network}". The networks are ${config.settings.networks.join(', ')}`,
		);
	}
	const { tls } = config.agents ?? defaultAgents;
	const mayMakeCertificates = tls && !check;
	if (certificates && !check && (tls || values.host))
		requireAnswersAtFirstInstallation(config, tracesInKeys(config, certificates));
	const certificateLines =
		certificates && mayMakeCertificates ? await ensureCertificates(config, certificates, call) : [];
	if (!out) {
		if (certificates) return { output: certificateLines };
		throw new UsageError('--out DIR is missing');
	}
	if (!role && !network) throw new UsageError('--role is missing: expected controller or compute');
	if (!role && network === config.settings.hub && !check)
		requireAnswersAtFirstInstallation(config, [join(out, watchesFileName)]);
	if (!role && network && !check && (await needsRestartForScriptChecks(config, network, call))) {
		const { lines } = await writeOrDiffFiles(out, [enableScriptChecksFile], { checkOnly: false });
		const error = new ConfigError(
			`the agent of the ${network} network was started without script checks, so it cannot load hostmonitor's checks yet. ` +
				'The file that was written only enables script checks. Restart that agent while all other servers are healthy voters, and then run this command again',
		);
		return { output: lines, error };
	}
	const hostSecrets = await loadOrCreateHostSecrets(values.host, certificates, { isDryRun: check });
	const unit = { name: 'systemd/consul@.service', content: readEmbeddedFiles().agentUnit };
	const files: RenderedFile[] = role && !network ? [unit] : [];
	for (const name of networks) {
		const own = role
			? await renderAgentFiles(config, name, role, hostSecrets, values)
			: [await watchesAndChecksFile(config, name, values)];
		if (role && certificates && tls)
			own.push(...(await readCertificateFiles(certificates, name, role)));
		files.push(...own.map((file) => ({ ...file, name: join(network ? '' : name, file.name) })));
	}
	const { lines, differingPaths } = await writeOrDiffFiles(out, files, { checkOnly: check });
	return {
		output: [...certificateLines, ...lines],
		...(check && differingPaths.length > 0 && { exit: 1 }),
	};
}

/** Turns the configuration into the files that the agents load. */
export const render = defineCommand({
	summary: 'write the configuration files of the Consul agents',
	options,
	usage: ({ role, out, certificates, host, check, network, prefix, node, acl }) => [
		[role, out, `[${certificates} [${host}]]`, `[${check}]`],
		[network, out, `[${prefix}]`, `[${node}]`],
		[acl],
	],
	printsData: true,
	help: [
		[
			'Writes Consul configuration files. Files that are already up to date, and all other',
			'files in the directory, are left alone.',
		],
		[
			'With --role, it writes the complete configuration of agents that are dedicated to',
			'hostmonitor: one directory for each network, and the systemd unit. Addresses, ports and',
			'TLS come from the setting `agents`. The files are for the version of `consul` on this',
			'machine, unless `agents.consul` names another. Afterwards restart the agents, one server',
			'at a time.',
		],
		[
			'With --network and without --role, it writes only the watches and checks, for an agent',
			'that already exists on a controller. Afterwards `consul reload` is enough, unless this',
			'command tells you to restart the agent. See docs/install-manual.md#use-existing-consul-agents.',
		],
	],
	run,
});
