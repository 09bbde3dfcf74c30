/** Reads the table of mutants, and finds the place in the product that each of them changes. */

import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parse } from 'yaml';

/** One row of `mutants.yaml`, which describes the columns. */
export interface Mutant {
	readonly name: string;
	readonly breaks: string;
	readonly find: string;
	readonly replace: string;
	readonly tests: readonly string[];
	readonly attacks: readonly string[];
}

type Row = Omit<Mutant, 'tests' | 'attacks'> & {
	readonly test: string | string[];
	readonly attack?: string | string[];
};

/** The text of each of the product's TypeScript files, by its path in the repository. */
export type Sources = ReadonlyMap<string, string>;

export const root = resolve(import.meta.dirname, '../..');

export function readMutants(): Mutant[] {
	const rows: Row[] = parse(readFileSync(join(import.meta.dirname, 'mutants.yaml'), 'utf8'));
	return rows.map(({ test, attack = [], ...row }) => ({
		...row,
		tests: [test].flat(),
		attacks: [attack].flat(),
	}));
}

export function readSources(): Sources {
	const files = ['handlers', 'checks', 'scripts'].flatMap((folder) =>
		readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
			.filter((file) => file.endsWith('.ts'))
			.map((file) => join(folder, file)),
	);
	return new Map(files.map((file) => [file, readFileSync(join(root, file), 'utf8')]));
}

export const escapeRegExp = (text: string): string => text.replace(/[.*+?^${}()|[\]\\/]/g, '\\$&');

/** Returns the file that a mutant changes, with its new text. Throws unless `find` occurs once. */
export function mutate(
	{ name, find, replace }: Mutant,
	sources: Sources,
): { readonly file: string; readonly text: string } {
	const pattern = new RegExp(escapeRegExp(find).replaceAll(' ', '(?:\\s|// .*\\n)+'), 'g');
	const places = [...sources].flatMap(([file, text]) =>
		(text.match(pattern) ?? []).map(() => ({ file, text })),
	);
	const [place] = places;
	if (place === undefined || places.length > 1) {
		throw new Error(`mutant ${name}: its text occurs ${places.length} times, not once: ${find}`);
	}
	return { file: place.file, text: place.text.replace(pattern, () => replace) };
}
