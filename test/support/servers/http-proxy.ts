/** A reverse proxy on the loopback address, which may change a request's path or answer it itself. */

import { once } from 'node:events';
import { createServer, request as startRequest } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Answer } from './json-server.ts';

/** Returns the path for the server behind the proxy, or the proxy's own answer. Paths include the query. */
export type ProxyRule = (
	method: string,
	path: string,
) => string | Pick<Answer, 'status' | 'json' | 'raw'>;

export async function startHttpProxy(origin: string, rule: ProxyRule) {
	const server = createServer((request, response) => {
		const { method = '', url = '', headers } = request;
		const passed = rule(method, url);
		if (typeof passed !== 'string') {
			const { status = 200, json, raw } = passed;
			response.writeHead(status, { 'Content-Type': raw ? 'text/html' : 'application/json' });
			response.end(raw ?? JSON.stringify(json));
			return;
		}
		const outgoing = startRequest(origin + passed, { method, headers }, (answer) =>
			answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
		);
		request.pipe(outgoing.on('error', () => response.destroy()));
	});
	await once(server.listen(0, '127.0.0.1'), 'listening');
	return {
		url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
		close: () => void server.close().closeAllConnections(),
	};
}
