/**
 * `npm test -- coverage` prints the branches of the kernel and of the code about VMs that neither a unit test nor a
 * simulation of CI takes, and then the branch coverage of each folder. It fails only if a suite does.
 *
 * Istanbul adds its counters to the TypeScript sources, in a copy of the tree. V8's own coverage
 * would count the blocks of the compiled code, and those differ between tsx and the simulator's bundles.
 */

import { cp, mkdir, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInstrumenter } from 'istanbul-lib-instrument';
import { fromRoot } from '#cli/repository.ts';
import { withCopy } from '#test/mutations/working-copy.ts';
import { readSources } from '#test/support/repository.ts';
import { runSuites } from '#test/support/suites/execute.ts';
import { asRunIn, suitesUpTo } from '#test/support/suites/select.ts';
import type { ChosenSuite } from '#test/support/suites/suite.ts';
import { branchId } from './record.ts';

const folders = [
	'handlers/lib/decide/',
	'handlers/lib/act/',
	'handlers/lib/cycle/',
	'handlers/lib/vms/',
];

/** These suites do not run the product's code. */
const linters = ['lint', 'lint/typescript', 'unit/alerts'];

/** These tests read the sources as text, and would fail on the instrumented ones. */
const testsOfText = ['test/unit/repository', 'test/unit/docs'];

interface Branch {
	readonly id: string;
	readonly file: string;
	/** Its position and its code, for the reader. */
	readonly description: string;
}

/** Adds counters to a file in the copy, and returns its branches. */
async function instrument(copy: string, file: string, text: string): Promise<Branch[]> {
	const instrumenter = createInstrumenter({ esModules: true, parserPlugins: ['typescript'] });
	const counting = instrumenter.instrumentSync(text, file);
	await writeFile(join(copy, file), `import '#test/coverage/record.ts';\n${counting}`);
	const lines = text.split('\n');
	return Object.entries(instrumenter.lastFileCoverage().branchMap).flatMap(([key, choice]) =>
		choice.locations.map(({ start: { line = choice.line, column = 0 } }, index) => {
			const outcome = choice.type === 'if' ? (index === 0 ? 'never true: ' : 'never false: ') : '';
			const code = lines[line - 1]?.slice(column).trim();
			const description = `${file}:${line}: ${outcome}${code}`;
			return { id: branchId(file, key, index), file, description };
		}),
	);
}

/** Gives the copy what the set-ups have built and fetched. The executables in `dist/` have no counters. */
async function prepare(copy: string): Promise<void> {
	await cp(fromRoot('dist'), join(copy, 'dist'), { recursive: true });
	await mkdir(join(copy, '.cache'));
	await symlink(fromRoot('.cache/consul'), join(copy, '.cache/consul'));
	for (const folder of testsOfText) await rm(join(copy, folder), { recursive: true });
}

const suitesIn = (copy: string, COVERAGE_DIR: string): ChosenSuite[] =>
	asRunIn('ci', suitesUpTo('ci'))
		.filter(({ kind, name }) => kind === 'computing' && !linters.includes(name))
		.map((suite) => ({
			...suite,
			name: `coverage of ${suite.name}`,
			command: `cd "$COPY" && ${suite.command}`,
			env: { COPY: copy, COVERAGE_DIR },
		}));

async function readTakenBranches(folder: string): Promise<Set<string>> {
	const files = await readdir(folder);
	const texts = await Promise.all(files.map((file) => readFile(join(folder, file), 'utf8')));
	return new Set(texts.flatMap((text) => text.split('\n')));
}

function printReport(branches: readonly Branch[], taken: ReadonlySet<string>): void {
	console.log('\nBranches that no test takes:');
	for (const { id, description } of branches) if (!taken.has(id)) console.log(description);
	console.log('\nBranch coverage:');
	for (const folder of folders) {
		const all = branches.filter(({ file }) => file.startsWith(folder));
		const count = all.filter(({ id }) => taken.has(id)).length;
		const percent = ((100 * count) / all.length).toFixed(1);
		console.log(`${folder.padEnd(22)}${percent} % (${count} of ${all.length})`);
	}
}

await withCopy(async (copy) => {
	await prepare(copy);
	const branches: Branch[] = [];
	for (const [file, text] of readSources()) {
		if (folders.some((folder) => file.startsWith(folder)))
			branches.push(...(await instrument(copy, file, text)));
	}
	const records = join(copy, '.cache/coverage');
	await mkdir(records);
	const failed = await runSuites(suitesIn(copy, records), performance.now());
	printReport(branches, await readTakenBranches(records));
	if (failed.length > 0) process.exitCode = 1;
});
