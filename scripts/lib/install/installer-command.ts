/**
 * `hostmonitor installer`: collects the files of one host's Consul agents, and prints a shell
 * script that installs them.
 */

import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ConfigError, UsageError } from '#core/base/errors.ts';
import { configPath, loadConfig } from '#core/io/config/load-config.ts';
import { readOperatorText } from '#core/io/config/yaml.ts';
import type { Config } from '#core/schema/files/config.ts';
import { type Call, defineCommand, type Result } from '../cli/command.ts';
import { parseNewHostNames } from '../cli/host-arguments.ts';
import { type Arguments, type Options, requireOneArgument } from '../cli/options.ts';
import { firstConsulVersionWith, rpcPort } from './agent-config.ts';
import { ensureCertificates } from './authorities.ts';
import { readEmbeddedFiles } from './embedded.ts';
import { type AgentToInstall, type FileToInstall, installerText } from './installer-script.ts';
import { readNpmLocation } from './npm-location.ts';
import { requireAnswersAtFirstInstallation, tracesInKeys } from './open-questions.ts';
import {
	parseRole,
	type Role,
	readCertificateFiles,
	renderAgentFiles,
	roles,
	withDefaultConsulVersion,
} from './render.ts';
import { loadOrCreateSecrets, type Secrets, tokenPurposes } from './secrets.ts';

const installedConfigPath = '/etc/hostmonitor/hostmonitor.yaml';

/**
 * Returns the files that a controller needs besides those of its agents: the configuration, and its
 * Consul token.
 */
function controllerFiles(config: Config, token: string): FileToInstall[] {
	const text = readOperatorText(config.file);
	const paths = config.settings.networks.map((network) => {
		const path = config.networks[network]?.tokenFile;
		if (path) return path;
		throw new ConfigError(
			`${config.file}: networks.${network}.token_file is not set. The installer writes the controller's ACL token to that file. Set it, for example to /etc/hostmonitor/consul.token`,
		);
	});
	return [
		{ path: installedConfigPath, content: text },
		...[...new Set(paths)].map((path) => ({ path, content: token })),
	];
}

/**
 * Returns the clouds.yaml that `hostmonitor protect` wrote into the keys directory, if there is
 * one.
 */
function readCloudsFile(keysDirectory: string): FileToInstall[] {
	const path = join(keysDirectory, 'clouds.yaml');
	if (!existsSync(path)) return [];
	return [
		{ path: join(dirname(installedConfigPath), 'clouds.yaml'), content: readOperatorText(path) },
	];
}

const agentDirectory = ({ agents }: Config, network: string) =>
	join(agents?.directory ?? '/etc/consul.d', network);

async function filesForHost(
	config: Config,
	role: Role,
	host: string,
	keysDirectory: string,
	secrets: Secrets,
): Promise<FileToInstall[]> {
	const hasTls = config.agents?.tls ?? true;
	const asInstalled = { ...config, file: installedConfigPath };
	const agentFilesByNetwork = config.settings.networks.map(async (network) => {
		const files = [
			...(hasTls ? await readCertificateFiles(keysDirectory, network, role) : []),
			...(await renderAgentFiles(asInstalled, network, role, { host, secrets })),
		];
		return files.map(({ name, content }) => {
			return { path: join(agentDirectory(config, network), name), content, network };
		});
	});
	// Controllers get the unit from the package, unless hostmonitor was installed with npm.
	const unit = {
		path: '/etc/systemd/system/consul@.service',
		content: readEmbeddedFiles().agentUnit,
	};
	const hostFiles =
		role === 'controller'
			? [
					...controllerFiles(config, secrets.token(tokenPurposes.controller(host))),
					...readCloudsFile(keysDirectory),
					...(readNpmLocation() ? [unit] : []),
				]
			: [unit];
	return [...hostFiles, ...(await Promise.all(agentFilesByNetwork)).flat()];
}

function agentsForRole(config: Config, role: Role): AgentToInstall[] {
	return config.settings.networks.map((network, networkIndex) => {
		const site = config.agents?.networks[network];
		const httpAddr = config.networks[network]?.httpAddr ?? '';
		const serverPort = rpcPort(networkIndex, site?.port);
		const [, httpPort] = /:(\d+)$/.exec(httpAddr) ?? [];
		const ports = [
			...(role === 'controller' ? [serverPort] : []),
			serverPort + 1,
			...(httpPort ? [Number(httpPort)] : []),
		];
		return {
			network,
			httpAddr,
			folder: agentDirectory(config, network),
			interface: site?.interface,
			ports,
		};
	});
}

/**
 * Parses the arguments that `installer` and `tokens` share (hosts, their role, and the keys
 * directory), and loads the configuration.
 */
export async function loadInstallArguments(
	{ env }: Call,
	{ values, operands }: Arguments<Record<keyof typeof options, { value: string }>>,
) {
	const hosts = parseNewHostNames(operands);
	const role = parseRole(values.role);
	if (!role) throw new UsageError('--role is missing: expected controller or compute');
	if (!values.keys) throw new UsageError('--keys DIR is missing');
	return {
		hosts,
		role,
		keysDirectory: values.keys,
		config: await loadConfig(configPath(values.config, env)),
	};
}

const options = {
	role: {
		value: 'ROLE',
		offers: roles,
		help: 'controller or compute. A host that is both is a controller',
	},
	keys: {
		value: 'DIR',
		offers: 'directories',
		help: [
			'the keys directory: CAs, certificates, and the secret from which gossip keys and ACL',
			'tokens are derived. Missing files are created. It gives full access to the clusters, so',
			'keep it secret, and do not leave it on the hosts',
		],
	},
} as const satisfies Options;

async function run(call: Call, args: Arguments<typeof options>): Promise<Result> {
	const { hosts, role, keysDirectory, config } = await loadInstallArguments(call, args);
	const host = requireOneArgument(hosts, 'HOST');
	requireAnswersAtFirstInstallation(config, tracesInKeys(config, keysDirectory));
	await ensureCertificates(config, keysDirectory, call);
	const secrets = await loadOrCreateSecrets(keysDirectory);
	const filesWith = (variant: Config) => filesForHost(variant, role, host, keysDirectory, secrets);
	const files = await filesWith(config);
	// The Consul version is only known on the target host, so the script contains the files for every
	// version.
	for (const version of Object.values(firstConsulVersionWith)) {
		for (const file of await filesWith(withDefaultConsulVersion(config, version))) {
			const previous = files.findLast(({ path }) => path === file.path);
			if (previous?.content !== file.content) files.push({ ...file, minConsulVersion: version });
		}
	}
	return {
		output: installerText({
			host,
			files,
			agents: agentsForRole(config, role),
			controllerCount: config.agents?.controllers ?? 3,
			...(role === 'controller' && { managementToken: secrets.token(tokenPurposes.management) }),
		}),
	};
}

/** Prints a script with everything that one host needs. */
export const installer = defineCommand({
	summary: "print a shell script that installs one host's Consul agents",
	options,
	operands: { usage: 'HOST', offers: 'hosts' },
	usage: ({ keys }, operands) => [[`--role ${roles.join('|')}`, keys, operands]],
	printsData: true,
	help: [
		[
			'Prints a shell script that installs or updates the Consul agents of HOST. The script',
			"contains the host's keys and tokens. Run it there as root. The host needs `consul`, and",
			'a controller also needs hostmonitor.',
		],
		{ examples: ['hostmonitor installer --role compute --keys ./keys n1 | ssh root@n1 sh'] },
		[
			"The script writes the files for the host's version of Consul. It then starts, reloads or",
			'restarts the agents that need it. A server is restarted only if the others keep the',
			'quorum, or if the cluster has no leader anyway. A second run changes nothing. With',
			'CHECK=yes in its environment, the script only prints what it would change.',
		],
		[
			'The script changes nothing if a port is in use, if an interface or the package is',
			'missing, or if it would give a controller the files of a compute host. Nor does it if',
			'the running cluster has another CA or, on a controller, another gossip key. See',
			'docs/install-manual.md.',
		],
		[
			'With mode act, a first installation is refused until hostmonitor.yaml sets vm_disks,',
			'and either sets fencing.mode or has BMCs in its fencing file.',
		],
	],
	run,
});
