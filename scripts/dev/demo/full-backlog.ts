/**
 * Makes the port of a stopped process behave like that of a host that hangs or has no power.
 *
 * All hosts of a demo share one kernel, which goes on accepting connections for a stopped process.
 * hostmonitor takes that for a sign of life, and waits longer. Once the socket's backlog is full,
 * the kernel drops further attempts without an answer.
 */

import { connect } from 'node:net';

/** On loopback an accepted connection needs microseconds, and a dropped one is retried after 1 s. */
const connectTimeoutMs = 500;

/** Whether the kernel accepts a connection. It stays in the backlog after it is closed here. */
export function isAccepted(host: string, port: number): Promise<boolean> {
	return new Promise((resolve, reject) => {
		const finish = (result: 'accepted' | 'dropped') => {
			clearTimeout(timer);
			socket.destroy();
			resolve(result === 'accepted');
		};
		const socket = connect({ host, port }, () => finish('accepted')).on('error', reject);
		// On a busy machine the timer can fire before a completed connection has been polled.
		const timer = setTimeout(() => setImmediate(finish, 'dropped'), connectTimeoutMs);
	});
}

/** Connects until the kernel no longer answers. The listening process must be stopped. */
export async function fillBacklog(host: string, port: number): Promise<void> {
	while (await isAccepted(host, port));
}
