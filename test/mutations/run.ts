/**
 * `npm test -- mutations [-- NAME …]` applies each row of `mutants.yaml` to a copy of the tree,
 * and expects the row's tests to fail by an assertion. `--list` prints the names, and `--sample`
 * takes a fixed fifth of them. Exits with 1 if a mutant survives or cannot be judged.
 */

import { createHash } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '#core/base/errors.ts';
import { readSources } from '#test/support/repository.ts';
import type { TestResult } from './mutant-reporter.ts';
import { type Mutant, mutate, readMutants } from './table.ts';
import { runTests, withCopy } from './working-copy.ts';

/** The table names tests by title. These files run all tests that it may name. */
const entryFiles = [
	'test/unit/all.ts',
	'test/simulated/features/all.ts',
	'test/simulated/model/model.test.ts',
];
const workers = 2;

const sources = readSources();

const withTitle = (title: string, results: readonly TestResult[]): TestResult[] =>
	results.filter((result) => result.title.includes(title));

/** Runs the named tests without a mutant: they have to pass, and the results have their files. */
async function runBaseline(titles: readonly string[]): Promise<TestResult[]> {
	const runs = await withCopy((dir) =>
		Promise.all(entryFiles.map((file) => runTests(dir, file, titles))),
	);
	const results = runs.flatMap((run) => run.results);
	const problems = [
		...titles
			.filter((title) => withTitle(title, results).length === 0)
			.map((title) => `no test has "${title}" in its title`),
		...results
			.filter(({ outcome }) => outcome !== 'passed')
			.map(({ title, error }) => `"${title}" fails without a mutant: ${error}`),
	];
	if (problems.length > 0) {
		throw new Error([...runs.map(({ output }) => output), ...problems].join('\n'));
	}
	return results;
}

/** Returns why the tests with this title did not kill a mutant, or null if one of them did. */
function whyNotKilled(title: string, results: readonly TestResult[]): string | null {
	const named = withTitle(title, results);
	if (named.some(({ outcome }) => outcome === 'assertion-failed')) return null;
	if (named.length === 0) return `BROKEN: no test "${title}" ran`;
	const crashed = named.find(({ outcome }) => outcome === 'crashed');
	return crashed
		? `BROKEN: "${crashed.title}" crashed: ${crashed.error}`
		: `SURVIVED: "${title}" passes`;
}

/**
 * Runs a mutant's tests in the copy `dir`, and restores it. Returns nothing if all of them fail.
 */
async function tryMutant(
	mutant: Mutant,
	dir: string,
	baseline: readonly TestResult[],
): Promise<string[]> {
	const { file, text } = mutate(mutant, sources);
	const named = mutant.tests.flatMap((title) => withTitle(title, baseline));
	const [results, outputs]: [TestResult[], string[]] = [[], []];
	await writeFile(join(dir, file), text);
	for (const testFile of new Set(named.map((result) => result.file))) {
		const run = await runTests(dir, testFile, mutant.tests);
		results.push(...run.results);
		outputs.push(run.output);
	}
	await writeFile(join(dir, file), sources.get(file) ?? '');
	const problems = mutant.tests.flatMap((title) => whyNotKilled(title, results) ?? []);
	return problems.length > 0 ? [...problems, ...outputs] : [];
}

/** The name alone decides, so a new row changes nothing for the others. */
const isInSample = ({ name }: Mutant): boolean =>
	createHash('sha256').update(name).digest().readUInt32BE() % 5 === 0;

async function main(args: readonly string[]): Promise<void> {
	const all = readMutants();
	if (args.includes('--list')) {
		for (const { name, breaks } of all) console.log(`${name.padEnd(34)}${breaks}`);
		return;
	}
	const names = args.filter((arg) => arg !== '--sample');
	const unknown = names.filter((arg) => !all.some(({ name }) => name === arg));
	if (unknown.length > 0) throw new Error(`no mutant is called ${unknown.join(', ')}; try --list`);
	const chosen = all
		.filter(({ name }) => names.length === 0 || names.includes(name))
		.filter((mutant) => !args.includes('--sample') || isInSample(mutant));
	const baseline = await runBaseline([...new Set(chosen.flatMap(({ tests }) => tests))]);

	const queue = [...chosen];
	const failed: string[] = [];
	// A worker keeps its copy, so that tsx compiles only the mutated file anew.
	const work = async (dir: string) => {
		for (let mutant = queue.shift(); mutant; mutant = queue.shift()) {
			const problems = await tryMutant(mutant, dir, baseline);
			if (problems.length > 0) failed.push(mutant.name);
			console.log(`${mutant.name}: ${problems.join('\n').trim() || 'killed'}`);
		}
	};
	await Promise.all(Array.from({ length: workers }, () => withCopy(work)));
	if (failed.length > 0) console.log(`not killed: ${failed.sort().join(', ')}`);
	console.log(`${chosen.length - failed.length} passed, ${failed.length} failed`);
	if (failed.length > 0) process.exitCode = 1;
}

try {
	await main(process.argv.slice(2));
} catch (error) {
	console.error(messageOf(error));
	process.exitCode = 1;
}
