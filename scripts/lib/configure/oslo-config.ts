/** An INI file as oslo.config reads it. No error repeats a value, which may be a password (I7). */

import { InputError } from '../../../handlers/lib/errors.ts';
import { maxDepth, maxText } from '../../../handlers/lib/limits.ts';

/** The last word on an option, without its quotes, and with the lines in which it goes on. */
interface Option {
	readonly section: string;
	readonly key: string;
	readonly line: number;
	value: string;
}

/** Options by section and name. Sections but DEFAULT are in lower case; in the name of an option the case counts. */
export interface Ini {
	readonly file: string;
	readonly sections: ReadonlyMap<string, ReadonlyMap<string, Option>>;
}

/** Whether an option of this name holds a secret. */
export const isSecret = (key: string): boolean =>
	/pass|secret|token|transport_url|connection|_key$/i.test(key);

const sectionName = (name: string) => (name === 'DEFAULT' ? name : name.toLowerCase());

/** The sections of a file, or an InputError with the first line that is wrong. */
export function parseIni(file: string, text: string): Ini {
	const sections = new Map<string, Map<string, Option>>();
	let section: string | undefined;
	let open: Option | undefined;
	for (const [index, whole] of text
		.replace(/^\ufeff/, '')
		.split(/\r\n?|\n/)
		.entries()) {
		const wrong = (message: string) => new InputError(`${file}:${index + 1}: ${message}`);
		const line = whole.trim();
		const isComment = /^[#;]/.test(line);
		if (line !== '' && /^[ \t]/.test(whole)) {
			if (isComment) continue;
			if (!open) throw wrong('is indented, but continues no value: take out the spaces before it');
			open.value += `\n${line}`;
			continue;
		}
		open = undefined;
		if (line === '' || isComment) continue;
		if (/^\[.+\]$/.test(line)) {
			section = sectionName(line.slice(1, -1));
			sections.set(section, sections.get(section) ?? new Map());
			continue;
		}
		const sign = line.search(/[=:]/);
		if (sign < 1 || line.startsWith('[') || section === undefined) {
			throw wrong('expected [SECTION] or KEY = VALUE');
		}
		const value = line
			.slice(sign + 1)
			.trim()
			.replace(/^(["'])(.*)\1$/s, '$2');
		open = { section, key: line.slice(0, sign).trim(), line: index + 1, value };
		sections.get(section)?.set(open.key, open);
	}
	return { file, sections };
}

const optionAt = ({ sections }: Ini, section: string, key: string) =>
	sections.get(sectionName(section))?.get(key);

const optionError = ({ file }: Ini, { line, key }: Option, message: string) =>
	new InputError(`${file}:${line}: ${key}: ${message}`);

/** `$name`, `${name}` and `${section.name}` are other options' values. `$$` and `\$` are a dollar sign. */
function interpolate(ini: Ini, asked: Option): string {
	let followed = 0;
	const wrong = (message: string) => optionError(ini, asked, message);
	const expand = ({ section, value }: Option): string => {
		if (value.length > maxText) throw wrong(`is longer than ${maxText} characters`);
		return value.replace(/[$\\]\$|\$[a-z_][\w.]*|\$\{[a-z_][\w.]*\}/gi, (reference) => {
			if (reference.endsWith('$')) return '$';
			const [first = '', second] = reference.replace(/[${}]/g, '').split(/\.(.*)/);
			const other =
				second === undefined
					? (optionAt(ini, section, first) ?? optionAt(ini, 'DEFAULT', first))
					: optionAt(ini, first, second);
			if (!other)
				throw wrong(
					'its $ names no option of this file: write the value out, or $$ for a dollar sign',
				);
			if (isSecret(other.key)) throw wrong('its $ names a secret, which is not printed');
			if (++followed > maxDepth)
				throw wrong(`refers to itself, or to more than ${maxDepth} options`);
			return expand(other);
		});
	};
	return expand(asked);
}

/** What an option may hold; `parse` gives undefined for anything else. */
export interface Kind<T> {
	readonly expected: string;
	readonly parse: (text: string) => T | undefined;
}

/** oslo.config's StrOpt, IntOpt and BoolOpt. */
export const kinds = {
	text: { expected: 'text', parse: (text) => text },
	integer: {
		expected: 'a whole number',
		parse: (text) =>
			/^[+-]?\d+(_\d+)*$/.test(text) ? Number(text.replaceAll('_', '')) : undefined,
	},
	boolean: {
		expected: 'true or false',
		parse: (text) => {
			if (/^(true|1|yes|on)$/i.test(text)) return true;
			return /^(false|0|no|off)$/i.test(text) ? false : undefined;
		},
	},
} satisfies Record<string, Kind<unknown>>;

/** An option's value; undefined if it is absent or empty, and an InputError if it is not of this kind. */
export function optionOf<T>(ini: Ini, section: string, key: string, kind: Kind<T>): T | undefined {
	const option = optionAt(ini, section, key);
	const text = option && interpolate(ini, option).trim();
	if (!option || !text) return undefined;
	if (text.includes('\n')) {
		throw optionError(
			ini,
			option,
			'the next line is indented, so it is a part of this value: expected one line',
		);
	}
	const value = kind.parse(text);
	if (value !== undefined) return value;
	const hint = /[#;]/.test(text) ? ': a comment needs a line of its own' : '';
	throw optionError(ini, option, `expected ${kind.expected}${hint}`);
}
