/** Handles the errors of file operations. */

import { messageOf } from '../base/errors.ts';

export function orNullOnError<T>(action: () => T): T | null {
	try {
		return action();
	} catch {
		return null;
	}
}

/** Node's own message repeats the path: `ENOENT: no such file or directory, open '…'`. */
export const fileErrorText = (error: unknown): string => messageOf(error).split(', ')[0] ?? '';
