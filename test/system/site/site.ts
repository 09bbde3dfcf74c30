/** Builds the manual's web site as a release does, and unpacks its archive as an operator does. */

import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';

/** Returns the site's folder, and the paths of its pages. The folder is removed after the file's tests. */
export async function unpackSite(): Promise<{ siteDir: string; pages: string[] }> {
	const siteDir = mkdtempSync(join(tmpdir(), 'hostmonitor-site-'));
	after(() => rmSync(siteDir, { recursive: true, force: true }));
	const build = ['--import', 'tsx', 'scripts/dev/site.ts', '--out', siteDir];
	const { stdout } = await execa(process.execPath, build, { cwd: root, lines: true });
	await execa`tar -xzf ${stdout.at(-1) ?? ''} -C ${siteDir}`;
	const files = readdirSync(siteDir, { recursive: true, encoding: 'utf8' });
	return { siteDir, pages: files.filter((file) => file.endsWith('.html')) };
}
