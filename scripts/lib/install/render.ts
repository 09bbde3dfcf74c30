/** `hostmonitor render`: writes the files of Consul's agents. */

import { chmod, chown, mkdir, open, readFile, rename, rm, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { ConfigError, InputError, messageOf, UsageError } from '../../../handlers/lib/errors.ts';
import { configPath, loadConfig } from '../../../handlers/lib/io/load-config.ts';
import { type CommandResult, parseOptions } from '../../../handlers/lib/run.ts';
import type { AgentsConfig, Config } from '../../../handlers/lib/schema/files/config.ts';
import { parseSecret } from '../../../handlers/lib/schema/files/operator-file.ts';
import { type Call, type Command, none } from '../cli/command.ts';
import { aclText } from './acl.ts';
import {
	type RenderedFile,
	renderClient,
	renderPlugins,
	renderServer,
	renderSite,
	renderTls,
	renderUnit,
	type SiteInput,
	tlsFiles,
} from './agent-config.ts';
import { makeCertificates } from './authorities.ts';
import { loadSecrets, type Secrets, tokens } from './secrets.ts';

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

async function read(path: string): Promise<string> {
	try {
		return await readFile(path, 'utf8');
	} catch (error) {
		throw new ConfigError(`${path} cannot be read: ${messageOf(error)}`);
	}
}

/** A secret that a file holds; undefined if nobody names one. */
const readSecret = async (path: string | undefined): Promise<string | undefined> =>
	path === undefined ? undefined : parseSecret(path, await read(path));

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
	};
	const gossipKey = (await readSecret(site?.gossipKeyFile)) ?? own?.secrets.gossipKey(network);
	return [
		role === 'controller' ? renderServer(input) : renderClient(input),
		...(tls ? [renderTls(input, join(directory, network))] : []),
		...(site || own ? [renderSite({ ...site, gossipKey, ...ownPart(role, own) })] : []),
		...(role === 'controller' ? [await pluginsOf(config, network, executables, own)] : []),
	];
}

/** The name and the tokens of one host's agents. */
function ownPart(role: Role, own: HostSecrets | undefined): SiteInput {
	if (!own) return {};
	const { host, secrets } = own;
	const management = role === 'controller' ? secrets.token(tokens.management) : undefined;
	return {
		node: host,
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
	const files: RenderedFile[] = [];
	// In turn: of several that are missing, always the same one is named.
	for (const [part, name] of Object.entries(tlsFiles)) {
		const from = join(directory, network, part === 'ca' ? 'ca.pem' : name.replace('agent', kind));
		files.push({ name, content: await read(from) });
	}
	return files;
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

/** What became of one file, or would: the names of files that differ are all that `--check` needs. */
async function writeFiles(out: string, files: readonly RenderedFile[], isCheck: boolean) {
	const changed: string[] = [];
	const lines: string[] = [];
	for (const { name, content } of files) {
		const path = resolve(out, name);
		const before = await current(path);
		if (before === content) {
			lines.push(`unchanged ${path}`);
			continue;
		}
		changed.push(path);
		lines.push(`${isCheck ? (before === null ? 'missing' : 'differs') : 'written'} ${path}`);
		if (!isCheck) await write(path, content, before !== null);
		// A key is not for the terminal.
		else if (!path.endsWith('.pem')) lines.push(...difference(before ?? '', content));
	}
	return { lines, changed };
}

/** The lines that would go, and those that would come; secrets stay unsaid. */
function difference(before: string, after: string): string[] {
	const [old, next] = [before.split('\n'), after.split('\n')];
	const hide = (line: string) =>
		line.replace(/("(?:encrypt|token|agent|default|master)": )".*"/, '$1"…"');
	return [
		...old.filter((line) => !next.includes(line)).map((line) => `  - ${hide(line)}`),
		...next.filter((line) => !old.includes(line)).map((line) => `  + ${hide(line)}`),
	];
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
	const config = await loadConfig(configPath(values.config, call.env));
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
		'there already and the same stays untouched, as do all other files. Addresses, ports, TLS and the',
		'version of Consul are those of `agents` in the configuration. Afterwards `consul reload` says what',
		'an agent refuses.',
		'',
		'  --role ROLE         controller: servers, with watches and checks; compute: clients',
		'  --out DIR           made if it is missing; /etc/consul.d on the host itself',
		'  --check             write nothing, show what differs, and exit with 1 if anything does',
		'  --certificates DIR  where the CA and the certificates of each network are, made if there are none:',
		'                      keep it secret, and off the hosts',
		'  --host NAME         also its name, gossip keys and ACL tokens, by the secret in that DIR:',
		'                      `hostmonitor tokens` makes them in Consul',
		'  --acl               print the policies and the commands that make the tokens',
		'  --prefix DIR        where the executables are; default: /usr/lib/hostmonitor',
		'  --node PATH         default: /usr/lib/hostmonitor/bin/node',
	].join('\n'),
	run,
};

async function current(path: string): Promise<string | null> {
	try {
		return await readFile(path, 'utf8');
	} catch (error) {
		if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return null;
		throw new InputError(`${path} cannot be read: ${messageOf(error)}`);
	}
}

/** What holds a key or a token is for the agents' user and group only. */
const modeOf = (path: string) =>
	/(local|hostmonitor)\.json$|-key\.pem$/.test(path) ? 0o640 : 0o644;

/** Writes a file whole or not at all, also after a crash; mode and owner stay what they were. */
async function write(path: string, content: string, isOld: boolean): Promise<void> {
	// An agent that reloads meanwhile takes *.json and *.hcl only.
	const temporary = `${path}.${process.pid}.tmp`;
	try {
		await mkdir(dirname(path), { recursive: true });
		const file = await open(temporary, 'wx', 0o600);
		try {
			await file.writeFile(content);
			await file.sync();
		} finally {
			await file.close();
		}
		const before = isOld ? await stat(path) : { mode: modeOf(path), uid: -1, gid: -1 };
		if (isOld) await chown(temporary, before.uid, before.gid);
		await chmod(temporary, before.mode & 0o777);
		await rename(temporary, path);
	} catch (error) {
		await rm(temporary, { force: true });
		const reason = messageOf(error).split(', ')[0];
		throw new InputError(`${path} cannot be written: ${reason}`, { cause: error });
	}
}
