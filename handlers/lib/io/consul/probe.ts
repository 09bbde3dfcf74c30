/**
 * Probes a host by opening a TCP connection to the serf (gossip) port of its Consul agent. This
 * shows whether the host is alive without relying on Consul's failure detection.
 */

import { connect } from 'node:net';
import { parseAddress } from '../../model/address.ts';
import type { ProbeResult } from '../../model/world.ts';

/**
 * A probe times out after 5 ticks of 100 ms. Retransmitting a lost packet takes longer, so a
 * timeout proves nothing.
 */
const [timeoutTicks, tickMs] = [5, 100];

/**
 * Errors which mean that the address did not respond, or reset the connection. Any other error,
 * except a refusal, is a local problem, and the probe does not count (`unsent`).
 */
const noResponseCodes = [
	'ETIMEDOUT',
	'EHOSTUNREACH',
	'EHOSTDOWN',
	'ENETUNREACH',
	'ECONNRESET',
	'EPIPE',
];

/**
 * Connects to a serf port, sends nothing for at least one whole tick, and then half-closes the
 * connection.
 *
 * A live agent closes its side in response (`answered`). It never sends data or closes first. A
 * peer that does, or that resets, may be anything that responds in place of a dead host, so it
 * counts as `silent`. A connection that just stays open is `accepted`. Time is counted in ticks, so that time in which this process was stopped does
 * not count towards the timeout.
 */
export function probe(agentAddress: string, signal: AbortSignal): Promise<ProbeResult> {
	const { address, port } = parseAddress(agentAddress);
	return new Promise((resolve) => {
		// Such a port can only come from a manual edit. Node would throw on it.
		if (port > 65_535) return resolve('unsent');
		let [ticksLeft, connectedTicks] = [timeoutTicks, 0];
		const socket = connect({ host: address, port, allowHalfOpen: true });
		const finish = (result: ProbeResult) => {
			clearInterval(timer);
			signal.removeEventListener('abort', finishAsSilent);
			socket.destroy();
			resolve(result);
		};
		const finishAsSilent = () => finish('silent');
		const timer = setInterval(() => {
			if (--ticksLeft <= 0) finish(socket.connecting ? 'silent' : 'accepted');
			else if (!socket.connecting && ++connectedTicks === 2) socket.end();
		}, tickMs);
		if (signal.aborted) return finishAsSilent();
		signal.addEventListener('abort', finishAsSilent, { once: true });
		socket.once('data', finishAsSilent);
		socket.once('end', () => finish(socket.writableEnded ? 'answered' : 'silent'));
		socket.on('error', ({ code = '' }: NodeJS.ErrnoException) => {
			if (code === 'ECONNREFUSED') finish('refused');
			else finish(noResponseCodes.includes(code) ? 'silent' : 'unsent');
		});
	});
}
