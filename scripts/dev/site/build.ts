/** Builds the manual as a web site, with Sphinx. Sphinx and Mermaid are fetched into `.cache/` once. */

import { createHash } from 'node:crypto';
import { cp, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { build } from 'esbuild';
import { execa } from 'execa';
import { fromRoot, readRepositoryFile } from '#cli/repository.ts';
import { cacheDirectory, ensureCachedFolder } from '../build/cached.ts';
import { readSources, sitePathOf } from './pages.ts';

const requirements = 'scripts/dev/site/requirements.txt';

/** The build of Mermaid that is a single script. It has flowcharts and sequence diagrams. */
const mermaid = { name: '@mermaid-js/tiny', version: '12.4.0' };

/** Returns a Python that has Sphinx. */
async function fetchSphinx(): Promise<string> {
	const hash = createHash('sha256').update(readRepositoryFile(requirements)).digest('hex');
	const folder = await ensureCachedFolder(`sphinx-${hash.slice(0, 8)}`, async (venv) => {
		console.error('site: installing Sphinx in .cache/ (first run only)');
		await execa`python3 -m venv ${venv}`;
		await execa`${venv}/bin/python3 -m pip install --quiet -r ${fromRoot(requirements)}`;
	});
	// The folder has been renamed, which breaks the first lines of its scripts, but not its Python.
	return join(folder, 'bin/python3');
}

const fetchMermaid = () =>
	ensureCachedFolder(`mermaid-${mermaid.version}`, async (cwd) => {
		const { stdout } = await execa({ cwd })`npm pack --silent ${mermaid.name}@${mermaid.version}`;
		await execa({ cwd })`tar -xzf ${stdout.trim()} --strip-components=1`;
	});

/** The libraries that the search's script contains. Their licences stand beside it. */
const searchLicenses = { minisearch: 'LICENSE.txt', stemmer: 'license' };

/** Compiles the scripts in `browser/`. `sections` is the JSON that `conf.py` has written. */
async function writeScripts(outDir: string, sections: string): Promise<void> {
	await build({
		entryPoints: {
			'_static/phone': fromRoot('scripts/dev/site/browser/phone.ts'),
			search: fromRoot('scripts/dev/site/browser/search.ts'),
		},
		define: { manualSections: sections },
		bundle: true,
		minify: true,
		outdir: outDir,
	});
	for (const [name, file] of Object.entries(searchLicenses))
		await cp(fromRoot(`node_modules/${name}/${file}`), join(outDir, `LICENSE-${name}`));
}

/** Replaces `outDir` with the site. Throws on any warning of Sphinx. */
export async function buildSite(version: string, outDir: string): Promise<void> {
	const { pages, files } = readSources();
	const [python, mermaidDir] = await Promise.all([fetchSphinx(), fetchMermaid()]);
	const sourceDir = await mkdtemp(join(cacheDirectory, 'site-sources-'));
	try {
		await rm(outDir, { recursive: true, force: true });
		for (const [path, text] of pages) {
			await mkdir(dirname(join(sourceDir, path)), { recursive: true });
			await writeFile(join(sourceDir, path), text);
		}
		// Sphinx copies the pictures that a page shows, but no file to which a page only links.
		for (const file of files) {
			const isPicture = /\.(png|svg)$/.test(file);
			await cp(fromRoot(file), join(isPicture ? sourceDir : outDir, sitePathOf(file)));
		}
		await execa(python, [
			...['-m', 'sphinx', '--quiet', '--fail-on-warning'],
			...['--conf-dir', fromRoot('scripts/dev/site'), '--doctree-dir', join(sourceDir, '.trees')],
			...['--define', `html_title=hostmonitor ${version}`, sourceDir, outDir],
		]);
		await writeScripts(outDir, await readFile(join(sourceDir, 'sections.json'), 'utf8'));
		await cp(join(mermaidDir, 'dist/mermaid.tiny.js'), join(outDir, 'mermaid/mermaid.tiny.js'));
		await cp(join(mermaidDir, 'LICENSE'), join(outDir, 'mermaid/LICENSE'));
		await cp(fromRoot('LICENSE'), join(outDir, 'LICENSE'));
	} finally {
		await rm(sourceDir, { recursive: true, force: true });
	}
}
