/** Writes rendered files into a directory, or shows how they differ from the existing files. */

import { chmod, chown, mkdir, open, readFile, rename, rm, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { InputError, messageOf } from '#core/base/errors.ts';
import { fileErrorText } from '#core/io/failures.ts';
import type { RenderedFile } from './agent-config.ts';

/**
 * Writes the files that differ. With `checkOnly` it shows their differences instead. Returns the
 * output lines, and the paths of the files that differ.
 */
export async function writeOrDiffFiles(
	directory: string,
	files: readonly RenderedFile[],
	{ checkOnly }: { readonly checkOnly: boolean },
) {
	const differingPaths: string[] = [];
	const lines: string[] = [];
	for (const { name, content } of files) {
		const path = resolve(directory, name);
		const before = await readIfExists(path);
		if (before === content) {
			lines.push(`unchanged ${path}`);
			continue;
		}
		differingPaths.push(path);
		lines.push(`${checkOnly ? (before === null ? 'missing' : 'differs') : 'written'} ${path}`);
		if (!checkOnly) await writeAtomically(path, content, before);
		// A PEM file may hold a private key, so its content is never printed.
		else if (!path.endsWith('.pem')) lines.push(...maskedDiffLines(before ?? '', content));
	}
	return { lines, differingPaths };
}

/** Returns the lines that would be removed and added, with secrets masked. */
function maskedDiffLines(before: string, after: string): string[] {
	const [oldLines, newLines] = [before.split('\n'), after.split('\n')];
	const maskSecrets = (line: string) =>
		line.replace(/("(?:encrypt|token|agent|default|master|initial_management)": )".*"/, '$1"…"');
	const onlyIn = (lines: readonly string[], others: readonly string[], sign: string) =>
		lines.filter((line) => !others.includes(line)).map((line) => `  ${sign} ${maskSecrets(line)}`);
	return [...onlyIn(oldLines, newLines, '-'), ...onlyIn(newLines, oldLines, '+')];
}

async function readIfExists(path: string): Promise<string | null> {
	try {
		return await readFile(path, 'utf8');
	} catch (error) {
		if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return null;
		throw new InputError(`${path} cannot be read: ${messageOf(error)}`);
	}
}

/** Such a file is readable only by its owner and group. `local.json` is also meant for the operator's secrets. */
const isSecret = (path: string, content: string) =>
	/local\.json$|-key\.pem$/.test(path) || content.includes('"token":');

/**
 * Returns the group for a new file, or -1 to keep the default. An agent does not start if it cannot
 * read a file, so root assigns the directory's group, or else `consul`.
 */
async function readAgentGroup(folder: string): Promise<number> {
	if (process.getuid?.() !== 0) return -1;
	const [, consulGid = -1] =
		/^consul:[^:]*:(\d+):/m.exec((await readIfExists('/etc/group')) ?? '') ?? [];
	return (await stat(folder)).gid || Number(consulGid);
}

/**
 * Creates a directory and its missing parents. The agent runs as another user than root, and must
 * be able to enter root's directories whatever the umask is.
 */
async function makeDirectories(directory: string): Promise<void> {
	const firstCreated = await mkdir(directory, { recursive: true });
	if (firstCreated === undefined || process.getuid?.() !== 0) return;
	for (let path = directory; path.startsWith(firstCreated); path = dirname(path)) {
		// A directory may have inherited its parent's setgid bit.
		await chmod(path, (await stat(path)).mode | 0o755);
	}
}

async function createSyncedFile(path: string, content: string): Promise<void> {
	await using file = await open(path, 'wx', 0o600);
	await file.writeFile(content);
	await file.sync();
}

/**
 * Writes a file atomically, so that a crash leaves no partial file. An existing file keeps its mode
 * and owner, unless it gets its first secret.
 */
async function writeAtomically(
	path: string,
	content: string,
	before: string | null,
): Promise<void> {
	// An agent that reloads meanwhile ignores this name: it reads only *.json and *.hcl.
	const temporary = `${path}.${process.pid}.tmp`;
	try {
		await makeDirectories(dirname(path));
		await createSyncedFile(temporary, content);
		const isPrivate = isSecret(path, content);
		const attributes =
			before !== null && (!isPrivate || isSecret(path, before))
				? await stat(path)
				: { mode: isPrivate ? 0o640 : 0o644, uid: -1, gid: await readAgentGroup(dirname(path)) };
		await chown(temporary, attributes.uid, attributes.gid);
		await chmod(temporary, attributes.mode & 0o777);
		await rename(temporary, path);
	} catch (error) {
		await rm(temporary, { force: true });

		throw new InputError(`${path} cannot be written: ${fileErrorText(error)}`, { cause: error });
	}
}
