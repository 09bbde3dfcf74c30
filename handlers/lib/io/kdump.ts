/** Receives the UDP messages of `fence_kdump_send`, and starts the process that waits for them. */

import type { Socket } from 'node:dgram';
import type { UptimeSeconds } from '../base/time.ts';
import { systemClock } from './clock.ts';
import { startDetached } from './executable-path.ts';
import { codeOf } from './http/connection.ts';

export const kdumpPort = 7410;
/** The two 32-bit numbers of a message, from `message.h` of fence-agents. */
const [magic, version] = [0x1b302a40, 1];

/** The sender writes them in the byte order of its own CPU. */
export const isKdumpMessage = (data: Buffer): boolean =>
	data.length === 8 &&
	((data.readUInt32LE(0) === magic && data.readUInt32LE(4) === version) ||
		(data.readUInt32BE(0) === magic && data.readUInt32BE(4) === version));

/** The latest message of one sender. */
export interface Received<Sender> {
	readonly sender: Sender;
	readonly at: UptimeSeconds;
}

/**
 * From now on keeps the messages from these IP addresses, and drops all others. Resolves as soon as
 * any is kept, or after `waitMs`. A message's sender is looked up when it arrives, so it may come
 * from the `senders` of the previous call.
 */
export type ReceiveMessages<Sender> = (
	senders: ReadonlyMap<string, Sender>,
	waitMs: number,
) => Promise<readonly Received<Sender>[]>;

/** Binds the port for IPv6 and IPv4, or for IPv4 alone on a controller without IPv6. */
async function bind(port: number, type: 'udp6' | 'udp4' = 'udp6'): Promise<Socket> {
	// Imported lazily, because most runs have no failed host.
	const { createSocket } = await import('node:dgram');
	const socket = createSocket(type);
	try {
		await new Promise<void>((resolve, reject) => socket.on('error', reject).bind(port, resolve));
		return socket;
	} catch (error) {
		socket.close();
		if (type === 'udp6' && codeOf(error) !== 'EADDRINUSE') return bind(port, 'udp4');
		throw error;
	}
}

/** Returns the code of the error that keeps a listener from binding the port, or null. */
export const kdumpPortError = (): Promise<string | null> =>
	bind(kdumpPort).then(
		(socket) => new Promise<null>((resolve) => socket.close(() => resolve(null))),
		(error: unknown) => String(codeOf(error)),
	);

/** Opens the port. Rejects if it is in use, which is how a controller has only one listener. */
export async function openKdumpReceiver<Sender>(port = kdumpPort) {
	const socket = await bind(port);
	const kept = new Map<string, Received<Sender>>();
	let wanted: ReadonlyMap<string, Sender> = new Map();
	let wake = () => {};
	socket.on('message', (data, remote) => {
		const address = remote.address.replace(/^::ffff:(?=\d+\.)/, '');
		const sender = wanted.get(address);
		if (sender === undefined || !isKdumpMessage(data)) return;
		kept.set(address, { sender, at: systemClock.uptime() });
		wake();
	});
	const receive: ReceiveMessages<Sender> = async (senders, waitMs) => {
		wanted = senders;
		let timer: NodeJS.Timeout | undefined;
		await new Promise<void>((resolve) => {
			wake = resolve;
			timer = setTimeout(resolve, kept.size > 0 ? 0 : waitMs);
		});
		clearTimeout(timer);
		const messages = [...kept.values()];
		kept.clear();
		return messages;
	};
	return { receive, port: socket.address().port, close: () => void socket.close() };
}

/** Starts the executable `listen-kdump`, which outlives this run, unless the port is in use. */
export async function startKdumpListener(configFile: string): Promise<void> {
	if ((await kdumpPortError()) !== null) return;
	// Without a listener the host only waits for its grace period.
	await startDetached('handlers/listen-kdump', ['--config', configFile]);
}
