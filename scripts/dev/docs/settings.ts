/** The reference's tables of settings, and the configuration on which the manual's examples rest. */

import { configPath } from '#core/io/config/load-config.ts';
import { parseYaml } from '#core/io/config/yaml.ts';
import { defaultMatrix } from '#core/model/matrix.ts';
import { type Config, parseConfigFile, toConfig } from '#core/schema/files/config.ts';
import { allSettings } from '#core/schema/files/config-file.ts';
import { expectationOf } from '#core/schema/validate.ts';
import { decisionSettings } from '#core/settings/decisions.ts';
import { declarationsIn, isSetting, type Setting } from '#core/settings/setting.ts';
import { code, plainText, table } from './markdown.ts';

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

const sectionsWithOwnTable = ['networks', 'masakari', 'fencing', 'room', 'agents'];

function tableNameOf([key = '']: readonly string[]): string {
	if (sectionsWithOwnTable.includes(key)) return key;
	return key in decisionSettings.keys ? 'decisions' : 'site';
}

function defaultText({ default: value, ifUnset = 'not set' }: Setting): string {
	if (value === undefined) return ifUnset;
	return code(typeof value === 'string' ? value : JSON.stringify(value));
}

/** Returns the table of a section, or of the other settings of `decisions` or `site`. */
export function settingsTable(name: string): string | undefined {
	const rows = declarationsIn(allSettings).flatMap(([path, setting]) => {
		if (!isSetting(setting) || tableNameOf(path) !== name) return [];
		const type = plainText(expectationOf(setting.shape) ?? '');
		return [[code(path.join('.')), type, defaultText(setting), setting.description]];
	});
	return rows.length > 0 ? table(['Key', 'Type and range', 'Default', 'Meaning'], rows) : undefined;
}
