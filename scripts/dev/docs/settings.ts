/** The configuration on which the manual's generated tables and examples rest. */

import { configPath } from '#core/io/load-config.ts';
import { parseYaml } from '#core/io/yaml/yaml.ts';
import { defaultMatrix } from '#core/model/matrix.ts';
import { type Config, parseConfigFile, toConfig } from '#core/schema/files/config.ts';

const defaultFile = configPath(undefined, {});

export const standardNetworks = ['management', 'tenant', 'storage'];

/** Loads a configuration that has the required keys, an empty `agents` section, and `extra`. */
export function minimalConfig(extra = {}): Config {
	const networks = Object.fromEntries(
		standardNetworks.map((name) => [name, { http_addr: `unix:///run/consul/${name}.sock` }]),
	);
	const source = parseYaml(
		defaultFile,
		JSON.stringify({ networks, masakari: {}, agents: {}, ...extra }),
	);
	return toConfig(source, parseConfigFile(source), defaultMatrix(standardNetworks));
}
