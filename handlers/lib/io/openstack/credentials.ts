/** Where the credentials for Keystone are: clouds.yaml and secure.yaml, or the OS_* variables. */

import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { ConfigError } from '../../errors.ts';
import {
	type Cloud,
	type CloudKeys,
	cloudKeys,
	cloudsDialect,
	environmentKeys,
	renamedIn,
	toCloud,
} from '../../schema/files/clouds-file.ts';
import { configError, type OperatorFile } from '../../schema/files/operator-file.ts';
import { parseYaml, readFile } from '../yaml.ts';

export type Env = Readonly<Record<string, string | undefined>>;

/** A cloud, where it was found, and what an operator should know of that. */
export interface FoundCloud {
	readonly cloud: Cloud;
	readonly warnings: readonly string[];
	/** A line for each earlier name of a key, with today's. It works, so no check warns of it. */
	readonly outdated: readonly string[];
}

/** A clouds.yaml, secure.yaml or clouds-public.yaml. */
interface Source extends OperatorFile {
	readonly mode: number;
}

const unverified = 'the certificates of Keystone and Masakari are not checked';

/**
 * The file that a variable names, or the first one in these folders. openstacksdk looks in the working directory first.
 * We do not: an agent's is another one than yours, and anybody may have put a file there.
 */
function findFile(
	name: 'clouds' | 'secure' | 'clouds-public',
	named: string | undefined,
	folders: readonly string[],
): Source[] {
	const usual = folders.flatMap((folder) =>
		['yaml', 'yml', 'json'].map((ending) => join(folder, `${name}.${ending}`)),
	);
	const file = named ? resolve(named) : usual.find((one) => existsSync(one));
	if (file === undefined) return [];
	const { text, stat } = readFile(file);
	if ((stat.mode & 0o002) !== 0) {
		throw new ConfigError(`${file}: anybody can write to it: chmod o-w ${file}`);
	}
	return [{ ...parseYaml(file, text, cloudsDialect), mode: stat.mode & 0o777 }];
}

function leaks({ file, mode }: Source, keys: CloudKeys): string[] {
	const isSecret = Boolean(keys['password'] ?? keys['application_credential_secret']);
	if (!isSecret || (mode & 0o004) === 0) return [];
	const octal = mode.toString(8).padStart(4, '0');
	return [`${file}: has mode ${octal}, expected 0640: it holds a password that anybody can read`];
}

function fromFiles(name: string, env: Env, home: string, own: readonly string[]): FoundCloud {
	const folders = [...own, join(home, '.config/openstack'), '/etc/openstack'];
	const sources = [
		...findFile('clouds', env['OS_CLIENT_CONFIG_FILE'], folders),
		...findFile('secure', env['OS_CLIENT_SECURE_FILE'], folders),
	];
	if (sources.length === 0) {
		const places = folders.join(', ');
		throw new ConfigError(
			`cloud ${name}: no clouds.yaml in ${places}, and no OS_CLIENT_CONFIG_FILE that names one`,
		);
	}
	try {
		return fromSources(name, sources, home, folders);
	} catch (error) {
		if (!(error instanceof ConfigError)) throw error;
		const hints = sources.map(({ file, hints }) => configError(file, hints()).message);
		throw new ConfigError([...hints.filter(Boolean), error.message].join('\n'));
	}
}

const keysIn = (sources: readonly Source[], name: string, under?: string) =>
	sources.flatMap((source) => {
		const keys = cloudKeys(source.value, name, under);
		return keys === undefined ? [] : [{ source, keys }];
	});

function fromSources(
	name: string,
	sources: readonly Source[],
	home: string,
	folders: readonly string[],
): FoundCloud {
	const found = keysIn(sources, name);
	if (found.length === 0) {
		throw new ConfigError(`${sources.map(({ file }) => file).join(', ')}: no cloud ${name}`);
	}
	const profile = found.map(({ keys }) => keys['profile'] ?? keys['cloud']).findLast(Boolean);
	if (typeof profile === 'string') {
		found.unshift(
			...keysIn(findFile('clouds-public', undefined, folders), profile, 'public-clouds'),
		);
	}
	// What secure.yaml says counts first, and the profile last, as in openstacksdk.
	const keys: CloudKeys = Object.assign({}, ...found.map((each) => each.keys));
	const fileOf = (key: string) =>
		(found.findLast((each) => key in each.keys) ?? found[0])?.source.file;
	const files = found.map(({ source }) => source.file).join(', ');
	const cloud = toCloud(
		`cloud ${name} in ${files}`,
		keys,
		home,
		(key) => `${fileOf(key)}: cloud ${name}: ${key}`,
	);
	return {
		cloud,
		warnings: [
			...found.flatMap((each) => leaks(each.source, each.keys)),
			...(cloud.tls.insecure ? [`cloud ${name}: verify is false: ${unverified}`] : []),
		],
		outdated: renamedIn(keys).map(
			([earlier, today]) => `${fileOf(earlier)}: ${earlier} is now called ${today}`,
		),
	};
}

function fromEnvironment(env: Env, home: string): FoundCloud {
	const keys = environmentKeys(env);
	const variableOf = (key: string) => `OS_${key.toUpperCase()}`;
	const cloud = toCloud('the OS_* variables', keys, home, variableOf);
	const warnings = cloud.tls.insecure ? [`OS_INSECURE is set: ${unverified}`] : [];
	const outdated = renamedIn(keys).map((names) => names.map(variableOf).join(' is now called '));
	return { cloud, warnings, outdated };
}

/**
 * The cloud of this name, or that OS_CLOUD or the OS_* variables mean; a ConfigError shows no secret. A clouds.yaml beside
 * the configuration comes before those of everybody.
 */
export function loadCloud(
	configured: string | undefined,
	env: Env,
	configFile?: string,
): FoundCloud {
	const home = env['HOME'] || homedir();
	const name = configured ?? (env['OS_CLOUD'] || undefined);
	const ofVariables = env['OS_CLOUD_NAME'] || 'envvars';
	if (name !== undefined && name !== ofVariables) {
		return fromFiles(name, env, home, configFile === undefined ? [] : [dirname(configFile)]);
	}
	if (name === undefined && !env['OS_AUTH_URL']) {
		throw new ConfigError(
			'masakari: names no cloud, and neither OS_CLOUD nor OS_AUTH_URL is set: expected one of them',
		);
	}
	return fromEnvironment(env, home);
}
