/**
 * Keeps what a large file was parsed to in `cache_dir`, so that the next process need not parse it again.
 *
 * The file may have passwords (I7). So the result is encrypted and signed, with a key that is derived from
 * the file's text. Only who can read the file can read or forge its cache, and any change voids that.
 */

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import manifest from '#package.json' with { type: 'json' };
import { replaceFile } from '../local-files.ts';

/** A shorter file is parsed within some hundredths of a second. */
const minLength = 32 * 1024;
const [algorithm, ivBytes, tagBytes] = ['aes-256-gcm', 12, 16] as const;

/** Most runs need neither module, and each takes milliseconds to load. */
function loadModules() {
	const require = createRequire(process.execPath);
	const crypto: typeof import('node:crypto') = require('node:crypto');
	const v8: typeof import('node:v8') = require('node:v8');
	return { crypto, v8 };
}

/** Returns `parse()`, from the cache if that is of the same text and the same release. */
export function parseWithCache<T>(cacheFile: string, text: string, parse: () => T): T {
	if (text.length < minLength) return parse();
	const { crypto, v8 } = loadModules();
	const key = crypto.createHash('sha256').update(`${manifest.version}\n${text}`).digest();
	try {
		const stored = Buffer.from(readFileSync(cacheFile, 'latin1'), 'base64');
		const decipher = crypto.createDecipheriv(algorithm, key, stored.subarray(0, ivBytes), {
			authTagLength: tagBytes,
		});
		decipher.setAuthTag(stored.subarray(-tagBytes));
		const content = stored.subarray(ivBytes, -tagBytes);
		return v8.deserialize(Buffer.concat([decipher.update(content), decipher.final()]));
	} catch {
		// The cache is missing, outdated or damaged.
	}
	const value = parse();
	try {
		const iv = crypto.randomBytes(ivBytes);
		const cipher = crypto.createCipheriv(algorithm, key, iv);
		const parts = [iv, cipher.update(v8.serialize(value)), cipher.final(), cipher.getAuthTag()];
		replaceFile(cacheFile, Buffer.concat(parts).toString('base64'));
	} catch {
		// The next process parses the file again.
	}
	return value;
}
