/**
 * Reads the page's markup and styles, and compiles its script. Only tests and the build run this
 * code: `scripts/dev/build.ts` replaces the module by its result, so esbuild is not shipped.
 */

import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';

const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));
const read = (name: string) => readFileSync(pathOf(name), 'utf8');

/** Returns the TypeScript of `browser/` as one JavaScript module. */
function bundleScript(): string {
	const { outputFiles } = buildSync({
		entryPoints: [pathOf('browser/main.ts')],
		bundle: true,
		platform: 'browser',
		format: 'esm',
		write: false,
	});
	return outputFiles.map(({ text }) => text).join('');
}

export const readAssets = () => ({
	body: read('body.html'),
	style: read('style.css') + read('diagram.css'),
	script: bundleScript(),
});
