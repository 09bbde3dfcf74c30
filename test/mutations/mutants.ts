/** Breaks a copy of the source tree in one way, and asks the tests that guard against it. */

import { cp, mkdir, mkdtemp, readdir, readFile, rm, symlink } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { execa } from 'execa';
import type { Ended } from './mutant-reporter.ts';

/** Tests of one file, by what is in their titles, that go red on a mutant. */
interface Guard {
	readonly file: string;
	readonly title: string;
}

/** One way to break the code, and the tests that guard against it. */
export interface Mutant {
	readonly name: string;
	/** What is broken, in one line. */
	readonly what: string;
	readonly patch: string;
	readonly guards: readonly Guard[];
	/** Titles of the tests in `attacks/attacks.test.ts` whose attack succeeds where this is broken. */
	readonly attacks: readonly string[];
}

/** `broken`: nothing can be said of the mutant, because its patch or its tests are at fault. */
export type Verdict =
	| { readonly kind: 'killed'; readonly by: string }
	| { readonly kind: 'survived' | 'broken'; readonly reason: string };

const root = fileURLToPath(new URL('../../', import.meta.url));
const folder = import.meta.dirname;
const cache = join(root, '.cache');
const notCopied = ['.git', '.cache', 'dist', 'node_modules'];
/** Longer than any guard takes on a busy machine: a mutant may loop. */
const guardMs = 600_000;

/** The model plays the same few schedules every time, and looks for no smaller one that is red. */
const modelEnv = { SEED: '3', SCHEDULES: '300', WORKERS: '1', SHRINK: 'no' };

/** All mutants, by folder and name; a patch begins with what it breaks, and names its guards. */
export async function loadMutants(): Promise<Mutant[]> {
	const files = (await readdir(folder, { recursive: true }))
		.filter((file) => file.endsWith('.patch'))
		.sort();
	return Promise.all(
		files.map(async (file) => {
			const patch = join(folder, file);
			const [header = ''] = (await readFile(patch, 'utf8')).split(/^diff --git /m, 1);
			const guards = [...header.matchAll(/^Red: (\S+) "(.+)"$/gm)].map(
				([, path = '', title = '']): Guard => ({ file: path, title }),
			);
			const [what = ''] = header.split('\n');
			if (what === '' || guards.length === 0) {
				throw new Error(`${file}: it has to say what is broken, and which tests notice`);
			}
			const attacks = [...header.matchAll(/^Attack: "(.+)"$/gm)].map(([, title = '']) => title);
			return { name: basename(file, '.patch'), what, patch, guards, attacks };
		}),
	);
}

/** The titles of the guards, by file: each file is run once. */
export function titlesByFile(guards: readonly Guard[]): Map<string, string[]> {
	const files = new Map<string, string[]>();
	for (const { file, title } of guards) files.set(file, [...(files.get(file) ?? []), title]);
	return files;
}

/** Copies the tree as it is now, committed or not, and shares its packages. The copy goes when the action is done. */
export async function withCopy<T>(action: (dir: string) => Promise<T>): Promise<T> {
	await mkdir(cache, { recursive: true });
	const dir = await mkdtemp(join(cache, 'mutant-'));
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

/** What git says if the patch does not fit; null if it does. */
export async function applyPatch(dir: string, patch: string): Promise<string | null> {
	// Inside a repository git would pass over what is not in its own folder of it, silently.
	const env = { GIT_CEILING_DIRECTORIES: cache };
	// One line of context has to be the same on each side: comments around it may change.
	const { exitCode, stderr } = await execa('git', ['apply', '-C1', patch], {
		cwd: dir,
		env,
		reject: false,
	});
	return exitCode === 0 ? null : stderr;
}

/** Runs the tests of one file, or those that have one of these in their titles: how each ended, what was said. */
export async function runTests(
	dir: string,
	file: string,
	titles: readonly string[],
	timeout = guardMs,
): Promise<{ readonly ended: readonly Ended[]; readonly output: string }> {
	const results = join(dir, `${file}.jsonl`);
	const reporter = fileURLToPath(new URL('mutant-reporter.ts', import.meta.url));
	const patterns = titles.map((title) => title.replace(/[.*+?^${}()|[\]\\/]/g, '\\$&'));
	const options = [
		'--import',
		'tsx',
		`--test-reporter=${reporter}`,
		`--test-reporter-destination=${results}`,
		...patterns.map((pattern) => `--test-name-pattern=${pattern}`),
	];
	const ran = await execa(process.execPath, [...options, file], {
		cwd: dir,
		timeout,
		env: modelEnv,
		reject: false,
		all: true,
	});
	const lines = (await readFile(results, 'utf8').catch(() => '')).split('\n').filter(Boolean);
	const ended = lines.map((line): Ended => JSON.parse(line));
	return { ended, output: ran.timedOut ? `not done within ${timeout} ms` : ran.all.slice(-2000) };
}

/** What the tests of one guard say of a mutant that they ran on. */
function judge(title: string, ended: readonly Ended[]): Verdict {
	const named = ended.filter((test) => test.title.includes(title));
	if (named.length === 0) return { kind: 'broken', reason: `no test "${title}" ran` };
	const red = named.find(({ end }) => end === 'asserted');
	if (red) return { kind: 'killed', by: red.title };
	const broke = named.find(({ end }) => end === 'broke');
	return broke
		? { kind: 'broken', reason: `"${broke.title}" broke: ${broke.error}` }
		: { kind: 'survived', reason: `"${title}" is green` };
}

/** Breaks a copy of the tree, and asks every guard; the first that does not notice decides. */
export const tryMutant = ({ patch, guards }: Mutant): Promise<Verdict> =>
	withCopy(async (dir) => {
		const refused = await applyPatch(dir, patch);
		if (refused) return { kind: 'broken', reason: `its patch does not apply any more: ${refused}` };
		const verdicts: Verdict[] = [];
		for (const [file, titles] of titlesByFile(guards)) {
			const { ended, output } = await runTests(dir, file, titles);
			const said = titles.map((title) => judge(title, ended));
			const broken = said.find(({ kind }) => kind === 'broken');
			if (broken?.kind === 'broken') return { ...broken, reason: `${broken.reason}\n${output}` };
			verdicts.push(...said);
		}
		const [first] = [...verdicts.filter(({ kind }) => kind === 'survived'), ...verdicts];
		return first ?? { kind: 'broken', reason: 'it has no guards' };
	});
