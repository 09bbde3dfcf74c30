/**
 * Finds out whether an earlier commit's product fits today's harness. The search runs without a check
 * of types, so a product that misreads the simulator's answers would play on, and lose alerts unnoticed.
 */

import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

interface CompilerError {
	readonly file: string;
	readonly line: number;
	readonly column: number;
	readonly code: number;
	readonly text: string;
}

/** An object has a property that its type lacks. */
const surplusPropertyCodes = [2353, 2561];

/** These change nothing that runs: an unused name or directive, and a surplus function's untyped parameter. */
const harmlessCodes = [2578, 6133, 6196, 7006, 7031];

function readErrors(tree: string): CompilerError[] {
	const args = ['--project', 'tsconfig.misfits.json', '--pretty', 'false'];
	const tsc = resolve('node_modules/.bin/tsc');
	const { status, stdout, stderr, error } = spawnSync(tsc, args, { cwd: tree, encoding: 'utf8' });
	if (error) throw error;
	const errors = [...stdout.matchAll(/^(\S+)\((\d+),(\d+)\): error TS(\d+): .*/gm)].map(
		([text, file = '', line, column, code]) => {
			return { file, line: Number(line), column: Number(column), code: Number(code), text };
		},
	);
	if (status !== 0 && errors.length === 0) throw new Error(`tsc has failed: ${stdout}${stderr}`);
	return errors;
}

/** Gives the property a key that no type can know. Returns false if the error points at no plain key. */
function hideProperty(tree: string, { file, line, column }: CompilerError): boolean {
	const lines = readFileSync(join(tree, file), 'utf8').split('\n');
	const text = lines[line - 1] ?? '';
	const [start, rest] = [text.slice(0, column - 1), text.slice(column - 1)];
	const [key] = /^(\w+|'[^']*')/.exec(rest) ?? [];
	if (key === undefined) return false;
	const isShorthand = !/^[:(<]/.test(rest.slice(key.length));
	lines[line - 1] = `${start}[Symbol()]${isShorthand ? `: ${rest}` : rest.slice(key.length)}`;
	writeFileSync(join(tree, file), lines.join('\n'));
	return true;
}

/**
 * Returns the type errors of `entry` and its imports that mean a misfit. It changes the files in `tree`.
 *
 * The harness may offer a property that the product does not know yet. But the compiler then reports
 * nothing else about that object, not even that the product needs the property under its former name.
 * So each such property is hidden, and the check is repeated.
 */
export function findMisfits(tree: string, entry: string): string[] {
	const project = { extends: './tsconfig.json', include: [], files: [entry] };
	writeFileSync(join(tree, 'tsconfig.misfits.json'), JSON.stringify(project));
	for (;;) {
		const errors = readErrors(tree).filter(({ code }) => !harmlessCodes.includes(code));
		const surplus = errors.filter(({ code }) => surplusPropertyCodes.includes(code));
		// The last error comes first, so that no change moves the column of another.
		const isRepeated =
			surplus.length > 0 &&
			surplus.length === errors.length &&
			surplus.toReversed().every((error) => hideProperty(tree, error));
		if (isRepeated) continue;
		const others = errors.filter((error) => !surplus.includes(error));
		return (others.length > 0 ? others : errors).map(({ text }) => text);
	}
}
