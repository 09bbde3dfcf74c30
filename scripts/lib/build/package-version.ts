/** A version for each build of a package: apt, dnf and the play install nothing whose version they have already. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';

/** `20261224093000`, of seconds since the epoch. */
const stampOf = (seconds: number): string =>
	new Date(seconds * 1000).toISOString().replace(/\D/g, '').slice(0, 14);

/**
 * The time of the last of these commits, which come oldest first. Each counts as later than the one before: a rebase makes
 * several within a second, and clocks differ.
 */
const lastOf = (times: readonly number[]): number =>
	times.reduce((before, time) => Math.max(time, before + 1), 0);

/**
 * The version of a package that is built from this checkout now. dpkg and rpm sort these forms as they stand here:
 *
 *     0.3.0+20261224093000.g1a2b3c4                   a commit, and its time
 *     0.3.0+20261224093000.g1a2b3c4.20261224101500    with changes that are not committed, and the time of the build
 *     0.3.0+20261224110000                            sources without git, and the time of the build
 */
export async function readPackageVersion(
	root: string,
	release: string,
	nowMs = Date.now(),
): Promise<string> {
	const built = stampOf(nowMs / 1000);
	if (!existsSync(join(root, '.git'))) return `${release}+${built}`;
	const git = async (...args: readonly string[]) =>
		(await execa('git', args, { cwd: root, lines: true, timeout: 60_000 })).stdout;
	const [commits, changes] = await Promise.all([
		git('rev-list', '--timestamp', '--date-order', '--reverse', 'HEAD'),
		git('status', '--porcelain', '--untracked-files=normal'),
	]);
	const time = lastOf(commits.map((line) => Number.parseInt(line, 10)));
	const hash = commits.at(-1)?.split(' ')[1]?.slice(0, 7);
	const committed = `${release}+${stampOf(time)}.g${hash}`;
	return changes.length > 0 ? `${committed}.${built}` : committed;
}
