/**
 * Records in a file's mtime that an API has been slow to answer. It only saves requests, so errors
 * are ignored.
 */

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { orNullOnError } from '../failures.ts';
import type { SlownessRecord } from '../http/retry.ts';
import { replaceFile } from '../local-files.ts';

/** The check `masakari` waits for slow answers, and renews the record every minute. */
const lifetimeMs = 120_000;

export function openSlownessRecord(directory: string, api: 'nova' | 'masakari'): SlownessRecord {
	const path = join(directory, `${api}-is-slow`);
	const recordedAt = () => statSync(path, { throwIfNoEntry: false })?.mtimeMs;
	return {
		isSlow: () => Math.abs(Date.now() - (orNullOnError(recordedAt) ?? 0)) < lifetimeMs,
		recordSlowAnswer: () => void orNullOnError(() => replaceFile(path, '')),
	};
}
