/** A raw TCP or TLS server on loopback, for testing what the HTTP client does on the wire. */

import { readFileSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import type { TestContext } from 'node:test';
import { TLSSocket, type TLSSocketOptions } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { HttpError } from '#core/io/http/http.ts';

/** The server's end of one connection. */
export interface Peer {
	readonly socket: Socket;
	/** The received data, chunk by chunk. Under TLS each chunk is one record. */
	readonly chunks: Buffer[];
	/**
	 * Resolves once the first bytes of a request have been read, after the TLS handshake, and pending
	 * writes have gone out.
	 */
	readonly requestStarted: Promise<void>;
	/** How the client ended the connection: `RST`, `FIN`, or the code of another error. */
	readonly ended: Promise<string>;
}

/** A running server. It sends only what the test writes to a connection. */
interface Loopback {
	readonly host: string;
	readonly url: string;
	/** Resolves with the next incoming connection. */
	peer(): Promise<Peer>;
	readonly peers: readonly Peer[];
}

/** Returns the path of a file in test/fixtures/tls. */
export function tlsFile(name: string): string {
	return fileURLToPath(new URL(`../../fixtures/tls/${name}`, import.meta.url));
}

/** Listens until the test ends, and calls `serve` with every accepted connection. */
export async function listen(
	t: TestContext,
	scheme: 'http' | 'https',
	serve: (peer: Peer) => void = () => {},
	tls: TLSSocketOptions = {},
): Promise<Loopback> {
	const peers: Peer[] = [];
	const waiting: ((peer: Peer) => void)[] = [];
	const server = createServer((raw) => {
		const socket = scheme === 'http' ? raw : new TLSSocket(raw, { ...serverTls(), ...tls });
		if (socket !== raw) raw.on('error', () => {});
		const peer = peerOf(socket);
		peers.push(peer);
		waiting.shift()?.(peer);
		serve(peer);
	});
	await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
	t.after(() => {
		for (const { socket } of peers) socket.destroy();
		server.close();
	});
	const address = server.address();
	const port = typeof address === 'object' && address !== null ? address.port : 0;
	const host = `127.0.0.1:${port}`;
	const peer = () => new Promise<Peer>((resolve) => waiting.push(resolve));
	return { host, url: `${scheme}://${host}`, peer, peers };
}

function peerOf(socket: Socket): Peer {
	const chunks: Buffer[] = [];
	const requestStarted = new Promise<void>((resolve) => {
		socket.on('data', (chunk: Buffer) => {
			chunks.push(chunk);
			// TLS is still writing session tickets. That write would hit a reset before a read does.
			setImmediate(resolve);
		});
	});
	const ended = new Promise<string>((resolve) => {
		socket.on('error', (error) => {
			const code = 'code' in error ? String(error.code) : error.message;
			resolve(code === 'ECONNRESET' ? 'RST' : code);
		});
		socket.on('end', () => resolve('FIN'));
		socket.on('close', () => resolve('closed'));
	});
	return { socket, chunks, requestStarted, ended };
}

function serverTls(): TLSSocketOptions {
	const [cert, key] = [readFileSync(tlsFile('server.pem')), readFileSync(tlsFile('server.key'))];
	return { isServer: true, cert, key };
}

/** Returns the HttpError with which a request fails, and throws if it succeeds. */
export async function httpErrorOf(promise: Promise<unknown>): Promise<HttpError> {
	try {
		await promise;
	} catch (error) {
		if (error instanceof HttpError) return error;
		throw error;
	}
	throw new Error('the request succeeded');
}
