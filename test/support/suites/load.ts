/** Loads many test files into one process, which saves starting Node and tsx for each. */

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';

/** Loads the tests below a folder. With `SHARD=1/2` in the environment it takes every second file. */
export function loadTests(folder: string): void {
	const [shard = 1, shards = 1] = (process.env['SHARD'] ?? '1/1').split('/').map(Number);
	const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
		.filter((name) => name.endsWith('.test.ts'))
		.sort()
		.filter((_, i) => i % shards === shard - 1);
	const loading = (async () => {
		for (const file of files) await import(pathToFileURL(join(folder, file)).href);
	})();
	// The others wait for this test. Loading blocks the process, and would use up their timeouts.
	void test(`${files.length} files of tests load`, () => loading);
}
