/** Our configuration files, read from disk. */

import { dirname, resolve } from 'node:path';
import { ConfigError, messageOf, UsageError } from '../errors.ts';
import { defaultMatrix } from '../model/matrix.ts';
import { type Config, parseConfigFile, toConfig } from '../schema/files/config.ts';
import { configDialect } from '../schema/files/config-file.ts';
import {
	type FenceAgents,
	fencingDialect,
	parseFencingFile,
} from '../schema/files/fencing-file.ts';
import { parseMatrix } from '../schema/files/matrix-file.ts';
import { problemsError } from '../schema/files/operator-file.ts';
import { codeOf } from './connection.ts';
import { parseYaml, readFile, readText } from './yaml.ts';

const defaultPath = '/etc/hostmonitor/hostmonitor.yaml';

/** Where the configuration is: what `--config` says, else HOSTMONITOR_CONFIG, else under /etc. */
export function configPath(
	given: string | undefined,
	env: Readonly<Record<string, string | undefined>>,
): string {
	if (given === '') throw new UsageError('--config needs a value');
	return given ?? (env['HOSTMONITOR_CONFIG'] || defaultPath);
}

function readConfigText(path: string): string {
	try {
		return readText(path);
	} catch (error) {
		if (!(error instanceof Error) || codeOf(error.cause) !== 'ENOENT') throw error;
		const next =
			'run this on a controller, name the file with --config, or write it as consul.d/README.md says';
		throw new ConfigError(`${path}: there is no configuration: ${next}`);
	}
}

/** The configuration in this file and its matrix; a ConfigError says all that is wrong, and where. `change` tries other values. */
export async function loadConfig(
	file: string,
	change = (value: unknown) => value,
): Promise<Config> {
	const path = resolve(file);
	const read = parseYaml(path, readConfigText(path), configDialect);
	const source = { ...read, value: change(read.value) };
	const keys = parseConfigFile(source);
	const networks = source.keysAt('/networks');
	if (keys.matrix_file === undefined) return toConfig(source, keys, defaultMatrix(networks));
	const matrixFile = resolve(dirname(path), keys.matrix_file);
	let text: string;
	try {
		text = readText(matrixFile);
	} catch (error) {
		throw problemsError(source, [{ path: '/matrix_file', message: messageOf(error) }]);
	}
	return toConfig(source, keys, parseMatrix(parseYaml(matrixFile, text), networks));
}

/** The fence agents in this file; a ConfigError where anybody but its owner could read it. */
export function loadFencing(file: string): FenceAgents {
	const { text, stat } = readFile(file);
	const bits = stat.mode & 0o777;
	if ((bits & 0o077) !== 0) {
		const octal = bits.toString(8).padStart(4, '0');
		throw new ConfigError(`${file}: has mode ${octal}, expected 0600: it holds passwords`);
	}
	return parseFencingFile(parseYaml(file, text, fencingDialect));
}
