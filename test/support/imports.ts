/** Reads which of the project's files import which. */

import { dirname, join } from 'node:path';
import manifest from '#package.json' with { type: 'json' };
import type { Sources } from './repository.ts';

export const specifiersIn = (text: string): string[] =>
	[...text.matchAll(/(?:\bfrom |^import |\bimport\()'([^'\s]+)'/gm)].map(([, path = '']) => path);

export const isOwn = (specifier: string) => /^[.#]/.test(specifier);

/** Resolves a relative import, or a subpath import of package.json, to its path in the repository. */
function resolveImport(file: string, specifier: string): string {
	const [, subpath, rest = ''] = /^(#\w+)\/(.*)/.exec(specifier) ?? [];
	const target = new Map(Object.entries(manifest.imports)).get(`${subpath}/*`);
	return target ? join(target.replace('*', rest)) : join(dirname(file), specifier);
}

/** By file, the project's TypeScript files that it imports. Imports of types count. */
export function importsOf(files: Sources): Map<string, string[]> {
	const resolved = (file: string, text: string) =>
		specifiersIn(text)
			.filter((path) => isOwn(path) && path.endsWith('.ts'))
			.map((path) => resolveImport(file, path));
	return new Map([...files].map(([file, text]) => [file, resolved(file, text)]));
}
