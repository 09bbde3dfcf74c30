/** `npm run site` builds the manual as a web site in `.cache/site/`, and packs it for a release. */

import { mkdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { messageOf } from '#core/base/errors.ts';
import manifest from '#package.json' with { type: 'json' };
import { cacheDirectory } from './build/cached.ts';
import { buildSite } from './site/build.ts';

const usage = `usage: npm run site -- [--out DIR]

  --out  where the archive goes. Default: .cache/packages`;

async function main(): Promise<void> {
	const { values } = parseArgs({ options: { out: { type: 'string' }, help: { type: 'boolean' } } });
	if (values.help) return console.log(usage);
	const siteDir = join(cacheDirectory, 'site');
	const outDir = resolve(values.out ?? join(cacheDirectory, 'packages'));
	const archive = join(outDir, `hostmonitor-manual-${manifest.version}.tar.gz`);
	await buildSite(manifest.version, siteDir);
	await mkdir(outDir, { recursive: true });
	// A web server must be able to read the files, whatever the umask was here.
	await execa`tar -czf ${archive} --owner=0 --group=0 --mode=u=rwX,go=rX -C ${siteDir} .`;
	console.log(`${join(siteDir, 'index.html')}\n${archive}`);
}

main().catch((error: unknown) => {
	console.error(`site: ${messageOf(error)}`);
	process.exitCode = 1;
});
