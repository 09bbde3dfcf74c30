/** The repository itself, for tests that read its sources or documents. */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '#cli/repository.ts';

const ignoredEntries = ['.git', '.cache', 'dist', 'node_modules'];

/** Returns the path of every file in the working tree, without what is installed or built. */
export const listFiles = (folder = ''): string[] =>
	readdirSync(join(root, folder), { withFileTypes: true })
		.filter(({ name }) => !ignoredEntries.includes(name))
		.flatMap((entry) => {
			const path = join(folder, entry.name);
			return entry.isDirectory() ? listFiles(path) : [path];
		});

export const readText = (path: string): string => readFileSync(join(root, path), 'utf8');

/** The text of each of the product's TypeScript files, by its path in the repository. */
export type Sources = ReadonlyMap<string, string>;

export function readSources(): Sources {
	const files = ['handlers', 'checks', 'scripts'].flatMap((folder) => listFiles(folder));
	return new Map(
		files
			.filter((file) => file.endsWith('.ts') && !file.startsWith('scripts/dev/'))
			.map((file) => [file, readText(file)]),
	);
}
