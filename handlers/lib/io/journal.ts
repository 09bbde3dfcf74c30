/**
 * Writes to systemd's journal. Consul keeps no log of its checks and handlers, so this is the
 * lasting record of what they did.
 */

import { connect, type Socket } from 'node:net';

export interface Journal {
	/** `priority` is a syslog level: 3 error, 4 warning, 6 info. */
	write(priority: number, line: string): void;
	/** Flushes the written lines and closes the stream. It takes at most one second. */
	end(): Promise<void>;
}

/**
 * The header of journald's stream protocol: our identifier, no unit, default priority 6, lines may
 * have a priority prefix, and no forwarding.
 */
const header = 'hostmonitor\n\n6\n1\n0\n0\n0\n';
const flushTimeoutMs = 1000;

/**
 * Connects on the first write, so that a run which logs nothing costs nothing. Without systemd the
 * lines are discarded.
 */
export function openJournal(path = '/run/systemd/journal/stdout'): Journal {
	let socket: Socket | undefined;
	const open = () => {
		// journald shuts down its side of the connection immediately.
		const opened = connect({ path, allowHalfOpen: true });
		opened.on('error', () => {});
		opened.write(header);
		return opened;
	};
	return {
		write: (priority, line) => {
			socket ??= open();
			socket.write(`<${priority}>${line}\n`);
		},
		end: async () => {
			const openSocket = socket;
			if (!openSocket || openSocket.closed) return;
			await new Promise<void>((resolve) => {
				const timer = setTimeout(() => openSocket.destroy(), flushTimeoutMs);
				openSocket.once('close', () => {
					clearTimeout(timer);
					resolve();
				});
				openSocket.end(() => openSocket.destroy());
			});
		},
	};
}
