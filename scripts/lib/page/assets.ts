/**
 * Reads a page's markup and styles, and compiles its script. Only tests and the build run this
 * code: `scripts/dev/build.ts` replaces the module by its result, so esbuild is not shipped.
 */

import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';

/** Each folder has a `body.html` and a `browser/main.ts`. Its styles follow the shared ones. */
const pages = {
	rehearse: { folder: '../rehearse/page/', styles: ['style.css', 'diagram.css'] },
	status: { folder: '../operate/status/page/', styles: ['style.css', 'hosts.css'] },
};
const sharedStyles = ['style.css', 'racks.css'];

export type PageName = keyof typeof pages;
export const pageNames = Object.keys(pages) as PageName[];

const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));
const read = (name: string) => readFileSync(pathOf(name), 'utf8');

/** Returns the TypeScript of a page as one JavaScript module. */
function bundleScript(folder: string): string {
	const { outputFiles } = buildSync({
		entryPoints: [pathOf(`${folder}browser/main.ts`)],
		bundle: true,
		platform: 'browser',
		format: 'esm',
		write: false,
	});
	return outputFiles.map(({ text }) => text).join('');
}

export function readAssets(page: PageName) {
	const { folder, styles } = pages[page];
	return {
		body: read(`${folder}body.html`),
		style: [...sharedStyles, ...styles.map((name) => folder + name)].map(read).join(''),
		script: bundleScript(folder),
	};
}
