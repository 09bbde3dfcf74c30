/** Decides when the check `masakari` copies the projects' names from Keystone to KV. */

import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '#core/base/errors.ts';
import type { Context } from '#core/context.ts';
import { orNullOnError } from '#core/io/failures.ts';
import { updateProjectNames } from '../stored-projects.ts';

const intervalMs = 600_000;

/** Never rejects. A file's date has the last attempt, because a date in KV would wake every controller. */
export async function updateProjectNamesIfDue(context: Context, cacheDir: string): Promise<void> {
	if (!context.readProjects) return;
	const path = join(cacheDir, 'projects-listed');
	const listedAt = orNullOnError(() => statSync(path).mtimeMs) ?? 0;
	if (Math.abs(Date.now() - listedAt) < intervalMs) return;
	orNullOnError(() => writeFileSync(path, '\n', { mode: 0o600 }));
	await updateProjectNames(context).catch((error: unknown) =>
		context.log('warn', `The names of the projects were not stored: ${messageOf(error)}`),
	);
}
