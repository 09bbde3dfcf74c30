/** Builds the packages and the Ansible collection for tests, once for each version and state of the tree. */

import { createHash } from 'node:crypto';
import { cpSync, existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { fromRoot, root } from '#cli/repository.ts';
import { cacheDirectory, ensureCachedFolder } from '#dev/build/cached.ts';

/** Hashes all that a package can contain. */
async function hashTree(): Promise<string> {
	const git = execa({ cwd: root, lines: true, timeout: 60_000 });
	const sources = await git`git ls-files --cached --others --exclude-standard -- . :!test`;
	const built = await git`git ls-files --others -- dist`;
	const hash = createHash('sha256');
	for (const file of [...sources.stdout, ...built.stdout].map(fromRoot).filter(existsSync))
		hash.update(file).update(readFileSync(file));
	return hash.digest('hex').slice(0, 12);
}

/** Returns the folder with the .deb, the .rpm and the collection of this version. */
export async function buildPackages(version = '1.0.0'): Promise<string> {
	const prefix = `test-packages-${await hashTree()}`;
	const folder = await ensureCachedFolder(`${prefix}-${version}`, async (out) => {
		const args = ['scripts/dev/package.ts', '--fast', '--out', out, '--version', version];
		await execa(process.execPath, ['--import', 'tsx', ...args], { cwd: root });
	});
	for (const name of readdirSync(cacheDirectory)) {
		if (name.startsWith('test-packages-') && !name.startsWith(prefix))
			rmSync(join(cacheDirectory, name), { recursive: true });
	}
	return folder;
}

export async function providePackages(outDir: string, version?: string): Promise<void> {
	cpSync(await buildPackages(version), outDir, { recursive: true });
}
