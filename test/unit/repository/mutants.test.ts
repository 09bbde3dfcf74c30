/** Finds a stale row in the table of mutants at once, without running the mutants. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Mutant, mutate, readMutants } from '#test/mutations/table.ts';
import { readSources } from '#test/support/repository.ts';

const example: Mutant = {
	name: 'example',
	breaks: 'An example.',
	find: 'f(a, b)',
	replace: 'f($&)',
	tests: [],
	attacks: [],
};

test('every mutant has a name of its own, and changes exactly one place', () => {
	const [mutants, sources] = [readMutants(), readSources()];
	assert.equal(new Set(mutants.map(({ name }) => name)).size, mutants.length);
	for (const mutant of mutants) {
		const { file, text } = mutate(mutant, sources);
		assert.notEqual(text, sources.get(file), mutant.name);
	}
});

test('a mutant is found across line breaks and comments, and replaced literally', () => {
	const sources = new Map([['a.ts', 'x = f(a, // why\n\tb);']]);
	assert.deepEqual(mutate(example, sources), { file: 'a.ts', text: 'x = f($&);' });
});

test('a mutant whose text is missing or ambiguous is refused', () => {
	assert.throws(() => mutate(example, new Map([['a.ts', 'f(a)']])), /0 times/);
	assert.throws(() => mutate(example, new Map([['a.ts', 'f(a, b) + f(a, b)']])), /2 times/);
});
