/** Asks git about a checkout. */

import { execa } from 'execa';

export function openGit(checkout: string) {
	const git = async (...args: string[]) =>
		(await execa('git', args, { cwd: checkout, timeout: 60_000 })).stdout;
	const readPaths = async (command: string, ...args: string[]) =>
		(await git(command, '-z', ...args)).split('\0').filter(Boolean);
	return {
		git,
		readPaths,
		readUntracked: () => readPaths('ls-files', '--others', '--exclude-standard'),
	};
}
