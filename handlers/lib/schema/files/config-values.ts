/** Converts the settings of a valid file to the values that code uses, as they are declared. */

import { resolve } from 'node:path';
import {
	type Declaration,
	isSetting,
	nameInCode,
	type Section,
	type ValueOf,
} from '../../settings/setting.ts';
import { parseDuration } from '../primitives.ts';

type Values = Readonly<Record<string, unknown>>;

function resolveValue(declaration: Declaration, written: unknown, baseDir: string): unknown {
	if (declaration.kind === 'deprecated') return undefined;
	if (declaration.kind === 'section') return resolveSection(declaration, written ?? {}, baseDir);
	if (declaration.kind === 'by-name') {
		const entries = Object.entries((written ?? {}) as Record<string, object>);
		return Object.fromEntries(
			entries.map(([name, keys]) => [name, resolveSection(declaration.each, keys, baseDir)]),
		);
	}
	const value = written ?? declaration.default;
	if (value === undefined || declaration.kind === 'plain') return value;
	return declaration.kind === 'path'
		? resolve(baseDir, String(value))
		: parseDuration(String(value));
}

/** Returns a section's values. A setting that is not set and has no default is absent. */
export function resolveSection<S extends Section>(
	section: S,
	written: object,
	baseDir: string,
): ValueOf<S> {
	const entries = Object.entries(section.keys).map(([key, declaration]) => [
		nameInCode(key, section),
		resolveValue(declaration, (written as Values)[key], baseDir),
	]);
	return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

export const defaultsOf = <S extends Section>(section: S): ValueOf<S> =>
	resolveSection(section, {}, '/');

/** Returns the values without those that their declarations keep out of the digest, or paths. */
export function valuesInDigest(section: Section, values: object): Values {
	const hashed: Record<string, unknown> = { ...values };
	for (const [key, declaration] of Object.entries(section.keys)) {
		const name = nameInCode(key, section);
		if (declaration.kind === 'section') {
			const inner = valuesInDigest(declaration, hashed[name] ?? {});
			if (Object.keys(inner).length > 0) hashed[name] = inner;
			else delete hashed[name];
		} else if (isSetting(declaration) && declaration.inDigest !== 'always') {
			const byDefault = resolveValue(declaration, undefined, '/');
			const isDefault = JSON.stringify(hashed[name]) === JSON.stringify(byDefault);
			const isExcluded = declaration.inDigest === 'never' || declaration.kind === 'path';
			if (isDefault || isExcluded) delete hashed[name];
		}
	}
	return hashed;
}
