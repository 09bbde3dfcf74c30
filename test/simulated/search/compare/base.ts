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
import { outputFolder } from '../output.ts';
import type { Story } from '../story.ts';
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

export function playBase({ revision, isWhole }: Base, selection: Selection): RecordedPlay[] {
	const commit = commitOf(revision);
	const file = resolve(folder, `${cacheKeyOf(commit, isWhole, selection)}.jsonl`);
	if (existsSync(file)) return readLines(file);
	mkdirSync(folder, { recursive: true });
	const tree = mkdtempSync(join(folder, 'tree-'));
	try {
		copyTree(commit, isWhole, tree);
		const search = ['--import', 'tsx', 'test/simulated/search/run.ts', '--record', file];
		// A mutant is a part of the change.
		const { MUTANT: _, ...env } = process.env;
		const args = [...search, ...argumentsFor(selection, tree)];
		const { status } = spawnSync(process.execPath, args, { cwd: tree, env, stdio: 'inherit' });
		if (status === 0) return readLines(file);
	} finally {
		rmSync(tree, { recursive: true });
	}
	throw new Error(
		isWhole
			? `${revision} could not play these stories. --whole-base needs a commit that has --compare itself`
			: `${revision} could not be played. If today's simulator imports what it lacks, add --whole-base`,
	);
}
