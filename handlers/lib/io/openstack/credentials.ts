/**
 * Finds the credentials for Keystone: in clouds.yaml and secure.yaml, or in the OS_* environment
 * variables.
 */

import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { ConfigError } from '../../base/errors.ts';
import {
	type CloudKeys,
	cloudKeys,
	deprecatedNamesIn,
	environmentKeys,
	variablesBesideFile,
} from '../../schema/files/cloud-keys.ts';
import {
	type CloudConfig,
	type CloudUser,
	cloudsYamlOptions,
	toCloud,
} from '../../schema/files/clouds-file.ts';
import { configError, type OperatorFile } from '../../schema/files/operator-file.ts';
import { parseYaml, readOperatorFile } from '../config/yaml.ts';

export type Env = Readonly<Record<string, string | undefined>>;

/** A cloud, with the warnings about its configuration that an operator should see. */
export interface FoundCloud {
	readonly cloud: CloudConfig;
	readonly warnings: readonly string[];
	/**
	 * One line for each deprecated key name, with the current name. Those names still work, so no
	 * check warns about them.
	 */
	readonly deprecationNotes: readonly string[];
}

/** A clouds.yaml, secure.yaml or clouds-public.yaml. */
interface Source extends OperatorFile {
	readonly permissions: number;
}

const variableOf = (key: string) => `OS_${key.toUpperCase()}`;

const unverifiedWarning = 'the certificates of Keystone and Masakari are not verified';

/**
 * Loads the file at `explicitPath`, or else the first match in `folders`. Returns an empty list if
 * there is none.
 *
 * Unlike openstacksdk, this does not search the working directory: a Consul agent's differs from
 * the operator's, and any user may have put a file there.
 */
function loadFirstFile(
	name: 'clouds' | 'secure' | 'clouds-public',
	explicitPath: string | undefined,
	folders: readonly string[],
): Source[] {
	const candidates = folders.flatMap((folder) =>
		['yaml', 'yml', 'json'].map((extension) => join(folder, `${name}.${extension}`)),
	);
	const file = explicitPath
		? resolve(explicitPath)
		: candidates.find((candidate) => existsSync(candidate));
	if (file === undefined) return [];
	const { text, stat } = readOperatorFile(file);
	if ((stat.mode & 0o002) !== 0) {
		throw new ConfigError(`${file}: is writable by all users. Run: chmod o-w ${file}`);
	}
	return [{ ...parseYaml(file, text, cloudsYamlOptions), permissions: stat.mode & 0o777 }];
}

function permissionWarnings({ file, permissions }: Source, keys: CloudKeys): string[] {
	const hasSecret = Boolean(keys['password'] ?? keys['application_credential_secret']);
	if (!hasSecret || (permissions & 0o004) === 0) return [];
	const octal = permissions.toString(8).padStart(4, '0');
	return [`${file}: has mode ${octal}, expected 0640: all users can read the password in it`];
}

/** Warns of a secret that was pasted from a document together with its quotes. */
function quoteWarnings({ file }: Source, keys: CloudKeys): string[] {
	return ['password', 'application_credential_secret']
		.filter((key) => /^[“„‘‚«].*[”“’‘»]$/.test(String(keys[key])))
		.map(
			(key) =>
				`${file}: ${key} has typographic quotes, which become part of it. Replace them with "`,
		);
}

function loadFromFiles(
	name: string,
	env: Env,
	home: string,
	extraFolders: readonly string[],
	user: CloudUser,
): FoundCloud {
	const folders = [...extraFolders, join(home, '.config/openstack'), '/etc/openstack'];
	const clouds = loadFirstFile('clouds', env['OS_CLIENT_CONFIG_FILE'], folders);
	const secure = loadFirstFile('secure', env['OS_CLIENT_SECURE_FILE'], folders);
	const hasCloud = (files: readonly Source[]) => keysIn(files, name).length > 0;
	// An administrator's shell may name a file with other clouds, which the agents' user does not see.
	const besideConfig = hasCloud([...clouds, ...secure])
		? []
		: loadFirstFile('clouds', undefined, extraFolders);
	const sources = [...(hasCloud(besideConfig) ? besideConfig : clouds), ...secure];
	if (sources.length === 0) {
		const places = folders.join(', ');
		throw new ConfigError(
			`cloud ${name}: no clouds.yaml in ${places}. Create one there, or set OS_CLIENT_CONFIG_FILE`,
		);
	}
	try {
		const variables = user === 'operator' ? environmentKeys(env) : {};
		return mergeCloudSources(name, sources, home, folders, { user, variables });
	} catch (error) {
		if (!(error instanceof ConfigError)) throw error;
		const hints = sources.flatMap(({ file, contentProblem, invisibleProblems }) =>
			contentProblem
				? [{ file, message: contentProblem }]
				: configError(file, invisibleProblems()).diagnostics,
		);
		throw new ConfigError([...hints, ...error.diagnostics]);
	}
}

const keysIn = (sources: readonly Source[], name: string, section?: string) =>
	sources.flatMap((source) => {
		const keys = cloudKeys(source.value, name, section);
		return keys === undefined ? [] : [{ source, keys }];
	});

function mergeCloudSources(
	name: string,
	sources: readonly Source[],
	home: string,
	folders: readonly string[],
	{ user, variables }: { readonly user: CloudUser; readonly variables: CloudKeys },
): FoundCloud {
	const found = keysIn(sources, name);
	if (found.length === 0) {
		throw new ConfigError(`${sources.map(({ file }) => file).join(', ')}: no cloud ${name}`);
	}
	const profile = found.map(({ keys }) => keys['profile'] ?? keys['cloud']).findLast(Boolean);
	if (typeof profile === 'string') {
		found.unshift(
			...keysIn(loadFirstFile('clouds-public', undefined, folders), profile, 'public-clouds'),
		);
	}
	// As in openstacksdk, secure.yaml takes precedence over clouds.yaml, and that over the profile.
	const keys: CloudKeys = Object.assign({}, ...found.map((match) => match.keys));
	const fileOf = (key: string) =>
		(found.findLast((match) => key in match.keys) ?? found[0])?.source.file;
	const files = found.map(({ source }) => source.file).join(', ');
	const ofShell = variablesBesideFile(variables);
	const suffix = Object.keys(ofShell).length > 0 ? ', with the OS_* variables' : '';
	const cloud = toCloud(
		`cloud ${name} in ${files}${suffix}`,
		{ ...keys, ...ofShell },
		home,
		(key) => (key in ofShell ? variableOf(key) : `${fileOf(key)}: cloud ${name}: ${key}`),
		user,
	);
	return {
		cloud,
		warnings: [
			...found.flatMap((match) => permissionWarnings(match.source, match.keys)),
			...found.flatMap((match) => quoteWarnings(match.source, match.keys)),
			...(cloud.tls.insecure ? [`cloud ${name}: verify is false: ${unverifiedWarning}`] : []),
		],
		deprecationNotes: deprecatedNamesIn(keys).map(
			([deprecated, current]) => `${fileOf(deprecated)}: ${deprecated} is now called ${current}`,
		),
	};
}

function fromEnvironment(env: Env, home: string, user: CloudUser): FoundCloud {
	const keys = environmentKeys(env);
	const cloud = toCloud('the OS_* variables', keys, home, variableOf, user);
	const warnings = cloud.tls.insecure ? [`OS_INSECURE is set: ${unverifiedWarning}`] : [];
	const deprecationNotes = deprecatedNamesIn(keys).map((names) =>
		names.map(variableOf).join(' is now called '),
	);
	return { cloud, warnings, deprecationNotes };
}

/**
 * Loads the configured cloud, or else the one that OS_CLOUD or the other OS_* variables define. A
 * clouds.yaml next to the configuration file takes precedence over the standard locations. Errors
 * never contain a secret. Variables change a cloud of a file only for an operator.
 */
export function loadCloud(
	configured: string | undefined,
	rawEnv: Env,
	configFile?: string,
	user: CloudUser = 'monitor',
): FoundCloud {
	// A shell keeps the carriage returns of an openrc file with Windows line ends.
	const env: Env = Object.fromEntries(
		Object.entries(rawEnv).map(([name, value]) => [name, value?.replaceAll('\r', '')]),
	);
	const home = env['HOME'] || homedir();
	const name = configured ?? (env['OS_CLOUD'] || undefined);
	const envCloudName = env['OS_CLOUD_NAME'] || 'envvars';
	if (name !== undefined && name !== envCloudName) {
		return loadFromFiles(
			name,
			env,
			home,
			configFile === undefined ? [] : [dirname(configFile)],
			user,
		);
	}
	if (name === undefined && !env['OS_AUTH_URL']) {
		throw new ConfigError(
			'no OpenStack credentials are configured. Set masakari.cloud, OS_CLOUD or OS_AUTH_URL',
		);
	}
	return fromEnvironment(env, home, user);
}
