/**
 * Bundles a program that runs the simulator, with the product's hottest pure functions memoised.
 */

import { spawnSync } from 'node:child_process';
import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { root } from '#cli/repository.ts';
import { standaloneValidators } from '#dev/build/standalone.ts';
import { memoKeys } from './memo.ts';

const library = join(root, 'handlers/lib');

/** A file of the product, by its path in the repository, with another text. */
export interface ChangedFile {
	readonly file: string;
	readonly text: string;
}

/** Wraps the functions that `memoKeys` lists in `memoised`. Other exports of their files stay. */
const memoPlugin = (changed?: ChangedFile): Plugin => ({
	name: 'memoise',
	setup({ onLoad, onResolve }) {
		const load = async (path: string) => {
			const isChanged = changed !== undefined && path === join(root, changed.file);
			const contents = isChanged ? changed.text : await readFile(path, 'utf8');
			return { contents, loader: 'ts', resolveDir: dirname(path) } as const;
		};
		onLoad({ filter: /\/(handlers|checks)\/lib\/.*\.ts$/, namespace: 'file' }, ({ path }) => {
			const file = path.slice(library.length + 1);
			const names = Object.keys(memoKeys[file] ?? {});
			if (names.length === 0) return load(path);
			const plain = JSON.stringify(`plain:${path}`);
			const memoFile = JSON.stringify(join(import.meta.dirname, 'memo.ts'));
			const contents = [
				`export * from ${plain};`,
				`import * as plain from ${plain};`,
				`import { memoised, memoKeys } from ${memoFile};`,
				`const keys = memoKeys[${JSON.stringify(file)}];`,
				...names.map((name) => `export const ${name} = memoised(plain.${name}, keys.${name});`),
			];
			return { contents: contents.join('\n'), loader: 'js', resolveDir: dirname(path) };
		});
		onResolve({ filter: /^plain:/ }, ({ path }) => ({
			path: path.slice('plain:'.length),
			namespace: 'plain',
		}));
		onLoad({ filter: /.*/, namespace: 'plain' }, ({ path }) => load(path));
	},
});

/** A bundle that can be run, and the function that deletes it. */
export interface Bundled {
	readonly file: string;
	remove(): Promise<void>;
}

/** Bundles a file of the repository. The bundle runs the product much faster than tsx does. */
export async function bundleRunner(entryPoint: string, changed?: ChangedFile): Promise<Bundled> {
	await mkdir(join(root, '.cache'), { recursive: true });
	const workDir = await mkdtemp(join(root, '.cache/player-'));
	const file = join(workDir, 'run.mjs');
	await build({
		absWorkingDir: root,
		entryPoints: [join(root, entryPoint)],
		outfile: file,
		bundle: true,
		platform: 'node',
		target: 'node26',
		format: 'esm',
		logLevel: 'warning',
		// The YAML parser is CommonJS, and requires Node's own modules.
		banner: {
			js: "const require = (await import('node:module')).createRequire(import.meta.url);",
		},
		// This folds spreads of literals into plain literals.
		minifySyntax: true,
		sourcemap: 'inline',
		sourcesContent: false,
		plugins: [memoPlugin(changed), await standaloneValidators(root)],
	});
	return { file, remove: () => rm(workDir, { recursive: true, force: true }) };
}

/** Bundles a file of the repository, runs it with these arguments, and returns its exit code. */
export async function runBundled(
	entryPoint: string,
	args: readonly string[],
	changed?: ChangedFile,
): Promise<number> {
	const { file, remove } = await bundleRunner(entryPoint, changed);
	// A process without tsx, and with a larger young heap for the garbage of many cycles.
	const nodeArgs = ['--max-semi-space-size=32', file, ...args];
	const { status } = spawnSync(process.execPath, nodeArgs, { stdio: 'inherit' });
	await remove();
	return status ?? 1;
}
