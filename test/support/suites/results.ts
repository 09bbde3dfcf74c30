/**
 * Remembers how each suite of `--release` or `--all` has ended, and on which code. `--resume` skips the
 * suites that have passed, and the run ends with a table of the results.
 */

import { createHash } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Ending } from './execute.ts';
import { openGit } from './git.ts';
import { labelOf } from './minutes.ts';
import type { ChosenSuite } from './suite.ts';

type Named = Pick<ChosenSuite, 'name' | 'isPart'>;

export interface Code {
	/** A hash of the last commit's tree, and of all that differs from it. */
	readonly id: string;
	readonly commit: string;
	readonly isCommitted: boolean;
}

interface Result extends Ending {
	readonly label: string;
	readonly code: Code;
}

async function readCode(checkout: string): Promise<Code> {
	const { git, readUntracked } = openGit(checkout);
	const diff = await git('diff', '--binary', 'HEAD');
	const untracked = await readUntracked();
	const hash = createHash('sha256')
		.update(await git('rev-parse', 'HEAD^{tree}'))
		.update(diff);
	for (const file of untracked) hash.update(file).update(readFileSync(join(checkout, file)));
	return {
		id: hash.digest('hex'),
		commit: await git('rev-parse', '--short=8', 'HEAD'),
		isCommitted: diff === '' && untracked.length === 0,
	};
}

/** A pass after a failure says so, because a test that fails by chance is a fault. */
function verdictOf(results: readonly Result[]): string {
	const last = results.at(-1);
	if (!last) return 'not run';
	if (!last.hasPassed) return 'failed';
	const failures = results.filter(({ hasPassed }) => !hasPassed).length;
	return failures === 0 ? 'passed' : `passed after ${failures} failed`;
}

/** Lays out a table in Markdown that is also aligned in a terminal. */
function formatTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
	const widths = head.map((_, i) => Math.max(...[head, ...rows].map((row) => row[i]?.length ?? 0)));
	return [head, widths.map((width) => '-'.repeat(width)), ...rows]
		.map((row) => `| ${widths.map((width, i) => (row[i] ?? '').padEnd(width)).join(' | ')} |`)
		.join('\n');
}

/**
 * Opens the results for the code that the checkout has now. Those of earlier runs count only if
 * `isResumed`. The gate has a file of its own, because `--all` allows variables that the gate refuses.
 */
export async function openResults(checkout: string, run: 'release' | 'all', isResumed: boolean) {
	mkdirSync(join(checkout, '.cache'), { recursive: true });
	const [file, code] = [join(checkout, `.cache/results-${run}.jsonl`), await readCode(checkout)];
	const earlier = isResumed && existsSync(file) ? readFileSync(file, 'utf8').split('\n') : [];
	const results = earlier.filter(Boolean).map((line): Result => JSON.parse(line));
	const resultsOf = (suite: Named) =>
		results.filter((result) => result.label === labelOf(suite) && result.code.id === code.id);
	const rowOf = (suite: Named): string[] => {
		const last = resultsOf(suite).at(-1);
		const commit = last && last.code.commit + (last.code.isCommitted ? '' : ' with changes');
		return [
			labelOf(suite),
			verdictOf(resultsOf(suite)),
			last?.minutes.toFixed(1) ?? '',
			commit ?? '',
		];
	};
	return {
		code,
		hasPassed: (suite: Named) => resultsOf(suite).at(-1)?.hasPassed === true,
		/** Reads the code again: if a file has changed meanwhile, the result does not count. */
		add: async (suite: Named, ending: Ending) => {
			const result = { label: labelOf(suite), ...ending, code: await readCode(checkout) };
			if (result.code.id !== code.id)
				console.error(`The checkout has changed, so the result of ${suite.name} does not count.`);
			results.push(result);
			appendFileSync(file, `${JSON.stringify(result)}\n`);
		},
		table: (suites: readonly Named[]) =>
			formatTable(['Suite', 'Result', 'Minutes', 'Commit'], suites.map(rowOf)),
	};
}
