/**
 * The launcher that `npm run build` installs as each executable. It runs the real code, which is in
 * `NAME.code.js` beside it, and saves V8's compiled code in the cache directory that systemd
 * provides to the agents. Node's built-in compile cache saves only half as much time, because it
 * omits functions that are compiled lazily, on their first call.
 */

import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { Script } from 'node:vm';

const codeFile = __filename.replace(/\.js$/, '.code.js');
const source = readFileSync(codeFile);
/**
 * The last line of the code is its hash. A cache file starts with the hash of the code that it was
 * compiled from.
 */
const hash = source.subarray(-64);
const cacheDirectory = process.env['CACHE_DIRECTORY'];
const cacheFile = cacheDirectory && join(cacheDirectory, `${basename(codeFile)}.cache`);

function readCompiled(path: string): Buffer | undefined {
	try {
		const cacheContent = readFileSync(path);
		return hash.equals(cacheContent.subarray(0, hash.length))
			? cacheContent.subarray(hash.length)
			: undefined;
	} catch {
		return undefined; // no cache file yet
	}
}

const cachedData = cacheFile ? readCompiled(cacheFile) : undefined;
// The build emits only ASCII, so it can be decoded as latin1.
const wrappedSource = `(function (require, module, exports) {${source.toString('latin1')}\n})`;
const script = new Script(wrappedSource, { filename: codeFile, ...(cachedData && { cachedData }) });
if (cacheFile && (!cachedData || script.cachedDataRejected)) {
	// Save the cache at exit, because functions are compiled on their first call.
	process.once('exit', () => {
		const temporary = `${cacheFile}.${process.pid}`;
		try {
			const cacheContent = Buffer.concat([hash, script.createCachedData()]);
			// A damaged cache would crash V8, so flush it to disk before renaming it into place.
			writeFileSync(temporary, cacheContent, { flush: true });
			renameSync(temporary, cacheFile);
		} catch {
			// The disk may be full. The next run tries again.
			if (existsSync(temporary)) rmSync(temporary);
		}
	});
}
script.runInThisContext()(require, module, exports);
