/** A socket that can be cut at any moment, and what can go wrong with it. */

import { isIP, Socket } from 'node:net';
import type { SecureContext } from 'node:tls';
import type { TlsFiles } from '../schema/files/config.ts';
import { readAuthorities, readPem } from './certificates.ts';

/** How long connecting may take (name, TCP and TLS together) and what may end it early. */
export interface ConnectOptions {
	readonly tls?: TlsFiles | undefined;
	/** A unix socket to connect to, whatever the URL's host is. */
	readonly socketPath?: string | undefined;
	readonly timeoutMs: number;
	readonly signal: AbortSignal;
}

/** A connected socket that can be cut off so that the kernel delivers nothing afterwards. */
export interface Link {
	/** What HTTP is spoken over: the TLS socket, or the plain one. */
	readonly socket: Socket;
	/** RST: whatever the kernel still held is thrown away at once. */
	reset(): void;
	/** From now on it may close in the ordinary way: the answer is complete. */
	finish(): void;
}

/**
 * Closes with RST, whoever closes it (we, Node's HTTP parser, TLS), until `finish` was called: after
 * a FIN the kernel would go on delivering what was written. TLSSocket.resetAndDestroy() throws, so
 * TLS is put on top of one of these. Only TLS may then be destroyed, which destroys this in turn, at
 * once: destroyed from outside in a callback of TLS, it crashed Node 20.20 (SIGSEGV).
 */
class CutSocket extends Socket {
	#finished = false;
	#resetting = false;
	/** A unix socket knows no RST: what was written to it is with its reader already. */
	isUnix = false;

	finish(): void {
		this.#finished = true;
	}

	override destroy(error?: Error): this {
		// While TCP connects there is nothing to reset, and Node would wait for the connection; an
		// error comes from the kernel, which has given the connection up.
		const isOver = this.#finished || this.#resetting || this.connecting || error !== undefined;
		if (isOver || this.isUnix) return super.destroy(error);
		this.#resetting = true; // resetAndDestroy comes back here
		return this.resetAndDestroy();
	}

	override _final(callback: () => void): void {
		this.sayGoodbye(callback, (done) => super._final(done));
	}

	/** No FIN before `finish`: libuv refuses to reset during a shutdown, and leaks the socket. */
	sayGoodbye(callback: () => void, goodbye: (done: () => void) => void): void {
		if (this.#finished) goodbye(callback);
		else callback();
	}
}

/** Connects and, for https, finishes the handshake; whatever fails on the way leaves no socket. */
export async function openLink(url: URL, options: ConnectOptions): Promise<Link> {
	const { timeoutMs, signal } = options;
	const secure = url.protocol === 'https:' ? await openTls(url, options.tls) : undefined;
	if (secure === undefined && url.protocol !== 'http:') {
		throw unsent(url, 'neither an http nor an https URL');
	}
	return await new Promise<Link>((resolve, reject) => {
		const raw = new CutSocket();
		let socket: Socket = raw;
		const reset = () => void socket.destroy();
		const settled = () => {
			clearTimeout(timer);
			signal.removeEventListener('abort', onAbort);
		};
		const fail = (reason: string, code?: string) => {
			settled();
			reset();
			reject(new HttpError(url.host, 'connect', reason, code));
		};
		const onAbort = () => fail('aborted while connecting');
		const onError = (error: unknown) => fail(reasonOf(error), codeOf(error));
		const onClose = () => fail('connection closed by the other side');
		const timer = setTimeout(() => {
			fail(`no connection within ${timeoutMs} ms`);
		}, timeoutMs);
		const done = () => {
			settled();
			socket.removeListener('close', onClose);
			resolve({ socket, reset, finish: () => raw.finish() });
		};
		signal.addEventListener('abort', onAbort, { once: true });
		// The error listeners stay: an error after the end must not become an uncaught one.
		raw.on('error', onError);
		raw.once('connect', () => {
			if (secure === undefined) return done();
			try {
				socket = secure(raw, done);
			} catch (error) {
				return onError(error); // a file that holds no certificate or key
			}
			const goodbye = socket._final.bind(socket);
			socket._final = (callback) => raw.sayGoodbye(callback, goodbye);
			socket.on('error', onError);
			socket.once('close', onClose);
		});
		if (signal.aborted) onAbort();
		else if (options.socketPath === undefined) {
			raw.connect({ host: hostOf(url), port: portOf(url), noDelay: true });
		} else {
			raw.isUnix = true;
			raw.connect({ path: options.socketPath });
		}
	});
}

function unsent(url: URL, reason: string): HttpError {
	return new HttpError(url.host, 'connect', reason);
}

/** What a file must hold. Node passes over a CA file without a certificate, and then blames the server. */
const pemMarks = {
	certificate: /-----BEGIN [\w ]*CERTIFICATE-----/,
	'private key': /-----BEGIN [\w ]*PRIVATE KEY-----/,
};

function readTlsFile(url: URL, path: string, kind: keyof typeof pemMarks): string {
	let text: string;
	try {
		text = readPem(path);
	} catch (error) {
		throw unsent(url, `cannot read ${path}: ${reasonOf(error)}`);
	}
	if (pemMarks[kind].test(text)) return text;
	const expected = `expected PEM, with a line -----BEGIN ${kind.toUpperCase()}-----`;
	throw unsent(url, `TLS: ${path} holds no ${kind}: ${expected}`);
}

/** The last context that was made, and of what: the system's authorities are too many to parse for each request. */
let kept: { readonly madeOf: string; readonly context: SecureContext } | undefined;

/** What puts TLS on a connected socket. It is loaded here: that takes half as long as starting Node. */
async function openTls(
	url: URL,
	files: TlsFiles = {},
): Promise<(socket: Socket, done: () => void) => Socket> {
	const { connect, createSecureContext, rootCertificates } = await import('node:tls');
	const { caFile, certFile, keyFile, insecure } = files;
	const own = {
		...(insecure ? { ca: [] } : caFile && { ca: readTlsFile(url, caFile, 'certificate') }),
		...(certFile && { cert: readTlsFile(url, certFile, 'certificate') }),
		...(keyFile && { key: readTlsFile(url, keyFile, 'private key') }),
	};
	const openContext = () => {
		if ('ca' in own) return createSecureContext(own);
		const madeOf = JSON.stringify(own);
		if (kept?.madeOf !== madeOf) {
			const ca = readAuthorities(rootCertificates, process.env);
			kept = { madeOf, context: createSecureContext({ ...own, ca }) };
		}
		return kept.context;
	};
	const host = hostOf(url);
	const options = {
		...(isIP(host) === 0 ? { servername: host } : {}),
		host,
		rejectUnauthorized: insecure !== true,
		ALPNProtocols: ['http/1.1'],
	};
	return (socket, done) => connect({ ...options, socket, secureContext: openContext() }, done);
}

function hostOf(url: URL): string {
	return url.hostname.replace(/^\[|\]$/g, '');
}

function portOf(url: URL): number {
	if (url.port !== '') return Number(url.port);
	return url.protocol === 'https:' ? 443 : 80;
}

/** Where a request stood when it failed: `connect` means not a byte of it was handed to a socket. */
export type HttpPhase = 'connect' | 'written';

/**
 * A request that got no usable answer; the message names method, address and path, never a query,
 * a header or a body. It carries no `cause`: Node's parser errors hold the bytes received, and
 * Keystone's hold a token.
 */
export class HttpError extends Error {
	readonly phase: HttpPhase;
	/** The message without its target. */
	readonly reason: string;
	/** The kernel's word for a connection that failed, such as EACCES; else empty. */
	readonly code: string;

	constructor(target: string, phase: HttpPhase, reason: string, code = '') {
		super(`${target}: ${reason}`);
		this.name = 'HttpError';
		this.phase = phase;
		this.reason = reason;
		this.code = code;
	}
}

const reasons: Readonly<Record<string, string>> = {
	EACCES: 'permission denied',
	ENOENT: 'no such file',
	ENOTFOUND: 'no such host name',
	EAI_AGAIN: 'the name server does not answer',
	EAI_FAIL: 'the name server failed',
	ECONNREFUSED: 'connection refused',
	ECONNRESET: 'connection closed by the other side',
	ECONNABORTED: 'connection closed',
	EPIPE: 'connection closed by the other side',
	EHOSTUNREACH: 'no route to the host',
	ENETUNREACH: 'no route to the network',
	EHOSTDOWN: 'the host is down',
	ENETDOWN: 'the network is down',
	EADDRNOTAVAIL: 'no local address or port to connect from',
	ETIMEDOUT: 'the other side does not answer',
	HPE_HEADER_OVERFLOW: 'the headers of the answer are too large',
};

/** What an error of Node's sockets, TLS or parser says, without anything the request held. */
export function reasonOf(error: unknown): string {
	const code = codeOf(error);
	const known = reasons[code];
	if (known !== undefined) return known;
	if (code.startsWith('HPE_')) return `not HTTP: ${code}`;
	if (/^(ERR_(SSL|TLS|OSSL)|CERT_|UNABLE_|DEPTH_|SELF_SIGNED|CRL_|HOSTNAME_|INVALID_)/.test(code)) {
		return `TLS: ${tlsText(error, code)}`;
	}
	return code === '' ? 'unexpected error' : code;
}

/** OpenSSL's reason stands after the library and the function, among numbers and file names. */
function tlsText(error: unknown, code: string): string {
	const text = error instanceof Error ? error.message : '';
	const reason = /routines:[^:]*:([^:]+)/.exec(text)?.[1] ?? text.split('\n')[0] ?? '';
	return reason === '' ? code : `${reason.slice(0, 160)} (${code})`;
}

/** The code of an error of Node's, such as ENOENT; empty if it has none. */
export function codeOf(error: unknown): string {
	if (typeof error !== 'object' || error === null || !('code' in error)) return '';
	return typeof error.code === 'string' ? error.code : '';
}
