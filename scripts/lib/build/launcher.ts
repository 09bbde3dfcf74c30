/**
 * What `npm run build` makes each executable; the executable's own code is in a file beside it. V8 keeps what it has
 * compiled of that code, where systemd gives the agents a cache. Node's own compile cache saves half as much: it lacks
 * every function that is compiled when it is first called.
 */

import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { Script } from 'node:vm';

const file = __filename.replace(/\.js$/, '.code.js');
const source = readFileSync(file);
/** The code's last line. The cache begins with the hash of the code that it belongs to. */
const hash = source.subarray(-64);
const directory = process.env['CACHE_DIRECTORY'];
const cache = directory && join(directory, `${basename(file)}.cache`);

function readCompiled(path: string): Buffer | undefined {
	try {
		const kept = readFileSync(path);
		return hash.equals(kept.subarray(0, hash.length)) ? kept.subarray(hash.length) : undefined;
	} catch {
		return undefined; // there is none yet
	}
}

const cachedData = cache ? readCompiled(cache) : undefined;
// The build writes ASCII alone.
const text = `(function (require, module, exports) {${source.toString('latin1')}\n})`;
const script = new Script(text, { filename: file, ...(cachedData && { cachedData }) });
if (cache && (!cachedData || script.cachedDataRejected)) {
	// At the end, since functions are compiled when they are first called.
	process.once('exit', () => {
		try {
			const kept = Buffer.concat([hash, script.createCachedData()]);
			// A damaged one would crash V8: it is on the disk before it has its name.
			writeFileSync(`${cache}.${process.pid}`, kept, { flush: true });
			renameSync(`${cache}.${process.pid}`, cache);
		} catch {
			// The next run tries again.
		}
	});
}
script.runInThisContext()(require, module, exports);
