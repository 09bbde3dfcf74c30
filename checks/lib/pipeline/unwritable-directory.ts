/** Finds a directory that this controller needs, and cannot write to. */

import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { orNullOnError } from '#core/io/failures.ts';
import { findFullDirectory } from '#core/io/local-files.ts';
import { cacheDirProblem } from '#core/io/openstack/token-file.ts';

/** It has no `problem` if its disk is full. */
export interface UnwritableDirectory {
	readonly directory: string;
	readonly problem?: string;
}

function canCreate(directory: string): boolean {
	const parent = dirname(directory);
	if (!existsSync(parent)) return canCreate(parent);
	const isWritable = orNullOnError(() => accessSync(parent, constants.W_OK)) !== null;
	return isWritable && statSync(parent).isDirectory();
}

export function findUnwritableDirectory(
	cacheDir: string,
	env: NodeJS.ProcessEnv,
): UnwritableDirectory | null {
	const full = findFullDirectory(cacheDir, env);
	if (full !== null) return { directory: full };
	// The first program that needs it creates it.
	if (!existsSync(cacheDir) && canCreate(cacheDir)) return null;
	const problem = cacheDirProblem(cacheDir);
	return problem === null ? null : { directory: cacheDir, problem };
}
