/**
 * Tests the parser of the matrix file: its errors, and the variants that masakari-monitors accepts
 * too.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ConfigError } from '#core/base/errors.ts';
import type { Action } from '#core/model/matrix.ts';
import {
	arbitraryMatrix,
	file,
	matrixYamlOf,
	parseMatrixText,
	yamlRowOf,
	yamlRowsOf,
} from '#test/fixtures/samples/matrix.ts';
import { fc } from '#test/support/fast-check.ts';

const twoNetworkRows = yamlRowsOf(2, ['none', 'none', 'recovery', 'recovery']);
const invalid: readonly { name: string; text: string; expected: readonly string[] }[] = [
	{
		name: 'an empty file where no network is called storage',
		text: '',
		expected: ['1:1: is empty'],
	},
	{
		name: 'a file without rows',
		text: 'sequence: [a, b]\n',
		expected: ['1:1: has no "matrix", expected a list of rows, each with health and action'],
	},
	{
		name: 'an empty sequence',
		text: `sequence: []\nmatrix: []\n`,
		expected: ['1:11: sequence: expected a list of network names'],
	},
	{
		name: 'a vector with two different actions, and names the line of the first',
		text: matrixYamlOf(['a', 'b'], [...twoNetworkRows, yamlRowOf(['down', 'up'], '')]),
		expected: [
			'12:15: matrix[4].health: down/up already has a different action on line 8. Remove one of the two rows',
		],
	},
	{
		name: 'a vector of the wrong length',
		text: matrixYamlOf(['a', 'b'], [...twoNetworkRows, yamlRowOf(['up'], '')]),
		expected: [
			'12:15: matrix[4].health: expected one state for each network in sequence (2), but found 1',
		],
	},
	{
		name: 'unknown states and actions, all at once',
		text: matrixYamlOf(['a', 'b'], [yamlRowOf(['up', 'maybe'], "'reboot'"), '      note: x\n']),
		expected: [
			'4:22: matrix[0].health[1]: expected one of: up, down',
			'5:16: matrix[0].action[0]: expected recovery',
		],
	},
	{
		name: 'a sequence with a network that is not configured',
		text: matrixYamlOf(['a', 'c'], twoNetworkRows),
		expected: ['2:15: sequence[1]: "c" is not a configured network, expected one of: a, b'],
	},
	{
		name: 'a sequence that names a network twice',
		text: matrixYamlOf(['a', 'b', 'a'], yamlRowsOf(3, Array<Action>(8).fill('none'))),
		expected: ['2:18: sequence[2]: "a" is listed twice. Remove one'],
	},
];

for (const { name, text, expected } of invalid) {
	test(`rejects ${name} (I8)`, () => {
		assert.throws(
			() => parseMatrixText(text, ['a', 'b']),
			(error) => {
				assert.ok(error instanceof ConfigError);
				assert.deepEqual(
					error.message.split('\n'),
					expected.map((line) => `${file}:${line}`),
				);
				return true;
			},
		);
	});
}

test('any mistake in a row of a matrix file is rejected with a line number (I8)', async () => {
	const mutations = fc.constantFrom<(rows: string[], index: number) => string[]>(
		(rows, index) => rows.with(index, (rows[index] ?? '').replace('[', "['up', ")),
		(rows, index) => rows.with(index, (rows[index] ?? '').replace(/'(up|down)'(, )?/, '')),
		(rows, index) => rows.with(index, (rows[index] ?? '').replace(/up|down/, 'left')),
		(rows, index) =>
			rows.with(index, (rows[index] ?? '').replace(/action: .*/, "action: ['reboot']")),
		(rows, index) => rows.with(index, (rows[index] ?? '').replace('action', 'actions')),
		(rows, index) => rows.with(index, (rows[index] ?? '').replace("']", "'")),
	);
	await fc.assert(
		fc.property(arbitraryMatrix, mutations, fc.nat(), ({ sequence, actions }, mutate, n) => {
			const rows = yamlRowsOf(sequence.length, actions);
			parseMatrixText(matrixYamlOf(sequence, rows), sequence);
			const mutated = matrixYamlOf(sequence, mutate(rows, n % rows.length));
			assert.throws(
				() => parseMatrixText(mutated, sequence),
				(error) => {
					assert.ok(error instanceof ConfigError, String(error));
					const lines = mutated.split('\n').length;
					for (const message of error.message.split('\n')) {
						const line = Number(
							/^\/etc\/hostmonitor\/matrix\.yaml:(\d+):\d+: ./.exec(message)?.[1],
						);
						assert.ok(line >= 1 && line <= lines, message);
					}
					return true;
				},
			);
		}),
		{ numRuns: 300 },
	);
});

const fileWithRows = (rows: string) => `sequence: [manage, storage]\nmatrix: [${rows}]\n`;
const allDownRow = '{ health: [down, down], action: [recovery] }';
const accepted: readonly (readonly [name: string, text: string, recovered: readonly string[]])[] = [
	['a missing row means no action', fileWithRows(allDownRow), ['down/down']],
	['a row may be repeated', fileWithRows(`${allDownRow}, ${allDownRow}`), ['down/down']],
	[
		'an action may be a single word instead of a list',
		fileWithRows('{ health: [up, down], action: recovery }'),
		['up/down'],
	],
	['an action may be empty', fileWithRows('{ health: [up, down], action: }'), []],
	[
		'unknown keys are ignored',
		`by: anna\n${fileWithRows(allDownRow.replace('{', '{ why: dead,'))}`,
		['down/down'],
	],
	[
		'a file with only comments means the default matrix',
		'# sequence: []\n',
		['up/down', 'down/down'],
	],
	[
		'a network that is not in sequence has no influence',
		'sequence: [manage]\nmatrix: [{ health: [down], action: [recovery] }]',
		['down/up', 'down/down'],
	],
];
for (const [name, text, recovered] of accepted) {
	test(`matrix.yaml: ${name}`, () => {
		const sequence = ['management', 'storage'];
		const rows = ['up/up', 'up/down', 'down/up', 'down/down'].map((row) => [
			row,
			recovered.includes(row) ? 'recovery' : 'none',
		]);
		assert.deepEqual(parseMatrixText(text, sequence), {
			sequence,
			actions: Object.fromEntries(rows),
		});
	});
}
