/**
 * A small HTTP/1.1 client. Each request has its own connection, and an error shows whether the
 * request may have been sent.
 */

import { type IncomingMessage, request as startRequest } from 'node:http';
import { messageOf } from '../../base/errors.ts';
import type { EpochMs } from '../../base/time.ts';
import type { TlsFiles } from '../../schema/files/config.ts';
import { parseLenientJson } from '../../schema/lenient.ts';
import { isTooDeep, tooDeepMessage } from '../../schema/parse.ts';
import {
	abortCode,
	type ConnectOptions,
	codeOf,
	describeNetworkError,
	HttpError,
	type HttpPhase,
	openResettableSocket,
	type ResettableSocket,
} from './connection.ts';

export { type ConnectOptions, HttpError };

/** An open connection on which nothing has been written yet. It carries one request. */
export interface Connection {
	request(request: HttpRequest): Promise<HttpResponse>;
	/** Resets the connection, unless it was used for a request. */
	close(): void;
}

/** Resolves the name, connects and completes the TLS handshake, without writing a request. */
export async function openConnection(
	address: string | URL,
	options: ConnectOptions,
): Promise<Connection> {
	const url = parseUrl(address);
	const link = await openResettableSocket(url, options);
	const { signal } = options;
	let isUsed = false;
	const claim = () => {
		const isFirstUse = !isUsed;
		isUsed = true;
		signal.removeEventListener('abort', close);
		return isFirstUse;
	};
	const close = () => {
		if (claim()) link.reset();
	};
	signal.addEventListener('abort', close, { once: true });
	return {
		close,
		request: async (request) => {
			if (claim()) return await sendAndReceive(link, url, request);
			const reason = 'the connection was already used or closed';
			throw new HttpError(targetOf(url, request), 'connect', reason);
		},
	};
}

export interface SingleRequest extends Omit<HttpRequest, 'path'> {
	readonly url: string | URL;
	readonly tls?: TlsFiles | undefined;
	readonly socketPath?: string | undefined;
	readonly connectTimeoutMs?: number | undefined;
	/** Called just before the request is written. */
	readonly onConnected?: () => void;
}

/** The `code` of the error if a server accepts the connection, and does not respond in time. */
export const responseTimeoutCode = 'RESPONSE_TIMEOUT';

/** Connects and sends one request. Connecting has its own timeout, 3 s by default. */
export async function request(options: SingleRequest): Promise<HttpResponse> {
	const {
		url: address,
		tls,
		socketPath,
		connectTimeoutMs: timeoutMs = 3_000,
		onConnected,
		...rest
	} = options;
	const url = parseUrl(address);
	const fullRequest = { ...rest, path: `${url.pathname}${url.search}` };
	let connection: Connection;
	try {
		connection = await openConnection(url, {
			tls,
			socketPath,
			timeoutMs,
			signal: options.signal,
		});
	} catch (error) {
		if (error instanceof HttpError)
			throw new HttpError(targetOf(url, fullRequest), error.phase, error.reason, error.code);
		throw error;
	}
	onConnected?.();
	return await connection.request(fullRequest);
}

function parseUrl(address: string | URL): URL {
	const url = URL.canParse(String(address)) ? new URL(address) : undefined;
	if (url !== undefined) return url;
	// The error does not quote the address, which may contain a password.
	throw new HttpError('request', 'connect', 'not a URL');
}

/** One request over an open connection. `path` includes the query. */
interface HttpRequest {
	readonly method: string;
	readonly path: string;
	readonly headers?: Readonly<Record<string, string>>;
	readonly body?: string | undefined;
	/** Counted from the write to the last byte of the response. */
	readonly timeoutMs: number;
	readonly signal: AbortSignal;
	/** The largest accepted response body; 16 MiB by default. */
	readonly maxBytes?: number | undefined;
	/** If this clock is given, the response has `receivedAt`: the time when its headers arrived. */
	readonly now?: (() => EpochMs) | undefined;
}

/** A complete response, with any status. */
export interface HttpResponse {
	readonly status: number;
	/** The reason phrase that the server sent with the status. */
	readonly statusText: string;
	/** The keys are in lower case. */
	readonly headers: Readonly<Record<string, string>>;
	readonly receivedAt?: EpochMs;
	text(): string;
	/** Throws an `HttpError` if the content type is not JSON, or the body does not parse. */
	json(): unknown;
}

/** Writes the request immediately and reads one response. Every failure resets the connection. */
export function sendAndReceive(
	link: ResettableSocket,
	url: URL,
	request: HttpRequest,
): Promise<HttpResponse> {
	const target = targetOf(url, request);
	const { timeoutMs, signal, maxBytes = 16 * 1024 * 1024 } = request;
	return new Promise((resolve, reject) => {
		let phase: HttpPhase = 'connect';
		let isPending = true;
		const markSettled = () => {
			isPending = false;
			clearTimeout(timer);
			signal.removeEventListener('abort', onAbort);
		};
		const fail = (reason: string, code?: string) => {
			if (!isPending) return;
			markSettled();
			link.reset();
			reject(new HttpError(target, phase, reason, code));
		};
		const onAbort = () => fail('aborted', abortCode);
		const onError = (error: unknown) => fail(describeNetworkError(error), codeOf(error));
		const onClose = () => fail('connection closed by the server', 'ECONNRESET');
		const timer = setTimeout(() => {
			fail(`no complete response within ${timeoutMs} ms`, responseTimeoutCode);
		}, timeoutMs);
		signal.addEventListener('abort', onAbort, { once: true });
		if (signal.aborted) return onAbort();
		// A response that arrived before the request, such as a proxy's 408, must not be taken for its
		// response.
		if (!link.socket.writable || link.socket.readableLength > 0) return onClose();

		const onResponse = (incoming: IncomingMessage) => {
			const receivedAt = request.now?.();
			const chunks: Buffer[] = [];
			let size = 0;
			incoming.on('error', onError);
			incoming.on('data', (chunk: Buffer) => {
				size += chunk.length;
				chunks.push(chunk);
				if (size > maxBytes) {
					fail(`the response is larger than ${maxBytes} bytes`);
				}
			});
			incoming.once('end', () => {
				if (!isPending || !incoming.complete) return onClose();
				markSettled();
				// If the server responded before the whole request was written, the rest must not be sent.
				if (link.socket.writableLength > 0) link.reset();
				else link.allowNormalClose();
				resolve(toResponse(target, incoming, Buffer.concat(chunks), receivedAt));
			});
		};
		try {
			// The body is sent in the same write as the headers: Node joins them when `end` gets a
			// string.
			const outgoing = startRequest({
				createConnection: () => link.socket,
				method: request.method,
				path: request.path,
				headers: headersOf(url, request),
				setHost: false,
			});
			outgoing.on('error', onError);
			outgoing.once('response', onResponse);
			outgoing.once('close', onClose); // also after an unrequested upgrade; ignored once settled
			phase = 'written';
			outgoing.end(request.body);
		} catch (error) {
			// Node throws for forbidden characters in a header or the path, before it writes anything.
			phase = 'connect';
			onError(error);
		}
	});
}

function toResponse(
	target: string,
	incoming: IncomingMessage,
	body: Buffer,
	receivedAt: EpochMs | undefined,
): HttpResponse {
	const headers: Record<string, string> = {};
	for (const [name, value] of Object.entries(incoming.headers)) {
		if (value !== undefined) headers[name] = Array.isArray(value) ? value.join(', ') : value;
	}
	const text = () => body.toString('utf8');
	return {
		status: incoming.statusCode ?? 0,
		statusText: incoming.statusMessage ?? '',
		headers,
		...(receivedAt === undefined ? {} : { receivedAt }),
		text,
		json: () => {
			try {
				return parseJsonBody(text(), headers['content-type']);
			} catch (error) {
				throw new HttpError(target, 'written', messageOf(error));
			}
		},
	};
}

/**
 * Returns the name of a request in error messages. The query is left out, because it may contain a
 * token.
 */
function targetOf(url: URL, { method, path }: Pick<HttpRequest, 'method' | 'path'>): string {
	return `${method} ${url.host}${path.split('?')[0]}`;
}

function headersOf(url: URL, { body, headers }: HttpRequest): Record<string, string> {
	return {
		...headers,
		Host: url.host,
		Connection: 'close',
		...(body === undefined ? {} : { 'Content-Length': String(Buffer.byteLength(body)) }),
	};
}

/**
 * Parses a JSON response body. Unlike the errors of JSON.parse, its errors never quote the body.
 */
export function parseJsonBody(text: string, type = 'no content type'): unknown {
	if (!/^application\/(?:[\w.-]+\+)?json\b/i.test(type)) {
		throw new Error(`expected a JSON response, got ${type.slice(0, 60)}`);
	}
	if (isTooDeep(text)) throw new Error(`the response is ${tooDeepMessage}`);
	return parseLenientJson(text);
}
