/**
 * Makes curl greet a mail server with a whole name. By itself curl uses the short host name, which
 * many servers refuse.
 *
 * curl takes the greeting from the URL's path. The URL may hold a password, so it stays in the
 * operator's file. But if a URL has no path, curl appends the name of the file that it uploads. So the
 * mail is put into a file that is named like the greeting, and a path in the URL still wins.
 */

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { hostname, networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { orNullOnError } from '#core/io/failures.ts';

/**
 * Returns the host name if it has a domain, or else an address in brackets, as RFC 5321 allows. DNS is
 * not asked, because it may hang during the very outage that the mail is about.
 */
export function greetingOf(hostName: string, addresses: readonly string[]): string {
	const isWholeName = /^[a-z\d-]+(\.[a-z\d-]+)+$/i.test(hostName);
	return isWholeName ? hostName : `[${addresses[0] ?? '127.0.0.1'}]`;
}

const readOwnAddresses = () =>
	Object.values(orNullOnError(networkInterfaces) ?? {})
		.flatMap((addresses) => addresses ?? [])
		.filter(({ family, internal }) => family === 'IPv4' && !internal)
		.map(({ address }) => address);

/**
 * Calls `send` with curl's arguments for uploading this mail. If no file can be written, as on a full
 * disk, they name stdin: a mail with curl's own greeting is better than none.
 */
export async function withMailUpload<T>(
	mail: string,
	send: (uploadArgs: readonly string[]) => Promise<T>,
): Promise<T> {
	const directory = await mkdtemp(join(tmpdir(), 'hostmonitor-mail-')).catch(() => null);
	if (directory === null) return await send(['--upload-file', '-']);
	try {
		const file = join(directory, greetingOf(hostname(), readOwnAddresses()));
		const source = await writeFile(file, mail).then(
			() => file,
			() => '-',
		);
		// Without --globoff, curl would take the brackets for a range of files.
		return await send(['--globoff', '--upload-file', source]);
	} finally {
		await rm(directory, { recursive: true, force: true }).catch(() => {});
	}
}
