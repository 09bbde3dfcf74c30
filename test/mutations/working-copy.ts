/** A temporary copy of the repository that can be mutated, and how tests are run in it. */

import { randomUUID } from 'node:crypto';
import { cp, mkdir, mkdtemp, readdir, readFile, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import type { TestResult } from './mutant-reporter.ts';

const notCopied = ['.git', '.cache', 'dist', 'node_modules'];
/** Longer than any test takes on a busy machine. It ends a mutant that loops. */
const timeoutMs = 1_800_000;

/** The model runs the same schedules every time, and does not shrink one that fails. */
const modelEnv = { SEED: '3', SCHEDULES: '300', WORKERS: '1', SHRINK: 'no' };

/** Runs an action on a copy of the working tree, uncommitted changes included, and deletes it. */
export async function withCopy<T>(action: (dir: string) => Promise<T>): Promise<T> {
	await mkdir(join(root, '.cache'), { recursive: true });
	const dir = await mkdtemp(join(root, '.cache/mutant-'));
	try {
		const entries = (await readdir(root)).filter((entry) => !notCopied.includes(entry));
		await Promise.all(
			entries.map((entry) => cp(join(root, entry), join(dir, entry), { recursive: true })),
		);
		await symlink(join(root, 'node_modules'), join(dir, 'node_modules'));
		return await action(dir);
	} finally {
		await rm(dir, { recursive: true, force: true });
	}
}

/** Runs the tests of a file whose titles contain one of `titles`, or all if `titles` is empty. */
export async function runTests(
	dir: string,
	file: string,
	titles: readonly string[],
): Promise<{ readonly results: readonly TestResult[]; readonly output: string }> {
	const report = join(dir, `${randomUUID()}.jsonl`);
	const options = [
		'--import',
		'tsx',
		`--test-reporter=${join(import.meta.dirname, 'mutant-reporter.ts')}`,
		`--test-reporter-destination=${report}`,
		...titles.map((title) => `--test-name-pattern=${RegExp.escape(title)}`),
	];
	const { timedOut, all } = await execa(process.execPath, [...options, file], {
		cwd: dir,
		timeout: timeoutMs,
		env: modelEnv,
		reject: false,
		all: true,
	});
	const lines = (await readFile(report, 'utf8').catch(() => '')).split('\n').filter(Boolean);
	return {
		results: lines.map((line): TestResult => JSON.parse(line)),
		output: timedOut ? `not done within ${timeoutMs} ms` : all.slice(-2000),
	};
}
