/** Writes the file of the status page: once, or after each reading of `--watch`. */

import { lstat } from 'node:fs/promises';
import { InputError, messageOf } from '#core/base/errors.ts';
import { fileErrorText } from '#core/io/failures.ts';
import { replaceFile } from '#core/io/local-files.ts';
import type { PageCloud } from './content.ts';
import { statusPageOf } from './html.ts';

/**
 * The page names VMs and operators, so other local users may not read it. A web server reads it through
 * the group, also on a hardened controller with `umask 077`.
 */
const newFileMode = 0o640;

/**
 * Replaces the file atomically, so that a web server never sends half a page. An existing file
 * keeps its mode, and its owner and group as far as this user may set them.
 */
export async function writePageFile(path: string, html: string): Promise<void> {
	try {
		const existing = await lstat(path).catch(() => undefined);
		// The rename would destroy a device such as /dev/null, or the link /dev/stdout.
		if (existing && !existing.isFile()) throw new Error('it is not a regular file');
		replaceFile(path, html, existing ? existing.mode & 0o777 : newFileMode, existing);
	} catch (error) {
		throw new InputError(`--html ${path}: cannot be written: ${fileErrorText(error)}`, {
			cause: error,
		});
	}
}

/** A reading of the cloud, and when it ended, in wall ms. */
export type PageReading = { readonly at: number } & (
	| { readonly ok: true; readonly cloud: PageCloud }
	| { readonly ok: false; readonly error: string }
);

/**
 * Returns the function that writes the page after each reading. After a failed reading, the page has
 * the error above the last known state. Only the first write may throw, because its error is most
 * likely a wrong path. `print` gets a line only when something changes, so that no journal fills up.
 */
export function openLivePage(path: string, refreshSeconds: number, print: (line: string) => void) {
	let cloud: PageCloud | null = null;
	let lastLine: string | null = null;
	return async (reading: PageReading): Promise<void> => {
		if (reading.ok) cloud = reading.cloud;
		const error = reading.ok ? null : reading.error;
		let line = error ?? `Writing the status page to ${path} every ${refreshSeconds} s.`;
		try {
			await writePageFile(
				path,
				statusPageOf({ writtenAt: reading.at, refreshSeconds, error, cloud }),
			);
		} catch (writeError) {
			if (lastLine === null) throw writeError;
			line = messageOf(writeError);
		}
		if (line !== lastLine) print(line);
		lastLine = line;
	};
}
