/** What is fetched or built once, into `.cache/`. */

import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { execa } from 'execa';

/** Where all of it is. */
export const cache = resolve(import.meta.dirname, '../../../.cache');

/** Makes a folder of the cache, unless it is there; one that was interrupted leaves nothing. */
export async function cached(name: string, make: (work: string) => Promise<void>): Promise<string> {
	const folder = join(cache, name);
	if (existsSync(folder)) return folder;
	await mkdir(cache, { recursive: true });
	const work = await mkdtemp(`${folder}-`);
	try {
		await make(work);
		await rename(work, folder);
	} finally {
		await rm(work, { recursive: true, force: true });
	}
	return folder;
}

/** The Node that packages have inside. */
const nodeVersion = '24.24.0';

/** Node's binary in `bin/node`, as npm's registry has it: npm checks what it gets. */
export function fetchNode(arch = process.arch === 'x64' ? 'amd64' : process.arch): Promise<string> {
	const name = `node-linux-${arch === 'amd64' ? 'x64' : arch}`;
	return cached(`${name}-${nodeVersion}`, async (cwd) => {
		const { stdout } = await execa('npm', ['pack', '--silent', `${name}@${nodeVersion}`], {
			cwd,
		});
		await execa('tar', ['-xzf', stdout.trim(), '--strip-components=1'], { cwd });
		await rm(join(cwd, stdout.trim()));
	});
}
