/** Writes metrics files for node_exporter's textfile collector. */

import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../errors.ts';

/** Replaces a check's metrics file atomically. Returns an error message, or null on success. */
export function writeMetrics(directory: string, check: string, text: string): string | null {
	const file = join(directory, `hostmonitor-${check}.prom`);
	// The collector reads only files that end in .prom, so it ignores this one.
	const temporary = `${file}.${process.pid}`;
	try {
		writeFileSync(temporary, `${text}\n`, { mode: 0o644 });
		renameSync(temporary, file);
		return null;
	} catch (error) {
		rmSync(temporary, { force: true });
		return messageOf(error);
	}
}
