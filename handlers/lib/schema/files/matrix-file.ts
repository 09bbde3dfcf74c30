/**
 * Parses an operator's matrix file, which defines for each combination of network states whether a
 * host is recovered.
 */

import { maxMatrixRows, maxNetworks } from '../../base/limits.ts';
import { listOf, name, object } from '../../base/shape.ts';
import { type Action, defaultMatrix, type Matrix } from '../../model/matrix.ts';
import { compile } from '../compile.ts';
import { type Problem, pointerTo, quote, truncate, valueAt } from '../validate.ts';
import { type OperatorFile, problemsError } from './operator-file.ts';

/** A matrix file in the format of masakari-monitors. */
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
			description: 'a list of network names',
		},
		matrix: {
			...listOf(
				object({
					health: {
						...listOf({ type: 'string', enum: ['up', 'down'] }),
						description: 'a list with up or down for each network in sequence',
					},
					// masakari-monitors ignores unknown actions. They are rejected here, because a typo such
					// as `recover` would leave a dead host unrecovered.
					action: {
						...listOf({ type: 'string', enum: ['recovery'] }),
						description: "[] or ['recovery']",
					},
				}),
			),
			maxItems: maxMatrixRows,
			description: 'a list of rows, each with health and action',
		},
	}),
	{ allErrors: true },
);

/**
 * Returns the file with every action as a list. Operators also write a single word, `none`, or
 * nothing.
 */
function withActionLists(file: unknown): unknown {
	const rows = valueAt(file, '/matrix');
	if (!Array.isArray(rows)) return file;
	const matrix = rows.map((row: unknown) => {
		const rawAction = valueAt(row, '/action');
		if (rawAction === undefined) return row;
		const action = [rawAction]
			.flat()
			.filter((entry) => entry !== null && entry !== '' && entry !== 'none');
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
			const message = `${quote(network)} is not a configured network, expected one of: ${networks.join(', ')}`;
			yield { path, message: truncate(message, 300) };
		} else if (sequence.indexOf(network) < index) {
			yield { path, message: `${quote(network)} is listed twice. Remove one` };
		}
	}
}

function* rowProblems(source: OperatorFile, file: MatrixFile): Generator<Problem> {
	const length = file.sequence.length;
	const firstRowByVector = new Map<string, number>();
	for (const [index, { health, action }] of file.matrix.entries()) {
		const path = pointerTo('matrix', index, 'health');
		if (health.length !== length) {
			yield {
				path,
				message: `expected one state for each network in sequence (${length}), but found ${health.length}`,
			};
			continue;
		}
		const vector = health.join('/');
		const firstIndex = firstRowByVector.get(vector);
		if (firstIndex === undefined) {
			firstRowByVector.set(vector, index);
		} else if (file.matrix[firstIndex]?.action[0] !== action[0]) {
			const { line } = source.positionOf(pointerTo('matrix', firstIndex, 'health'));
			yield {
				path,
				message: `${vector} already has a different action on line ${line}. Remove one of the two rows`,
			};
		}
	}
}

/**
 * Returns the complete matrix for these networks, or throws a ConfigError. As in masakari-monitors,
 * an empty file means the default matrix, a missing row means no action, and a network that is not
 * in `sequence` has no influence.
 */
export function parseMatrix(source: OperatorFile, networks: readonly string[]): Matrix {
	const isEmpty = JSON.stringify(source.value) === '{}';
	if (isEmpty && networks.includes('storage')) return defaultMatrix(networks);
	const validated = validate(withActionLists(source.value));
	if (!validated.ok) throw problemsError(source, validated.errors);
	// masakari-monitors calls the management network `manage`.
	const sequence = validated.value.sequence.map((network) =>
		network === 'manage' && !networks.includes(network) ? 'management' : network,
	);
	const problems = [
		...sequenceProblems(sequence, networks),
		...rowProblems(source, { ...validated.value, sequence }),
	];
	if (problems.length > 0) throw problemsError(source, problems);
	const actionByVector = new Map(
		validated.value.matrix.map((row) => [row.health.join('/'), row.action[0]]),
	);
	const fullSequence = [...new Set([...sequence, ...networks])];
	const rows = Object.keys(defaultMatrix(fullSequence).actions).map((vector): [string, Action] => [
		vector,
		actionByVector.get(vector.split('/', sequence.length).join('/')) ?? 'none',
	]);
	return { sequence: fullSequence, actions: Object.fromEntries(rows) };
}
