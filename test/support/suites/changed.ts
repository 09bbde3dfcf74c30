/**
 * `--changed`: finds the suites that a change can break. It follows each suite's imports, because a list
 * of paths that is kept by hand falls behind the code.
 */

import { dirname } from 'node:path';
import { root } from '#cli/repository.ts';
import { importsOf } from '../imports.ts';
import { listFiles, readText } from '../repository.ts';
import { openGit } from './git.ts';
import { suitesWhere } from './select.ts';
import { type Suite, setups } from './suite.ts';

/** A change to one of these can break any suite. */
const coveredByAll = [
	'package.json',
	'package-lock.json',
	'tsconfig.json',
	'test/support/suites/',
	'test/run.ts',
];

export async function readFilesChangedSince(ref: string): Promise<string[]> {
	const { readPaths, readUntracked } = openGit(root);
	return [
		...(await readPaths('diff', '--name-only', '--no-renames', '--end-of-options', ref, '--')),
		...(await readUntracked()),
	];
}

/** Tests use the manual as their input, so it counts as theirs. */
const belongsToTests = (file: string) => /^(test|docs|scripts\/dev)\/|^scripts\/setup/.test(file);
const isShellScript = (file: string) => /\.sh$|\/[^./]+$/.test(file);

/** Finds the programs that a text runs or bundles, and the pages that it reads. It expands `*.test.ts`. */
function filesNamedIn(text: string, files: readonly string[]): string[] {
	const paths = text
		.replace(/\$\{\w+:-(.*?)\}/g, '$1')
		.match(/\b(test|scripts|docs)\/[\w./*-]*\w/g);
	return (paths ?? []).flatMap((path) =>
		path.endsWith('/*.test.ts')
			? files.filter((file) => dirname(file) === dirname(path) && file.endsWith('.test.ts'))
			: files.filter((file) => file === path),
	);
}

/** Returns for each TypeScript file and shell script the files that it imports, loads or runs. */
function readUses(files: readonly string[]): Map<string, string[]> {
	const programs = files.filter((file) => file.endsWith('.ts') || isShellScript(file));
	const texts = new Map(programs.map((file) => [file, readText(file)]));
	const uses = importsOf(texts);
	for (const [file, text] of texts) {
		if (!belongsToTests(file)) continue;
		const withoutComments = text.replace(/^\s*(\/\/|\/?\*|#).*/gm, '');
		uses.get(file)?.push(...filesNamedIn(withoutComments, files));
		if (!/^loadTests\(/m.test(text)) continue;
		const loaded = files.filter((one) => one.startsWith(`${dirname(file)}/`));
		uses.get(file)?.push(...loaded.filter((one) => one.endsWith('.test.ts')));
	}
	return uses;
}

/**
 * A simulation runs the product's sources, and so depends on all that it imports. A suite on real
 * programs runs the executables, which contain nearly all code. Only its test code is followed.
 */
function filesUsedBy(suite: Suite, files: readonly string[], uses: Map<string, string[]>) {
	const commands = [suite.command, ...suite.setup.map((name) => setups[name])];
	const used = new Set(filesNamedIn(commands.join(' '), files));
	for (const file of used) {
		for (const next of uses.get(file) ?? [])
			if (suite.kind === 'computing' || belongsToTests(next)) used.add(next);
	}
	return used;
}

function isListed(file: string, { covers }: Suite, name: string): boolean {
	if (covers.includes('') || covers.includes(file)) return true;
	if (file.endsWith('.md')) return false;
	if (name === 'lint' && (file.endsWith('.py') || isShellScript(file))) return true;
	const [folder] = name.split('/');
	const ownFolders = ['', 'simulated/', 'system/'].map((parent) => `test/${parent}${folder}/`);
	return [...covers, ...ownFolders, ...coveredByAll].some((prefix) => file.startsWith(prefix));
}

/**
 * Reads the working tree. Returns a function that names the suites that cover at least one of the
 * changed files. A document selects only the suites that read it.
 */
export function readCoverage(): (changed: readonly string[]) => string[] {
	const files = listFiles();
	const uses = readUses(files);
	const usedBySuite = new Map<Suite, Set<string>>();
	return (changed) =>
		suitesWhere((suite, name) => {
			const used = usedBySuite.get(suite) ?? filesUsedBy(suite, files, uses);
			usedBySuite.set(suite, used);
			return changed.some((file) => used.has(file) || isListed(file, suite, name));
		});
}
