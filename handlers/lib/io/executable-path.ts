/** Finds and starts the executables that hostmonitor starts itself. */

import { realpathSync } from 'node:fs';
import { extname, join } from 'node:path';

/** Returns the path of an executable such as `handlers/fence-host`. All are equally deep in the tree. */
export function executablePath(name: string): string {
	const self = realpathSync(process.argv[1] ?? '');
	return join(self, '../..', `${name}${extname(self)}`);
}

/** Starts such an executable, which outlives this run. If that fails, the next cycle tries again. */
export async function startDetached(name: string, args: readonly string[]): Promise<void> {
	const { spawn } = await import('node:child_process');
	const argv = [...process.execArgv, executablePath(name), ...args];
	spawn(process.execPath, argv, { detached: true, stdio: 'ignore' })
		.on('error', () => {})
		.unref();
}
