/** The file with the operators' own matrix. */

import { maxNetworks, maxRows } from '../../limits.ts';
import { type Action, defaultMatrix, type Matrix } from '../../model/matrix.ts';
import { listOf, name, object } from '../../shape.ts';
import { compile } from '../compile.ts';
import { cut, type Problem, pointerTo, quote, valueAt } from '../validate.ts';
import { type OperatorFile, problemsError } from './operator-file.ts';

/** A matrix file as masakari-monitors has it. */
interface MatrixFile {
	readonly sequence: readonly string[];
	readonly matrix: readonly {
		readonly health: readonly ('up' | 'down')[];
		readonly action: readonly 'recovery'[];
	}[];
}

const validate = compile<MatrixFile>(
	'matrix',
	object({
		sequence: {
			...listOf(name),
			minItems: 1,
			maxItems: maxNetworks,
			description: "a list of the networks' names",
		},
		matrix: {
			...listOf(
				object({
					health: {
						...listOf({ type: 'string', enum: ['up', 'down'] }),
						description: 'a list of up and down, one for each network of sequence',
					},
					// masakari-monitors passes over other words. We do not: `recover` would leave a dead host alone.
					action: {
						...listOf({ type: 'string', enum: ['recovery'] }),
						description: "[] or ['recovery']",
					},
				}),
			),
			maxItems: maxRows,
			description: 'a list of rows of health and action',
		},
	}),
	{ allErrors: true },
);

/** The file with each action as a list: people also write one word, `none`, or nothing. */
function withActionLists(file: unknown): unknown {
	const rows = valueAt(file, '/matrix');
	if (!Array.isArray(rows)) return file;
	const matrix = rows.map((row: unknown) => {
		const said = valueAt(row, '/action');
		if (said === undefined) return row;
		const action = [said].flat().filter((word) => word !== null && word !== '' && word !== 'none');
		return { health: valueAt(row, '/health'), action };
	});
	return { sequence: valueAt(file, '/sequence'), matrix };
}

function* sequenceProblems(
	sequence: readonly string[],
	networks: readonly string[],
): Generator<Problem> {
	for (const [index, network] of sequence.entries()) {
		const path = pointerTo('sequence', index);
		if (!networks.includes(network)) {
			const message = `${quote(network)} is no network, expected one of: ${networks.join(', ')}`;
			yield { path, message: cut(message, 300) };
		} else if (sequence.indexOf(network) < index) {
			yield { path, message: `${quote(network)} is listed twice, expected each network once` };
		}
	}
}

function* rowProblems(source: OperatorFile, file: MatrixFile): Generator<Problem> {
	const length = file.sequence.length;
	const seen = new Map<string, number>();
	for (const [index, { health, action }] of file.matrix.entries()) {
		const path = pointerTo('matrix', index, 'health');
		if (health.length !== length) {
			yield { path, message: `has ${health.length} states, expected ${length} as in sequence` };
			continue;
		}
		const vector = health.join('/');
		const first = seen.get(vector);
		if (first === undefined) {
			seen.set(vector, index);
		} else if (file.matrix[first]?.action[0] !== action[0]) {
			const { line } = source.placeOf(pointerTo('matrix', first, 'health'));
			yield { path, message: `${vector} is listed twice, expected once: first on line ${line}` };
		}
	}
}

/**
 * The whole matrix for these networks, or a ConfigError. As in masakari-monitors, an empty file is the default matrix, a
 * missing row means no action, and a network that `sequence` leaves out makes no difference.
 */
export function parseMatrix(source: OperatorFile, networks: readonly string[]): Matrix {
	const isEmpty = JSON.stringify(source.value) === '{}';
	if (isEmpty && networks.includes('storage')) return defaultMatrix(networks);
	const shape = validate(withActionLists(source.value));
	if (!shape.ok) throw problemsError(source, shape.errors);
	// masakari-monitors calls the management network `manage`.
	const sequence = shape.value.sequence.map((word) =>
		word === 'manage' && !networks.includes(word) ? 'management' : word,
	);
	const problems = [
		...sequenceProblems(sequence, networks),
		...rowProblems(source, { ...shape.value, sequence }),
	];
	if (problems.length > 0) throw problemsError(source, problems);
	const said = new Map(shape.value.matrix.map((row) => [row.health.join('/'), row.action[0]]));
	const all = [...new Set([...sequence, ...networks])];
	const rows = Object.keys(defaultMatrix(all).actions).map((vector): [string, Action] => [
		vector,
		said.get(vector.split('/', sequence.length).join('/')) ?? 'none',
	]);
	return { sequence: all, actions: Object.fromEntries(rows) };
}
