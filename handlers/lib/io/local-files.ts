/** Writes the controller's own files. Its disk may be full, and that must lose no alarm. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { orNullOnError } from './failures.ts';

/**
 * Replaces a file atomically. If that fails, the old file stays, and no other is left behind. `owner`
 * is set as far as this user may.
 */
export function replaceFile(
	path: string,
	content: string,
	permissions = 0o600,
	owner?: Pick<fs.Stats, 'uid' | 'gid'>,
): void {
	const temporary = `${path}.${process.pid}.tmp`;
	try {
		// A killed run may have left this file, and another user may have put a link there.
		fs.rmSync(temporary, { force: true });
		const file = fs.openSync(temporary, 'wx', 0o600);
		try {
			const isRoot = process.getuid?.() === 0;
			if (owner) orNullOnError(() => fs.fchownSync(file, isRoot ? owner.uid : -1, owner.gid));
			fs.fchmodSync(file, permissions);
			fs.writeFileSync(file, content);
		} finally {
			fs.closeSync(file);
		}
		fs.renameSync(temporary, path);
	} catch (error) {
		orNullOnError(() => fs.unlinkSync(temporary));
		throw error;
	}
}

/** systemd names a unit's directories in variables, with colons between several. */
const unitDirectory = (variable: string | undefined) => variable?.split(':')[0] || undefined;

/** What a controller must keep between runs while it cannot use KV. */
export interface StateFile {
	read(): string | null;
	/** Throws if the text can be stored nowhere. */
	write(text: string): void;
}

/**
 * While the file cannot be written, a spare one in the agent's runtime directory takes its place. That
 * directory is in memory, so a full disk does not affect it.
 */
export function openStateFile(directory: string, name: string, env: NodeJS.ProcessEnv): StateFile {
	const path = join(directory, name);
	const runtimeDirectory = unitDirectory(env['RUNTIME_DIRECTORY']);
	const spare = runtimeDirectory && join(runtimeDirectory, `hostmonitor-${name}`);
	const read = (file: string) => orNullOnError(() => fs.readFileSync(file, 'utf8'));
	return {
		read: () => (spare ? read(spare) : null) ?? read(path),
		write(text) {
			try {
				replaceFile(path, text);
				if (spare) fs.rmSync(spare, { force: true });
			} catch (error) {
				if (!spare) throw error;
				replaceFile(spare, text);
			}
		},
	};
}

/** Consul's Raft log grows in steps of up to 16 MiB. */
const minFreeBytes = 16 * 1024 * 1024;

function isFull(directory: string): boolean {
	const { blocks, bavail, bsize, files, ffree } = fs.statfsSync(directory);
	// Some file systems report no size, or no number of inodes.
	return (blocks > 0 && bavail * bsize < minFreeBytes) || (files > 0 && ffree === 0);
}

/** Returns the agent's data directory or `cacheDir` if its file system is full, and else null. */
export function findFullDirectory(cacheDir: string, env: NodeJS.ProcessEnv): string | null {
	const directories = [unitDirectory(env['STATE_DIRECTORY']) ?? cacheDir, cacheDir];
	return directories.find((directory) => orNullOnError(() => isFull(directory))) ?? null;
}
