/**
 * The decision matrix, as in masakari-monitors: for each combination of networks on which a host is
 * up or down, whether the host is recovered.
 */

import type { Health, Vector } from './health.ts';
import { storageFabrics } from './storage-paths.ts';

/** The action of a row. An empty list in the matrix file is `none`. */
export type Action = 'recovery' | 'none';

/** A validated matrix: every vector of up and down has exactly one action. */
export interface Matrix {
	/** The network names, in the order of a row's columns. */
	readonly sequence: readonly string[];
	/** The action of each of the 2^n rows. A key is the healths joined with `/`: `up/up/down`. */
	readonly actions: Readonly<Record<string, Action>>;
}

/**
 * The matrix's result for a host. It is `undecided` if it depends on a network that is `unknown`.
 */
export type Verdict = Action | 'undecided';

/**
 * Returns the column values that a health can stand for. `left` counts as down, and the `leaving`
 * gate then holds the host.
 */
function possibleValues(health: Health): readonly string[] {
	if (health === 'unknown') return ['up', 'down'];
	return health === 'up' ? ['up'] : ['down'];
}

/** Returns every row that results from replacing each `unknown` with up or down. */
function completions(sequence: readonly string[], vector: Vector): string[] {
	let rows = [''];
	for (const network of sequence) {
		const values = possibleValues(vector[network] ?? 'unknown');
		rows = rows.flatMap((row) => values.map((value) => (row === '' ? value : `${row}/${value}`)));
	}
	return rows;
}

/** Returns the action on which all completions of the vector agree, or else `undecided` (I5). */
function commonAction(matrix: Matrix, vector: Vector): Verdict {
	const actions = new Set(
		completions(matrix.sequence, vector).map((row) => matrix.actions[row] ?? 'undecided'),
	);
	const [only] = actions;
	return actions.size === 1 && only !== undefined ? only : 'undecided';
}

/** In a large outage, thousands of hosts share a few vectors. */
const knownVerdicts = new WeakMap<Matrix, Map<string, Verdict>>();

export function decideVerdict(matrix: Matrix, vector: Vector): Verdict {
	const known = knownVerdicts.get(matrix) ?? new Map<string, Verdict>();
	const healths = matrix.sequence.map((network) => vector[network]).join('/');
	const verdict = known.get(healths) ?? commonAction(matrix, vector);
	knownVerdicts.set(matrix, known.set(healths, verdict));
	return verdict;
}

/**
 * Returns the matrix for networks that share a cable. `sameAs` maps a column to the one that it
 * always equals. Rows in which the two differ cannot occur, and are dropped.
 */
export function mergeColumns(
	{ sequence, actions }: Matrix,
	sameAs: Readonly<Record<string, string>>,
): Matrix {
	const remainingColumns = sequence.filter((column) => sameAs[column] === undefined);
	const rows = Object.entries(actions).flatMap(([row, action]): [string, Action][] => {
		const healths = row.split('/');
		const healthOf = (column: string) => healths[sequence.indexOf(column)];
		const isPossible = sequence.every((column) => {
			return healthOf(column) === healthOf(sameAs[column] ?? column);
		});
		return isPossible ? [[remainingColumns.map(healthOf).join('/'), action]] : [];
	});
	return { sequence: remainingColumns, actions: Object.fromEntries(rows) };
}

/** Returns the verdict that the vector would have if these networks were up. */
export function verdictIfUp(matrix: Matrix, vector: Vector, networks: readonly string[]): Verdict {
	const up = Object.fromEntries(networks.map((network) => [network, 'up' as const]));
	return decideVerdict(matrix, { ...vector, ...up });
}

/** Whether any verdict depends on a host's health on this network. */
export const dependsOn = ({ sequence, actions }: Matrix, network: string): boolean =>
	Object.entries(actions).some(([row, action]) => {
		const column = sequence.indexOf(network);
		return column >= 0 && action !== actions[row.split('/').with(column, 'up').join('/')];
	});

/**
 * The matrix without a `matrix_file`: a host is recovered if and only if `storage` is down, and
 * `storage2` too if the cloud has that second fabric. With one fabric left, its VMs keep their disks.
 */
export function defaultMatrix(sequence: readonly string[]): Matrix {
	const columns = storageFabrics.map((name) => sequence.indexOf(name)).filter((i) => i >= 0);
	const actions = completions(sequence, {}).map((row): [string, Action] => {
		const healths = row.split('/');
		const hasLostAll = columns.length > 0 && columns.every((i) => healths[i] === 'down');
		return [row, hasLostAll ? 'recovery' : 'none'];
	});
	return { sequence, actions: Object.fromEntries(actions) };
}
