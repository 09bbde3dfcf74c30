/** `hostmonitor render`: writes the files of Consul's agents. */

import { join, resolve } from 'node:path';
import { hasFastGossip } from '../../../handlers/lib/decide/host/outage.ts';
import { ConfigError, UsageError } from '../../../handlers/lib/errors.ts';
import { configPath, loadConfig } from '../../../handlers/lib/io/load-config.ts';
import { type CommandResult, parseOptions } from '../../../handlers/lib/run.ts';
import type { AgentsConfig, Config } from '../../../handlers/lib/schema/files/config.ts';
import { parseSecret } from '../../../handlers/lib/schema/files/operator-file.ts';
import { type Call, type Command, none } from '../cli/command.ts';
import { aclText } from './acl.ts';
import {
	type ConsulVersion,
	type RenderedFile,
	renderClient,
	renderMark,
	renderPlugins,
	renderServer,
	renderSite,
	renderTls,
	renderUnit,
	type SiteInput,
	scriptChecksOnly,
	tlsFiles,
} from './agent-config.ts';
import { makeCertificates, readCertificates } from './authorities.ts';
import { readConsulVersion } from './consul-program.ts';
import { readScriptChecks } from './existing-agent.ts';
import { readNpmPlace } from './npm-location.ts';
import { renderReaches } from './reach-checks-file.ts';
import { loadSecrets, readKeyFile, type Secrets, tokens } from './secrets.ts';
import { writeFiles } from './write-files.ts';

const roles = ['controller', 'compute'] as const;
export type Role = (typeof roles)[number];

/** The role of a host as an option says it. */
export function parseRole(text: string | undefined): Role | undefined {
	const role = roles.find((one) => one === text);
	if (text === undefined || role) return role;
	throw new UsageError(`--role ${text}: expected ${roles.join(' or ')}`);
}

/** What is assumed of agents if the configuration says nothing of them. */
const standard: AgentsConfig = {
	version: null,
	controllers: 3,
	tls: true,
	directory: '/etc/consul.d',
	networks: {},
};

/** A secret that a file holds; undefined if nobody names one. */
const readSecret = async (path: string | undefined): Promise<string | undefined> =>
	path === undefined ? undefined : parseSecret(path, await readKeyFile(path));

/** The key in the file that the configuration names, or else the one that follows from the secret. */
export const readGossipKey = async ({ agents }: Config, network: string, secrets?: Secrets) =>
	(await readSecret(agents?.networks[network]?.gossipKeyFile)) ?? secrets?.gossipKey(network);

/** The configuration for this version of Consul, unless it names one itself. */
export function forVersion(config: Config, version: ConsulVersion | null): Config {
	const agents = config.agents ?? standard;
	return { ...config, agents: { ...agents, version: agents.version ?? version } };
}

/** Where the executables are on a controller. */
interface Executables {
	readonly prefix?: string | undefined;
	readonly node?: string | undefined;
}

/** Keys and tokens that are made for one host, in place of files that an operator names. */
interface HostSecrets {
	readonly host: string;
	readonly secrets: Secrets;
}

async function pluginsOf(
	config: Config,
	network: string,
	{ prefix, node }: Executables,
	own?: HostSecrets,
) {
	const { file, kvPrefix, settings } = config;
	const { networks, hub, fencing } = settings;
	const plugins = renderPlugins({
		networks,
		hub,
		kvPrefix,
		configFile: file,
		network,
		fencing: fencing.mode !== 'none',
		events: config.eventProgram !== undefined,
		room: config.masakari.auth === 'keystone',
		...readNpmPlace(),
		...(prefix !== undefined && { prefix: resolve(prefix) }),
		// A bare name would be looked for in the agent's PATH, which is not ours.
		...(node !== undefined && { node: node.includes('/') ? resolve(node) : node }),
		serviceToken:
			own?.secrets.token(tokens.service) ?? (await readSecret(config.agents?.serviceTokenFile)),
	});
	return plugins;
}

/** All files of one network's agent, on a controller or on a compute host. */
export async function agentFiles(
	config: Config,
	network: string,
	role: Role,
	executables: Executables,
	own?: HostSecrets,
): Promise<RenderedFile[]> {
	const agents = config.agents ?? standard;
	const { version, controllers, tls, directory } = agents;
	const site = agents.networks[network];
	const input = {
		network,
		position: config.settings.networks.indexOf(network),
		httpAddr: config.networks[network]?.httpAddr ?? '',
		controllers,
		version,
		port: site?.port,
		isCompute: config.settings.hosts.servers,
		hasFastGossip: hasFastGossip(config.settings),
	};
	const gossipKey = await readGossipKey(config, network, own?.secrets);
	const token =
		own?.secrets.token(tokens.agent(own.host)) ?? (await readSecret(site?.reachesTokenFile));
	return [
		role === 'controller' ? renderServer(input) : renderClient(input),
		...(tls ? [renderTls(input, join(directory, network))] : []),
		...(site || own ? [renderSite({ ...site, gossipKey, ...ownPart(role, own) })] : []),
		...(role === 'controller' ? [await pluginsOf(config, network, executables, own)] : []),
		...renderReaches(config, network, role, token),
	];
}

/** The name and the tokens of one host's agents. */
function ownPart(role: Role, own: HostSecrets | undefined): SiteInput {
	if (!own) return {};
	const { host, secrets } = own;
	const management = role === 'controller' ? secrets.token(tokens.management) : undefined;
	return {
		node: host,
		mark: secrets.token(tokens.mark),
		tokens: {
			...(management && { master: management }),
			agent: secrets.token(tokens.agent(host)),
			default: secrets.token(tokens.shared),
		},
	};
}

/** A network's certificates for this role, as `makeCertificates` left them. */
export async function certificateFiles(
	directory: string,
	network: string,
	role: Role,
): Promise<RenderedFile[]> {
	const kind = role === 'controller' ? 'server' : 'client';
	const { ca, cert, key, mark } = await readCertificates(join(directory, network), kind);
	return [
		{ name: tlsFiles.ca, content: ca },
		{ name: tlsFiles.cert, content: cert },
		{ name: tlsFiles.key, content: key },
		renderMark(mark),
	];
}

/** Whether a reload with our checks would take all services of this agent away. Only the hub's agent has checks. */
async function needsRestart({ networks, settings }: Config, network: string, call: Call) {
	const address = networks[network];
	if (!address || network !== settings.hub) return false;
	const checks = await readScriptChecks(address, call.signal);
	if (checks === 'no-agent') {
		call.tell(
			`No agent runs at ${address.httpAddr}. An agent that gets this file for the first time needs a restart, not a reload.`,
		);
	}
	return checks === 'forbidden';
}

/** What one host's agents are given, if a host is named: it follows from the secret beside the certificates. */
async function secretsOf(
	host: string | undefined,
	keys: string | undefined,
	isTrial: boolean,
): Promise<HostSecrets | undefined> {
	if (host === undefined) return undefined;
	if (keys === undefined) throw new UsageError('--host NAME needs --certificates DIR');
	return { host, secrets: await loadSecrets(keys, isTrial) };
}

async function run(call: Call): Promise<CommandResult> {
	const { values, positionals } = parseOptions(call.argv, {
		role: { type: 'string' },
		host: { type: 'string' },
		network: { type: 'string' },
		out: { type: 'string' },
		check: { type: 'boolean' },
		acl: { type: 'boolean' },
		certificates: { type: 'string' },
		prefix: { type: 'string' },
		node: { type: 'string' },
	});
	none(positionals);
	const { network, out, acl, certificates, check = false } = values;
	const role = parseRole(values.role);
	const loaded = await loadConfig(configPath(values.config, call.env));
	const config = role ? forVersion(loaded, await readConsulVersion(call)) : loaded;
	if (acl) return { text: aclText(config) };
	const networks = config.settings.networks.filter((one) => !network || one === network);
	if (networks.length === 0) {
		throw new UsageError(
			`no network "${network}": there are ${config.settings.networks.join(', ')}`,
		);
	}
	const { tls } = config.agents ?? standard;
	const isMaking = tls && !check;
	const made = certificates && isMaking ? await makeCertificates(config, certificates, call) : [];
	if (!out) {
		if (certificates) return { text: made.join('\n') };
		throw new UsageError('--out DIR is missing');
	}
	if (!role && !network) throw new UsageError('--role is missing: controller or compute');
	if (!role && network && !check && (await needsRestart(config, network, call))) {
		const { lines } = await writeFiles(out, [scriptChecksOnly], false);
		const error = new ConfigError(
			`not done: the agent of ${network} was started without script checks, so this file only allows them. ` +
				'Restart that agent while all other servers vote, and run this again',
		);
		return { text: lines.join('\n'), error };
	}
	const own = await secretsOf(values.host, certificates, check);
	const files: RenderedFile[] = role && !network ? [renderUnit()] : [];
	for (const one of networks) {
		if (!role) files.push(await pluginsOf(config, one, values));
		for (const file of role ? await agentFiles(config, one, role, values, own) : []) {
			files.push({ ...file, name: join(network ? '' : one, file.name) });
		}
		if (!role || !certificates || !tls) continue;
		for (const { name, content } of await certificateFiles(certificates, one, role)) {
			files.push({ name: join(network ? '' : one, name), content });
		}
	}
	const { lines, changed } = await writeFiles(out, files, check);
	return {
		text: [...made, ...lines].join('\n'),
		...(check && changed.length > 0 && { exit: 1 }),
	};
}

/** Turns the configuration into what agents load. */
export const render: Command = {
	usage: [
		'--role ROLE --out DIR [--certificates DIR [--host NAME]] [--check]',
		'--network NAME --out DIR [--prefix DIR] [--node PATH]',
		'--acl',
	],
	summary: "write the configuration of Consul's agents",
	help: [
		'Writes whole agents of all networks, a folder each, for a controller or for a compute host; with',
		"--network alone, what a controller's agent of that network has to load beside its own files. What is",
		'there already and the same stays untouched, as do all other files. Addresses, ports and TLS are',
		'those of `agents` in the configuration. The files are for the `consul` of this machine, unless',
		'`agents.consul` names a version. Afterwards restart the agents, one server at a time. After --network',
		'alone `consul reload` is enough: the agent is asked first, and you are told if it needs a restart.',
		'',
		'  --role ROLE         controller: servers, with watches and checks; compute: clients',
		'  --out DIR           made if it is missing; /etc/consul.d on the host itself',
		'  --check             write nothing, show what differs, and exit with 1 if anything does',
		'  --certificates DIR  where the CA and the certificates of each network are, made if there are none:',
		'                      keep it secret, and off the hosts',
		'  --host NAME         also its name, gossip keys and ACL tokens, by the secret in that DIR:',
		'                      `hostmonitor tokens` makes them in Consul',
		'  --acl               print the policies and the commands that make the tokens',
		'  --prefix DIR        where the executables are; default: /usr/lib/hostmonitor, or where npm put them',
		'  --node PATH         default: /usr/lib/hostmonitor/bin/node, or with npm the Node that runs this',
	].join('\n'),
	run,
};
