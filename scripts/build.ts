/**
 * `npm run build`: bundles each executable into a file of `dist/` that needs nothing but Node, and a launcher.
 * A file of `dist/` is only ever replaced by its successor: an agent may run it at any moment.
 */
import { createHash } from 'node:crypto';
import { chmod, mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { isBuiltin } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { deflateSync } from 'node:zlib';
import { build, type Metafile, type Plugin, transform } from 'esbuild';
import { standaloneValidators } from './lib/build/standalone.ts';
import { readAssets } from './lib/rehearse/page/assets.ts';

const root = resolve(import.meta.dirname, '..');
const dist = join(root, 'dist');

await main();

async function main(): Promise<void> {
	const entryPoints = await executables();
	await mkdir(join(root, '.cache'), { recursive: true });
	const work = await mkdtemp(join(root, '.cache/build-'));
	try {
		const files = [...(await bundle(entryPoints, work)), 'package.json'];
		await writeFile(join(work, 'package.json'), '{ "type": "commonjs" }\n');
		await publish(work, files);
		// On stderr: before `npm run demo -- --json` it would be no line of JSON.
		console.error(`dist: ${entryPoints.length} executables`);
	} finally {
		await rm(work, { recursive: true, force: true });
	}
}

async function executables(): Promise<string[]> {
	const found = ['scripts/hostmonitor.ts'];
	for (const directory of ['handlers', 'checks']) {
		for (const entry of await readdir(join(root, directory), { withFileTypes: true })) {
			if (entry.isFile() && entry.name.endsWith('.ts')) found.push(join(directory, entry.name));
		}
	}
	return found.sort();
}

async function bundle(entryPoints: readonly string[], work: string): Promise<string[]> {
	const { outputFiles, metafile } = await build({
		absWorkingDir: root,
		entryPoints: [...entryPoints],
		outbase: root,
		outdir: work,
		bundle: true,
		platform: 'node',
		target: 'node20',
		format: 'cjs',
		// Node's own loader for import() takes longer than what is loaded by it.
		supported: { 'dynamic-import': false },
		metafile: true,
		write: false,
		logLevel: 'warning',
		logOverride: { 'empty-import-meta': 'error' },
		plugins: [await standaloneValidators(root), pageAssets()],
	});
	refuse(metafile);
	const launcher = await readFile(join(root, 'scripts/lib/build/launcher.ts'), 'utf8');
	const { code: start } = await transform(launcher, {
		loader: 'ts',
		format: 'cjs',
		target: 'node20',
	});
	const files: string[] = [];
	for (const { path, text } of outputFiles) {
		const codePath = path.replace(/\.js$/, '.code.js');
		await mkdir(dirname(path), { recursive: true });
		// Read every few seconds, and by nobody. Only in a step of its own do top-level names stay, for traces.
		const { code } = await transform(text.replace(/^#!.*\n/, ''), {
			minify: true,
			target: 'node20',
		});
		const hash = createHash('sha256').update(code).digest('hex');
		await writeFile(codePath, `${code}// ${hash}`);
		await writeFile(path, `#!/usr/bin/env node\n${start}`);
		await chmod(path, 0o755);
		files.push(codePath, path);
	}
	return files.map((path) => path.slice(work.length + 1));
}

/** The page of `rehearse` is a part of the bundle. It is packed, since few runs need it. */
function pageAssets(): Plugin {
	const minify = async (text: string, loader: 'css' | 'js') =>
		(await transform(text, { loader, minify: true, format: 'esm' })).code;
	const load = async () => {
		const assets = readAssets();
		const [style, script] = [await minify(assets.style, 'css'), await minify(assets.script, 'js')];
		const packed = deflateSync(JSON.stringify({ ...assets, style, script })).toString('base64');
		const unpack = `require('node:zlib').inflateSync(Buffer.from('${packed}', 'base64'))`;
		return { contents: `export const readAssets = () => JSON.parse(${unpack});` };
	};
	return { name: 'page', setup: ({ onLoad }) => onLoad({ filter: /\/page\/assets\.ts$/ }, load) };
}

// Loading the schema compiler takes longer than all else a handler does.
function refuse({ inputs, outputs }: Metafile): void {
	const compiler = Object.keys(inputs).find((path) => /\/ajv\/(?!dist\/runtime\/)/.test(path));
	if (compiler !== undefined) throw new Error(`the schema compiler is in a bundle: ${compiler}`);
	const imports = Object.values(outputs).flatMap((output) => output.imports);
	const missing = imports.find(({ path, external }) => external && !isBuiltin(path));
	if (missing !== undefined) throw new Error(`a bundle would need ${missing.path} beside it`);
}

async function publish(work: string, files: readonly string[]): Promise<void> {
	for (const file of files) {
		await mkdir(dirname(join(dist, file)), { recursive: true });
		await rename(join(work, file), join(dist, file));
	}
	for (const file of await readdir(dist, { recursive: true, withFileTypes: true })) {
		const path = join(file.parentPath, file.name);
		if (file.isFile() && !files.includes(path.slice(dist.length + 1))) await rm(path);
	}
}
