/** Every unit and contract test in one process: one after the other costs each the start of a process and of tsx. */
import { readdirSync } from 'node:fs';
import '../contract/masakari.test.ts';

const files = readdirSync(import.meta.dirname, { recursive: true, encoding: 'utf8' }).sort();
for (const file of files.filter((name) => name.endsWith('.test.ts'))) {
	await import(`./${file}`);
}
