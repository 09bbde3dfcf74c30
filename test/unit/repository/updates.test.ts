/** Tests that Dependabot proposes updates for the dependencies, the bundled Node and the actions. */

import assert from 'node:assert/strict';
import { basename, dirname, join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { listFiles, readText } from '#test/support/repository.ts';

interface Dependabot {
	readonly updates: readonly { readonly 'package-ecosystem': string; readonly directory: string }[];
}

test("Dependabot watches each of npm's lock files, and the workflows", () => {
	// GitHub reads the file only at this path, and does not complain if it is missing.
	const { updates }: Dependabot = parse(readText('.github/dependabot.yml'));
	const locked = listFiles()
		.filter((file) => basename(file) === 'package-lock.json')
		.map((file) => `npm ${join('/', dirname(file))}`);
	assert.deepEqual(
		updates.map((update) => `${update['package-ecosystem']} ${update.directory}`).sort(),
		['github-actions /', ...locked].sort(),
	);
});
