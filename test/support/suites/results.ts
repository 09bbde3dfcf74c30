/** Remembers which suites have passed in full, and on which code, so that `--resume` can skip them. */

import { createHash } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';

/** Hashes the last commit's tree, and all that differs from it. */
async function readCodeId(checkout: string): Promise<string> {
	const git = async (...args: string[]) =>
		(await execa('git', args, { cwd: checkout, timeout: 60_000 })).stdout;
	const hash = createHash('sha256')
		.update(await git('rev-parse', 'HEAD^{tree}'))
		.update(await git('diff', '--binary', 'HEAD'));
	const untracked = (await git('ls-files', '-z', '--others', '--exclude-standard')).split('\0');
	for (const file of untracked.filter(Boolean))
		hash.update(file).update(readFileSync(join(checkout, file)));
	return hash.digest('hex');
}

export async function openPassedSuites(checkout: string) {
	mkdirSync(join(checkout, '.cache'), { recursive: true });
	const [file, code] = [join(checkout, '.cache/passed-suites'), await readCodeId(checkout)];
	const lines = new Set(existsSync(file) ? readFileSync(file, 'utf8').split('\n') : []);
	return {
		has: (name: string) => lines.has(`${code} ${name}`),
		add: (name: string) => appendFileSync(file, `${code} ${name}\n`),
	};
}
