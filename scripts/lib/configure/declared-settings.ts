/** Lists for `hostmonitor validate` each declared setting that has no wording of its own there. */

import type { Config } from '#core/schema/files/config.ts';
import { allSettings } from '#core/schema/files/config-file.ts';
import { isSetting, nameInCode, type Section } from '#core/settings/setting.ts';
import { masakariAddressKeys } from '#core/settings/site.ts';
import { durationText } from '../cli/tables.ts';

const within = (section: string, ...keys: string[]) => keys.map((key) => `${section}.${key}`);

/**
 * `effective-settings.ts` and `validate-json.ts` summarize these, and `render` shows `agents`. The
 * arguments in `events.run` must never be listed, because they may contain a secret (I7).
 */
const shownElsewhere = new Set([
	...['mode', 'hub', 'matrix_file', 'confirm', 'grace_period', 'agent_probe', 'vm_disks'],
	...['kv_prefix', 'cache_dir', 'events.run', 'agents'],
	...within('hosts', 'include', 'exclude', 'servers'),
	...within('storm', 'at_once', 'per_hour', 'recover_after'),
	...within('fencing', 'mode', 'file', 'readings', 'timeout', 'force_down'),
	...within('fencing', 'block', 'block_after', 'kdump'),
	...within('masakari', 'wait', ...Object.keys(masakariAddressKeys)),
]);

interface Listed {
	readonly path: readonly string[];
	readonly isDuration: boolean;
	/** Null if it is not set. */
	readonly value: unknown;
}

function listed(section: Section, values: object, parents: readonly string[] = []): Listed[] {
	return Object.entries(section.keys).flatMap(([key, declaration]) => {
		const path = [...parents, key];
		if (shownElsewhere.has(path.join('.'))) return [];
		const value = Reflect.get(values, nameInCode(key, section)) ?? null;
		if (declaration.kind === 'section') return listed(declaration, value, path);
		const isDuration = declaration.kind === 'duration';
		return isSetting(declaration) ? [{ path, isDuration, value }] : [];
	});
}

function valueText({ isDuration, value }: Listed): string {
	if (value === null) return 'not set';
	return isDuration ? durationText(Number(value)) : [value].flat().join(' ');
}

/** Returns a row for each setting. Those of a section share its label. */
export const declaredRows = ({ declared }: Config): [label: string, text: string][] =>
	listed(allSettings, declared).map((setting, index, all) => {
		const [label = '', ...keys] = setting.path;
		const isRepeated = all[index - 1]?.path[0] === label;
		return [isRepeated ? '' : label, [...keys, valueText(setting)].join(': ')];
	});

/** Where a summary has taken a section's name, as `events` has, its keys become `SECTION_KEY`. */
function withValueAt(json: object, [key = '', ...rest]: readonly string[], value: unknown): object {
	const inner: unknown = key in json ? Reflect.get(json, key) : {};
	if (rest.length > 0 && inner instanceof Object)
		return { ...json, [key]: withValueAt(inner, rest, value) };
	return { ...json, [[key, ...rest].join('_')]: value };
}

/** Adds each setting to `summaries` under its name in the file, a duration as `NAME_seconds`. */
export const withDeclaredJson = (summaries: object, { declared }: Config): object =>
	listed(allSettings, declared).reduce((json, { path, isDuration, value }) => {
		if (!isDuration) return withValueAt(json, path, value);
		const seconds = value === null ? null : Number(value) / 1000;
		return withValueAt(json, path.with(-1, `${path.at(-1)}_seconds`), seconds);
	}, summaries);
