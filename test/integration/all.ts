/** Every integration test in one process, on the real clusters that they share. */
import { readdirSync } from 'node:fs';

const files = readdirSync(import.meta.dirname).sort();
for (const file of files.filter((name) => name.endsWith('.test.ts'))) {
	await import(`./${file}`);
}
