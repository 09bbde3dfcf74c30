import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { inDirectory } from '#test/fixtures/samples/config.ts';
import { openPassedSuites } from '#test/support/suites/passed.ts';

test('a suite counts as passed until any file changes', async () => {
	const checkout = inDirectory('checkout');
	mkdirSync(checkout);
	writeFileSync(join(checkout, '.gitignore'), '.cache/\n');
	const git = execa({ cwd: checkout, env: { GIT_CONFIG_GLOBAL: '/dev/null' } });
	await git`git init`;
	await git`git add .`;
	await git`git -c user.name=ann -c user.email=ann@example.org commit -m first`;
	for (const file of ['new.ts', '.gitignore']) {
		(await openPassedSuites(checkout)).add('unit');
		assert.deepEqual(['unit', 'hosts'].map((await openPassedSuites(checkout)).has), [true, false]);
		writeFileSync(join(checkout, file), '.cache/\ndist/\n');
		assert.equal((await openPassedSuites(checkout)).has('unit'), false, file);
	}
});
