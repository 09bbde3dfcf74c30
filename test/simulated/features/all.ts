/** Runs the tests of this folder in one process, which loads the simulator only once. */

import { readdirSync } from 'node:fs';

const files = readdirSync(import.meta.dirname, { recursive: true, encoding: 'utf8' }).sort();
for (const file of files.filter((name) => name.endsWith('.test.ts'))) {
	await import(`./${file}`);
}
