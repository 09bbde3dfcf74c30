/** The verdicts of the decision matrix, and how a matrix file is read. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideVerdict, defaultMatrix, mergeColumns, verdictIfUp } from '#core/model/matrix.ts';
import {
	arbitraryMatrix,
	cartesianPower,
	healths,
	matrixYamlOf,
	networks,
	parseMatrixText,
	sampleMatrixYaml,
	unanimousVerdict,
	vectorOf,
	yamlRowsOf,
} from '#test/fixtures/samples/matrix.ts';
import { fc } from '#test/support/fast-check.ts';

test('every vector of the default matrix has the verdict on which all its completions agree (I5)', () => {
	const rows = cartesianPower(healths, 3);
	assert.equal(rows.length, 64);
	for (const row of rows) {
		const verdict = decideVerdict(defaultMatrix(networks), vectorOf(networks, row));
		assert.equal(verdict, unanimousVerdict(defaultMatrix(networks), row), row.join('/'));
		// In the default matrix only storage decides. `left` counts as down, and a gate holds that
		// host.
		const verdictByStorage = {
			up: 'none',
			down: 'recovery',
			left: 'recovery',
			unknown: 'undecided',
		};
		assert.equal(verdict, verdictByStorage[row[2] ?? 'unknown'], row.join('/'));
	}
});

test('a network that is missing from the vector is unknown, never down (I5)', () => {
	assert.equal(decideVerdict(defaultMatrix(networks), {}), 'undecided');
	assert.equal(decideVerdict(defaultMatrix(networks), { management: 'down' }), 'undecided');
	assert.equal(decideVerdict(defaultMatrix(networks), { storage: 'down' }), 'recovery');
});

test('any matrix of one to four networks is read as written, and decides only if all completions agree (I5)', async () => {
	await fc.assert(
		fc.property(arbitraryMatrix, ({ sequence, actions }) => {
			const matrix = parseMatrixText(
				matrixYamlOf(sequence, yamlRowsOf(sequence.length, actions)),
				sequence,
			);
			const vectors = cartesianPower(['up', 'down'], sequence.length).map((row) => row.join('/'));
			assert.deepEqual(matrix.actions, Object.fromEntries(vectors.map((v, i) => [v, actions[i]])));
			for (const row of cartesianPower(healths, sequence.length)) {
				const verdict = decideVerdict(matrix, vectorOf(sequence, row));
				assert.equal(verdict, unanimousVerdict(matrix, row), row.join('/'));
			}
		}),
		{ numRuns: 60 },
	);
});

test("masakari-monitors' own matrix.yaml equals the default matrix, with manage read as management", () => {
	assert.deepEqual(parseMatrixText(sampleMatrixYaml), defaultMatrix(networks));
});

test('manage is not translated if a network has that name', () => {
	const names = ['manage', 'tenant', 'storage'];
	assert.deepEqual(parseMatrixText(sampleMatrixYaml, names), defaultMatrix(names));
});

test('the file may order the networks differently from the configuration', () => {
	const rows = yamlRowsOf(2, ['none', 'recovery', 'none', 'recovery']);
	const matrix = parseMatrixText(matrixYamlOf(['storage', 'tenant'], rows), ['tenant', 'storage']);
	assert.deepEqual(matrix.sequence, ['storage', 'tenant']);
	assert.equal(decideVerdict(matrix, { tenant: 'down', storage: 'up' }), 'recovery');
	assert.equal(decideVerdict(matrix, { tenant: 'up', storage: 'down' }), 'none');
});

test('verdictIfUp returns the verdict with the given networks up', () => {
	const vector = { management: 'down', tenant: 'down', storage: 'down' } as const;
	assert.equal(verdictIfUp(defaultMatrix(networks), vector, ['tenant']), 'recovery');
	assert.equal(verdictIfUp(defaultMatrix(networks), vector, ['storage']), 'none');
});

test('merging the columns of one cable drops the rows in which they differ', () => {
	const usual = defaultMatrix(networks);
	assert.deepEqual(mergeColumns(usual, { storage: 'management' }), {
		sequence: ['management', 'tenant'],
		actions: { 'up/up': 'none', 'up/down': 'none', 'down/up': 'recovery', 'down/down': 'recovery' },
	});
	const all = mergeColumns(usual, { tenant: 'management', storage: 'management' });
	assert.deepEqual(all.actions, { up: 'none', down: 'recovery' });
	assert.deepEqual(mergeColumns(usual, {}), usual);
});
