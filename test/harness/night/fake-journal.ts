/** A controller's journal in a staged night: this machine may have none, or one that is somebody else's. */

import { once } from 'node:events';
import { createServer } from 'node:net';

/** What was written to it. */
export interface Journal {
	/** As `journalctl` shows it. */
	text(): string;
	close(): void;
}

/** Listens on a socket as journald does for a program's output. */
export async function openJournal(host: string, path: string): Promise<Journal> {
	const lines: string[] = [];
	const server = createServer({ allowHalfOpen: true }, async (socket) => {
		const chunks: Buffer[] = [];
		for await (const chunk of socket) chunks.push(chunk);
		socket.end();
		// Seven lines say who writes; each of the others begins with its priority.
		const written = Buffer.concat(chunks).toString('utf8').trimEnd().split('\n').slice(7);
		const [, day, month, , time] = new Date().toUTCString().split(/,? /);
		for (const line of written) {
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
