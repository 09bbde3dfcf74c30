/**
 * A fake systemd journal for one controller of an on-call exercise. This machine may have no
 * journal, and a real one must not get these entries.
 */

import { once } from 'node:events';
import { createServer } from 'node:net';

/** The entries that were written to the journal. */
export interface Journal {
	/** Returns the entries as `journalctl` shows them. */
	text(): string;
	close(): void;
}

/** Listens on a Unix socket, like journald's socket for the output of programs. */
export async function openJournal(host: string, path: string): Promise<Journal> {
	const lines: string[] = [];
	const server = createServer({ allowHalfOpen: true }, async (socket) => {
		const chunks: Buffer[] = [];
		for await (const chunk of socket) chunks.push(chunk);
		socket.end();
		// The first seven lines are the header that identifies the writer. Each other line begins with
		// its priority.
		const messageLines = Buffer.concat(chunks).toString('utf8').trimEnd().split('\n').slice(7);
		const [, day, month, , time] = new Date().toUTCString().split(/,? /);
		for (const line of messageLines) {
			lines.push(`${month} ${day} ${time} ${host} hostmonitor: ${line.replace(/^<\d>/, '')}`);
		}
	});
	server.listen(path);
	await once(server, 'listening');
	return {
		text: () => lines.join('\n') || '-- No entries --',
		close: () => void server.close(),
	};
}
