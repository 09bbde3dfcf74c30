/** `hostmonitor installer`: a script that installs the agents of one host. */

import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ConfigError, UsageError } from '../../../handlers/lib/errors.ts';
import { configPath, loadConfig } from '../../../handlers/lib/io/load-config.ts';
import { readText } from '../../../handlers/lib/io/yaml.ts';
import { type CommandResult, parseOptions } from '../../../handlers/lib/run.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';
import { type Call, type Command, onlyOne } from '../cli/command.ts';
import { parseNewNames } from '../cli/host-arguments.ts';
import { firstPort, renderUnit, since } from './agent-config.ts';
import { makeCertificates } from './authorities.ts';
import { type InstalledAgent, type InstalledFile, installerText } from './installer-script.ts';
import { readNpmPlace } from './npm-location.ts';
import { agentFiles, certificateFiles, forVersion, parseRole, type Role } from './render.ts';
import { loadSecrets, type Secrets, tokens } from './secrets.ts';

/** Where a controller has its configuration. */
const configFile = '/etc/hostmonitor/hostmonitor.yaml';

/** What a controller needs beside its agents: the configuration, and the token by which it asks them. */
function controllerFiles(config: Config, text: string, token: string): InstalledFile[] {
	const paths = config.settings.networks.map((network) => {
		const path = config.networks[network]?.tokenFile;
		if (path) return path;
		throw new ConfigError(
			`${config.file}: networks: ${network}: has no token_file, expected a path: the token is written there`,
		);
	});
	return [
		{ path: configFile, content: text },
		...[...new Set(paths)].map((path) => ({ path, content: token })),
	];
}

/** What `hostmonitor protect` left among the keys. */
function cloudsFile(keys: string): InstalledFile[] {
	const path = join(keys, 'clouds.yaml');
	if (!existsSync(path)) return [];
	return [{ path: join(dirname(configFile), 'clouds.yaml'), content: readText(path) }];
}

const folderOf = ({ agents }: Config, network: string) =>
	join(agents?.directory ?? '/etc/consul.d', network);

async function filesOf(
	config: Config,
	role: Role,
	host: string,
	keys: string,
	secrets: Secrets,
): Promise<InstalledFile[]> {
	const hasTls = config.agents?.tls ?? true;
	const all = config.settings.networks.map(async (network) => {
		const files = [
			...(hasTls ? await certificateFiles(keys, network, role) : []),
			...(await agentFiles({ ...config, file: configFile }, network, role, {}, { host, secrets })),
		];
		return files.map(({ name, content }) => {
			return { path: join(folderOf(config, network), name), content, network };
		});
	});
	// Controllers have it from the package, but not from npm.
	const unit = { path: '/etc/systemd/system/consul@.service', content: renderUnit().content };
	const own =
		role === 'controller'
			? [
					...controllerFiles(config, readText(config.file), secrets.token(tokens.controller(host))),
					...cloudsFile(keys),
					...(readNpmPlace() ? [unit] : []),
				]
			: [unit];
	return [...own, ...(await Promise.all(all)).flat()];
}

function agentsOf(config: Config, role: Role): InstalledAgent[] {
	return config.settings.networks.map((network, position) => {
		const site = config.agents?.networks[network];
		const httpAddr = config.networks[network]?.httpAddr ?? '';
		const rpc = firstPort(position, site?.port);
		const [, http] = /:(\d+)$/.exec(httpAddr) ?? [];
		const ports = [
			...(role === 'controller' ? [rpc] : []),
			rpc + 1,
			...(http ? [Number(http)] : []),
		];
		return {
			network,
			httpAddr,
			folder: folderOf(config, network),
			interface: site?.interface,
			ports,
		};
	});
}

/** What `installer` and `tokens` are both told: hosts of one role, and where the keys are. */
export async function parseInstallation({ argv, env }: Call) {
	const { values, positionals } = parseOptions(argv, {
		role: { type: 'string' },
		keys: { type: 'string' },
	});
	const hosts = parseNewNames(positionals);
	const role = parseRole(values.role);
	if (!role) throw new UsageError('--role is missing: controller or compute');
	if (!values.keys) throw new UsageError('--keys DIR is missing');
	return {
		hosts,
		role,
		keys: values.keys,
		config: await loadConfig(configPath(values.config, env)),
	};
}

async function run(call: Call): Promise<CommandResult> {
	const { hosts, role, keys, config } = await parseInstallation(call);
	const host = onlyOne(hosts, 'HOST');
	await makeCertificates(config, keys, call);
	const secrets = await loadSecrets(keys);
	const files = await filesOf(config, role, host, keys, secrets);
	// Only the host knows its Consul, so the script has the files for every version.
	for (const version of Object.values(since)) {
		for (const file of await filesOf(forVersion(config, version), role, host, keys, secrets)) {
			const before = files.findLast(({ path }) => path === file.path);
			if (before?.content !== file.content) files.push({ ...file, since: version });
		}
	}
	return {
		text: installerText({
			host,
			files,
			agents: agentsOf(config, role),
			controllers: config.agents?.controllers ?? 3,
			...(role === 'controller' && { management: secrets.token(tokens.management) }),
		}),
	};
}

/** Everything that one host needs, as a script. */
export const installer: Command = {
	usage: ['--role controller|compute --keys DIR HOST'],
	summary: "print a script that installs one host's agents",
	help: [
		'The script needs `consul` there, and on controllers this package. It writes the files of all agents,',
		'keys included, and starts, reloads or restarts what has changed: a server only while the others are',
		'a majority. The files fit the version of Consul on that host. It writes nothing if a port is taken, an',
		'interface or the package is missing, the running agents have other keys, or a controller would get',
		'the files of a compute host.',
		'A second run changes nothing; with CHECK=yes it only says what it would do:',
		'',
		'  hostmonitor installer --role compute --keys ./keys n1 | ssh root@n1 sh',
		'',
		'  --role ROLE  controller or compute',
		'  --keys DIR   certificates, and the secret from which gossip keys and ACL tokens follow. What is',
		'               missing is made. Keep it secret, and off the hosts',
	].join('\n'),
	run,
};
