/** Where npm has put this program. */

import { existsSync, realpathSync } from 'node:fs';
import { basename } from 'node:path';

/** The executables and their Node, if npm has installed them. Null for the package and for a checkout. */
export function readNpmPlace(): { readonly prefix: string; readonly node: string } | null {
	const [, typed = ''] = process.argv;
	const file = existsSync(typed) ? realpathSync(typed) : '';
	const [, prefix] = /^(.*\/dist)\/scripts\/hostmonitor\.js$/.exec(file) ?? [];
	// `npm install -g .` links the command to a checkout.
	const isInstalled = file.includes('/node_modules/') || basename(typed) === 'hostmonitor';
	return prefix && isInstalled ? { prefix, node: process.execPath } : null;
}
