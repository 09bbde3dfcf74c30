/** Reads the table of mutants, and finds the place in the product that each of them changes. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import type { Sources } from '#test/support/repository.ts';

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

export function readMutants(): Mutant[] {
	const rows: Row[] = parse(readFileSync(join(import.meta.dirname, 'mutants.yaml'), 'utf8'));
	return rows.map(({ test, attack = [], ...row }) => ({
		...row,
		tests: [test].flat(),
		attacks: [attack].flat(),
	}));
}

/** Returns the file that a mutant changes, with its new text. Throws unless `find` occurs once. */
export function mutate(
	{ name, find, replace }: Mutant,
	sources: Sources,
): { readonly file: string; readonly text: string } {
	const pattern = new RegExp(RegExp.escape(find).replaceAll('\\x20', '(?:\\s|// .*\\n)+'), 'g');
	const places = [...sources].flatMap(([file, text]) =>
		(text.match(pattern) ?? []).map(() => ({ file, text })),
	);
	const [place] = places;
	if (place === undefined || places.length > 1) {
		throw new Error(`mutant ${name}: its text occurs ${places.length} times, not once: ${find}`);
	}
	return { file: place.file, text: place.text.replace(pattern, () => replace) };
}
