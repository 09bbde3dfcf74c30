/** Caches the Keystone token in a file between runs, so that not every run has to authenticate. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { type CachedToken, validateCachedToken } from '../../schema/answers/keystone-answers.ts';
import type { CloudConfig } from '../../schema/files/clouds-file.ts';
import { digest } from '../../schema/files/config.ts';
import { fileErrorText, orNullOnError } from '../failures.ts';
import { replaceFile } from '../local-files.ts';

/** A cached token. The cache only saves time, so any problem with it is treated as a cache miss. */
export interface TokenFile {
	read(): CachedToken | null;
	/** Saves the token if possible. Errors are ignored. */
	write(token: CachedToken): void;
	/** Deletes the cached token, unless it has already been replaced by another one. */
	drop(token: string): void;
}

const { O_NOFOLLOW, O_RDONLY } = fs.constants;
const maxBytes = 128 * 1024;

/**
 * Returns why this directory cannot be used as the cache, as a message for the operator; null if it
 * can.
 */
export function cacheDirProblem(directory: string): string | null {
	try {
		const stat = fs.statSync(directory);
		const uid = process.getuid?.();
		if (!stat.isDirectory()) return 'is not a directory';
		if ((stat.mode & 0o022) !== 0) return 'is writable by other users, expected mode 0700';
		if (uid !== 0 && stat.uid !== uid) return 'belongs to another user';
		fs.accessSync(directory, fs.constants.W_OK | fs.constants.X_OK);
		return null;
	} catch (error) {
		const reason = fileErrorText(error);
		if (reason.startsWith('ENOENT'))
			return 'does not exist (hostmonitor creates it if it has the permission)';
		return `cannot be used: ${reason}`;
	}
}

/** Returns a digest of a cloud's identity and addresses. The secret is not part of it. */
export const identityDigest = ({ secret: _, description: __, ...rest }: CloudConfig): string =>
	digest(rest);

function readPrivateToken(path: string): CachedToken | null {
	const file = fs.openSync(path, O_RDONLY | O_NOFOLLOW);
	try {
		const stat = fs.fstatSync(file);
		const isPrivate = stat.isFile() && stat.uid === process.getuid?.() && (stat.mode & 0o077) === 0;
		if (!isPrivate || stat.size > maxBytes) return null;
		const validated = validateCachedToken(JSON.parse(fs.readFileSync(file, 'utf8')));
		return validated.ok ? validated.value : null;
	} finally {
		fs.closeSync(file);
	}
}

/**
 * Returns the token cache for this cloud. The directory is created on the first write. A failure
 * costs only one more Keystone request in the next run, and `validate` reports it.
 */
export function openTokenFile(directory: string, cloud: CloudConfig): TokenFile {
	const path = join(directory, `token-${identityDigest(cloud)}.json`);
	const read = () => orNullOnError(() => readPrivateToken(path));
	return {
		read,
		write: (cached) => {
			orNullOnError(() => fs.mkdirSync(directory, { recursive: true, mode: 0o700 }));
			if (cacheDirProblem(directory) === null)
				orNullOnError(() => replaceFile(path, JSON.stringify(cached)));
		},
		drop: (token) => {
			if (read()?.token === token) orNullOnError(() => fs.unlinkSync(path));
		},
	};
}

/** Caches nothing. For callers that test whether Keystone issues a token right now. */
export const noTokenFile: TokenFile = { read: () => null, write: () => {}, drop: () => {} };
