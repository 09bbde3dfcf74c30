/** Runs all integration tests in one process, so that they share their real clusters. */

import { readdirSync } from 'node:fs';

const files = readdirSync(import.meta.dirname).sort();
for (const file of files.filter((name) => name.endsWith('.test.ts'))) {
	await import(`./${file}`);
}
