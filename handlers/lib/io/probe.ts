import { connect } from 'node:net';
import { parseAddress } from '../decide/network/reading.ts';
import type { ProbeResult } from '../model/world.ts';

/** How long a door may take to answer before it proves nothing, in ticks of 100 ms. A lost packet takes longer. */
const [patience, tickMs] = [5, 100];

/** What a connection refused, or never made, looks like. Any other error is ours, and no knock then counts. */
const silent = ['ETIMEDOUT', 'EHOSTUNREACH', 'EHOSTDOWN', 'ENETUNREACH', 'ECONNRESET', 'EPIPE'];

/**
 * What a TCP connect to a serf port comes to that says nothing for a whole tick, and ends its side. A living agent then
 * ends the other: it neither speaks nor ends first. Whoever does, or resets, may be anything that answers for a dead
 * host. Time is counted in ticks: a process that was stopped has not waited.
 */
export function probe(door: string, signal: AbortSignal): Promise<ProbeResult> {
	const { address, port } = parseAddress(door);
	return new Promise((resolve) => {
		// Somebody wrote it by hand: Node would throw.
		if (port > 65_535) return resolve('none');
		let [left, quiet] = [patience, 0];
		const socket = connect({ host: address, port, allowHalfOpen: true });
		const end = (probe: ProbeResult) => {
			clearInterval(timer);
			signal.removeEventListener('abort', onAbort);
			socket.destroy();
			resolve(probe);
		};
		const onAbort = () => end('silent');
		const timer = setInterval(() => {
			if (--left <= 0) onAbort();
			else if (!socket.connecting && ++quiet === 2) socket.end();
		}, tickMs);
		if (signal.aborted) return onAbort();
		signal.addEventListener('abort', onAbort, { once: true });
		socket.once('data', onAbort);
		socket.once('end', () => end(socket.writableEnded ? 'answered' : 'silent'));
		socket.on('error', ({ code = '' }: NodeJS.ErrnoException) => {
			if (code === 'ECONNREFUSED') end('refused');
			else end(silent.includes(code) ? 'silent' : 'none');
		});
	});
}
