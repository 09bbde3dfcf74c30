/**
 * The launcher that `npm run build` installs as each executable. It runs the real code, which is in
 * `NAME.code.js` beside it, and saves V8's compiled code in the cache directory that systemd
 * provides to the agents, or for an operator's command in that user's own. Node's built-in compile cache
 * saves only half as much time, because it omits functions that are compiled lazily, on their first call.
 */

import * as fs from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

const codeFile = __filename.replace(/\.js$/, '.code.js');
const source = fs.readFileSync(codeFile);
/**
 * The last line of the code is its hash. A cache file starts with the hash of the code that it was
 * compiled from.
 */
const hash = source.subarray(-64);
const { CACHE_DIRECTORY, XDG_CACHE_HOME, HOME } = process.env;
const cacheHome = XDG_CACHE_HOME || (HOME && join(HOME, '.cache'));
const isCommand = basename(codeFile) === 'hostmonitor.code.js';
const cacheDirectory =
	CACHE_DIRECTORY || (isCommand && cacheHome && join(cacheHome, 'hostmonitor'));
const cacheFile = cacheDirectory && join(cacheDirectory, `${basename(codeFile)}.cache`);

/** The cache holds code that runs with this user's rights, so nobody else may be able to write it. */
const isOwn = ({ uid, mode }: fs.Stats) => uid === process.geteuid?.() && (mode & 0o022) === 0;

/** A command follows no link, which the owner of another `HOME` could point at a directory of root's. */
const statOfDirectory = CACHE_DIRECTORY ? fs.statSync : fs.lstatSync;

/** V8 trusts its cached data, and would crash on a damaged file in every run. So the file also has their checksum. */
const headOf = (data: Buffer): Buffer =>
	Buffer.concat([hash, Buffer.from(crc32(data).toString(16).padStart(8, '0'))]);

function readCompiled(path: string): Buffer | undefined {
	try {
		if (!isOwn(statOfDirectory(dirname(path)))) return undefined;
		const file = fs.openSync(
			path,
			fs.constants.O_RDONLY | fs.constants.O_NOFOLLOW | fs.constants.O_NONBLOCK,
		);
		const content = isOwn(fs.fstatSync(file)) ? fs.readFileSync(file) : undefined;
		fs.closeSync(file);
		const [head, data] = [
			content?.subarray(0, hash.length + 8),
			content?.subarray(hash.length + 8),
		];
		return data?.length && head?.equals(headOf(data)) ? data : undefined;
	} catch {
		return undefined; // no cache file yet
	}
}

/** Creates a directory only inside one of this user's own. `sudo` may have kept another user's `HOME`. */
function isOwnDirectory(path: string): boolean {
	if (!fs.existsSync(path) && isOwnDirectory(dirname(path))) fs.mkdirSync(path, 0o700);
	return isOwn(statOfDirectory(path));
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
			if (!isOwnDirectory(dirname(cacheFile))) return;
			const data = script.createCachedData();
			fs.writeFileSync(temporary, Buffer.concat([headOf(data), data]), { flag: 'wx', mode: 0o600 });
			fs.renameSync(temporary, cacheFile);
		} catch {
			// The disk may be full. The next run tries again.
			if (fs.existsSync(temporary)) fs.rmSync(temporary);
		}
	});
}
script.runInThisContext()(require, module, exports);
