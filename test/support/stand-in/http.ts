/** The HTTP server that the stand-in's Keystone, Nova and Placement share. */

import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Answer } from '../servers/json-server.ts';
import { jsonOrText } from './masakari/faults.ts';

export interface ApiRequest {
	readonly method: string;
	readonly path: string;
	readonly query: URLSearchParams;
	readonly headers: IncomingHttpHeaders;
	readonly body: unknown;
}

/** The default status is 200. */
export type ApiResponse = Pick<Answer, 'status' | 'headers' | 'json' | 'raw'>;

export interface HttpServer {
	readonly origin: string;
	/** Every request since the start, in order of arrival. */
	readonly requests: readonly { readonly url: string; readonly body: unknown }[];
	/** By path: a response that is sent without asking the service. */
	readonly forcedResponses: Map<string, ApiResponse | Promise<ApiResponse>>;
	close(): Promise<void>;
}

/**
 * Finds the first route for a request. A key is a call such as `GET /servers/*`, and `ids` has the
 * path segments in place of its stars.
 */
export function findRoute<Route>(
	routes: Readonly<Record<string, Route>>,
	{ method, path }: ApiRequest,
): { route: Route; ids: string[] } | null {
	for (const [call, route] of Object.entries(routes)) {
		const match = new RegExp(
			`^${call.replace(/\*\*?/g, (stars) => (stars === '*' ? '([^/]+)' : '.*'))}$`,
		).exec(`${method} ${path}`);
		if (match) return { route, ids: match.slice(1) };
	}
	return null;
}

/** Formats a time as OpenStack's databases do: in UTC, with microseconds and without a zone. */
export const timeText = (ms: number) => new Date(ms).toISOString().replace('Z', '000');

/** Resolves when the server listens. Port 0 is any free port. */
export async function startHttpServer(
	address: string,
	port: number,
	handle: (request: ApiRequest) => ApiResponse,
): Promise<HttpServer> {
	const requests: HttpServer['requests'][number][] = [];
	const forcedResponses = new Map<string, ApiResponse | Promise<ApiResponse>>();

	async function respond(request: IncomingMessage): Promise<ApiResponse> {
		const { method = '', url = '', headers } = request;
		const { pathname: path, searchParams: query } = new URL(url, 'http://localhost');
		const body = jsonOrText(await text(request));
		requests.push({ url, body });
		return forcedResponses.get(path) ?? handle({ method, path, query, headers, body });
	}

	const server = createServer(async (request, response) => {
		const failure = (error: unknown): ApiResponse => ({ status: 500, raw: String(error) });
		const { status = 200, headers, json, raw } = await respond(request).catch(failure);
		const type = raw === undefined ? 'application/json' : 'text/html';
		response.writeHead(status, { 'Content-Type': type, ...headers });
		response.end(raw ?? JSON.stringify(json));
	});
	await once(server.listen(port, address), 'listening');
	return {
		origin: `http://${address}:${(server.address() as AddressInfo).port}`,
		requests,
		forcedResponses,
		close: async () => {
			server.close().closeAllConnections();
			await once(server, 'close');
		},
	};
}
