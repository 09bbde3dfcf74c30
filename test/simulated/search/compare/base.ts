/** Plays stories on an earlier commit, in a copy of its tree. */

import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
	cpSync,
	existsSync,
	mkdirSync,
	mkdtempSync,
	readdirSync,
	readFileSync,
	rmSync,
	symlinkSync,
	writeFileSync,
} from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { UsageError } from '#core/base/errors.ts';
import { outputFolder } from '../output.ts';
import type { Story } from '../story.ts';
import { findMisfits } from './misfits.ts';
import { type RecordedPlay, readLines, writeLines } from './record.ts';

export interface Base {
	readonly revision: string;
	/** The base is played by its own simulator and oracles, instead of today's. */
	readonly isWhole: boolean;
}

/** These stories, or random ones that the base draws. */
export type Selection = readonly Story[] | { readonly seed: number; readonly count: number };

const folder = `${outputFolder}/bases`;

/** All that plays and judges a story. With today's in both plays, only the product differs. */
const harness = [
	'scripts/lib/simulator',
	'test/simulated/search',
	'test/support',
	'test/mutations',
];

function commitOf(revision: string): string {
	const args = ['rev-parse', '--verify', '--quiet', '--end-of-options', `${revision}^{commit}`];
	const { status, stdout } = spawnSync('git', args, { encoding: 'utf8' });
	if (status !== 0) throw new Error(`--compare ${revision}: this repository has no such commit`);
	return stdout.trim();
}

/** Names all that the base's record depends on, so that it is played only once for several tries of a change. */
function cacheKeyOf(commit: string, isWhole: boolean, selection: Selection): string {
	const hash = createHash('sha256').update(JSON.stringify([commit, isWhole, selection]));
	for (const dir of isWhole ? [] : harness) {
		const files = readdirSync(dir, { recursive: true, encoding: 'utf8' });
		for (const file of files.filter((name) => name.endsWith('.ts')).sort())
			hash.update(readFileSync(join(dir, file)));
	}
	return hash.digest('hex').slice(0, 16);
}

/** Lets the harness import a file of the product under the path to which it has moved since. */
function addMovedFiles(commit: string, tree: string): void {
	const args = [
		'diff',
		'--name-status',
		'--diff-filter=R',
		'-M',
		commit,
		'--',
		'handlers',
		'checks',
	];
	const renames = execFileSync('git', args, { encoding: 'utf8' }).matchAll(/\t(.*\.ts)\t(.*\.ts)/g);
	for (const [, from = '', to = ''] of renames) {
		mkdirSync(dirname(join(tree, to)), { recursive: true });
		writeFileSync(join(tree, to), `export * from './${relative(dirname(to), from)}';\n`);
	}
}

function copyTree(commit: string, isWhole: boolean, tree: string): void {
	execFileSync('git', ['archive', '--output', join(tree, 'tree.tar'), commit]);
	execFileSync('tar', ['-xf', 'tree.tar'], { cwd: tree });
	symlinkSync(resolve('node_modules'), join(tree, 'node_modules'));
	if (isWhole) return;
	for (const dir of harness) cpSync(dir, join(tree, dir), { recursive: true });
	addMovedFiles(commit, tree);
}

function argumentsFor(selection: Selection, tree: string): string[] {
	if ('seed' in selection)
		return ['--seed', `${selection.seed}`, '--stories', `${selection.count}`];
	writeLines(join(tree, 'stories.jsonl'), selection);
	return ['stories.jsonl'];
}

function inCopyOf<T>(commit: string, isWhole: boolean, use: (tree: string) => T): T {
	mkdirSync(folder, { recursive: true });
	const tree = mkdtempSync(join(folder, 'tree-'));
	try {
		copyTree(commit, isWhole, tree);
		return use(tree);
	} finally {
		rmSync(tree, { recursive: true });
	}
}

/** Throws if the commit's product does not fit today's harness. The answer is kept for all selections. */
function requireFit(revision: string, commit: string): void {
	const file = resolve(folder, `${cacheKeyOf(commit, false, [])}.misfits.json`);
	if (!existsSync(file)) {
		const entry = 'test/simulated/search/search.ts';
		writeFileSync(
			file,
			JSON.stringify(inCopyOf(commit, false, (tree) => findMisfits(tree, entry))),
		);
	}
	const misfits: string[] = JSON.parse(readFileSync(file, 'utf8'));
	if (misfits.length === 0) return;
	throw new UsageError(
		[
			`--compare ${revision}: its product does not fit today's simulator, so its play would be wrong:`,
			...misfits.map((text) => `  ${text}`),
			'To play that commit with its own simulator, add --whole-base',
		].join('\n'),
	);
}

export function playBase({ revision, isWhole }: Base, selection: Selection): RecordedPlay[] {
	const commit = commitOf(revision);
	if (!isWhole) requireFit(revision, commit);
	const file = resolve(folder, `${cacheKeyOf(commit, isWhole, selection)}.jsonl`);
	if (existsSync(file)) return readLines(file);
	const { status } = inCopyOf(commit, isWhole, (tree) => {
		const search = ['--import', 'tsx', 'test/simulated/search/run.ts', '--record', file];
		// A mutant is a part of the change.
		const { MUTANT: _, ...env } = process.env;
		const args = [...search, ...argumentsFor(selection, tree)];
		return spawnSync(process.execPath, args, { cwd: tree, env, stdio: 'inherit' });
	});
	if (status === 0) return readLines(file);
	throw new Error(
		isWhole
			? `${revision} could not play these stories. --whole-base needs a commit that has --compare itself`
			: `${revision} could not be played with today's simulator. To play it with its own, add --whole-base`,
	);
}
