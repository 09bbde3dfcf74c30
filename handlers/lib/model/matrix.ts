import type { Health, Vector } from './health.ts';

/** What a row of the matrix can say; an empty list in the file is `none`. */
export type Action = 'recovery' | 'none';

/** A validated matrix: every vector of up and down has exactly one action. */
export interface Matrix {
	/** Network names; a row's health is in this order. */
	readonly sequence: readonly string[];
	/** Action by health vector joined with `/`, e.g. `up/up/down`; 2^n entries. */
	readonly actions: Readonly<Record<string, Action>>;
}

/** What the matrix says of a host: `undecided` where an unknown network could turn the answer. */
export type Verdict = Action | 'undecided';

/** The rows that a health can stand for. A host that left counts as down: the gate `leaving` holds it. */
function rowsFor(health: Health): readonly string[] {
	if (health === 'unknown') return ['up', 'down'];
	return health === 'up' ? ['up'] : ['down'];
}

/** Every vector of up and down that the known part of this one allows. */
function completions(sequence: readonly string[], vector: Vector): string[] {
	let rows = [''];
	for (const network of sequence) {
		const values = rowsFor(vector[network] ?? 'unknown');
		rows = rows.flatMap((row) => values.map((v) => (row === '' ? v : `${row}/${v}`)));
	}
	return rows;
}

/** The matrix' word on a vector: an action only if every way to fill in the unknown says the same. */
export function decideVerdict(matrix: Matrix, vector: Vector): Verdict {
	// Mostly each network says up or down, and that is a row.
	const action = matrix.actions[matrix.sequence.map((network) => vector[network]).join('/')];
	if (action) return action;
	const actions = new Set(
		completions(matrix.sequence, vector).map((row) => matrix.actions[row] ?? 'undecided'),
	);
	const [only] = actions;
	return actions.size === 1 && only !== undefined ? only : 'undecided';
}

/**
 * The matrix for networks that share a cable: by column, `sameAs` names the column that it always agrees with. Rows in
 * which they differ cannot happen, and are left out.
 */
export function mergeColumns(
	{ sequence, actions }: Matrix,
	sameAs: Readonly<Record<string, string>>,
): Matrix {
	const own = sequence.filter((column) => sameAs[column] === undefined);
	const rows = Object.entries(actions).flatMap(([row, action]): [string, Action][] => {
		const healths = row.split('/');
		const healthOf = (column: string) => healths[sequence.indexOf(column)];
		const isPossible = sequence.every((column) => {
			return healthOf(column) === healthOf(sameAs[column] ?? column);
		});
		return isPossible ? [[own.map(healthOf).join('/'), action]] : [];
	});
	return { sequence: own, actions: Object.fromEntries(rows) };
}

/** What the matrix would say if these networks were up. */
export function verdictIfUp(matrix: Matrix, vector: Vector, networks: readonly string[]): Verdict {
	const up = Object.fromEntries(networks.map((network) => [network, 'up' as const]));
	return decideVerdict(matrix, { ...vector, ...up });
}

/** Without a `matrix_file`: recovery when the network `storage` is down, whatever the others say. */
export function defaultMatrix(sequence: readonly string[]): Matrix {
	const storage = sequence.indexOf('storage');
	const actions = completions(sequence, {}).map((row): [string, Action] => [
		row,
		row.split('/')[storage] === 'down' ? 'recovery' : 'none',
	]);
	return { sequence, actions: Object.fromEntries(actions) };
}
