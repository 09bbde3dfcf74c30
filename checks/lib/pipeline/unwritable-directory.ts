/** Finds a directory that this controller needs, and cannot write to. */

import { mkdirSync } from 'node:fs';
import { orNullOnError } from '#core/io/failures.ts';
import { findFullDirectory } from '#core/io/local-files.ts';
import { cacheDirProblem } from '#core/io/openstack/token-file.ts';

/** It has no `problem` if its disk is full. */
export interface UnwritableDirectory {
	readonly directory: string;
	readonly problem?: string;
}

export function findUnwritableDirectory(
	cacheDir: string,
	env: NodeJS.ProcessEnv,
): UnwritableDirectory | null {
	const full = findFullDirectory(cacheDir, env);
	if (full !== null) return { directory: full };
	orNullOnError(() => mkdirSync(cacheDir, { recursive: true, mode: 0o700 }));
	const problem = cacheDirProblem(cacheDir);
	return problem === null ? null : { directory: cacheDir, problem };
}
