/** Puts rendered files into a folder, or says how they differ from what is there. */

import { chmod, chown, mkdir, open, readFile, rename, rm, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { InputError, messageOf } from '../../../handlers/lib/errors.ts';
import type { RenderedFile } from './agent-config.ts';

/** What became of one file, or would: the names of files that differ are all that `--check` needs. */
export async function writeFiles(out: string, files: readonly RenderedFile[], isCheck: boolean) {
	const changed: string[] = [];
	const lines: string[] = [];
	for (const { name, content } of files) {
		const path = resolve(out, name);
		const before = await current(path);
		if (before === content) {
			lines.push(`unchanged ${path}`);
			continue;
		}
		changed.push(path);
		lines.push(`${isCheck ? (before === null ? 'missing' : 'differs') : 'written'} ${path}`);
		if (!isCheck) await write(path, content, before !== null);
		// A key is not for the terminal.
		else if (!path.endsWith('.pem')) lines.push(...difference(before ?? '', content));
	}
	return { lines, changed };
}

/** The lines that would go, and those that would come; secrets stay unsaid. */
function difference(before: string, after: string): string[] {
	const [old, next] = [before.split('\n'), after.split('\n')];
	const hide = (line: string) =>
		line.replace(/("(?:encrypt|token|agent|default|master)": )".*"/, '$1"…"');
	return [
		...old.filter((line) => !next.includes(line)).map((line) => `  - ${hide(line)}`),
		...next.filter((line) => !old.includes(line)).map((line) => `  + ${hide(line)}`),
	];
}

async function current(path: string): Promise<string | null> {
	try {
		return await readFile(path, 'utf8');
	} catch (error) {
		if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return null;
		throw new InputError(`${path} cannot be read: ${messageOf(error)}`);
	}
}

/** What holds a key or a token is for the agents' user and group only. */
const modeOf = (path: string) =>
	/(local|hostmonitor|reaches)\.json$|-key\.pem$/.test(path) ? 0o640 : 0o644;

/** An agent does not start with a file that it cannot read. So root gives a new file the folder's group, or `consul`. */
async function readAgentGroup(folder: string): Promise<number> {
	if (process.getuid?.() !== 0) return -1;
	const [, consul = -1] = /^consul:[^:]*:(\d+):/m.exec((await current('/etc/group')) ?? '') ?? [];
	return (await stat(folder)).gid || Number(consul);
}

/** Writes a file whole or not at all, also after a crash; mode and owner stay what they were. */
async function write(path: string, content: string, isOld: boolean): Promise<void> {
	// An agent that reloads meanwhile takes *.json and *.hcl only.
	const temporary = `${path}.${process.pid}.tmp`;
	try {
		await mkdir(dirname(path), { recursive: true });
		const file = await open(temporary, 'wx', 0o600);
		try {
			await file.writeFile(content);
			await file.sync();
		} finally {
			await file.close();
		}
		const before = isOld
			? await stat(path)
			: { mode: modeOf(path), uid: -1, gid: await readAgentGroup(dirname(path)) };
		await chown(temporary, before.uid, before.gid);
		await chmod(temporary, before.mode & 0o777);
		await rename(temporary, path);
	} catch (error) {
		await rm(temporary, { force: true });
		const reason = messageOf(error).split(', ')[0];
		throw new InputError(`${path} cannot be written: ${reason}`, { cause: error });
	}
}
