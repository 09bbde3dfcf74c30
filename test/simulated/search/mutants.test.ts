/** The search's oracles notice each mutant of the invariants that protect a host's power and disks. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import { mutate, readMutants } from '#test/mutations/table.ts';
import { readSources, readText } from '#test/support/repository.ts';
import { bundleRunner } from '#test/support/simulator/bundle.ts';
import { keptFiles, readStory } from './kept.ts';

const invariants = readText('docs/development/invariants.md')
	.split(/^## /m)
	.filter((section) => /^I(4|6|1[0-3])\./.test(section));
const names = invariants.flatMap(
	(section) => section.split('Mutants:')[1]?.match(/[a-z-]+/g) ?? [],
);
const sources = readSources();

test('all six invariants are found on their page', () => assert.equal(invariants.length, 6));

for (const mutant of readMutants().filter(({ name }) => names.includes(name))) {
	test(`a story kills ${mutant.name}`, async (t) => {
		const story = keptFiles().find((file) => readStory(file).kills === mutant.name);
		const { file, remove } = await bundleRunner(
			'test/simulated/search/search.ts',
			mutate(mutant, sources),
		);
		t.after(remove);
		const { stdout } = await execa(process.execPath, [file, story ?? assert.fail('none is kept')], {
			cwd: root,
			reject: false,
		});
		assert.match(stdout, /=> (?!throws)[\s\S]*\n0 passed, 1 failed$/);
	});
}
