#!/usr/bin/env tsx

/**
 * `npm run package` builds a .deb and an .rpm from `dist/`, with a bundled Node. Both come from the
 * one nfpm configuration in `scripts/package/`. It then packs them into an Ansible collection, and
 * writes the bill of materials. Needs Go to build nfpm, but not root.
 */

import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { gzipSync } from 'node:zlib';
import { execa } from 'execa';
import { bashCompletion } from '#cli/completion.ts';
import { manualPage } from '#cli/manual.ts';
import { root } from '#cli/repository.ts';
import { messageOf } from '#core/base/errors.ts';
import manifest from '#package.json' with { type: 'json' };
import { cacheDirectory, ensureCachedFolder, fetchNode, nodeVersion } from './build/cached.ts';
import { packCollection } from './build/collection.ts';
import { readPackageVersion } from './build/package-version.ts';
import { billOfMaterials } from './build/third-party.ts';

const usage = `usage: npm run package -- [--arch amd64|arm64]... [--out DIR] [--version VERSION] [--fast]

  --arch     default: this machine's. Give it twice for a collection with both
  --out      default: .cache/packages
  --version  default: the version in package.json, followed by the commit's time and hash
  --fast     compress less, for tests: this takes seconds, and the packages are a third larger`;

const nfpmVersion = '2.49.1';

async function buildNfpmIfMissing(): Promise<string> {
	const folder = await ensureCachedFolder(`nfpm-${nfpmVersion}`, async (GOBIN) => {
		const { failed } = await execa('go', ['version'], { reject: false });
		if (failed)
			throw new Error('Go 1.27 or later is needed to build nfpm. Get it from https://go.dev/dl');
		console.error(
			'package: downloading and compiling the packaging tool nfpm, which takes some minutes (first run only)',
		);
		const module = `github.com/goreleaser/nfpm/v2/cmd/nfpm@v${nfpmVersion}`;
		await execa('go', ['install', module], { env: { GOBIN }, stderr: 'inherit' });
	});
	return join(folder, 'nfpm');
}

/** Returns nfpm.yaml with its `${NAME}` placeholders filled in. Throws if one has no value. */
async function renderNfpmConfig(values: Readonly<Record<string, string>>): Promise<string> {
	const text = await readFile(join(root, 'scripts/package/nfpm.yaml'), 'utf8');
	return text.replaceAll(/\$\{(\w+)\}/g, (_, name: string) => {
		const value = values[name];
		if (value === undefined) throw new Error(`nfpm.yaml: \${${name}} is not a known variable`);
		return value;
	});
}

interface Build {
	readonly version: string;
	readonly fast: boolean;
	readonly workDir: string;
	readonly outDir: string;
}

/** Builds the .deb and the .rpm of one architecture, and returns their paths. */
async function buildPackages(arch: string, build: Build): Promise<string[]> {
	const { version, fast, workDir, outDir } = build;
	const [node, nfpm] = await Promise.all([fetchNode(arch), buildNfpmIfMissing()]);
	const configText = await renderNfpmConfig({
		VERSION: version,
		ARCH: arch,
		DESCRIPTION: manifest.description,
		NODE: node,
		MADE: workDir,
		COMPRESSION: fast ? 'zstd' : 'xz',
	});
	const configFile = join(workDir, 'nfpm.yaml');
	await writeFile(configFile, configText);
	if (!fast) console.error(`package: packing for ${arch}, which takes a minute or two`);
	return await Promise.all(
		['deb', 'rpm'].map(async (packager) => {
			const args = ['package', '--config', configFile, '--packager', packager, '--target', outDir];
			const { stdout } = await execa(nfpm, args, { cwd: root });
			return stdout.slice(stdout.lastIndexOf(outDir));
		}),
	);
}

/** Writes it for the packages, and beside them. Returns the latter path. */
async function writeBillOfMaterials(version: string, workDir: string, outDir: string) {
	const bundled = JSON.parse(await readFile(join(root, 'dist/third-party.json'), 'utf8'));
	const bill = billOfMaterials(version, bundled, nodeVersion);
	const path = join(outDir, `hostmonitor-${version}.cdx.json`);
	for (const file of [join(workDir, 'sbom.cdx.json'), path])
		await writeFile(file, `${JSON.stringify(bill, null, '\t')}\n`);
	return path;
}

async function main(): Promise<void> {
	const string = { type: 'string' } as const;
	const boolean = { type: 'boolean' } as const;
	const strings = { type: 'string', multiple: true } as const;
	const { values } = parseArgs({
		options: { arch: strings, out: string, version: string, fast: boolean, help: boolean },
	});
	if (values.help) return console.log(usage);
	const architectures = new Set(values.arch ?? [process.arch === 'x64' ? 'amd64' : process.arch]);
	for (const arch of architectures) {
		if (!['amd64', 'arm64'].includes(arch))
			throw new Error(`--arch ${arch}: expected amd64 or arm64`);
	}
	const version = values.version ?? (await readPackageVersion(root, manifest.version));
	const outDir = resolve(values.out ?? join(cacheDirectory, 'packages'));
	for (const folder of [outDir, cacheDirectory]) await mkdir(folder, { recursive: true });
	const workDir = await mkdtemp(join(cacheDirectory, 'package-'));
	try {
		await writeFile(join(workDir, 'completion'), bashCompletion());
		await writeFile(join(workDir, 'hostmonitor.8.gz'), gzipSync(manualPage(), { level: 9 }));
		const bill = await writeBillOfMaterials(version, workDir, outDir);
		const build = { version, fast: values.fast ?? false, workDir, outDir };
		const packages: string[] = [];
		for (const arch of architectures) packages.push(...(await buildPackages(arch, build)));
		const collection = { version, packages, workDir: join(workDir, 'collection'), outDir };
		console.log([...packages, await packCollection(collection), bill].join('\n'));
	} finally {
		await rm(workDir, { recursive: true, force: true });
	}
}

main().catch((error: unknown) => {
	console.error(`package: ${messageOf(error)}`);
	process.exitCode = 1;
});
