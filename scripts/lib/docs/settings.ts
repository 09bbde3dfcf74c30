/** Generates docs/reference/settings.md from the schemas of the operator's files. */

import { configPath } from '../../../handlers/lib/io/load-config.ts';
import { parseYaml } from '../../../handlers/lib/io/yaml/yaml.ts';
import {
	maxConfigEntries,
	maxFileEntries,
	maxFileMiB,
	maxNestingDepth,
} from '../../../handlers/lib/limits.ts';
import { defaultMatrix } from '../../../handlers/lib/model/matrix.ts';
import { registry } from '../../../handlers/lib/schema/compile.ts';
import {
	type Config,
	parseConfigFile,
	toConfig,
} from '../../../handlers/lib/schema/files/config.ts';
import { expectationOf } from '../../../handlers/lib/schema/validate.ts';
import { code, page, plainText, requireDescriptions, table } from './markdown.ts';
import {
	configSections,
	fencingFileKeys,
	matrixFileKeys,
	type Section,
} from './setting-descriptions.ts';

interface Schema {
	readonly type?: string;
	readonly description?: string;
	readonly deprecated?: boolean;
	readonly properties?: Readonly<Record<string, Schema>>;
	readonly additionalProperties?: Schema | boolean;
	readonly items?: Schema;
}

/** Returns the schema of each key that has a value rather than keys of its own. */
function leavesOf(schema: Schema, path = ''): [key: string, schema: Schema][] {
	const { properties, additionalProperties, items, deprecated } = schema;
	if (deprecated) return [];
	if (items?.properties) return leavesOf(items, `${path}[]`);
	if (typeof additionalProperties === 'object') {
		return leavesOf(additionalProperties, `${path}.${path === 'hosts' ? 'HOST' : 'NAME'}`);
	}
	if (!properties) return [[path, schema]];
	return Object.entries(properties).flatMap(([key, child]) =>
		leavesOf(child, path ? `${path}.${key}` : key),
	);
}

/** Returns one table for each group of keys. Throws unless they are exactly the schema's keys. */
function keyTables(schemaName: string, groups: readonly Section['keys'][]): string[] {
	const leaves = new Map(leavesOf(registry.get(schemaName)?.schema ?? {}));
	requireDescriptions(
		[...leaves.keys()],
		groups.flatMap(Object.keys),
		'scripts/lib/docs/setting-descriptions.ts',
	);
	return groups.map((keys) =>
		table(
			['Key', 'Type and range', 'Default', 'Meaning'],
			Object.entries(keys).map(([key, description]) => [
				code(key),
				plainText(expectationOf(leaves.get(key)) ?? ''),
				description.default ?? 'not set',
				description.meaning,
			]),
		),
	);
}

const defaultFile = configPath(undefined, {});

/** The networks of a standard installation. */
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

export function settingsPage(): string {
	const sections = configSections({
		plain: minimalConfig(),
		fenced: minimalConfig({ fencing: { mode: 'power-off' } }),
	});
	const tables = keyTables(
		'config',
		sections.map(({ keys }) => keys),
	);
	return page(
		'Settings',
		'handlers/lib/schema/files/ and scripts/lib/docs/setting-descriptions.ts',
		[
			'hostmonitor has three files of its own: [`hostmonitor.yaml`](#hostmonitoryaml), and optionally [`fencing.yaml`](#fencingyaml) and a [matrix file](#matrix-file). `hostmonitor validate` checks them, and prints the settings that are in effect.',
			'## hostmonitor.yaml',
			`The file is ${code(defaultFile)}, unless \`--config\` or \`HOSTMONITOR_CONFIG\` names another. Keep it the same on all controllers: controllers compare the digest that \`validate\` prints, and one with a different digest votes against the others. [An example](../../consul.d/hostmonitor.yaml) is included.`,
			'`storm.at_once` stands for the key `at_once` in the section `storm`. Relative paths start at the directory of the file. A duration needs a unit: `90s`, `2m`, `1m30s`. An unknown key is an error. As in Ansible, `yes`, `no`, `on` and `off` are booleans, and a boolean or a whole number may be in quotes.',
			`The file may have ${maxConfigEntries} keys and list items, and so may a matrix file. Any other YAML file may have ${maxFileEntries}. All are limited to ${maxFileMiB} MiB, ${maxNestingDepth} levels, and four times as many lines as entries.`,
			...sections.flatMap(({ title, introduction }, index) => [
				`### ${title}`,
				...(introduction ? [introduction] : []),
				tables[index] ?? '',
			]),
			'## fencing.yaml',
			'This file defines how each host is powered off. It contains passwords, so its mode must be 0600, and its owner the user of the Consul agents. `HOST` is a short or fully qualified host name. Two hosts with the same BMC are an error. [Fencing](../fencing.md) has an example.',
			...keyTables('fencing', [fencingFileKeys]),
			'## Matrix file',
			'The file that `matrix_file` names has the format of masakari-monitors. `matrix` is a list of rows. [The matrix](../matrix.md) has examples.',
			...keyTables('matrix', [matrixFileKeys]),
		],
	);
}
