/** A proxy on loopback that makes an API slow. */

import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

/** Passes each request on at once, and its answer after `delayMs`. Returns the API's URL at the proxy. */
export async function startDelayingProxy(apiUrl: string, delayMs: number): Promise<string> {
	const { origin, pathname } = new URL(apiUrl);
	const proxy = createServer((incoming, outgoing) => {
		const { method, url, headers } = incoming;
		const upstream = request(`${origin}${url}`, { method, headers }, async (answer) => {
			await sleep(delayMs, undefined, { ref: false });
			// The API would have dated its answer now.
			const date = new Date().toUTCString();
			answer.pipe(outgoing.writeHead(answer.statusCode ?? 502, { ...answer.headers, date }));
		});
		upstream.on('error', () => outgoing.destroy());
		incoming.pipe(upstream);
	});
	await once(proxy.unref().listen(0, '127.0.0.1'), 'listening');
	return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}${pathname}`;
}
