/**
 * Gives each build of a package its own version, because apt, dnf and the Ansible playbook skip a
 * package whose version is already installed.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';

/** Formats seconds since the epoch as `20261224093000`. */
const formatTimestamp = (seconds: number): string =>
	new Date(seconds * 1000).toISOString().replace(/\D/g, '').slice(0, 14);

/**
 * Returns the time of the newest commit, given the commit times oldest first. Each commit counts as
 * at least one second later than its predecessor, because a rebase creates several within a second,
 * and clocks differ.
 */
const monotonicCommitTime = (times: readonly number[]): number =>
	times.reduce((previous, time) => Math.max(time, previous + 1), 0);

/**
 * Returns the version of a package that is built from this checkout now. dpkg and rpm sort the
 * three forms in this order:
 *
 * - `0.3.0+20261224093000.g1a2b3c4`: a commit and its time
 * - `0.3.0+20261224093000.g1a2b3c4.20261224101500`: with uncommitted changes, plus the build time
 * - `0.3.0+20261224110000`: sources without git, and the build time
 *
 * A release candidate begins with `0.3.0-rc.1`. nfpm writes that as `0.3.0~rc.1`, which dpkg and rpm
 * sort before `0.3.0`.
 */
export async function readPackageVersion(
	root: string,
	release: string,
	nowMs = Date.now(),
): Promise<string> {
	const buildTimestamp = formatTimestamp(nowMs / 1000);
	if (!existsSync(join(root, '.git'))) return `${release}+${buildTimestamp}`;
	const git = async (...args: readonly string[]) =>
		(await execa('git', args, { cwd: root, lines: true, timeout: 60_000 })).stdout;
	const [commits, changes] = await Promise.all([
		git('rev-list', '--timestamp', '--date-order', '--reverse', 'HEAD'),
		git('status', '--porcelain', '--untracked-files=normal'),
	]);
	const time = monotonicCommitTime(commits.map((line) => Number.parseInt(line, 10)));
	const hash = commits.at(-1)?.split(' ')[1]?.slice(0, 7);
	const commitVersion = `${release}+${formatTimestamp(time)}.g${hash}`;
	return changes.length > 0 ? `${commitVersion}.${buildTimestamp}` : commitVersion;
}
