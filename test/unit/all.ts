/**
 * Runs all unit and contract tests in one process, which saves starting Node and tsx for each file.
 */

import { readdirSync } from 'node:fs';

const files = readdirSync(import.meta.dirname, { recursive: true, encoding: 'utf8' }).sort();
for (const file of files.filter((name) => name.endsWith('.test.ts'))) {
	await import(`./${file}`);
}
