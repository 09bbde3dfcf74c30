/** Detects whether hostmonitor was installed with npm, and where. */

import { existsSync, realpathSync } from 'node:fs';
import { basename } from 'node:path';

/**
 * Returns the directory of the executables and the path of Node if npm installed them. Returns null
 * for the system package and for a checkout.
 */
export function readNpmLocation(): { readonly prefix: string; readonly node: string } | null {
	const [, invokedPath = ''] = process.argv;
	const file = existsSync(invokedPath) ? realpathSync(invokedPath) : '';
	const [, prefix] = /^(.*\/dist)\/scripts\/hostmonitor\.js$/.exec(file) ?? [];
	// `npm install -g .` links the command to a checkout, whose path has no `node_modules`.
	const isInstalled = file.includes('/node_modules/') || basename(invokedPath) === 'hostmonitor';
	return prefix && isInstalled ? { prefix, node: process.execPath } : null;
}
