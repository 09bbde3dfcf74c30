/**
 * Reads the output of `consul kv export` in place of the live KV, so that a rehearsal needs no
 * Consul.
 */

import { createReadStream } from 'node:fs';
import { addAbortSignal } from 'node:stream';
import { InputError, messageOf } from '../../../handlers/lib/errors.ts';
import type { Stored } from '../../../handlers/lib/model/world.ts';
import { parseStored } from '../../../handlers/lib/schema/kv/stored.ts';
import { valueAt } from '../../../handlers/lib/schema/validate.ts';

const maxMiB = 256;

async function readJson(file: string, signal: AbortSignal): Promise<unknown> {
	const chunks: Buffer[] = [];
	let size = 0;
	try {
		for await (const chunk of addAbortSignal(
			signal,
			file === '-' ? process.stdin : createReadStream(file),
		)) {
			size += chunk.length;
			if (size > maxMiB * 2 ** 20) throw new Error(`it is larger than ${maxMiB} MiB`);
			chunks.push(chunk);
		}
	} catch (cause) {
		throw new InputError(`--kv ${file}: cannot be read: ${messageOf(cause).split(', ')[0]}`, {
			cause,
		});
	}
	const bytes = Buffer.concat(chunks);
	try {
		// PowerShell's `>` writes UTF-16.
		return JSON.parse(new TextDecoder(bytes[0] === 0xff ? 'utf-16le' : 'utf-8').decode(bytes));
	} catch {
		// The parser's error would quote the file, and a wrong file may contain secrets (I7).
		return null;
	}
}

/**
 * Reads hostmonitor's keys from an export, or from an answer of `/v1/kv/?recurse`. `-` is stdin.
 */
export async function readExport(
	file: string,
	prefix: string,
	signal: AbortSignal,
): Promise<Stored> {
	const rows = await readJson(file, signal);
	const formatError = new InputError(
		`--kv ${file}: not a KV export. To create one, run: consul kv export ${prefix}/`,
	);
	if (!Array.isArray(rows)) throw formatError;
	const entries = rows.flatMap((row: unknown) => {
		const key = valueAt(row, '/key') ?? valueAt(row, '/Key');
		const Value = valueAt(row, '/value') ?? valueAt(row, '/Value') ?? '';
		if (typeof key !== 'string' || typeof Value !== 'string') throw formatError;
		const Key = key.slice(prefix.length + 1);
		return key.startsWith(`${prefix}/`) ? [{ Key, Value, ModifyIndex: 1, Flags: 0 }] : [];
	});
	if (entries.length > 0) return parseStored(entries, 1);
	throw new InputError(
		`--kv ${file}: the export has no key below ${prefix}/. Check kv_prefix, and export from the Consul cluster that the setting hub names (by default the first network)`,
	);
}
