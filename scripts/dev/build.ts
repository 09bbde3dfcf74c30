/**
 * `npm run build`: writes two files to `dist/` for each executable, a bundle that needs only Node,
 * and its launcher. It adds the fence agents' wrappers, and the bundled packages' licence notices. Files are replaced
 * atomically, because a Consul agent may run them at any moment.
 */

import { createHash } from 'node:crypto';
import {
	chmod,
	cp,
	mkdir,
	mkdtemp,
	readdir,
	readFile,
	rename,
	rm,
	writeFile,
} from 'node:fs/promises';
import { isBuiltin } from 'node:module';
import { dirname, join } from 'node:path';
import { deflateSync } from 'node:zlib';
import { build, type Metafile, type Plugin, transform } from 'esbuild';
import { readEmbeddedFiles } from '#cli/install/embedded.ts';
import { type PageName, pageNames, readAssets } from '#cli/page/assets.ts';
import { root } from '#cli/repository.ts';
import { wrappersFolder } from '#core/io/fence/wrappers-folder.ts';
import { standaloneValidators } from './build/standalone.ts';
import { noticesText, readBundledPackages } from './build/third-party.ts';

const dist = join(root, 'dist');

await main();

async function main(): Promise<void> {
	const entryPoints = await findExecutables();
	await mkdir(join(root, '.cache'), { recursive: true });
	const workDir = await mkdtemp(join(root, '.cache/build-'));
	try {
		const files = [
			...(await bundle(entryPoints, workDir)),
			...(await copyWrappers(workDir)),
			'package.json',
		];
		await writeFile(join(workDir, 'package.json'), '{ "type": "commonjs" }\n');
		await publish(workDir, files);
		// On stderr, because this line would corrupt the JSON output of `npm run demo -- --json`.
		console.error(`dist: ${entryPoints.length} executables`);
	} finally {
		await rm(workDir, { recursive: true, force: true });
	}
}

async function findExecutables(): Promise<string[]> {
	const found = ['scripts/hostmonitor.ts', 'scripts/send-event.ts'];
	for (const directory of ['handlers', 'checks']) {
		for (const entry of await readdir(join(root, directory), { withFileTypes: true })) {
			if (entry.isFile() && entry.name.endsWith('.ts')) found.push(join(directory, entry.name));
		}
	}
	return found.sort();
}

async function bundle(entryPoints: readonly string[], workDir: string): Promise<string[]> {
	const { outputFiles, metafile } = await build({
		absWorkingDir: root,
		entryPoints: [...entryPoints],
		outbase: root,
		outdir: workDir,
		bundle: true,
		platform: 'node',
		target: 'node26',
		format: 'cjs',
		// Turn import() into require(). Starting Node's ESM loader takes longer than the imports do.
		supported: { 'dynamic-import': false },
		metafile: true,
		write: false,
		logLevel: 'warning',
		logOverride: { 'empty-import-meta': 'error' },
		plugins: [await standaloneValidators(root), pageAssets(), embeddedFiles(), wrappersInDist()],
	});
	checkBundles(metafile);
	const launcher = await readFile(join(root, 'scripts/dev/build/launcher.ts'), 'utf8');
	const { code: launcherCode } = await transform(launcher, {
		loader: 'ts',
		format: 'cjs',
		target: 'node26',
	});
	const written = outputFiles.map(async ({ path, text }) => {
		const codePath = path.replace(/\.js$/, '.code.js');
		await mkdir(dirname(path), { recursive: true });
		// The bundle is loaded every few seconds, so it is minified. Doing that in a separate step
		// keeps the top-level names for stack traces.
		const minified = await transform(text.replace(/^#!.*\n/, ''), {
			minify: true,
			target: 'node26',
		});
		// The launcher reads only ASCII, and esbuild leaves other characters in regular expressions as they are.
		const code = minified.code.replace(
			/[\u0080-\uffff]/g,
			(character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
		);
		const hash = createHash('sha256').update(code).digest('hex');
		await writeFile(codePath, `${code}// ${hash}`);
		await writeFile(path, `#!/usr/bin/env node\n${launcherCode}`);
		await chmod(path, 0o755);
		return [codePath, path];
	});
	const executables = (await Promise.all(written)).flat();
	const paths = executables.map((path) => path.slice(workDir.length + 1));
	return [...paths, ...(await writeThirdParty(metafile, workDir))];
}

/** Writes the notices, and the list of which `npm run package` makes the bill of materials. */
async function writeThirdParty(metafile: Metafile, workDir: string): Promise<string[]> {
	const packages = await readBundledPackages(root, metafile);
	const files = {
		'THIRD-PARTY-NOTICES.txt': noticesText(packages),
		'third-party.json': JSON.stringify(packages.map(({ notice: _, ...component }) => component)),
	};
	for (const [name, text] of Object.entries(files)) await writeFile(join(workDir, name), text);
	return Object.keys(files);
}

function embeddedFiles(): Plugin {
	const contents = `export const readEmbeddedFiles = () => (${JSON.stringify(readEmbeddedFiles())});`;
	const filter = /\/install\/embedded\.ts$/;
	return { name: 'embedded', setup: ({ onLoad }) => onLoad({ filter }, () => ({ contents })) };
}

/** Copies the scripts that fence agents run, with their modes. */
async function copyWrappers(workDir: string): Promise<string[]> {
	await cp(wrappersFolder, join(workDir, 'wrappers'), { recursive: true });
	return (await readdir(wrappersFolder)).map((name) => join('wrappers', name));
}

/** Points a bundle to that copy. `module` is that of its launcher. */
function wrappersInDist(): Plugin {
	const contents = `export const wrappersFolder = require('node:path').join(module.path, '../wrappers');`;
	const filter = /\/fence\/wrappers-folder\.ts$/;
	return { name: 'wrappers', setup: ({ onLoad }) => onLoad({ filter }, () => ({ contents })) };
}

/**
 * Embeds the files of the HTML pages in the bundle, in place of `assets.ts`, which needs
 * esbuild. They are compressed, since few runs use them.
 */
function pageAssets(): Plugin {
	const minify = async (text: string, loader: 'css' | 'js') =>
		(await transform(text, { loader, minify: true, format: 'esm' })).code;
	const minified = async (page: PageName) => {
		const { body, style, script } = readAssets(page);
		return [page, { body, style: await minify(style, 'css'), script: await minify(script, 'js') }];
	};
	const load = async () => {
		const assets = Object.fromEntries(await Promise.all(pageNames.map(minified)));
		const compressed = deflateSync(JSON.stringify(assets)).toString('base64');
		const decompress = `require('node:zlib').inflateSync(Buffer.from('${compressed}', 'base64'))`;
		return { contents: `export const readAssets = (page) => JSON.parse(${decompress})[page];` };
	};
	return { name: 'page', setup: ({ onLoad }) => onLoad({ filter: /\/page\/assets\.ts$/ }, load) };
}

// Fails the build if a bundle needs a package at run time, or contains the schema compiler. Loading
// that compiler takes longer than everything else that a handler does.
function checkBundles({ inputs, outputs }: Metafile): void {
	const compiler = Object.keys(inputs).find((path) => /\/ajv\/(?!dist\/runtime\/)/.test(path));
	if (compiler !== undefined) throw new Error(`the schema compiler is in a bundle: ${compiler}`);
	const imports = Object.values(outputs).flatMap((output) => output.imports);
	const missing = imports.find(({ path, external }) => external && !isBuiltin(path));
	if (missing !== undefined) throw new Error(`a bundle would need ${missing.path} beside it`);
}

async function publish(workDir: string, files: readonly string[]): Promise<void> {
	for (const file of files) {
		await mkdir(dirname(join(dist, file)), { recursive: true });
		await rename(join(workDir, file), join(dist, file));
	}
	for (const file of await readdir(dist, { recursive: true, withFileTypes: true })) {
		const path = join(file.parentPath, file.name);
		if (file.isFile() && !files.includes(path.slice(dist.length + 1))) await rm(path);
	}
}
