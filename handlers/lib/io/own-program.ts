/** Finds the executables in `handlers/` that hostmonitor starts itself. */

import { realpathSync } from 'node:fs';
import { extname, join } from 'node:path';

/** Returns the path of such an executable. Every executable is in a folder beside `handlers/`. */
export function ownProgram(name: string): string {
	const self = realpathSync(process.argv[1] ?? '');
	return join(self, '../../handlers', `${name}${extname(self)}`);
}
