/**
 * TCP, TLS and unix socket connections that can be reset at any moment, so that an aborted request
 * is never delivered late. Also turns socket errors into readable messages.
 */

import { isIP, Socket } from 'node:net';
import type { SecureContext } from 'node:tls';
import type { TlsFiles } from '../../schema/files/config.ts';
import { readPem, readTrustedCas } from './certificates.ts';

/** Options for connecting. `timeoutMs` covers name resolution, TCP and TLS together. */
export interface ConnectOptions {
	readonly tls?: TlsFiles | undefined;
	/** A unix socket to connect to. If it is set, the URL's host is not contacted. */
	readonly socketPath?: string | undefined;
	readonly timeoutMs: number;
	readonly signal: AbortSignal;
}

/** The code of an error that the caller's own signal has caused. */
export const abortCode = 'ABORT_ERR';

/** A connected socket that can be reset, so that the kernel delivers nothing afterwards. */
export interface ResettableSocket {
	/** The socket that carries HTTP: the TLS socket, or the plain one. */
	readonly socket: Socket;
	/** Closes with a TCP RST, which discards any data that the kernel has not delivered yet. */
	reset(): void;
	/** Call this when the response is complete. From then on the socket may close with a FIN. */
	allowNormalClose(): void;
}

/**
 * A socket that closes with RST until `allowNormalClose` is called, whether this code, Node's HTTP
 * parser or TLS closes it. After a FIN the kernel would keep delivering what was written.
 *
 * TLSSocket.resetAndDestroy() throws, so TLS is layered on top of this socket. In that case destroy
 * only the TLS socket, which destroys this one immediately. Destroying this one directly from a TLS
 * callback has crashed Node (SIGSEGV).
 */
class ResettingSocket extends Socket {
	#mayCloseNormally = false;
	#resetting = false;
	/** Unix sockets have no RST, and need none: written data is already in the reader's buffer. */
	isUnix = false;

	allowNormalClose(): void {
		this.#mayCloseNormally = true;
	}

	override destroy(error?: Error): this {
		// While TCP is connecting there is nothing to reset, and Node would wait for the connection. An
		// error comes from the kernel, which has already dropped the connection.
		const needsNoReset =
			this.#mayCloseNormally || this.#resetting || this.connecting || error !== undefined;
		if (needsNoReset || this.isUnix) return super.destroy(error);
		this.#resetting = true; // resetAndDestroy calls this method again
		return this.resetAndDestroy();
	}

	override _final(callback: () => void): void {
		this.shutDownIfAllowed(callback, (done) => super._final(done));
	}

	/**
	 * Suppresses the FIN until `allowNormalClose` is called: libuv refuses to reset during a
	 * shutdown, and leaks the socket.
	 */
	shutDownIfAllowed(callback: () => void, shutDown: (done: () => void) => void): void {
		if (this.#mayCloseNormally) shutDown(callback);
		else callback();
	}
}

/** Connects and, for https, completes the TLS handshake. A failure leaves no socket open. */
export async function openResettableSocket(
	url: URL,
	options: ConnectOptions,
): Promise<ResettableSocket> {
	const { timeoutMs, signal } = options;
	const startTls = url.protocol === 'https:' ? await prepareTls(url, options.tls) : undefined;
	if (startTls === undefined && url.protocol !== 'http:') {
		throw connectError(url, 'the URL must begin with http:// or https://');
	}
	return await new Promise<ResettableSocket>((resolve, reject) => {
		const raw = new ResettingSocket();
		let socket: Socket = raw;
		const reset = () => void socket.destroy();
		const stopWaiting = () => {
			clearTimeout(timer);
			signal.removeEventListener('abort', onAbort);
		};
		const fail = (reason: string, code?: string) => {
			stopWaiting();
			reset();
			reject(new HttpError(url.host, 'connect', reason, code));
		};
		const onAbort = () => fail('aborted while connecting', abortCode);
		const onError = (error: unknown) => fail(describeNetworkError(error), codeOf(error));
		const onClose = () => fail('connection closed by the server', 'ECONNRESET');
		const timer = setTimeout(() => {
			fail(`no connection within ${timeoutMs} ms`);
		}, timeoutMs);
		const onConnected = () => {
			stopWaiting();
			socket.removeListener('close', onClose);
			resolve({ socket, reset, allowNormalClose: () => raw.allowNormalClose() });
		};
		signal.addEventListener('abort', onAbort, { once: true });
		// The error listeners are never removed: a late error must not become an uncaught exception.
		raw.on('error', onError);
		raw.once('connect', () => {
			if (startTls === undefined) return onConnected();
			try {
				socket = startTls(raw, onConnected);
			} catch (error) {
				return onError(error); // a TLS file without a valid certificate or key
			}
			const shutDown = socket._final.bind(socket);
			socket._final = (callback) => raw.shutDownIfAllowed(callback, shutDown);
			socket.on('error', onError);
			socket.once('close', onClose);
		});
		if (signal.aborted) onAbort();
		else if (options.socketPath === undefined) {
			raw.setNoDelay().connect({ host: hostnameOf(url), port: portOf(url) });
		} else {
			raw.isUnix = true;
			raw.connect({ path: options.socketPath });
		}
	});
}

function connectError(url: URL, reason: string): HttpError {
	return new HttpError(url.host, 'connect', reason);
}

/**
 * The PEM header that each kind of file must contain. Node ignores a CA file without a certificate,
 * and then reports the server's certificate as untrusted.
 */
const pemHeaders = {
	certificate: /-----BEGIN [\w ]*CERTIFICATE-----/,
	'private key': /-----BEGIN [\w ]*PRIVATE KEY-----/,
};

function readTlsFile(url: URL, path: string, kind: keyof typeof pemHeaders): string {
	let text: string;
	try {
		text = readPem(path);
	} catch (error) {
		throw connectError(url, `cannot read ${path}: ${describeNetworkError(error)}`);
	}
	if (pemHeaders[kind].test(text)) return text;
	const expected = `expected PEM, with a line -----BEGIN ${kind.toUpperCase()}-----`;
	throw connectError(url, `TLS: ${path} contains no ${kind}: ${expected}`);
}

/**
 * The last TLS context that was created, and its options. The system has too many CAs to parse them
 * for each request.
 */
let cachedTlsContext: { readonly optionsKey: string; readonly context: SecureContext } | undefined;

/**
 * Returns a function that starts TLS on a connected socket. node:tls is imported lazily, because
 * loading it takes half as long as starting Node.
 */
async function prepareTls(
	url: URL,
	files: TlsFiles = {},
): Promise<(socket: Socket, onSecureConnect: () => void) => Socket> {
	const { connect, createSecureContext, rootCertificates } = await import('node:tls');
	const { caFile, certFile, keyFile, insecure } = files;
	const pemOptions = {
		...(insecure ? { ca: [] } : caFile && { ca: readTlsFile(url, caFile, 'certificate') }),
		...(certFile && { cert: readTlsFile(url, certFile, 'certificate') }),
		...(keyFile && { key: readTlsFile(url, keyFile, 'private key') }),
	};
	const openContext = () => {
		if ('ca' in pemOptions) return createSecureContext(pemOptions);
		const optionsKey = JSON.stringify(pemOptions);
		if (cachedTlsContext?.optionsKey !== optionsKey) {
			const ca = readTrustedCas(rootCertificates, process.env);
			cachedTlsContext = { optionsKey, context: createSecureContext({ ...pemOptions, ca }) };
		}
		return cachedTlsContext.context;
	};
	const host = hostnameOf(url);
	const options = {
		...(isIP(host) === 0 ? { servername: host } : {}),
		host,
		rejectUnauthorized: insecure !== true,
		ALPNProtocols: ['http/1.1'],
	};
	return (socket, onSecureConnect) =>
		connect({ ...options, socket, secureContext: openContext() }, onSecureConnect);
}

function hostnameOf(url: URL): string {
	return url.hostname.replace(/^\[|\]$/g, '');
}

function portOf(url: URL): number {
	if (url.port !== '') return Number(url.port);
	return url.protocol === 'https:' ? 443 : 80;
}

/**
 * How far a request got before it failed. `connect` means that no byte of it was written to a
 * socket.
 */
export type HttpPhase = 'connect' | 'written';

/**
 * A request that got no usable response. The message names the method, address and path, but never
 * a query, a header or a body. There is no `cause`: Node's parser errors contain the received
 * bytes, which for Keystone include a token.
 */
export class HttpError extends Error {
	readonly phase: HttpPhase;
	/** The message without its target. */
	readonly reason: string;
	/** The system error code of a failed connection, such as EACCES; otherwise empty. */
	readonly code: string;

	constructor(target: string, phase: HttpPhase, reason: string, code = '') {
		super(`${target}: ${reason}`);
		this.name = 'HttpError';
		this.phase = phase;
		this.reason = reason;
		this.code = code;
	}
}

const reasonsByCode: Readonly<Record<string, string>> = {
	EACCES: 'permission denied',
	ENOENT: 'no such file',
	ENOTFOUND: 'host name not found in DNS',
	EAI_AGAIN: 'the DNS server does not respond',
	EAI_FAIL: 'the DNS lookup failed',
	ECONNREFUSED: 'connection refused',
	ECONNRESET: 'connection closed by the server',
	ECONNABORTED: 'connection closed',
	EPIPE: 'connection closed by the server',
	EHOSTUNREACH: 'no route to the host',
	ENETUNREACH: 'no route to the network',
	EHOSTDOWN: 'the host is down',
	ENETDOWN: 'the network is down',
	EADDRNOTAVAIL: 'no local address or port to connect from',
	ETIMEDOUT: 'connection timed out',
	HPE_HEADER_OVERFLOW: 'the response headers are too large',
};

/** The usual reasons why a server's certificate is refused, by OpenSSL's or Node's codes. */
const certificateFaults = [
	['unknown-ca', /^(UNABLE_TO_(VERIFY_LEAF|GET_ISSUER)|DEPTH_ZERO_SELF_SIGNED|SELF_SIGNED)/],
	['wrong-name', /^(ERR_TLS_CERT_ALTNAME_INVALID|HOSTNAME_MISMATCH)$/],
	['out-of-date', /^CERT_(HAS_EXPIRED|NOT_YET_VALID)$/],
] as const;

export const certificateFaultOf = (error: unknown) =>
	certificateFaults.find(([, codes]) => codes.test(codeOf(error)))?.[0];

const certificateFaultTexts = {
	'unknown-ca': "the server's certificate is not signed by a trusted CA",
	'wrong-name': "the server's certificate is for another name. Use that name in the address",
	'out-of-date':
		"the server's certificate has expired, or is not valid yet. Renew it, or correct this machine's clock",
};

/** Describes a socket, TLS or HTTP parser error of Node, without any data from the request. */
export function describeNetworkError(error: unknown): string {
	const code = codeOf(error);
	const known = reasonsByCode[code];
	if (known !== undefined) return known;
	const fault = certificateFaultOf(error);
	if (fault !== undefined) return `TLS: ${certificateFaultTexts[fault]} (${code})`;
	if (code === 'ERR_SSL_WRONG_VERSION_NUMBER')
		return `TLS: the server does not use TLS on this port. Check https:// and the port (${code})`;
	if (code.startsWith('HPE_')) return `not HTTP: ${code}`;
	if (/^(ERR_(SSL|TLS|OSSL)|CERT_|UNABLE_|DEPTH_|SELF_SIGNED|CRL_|HOSTNAME_|INVALID_)/.test(code)) {
		return `TLS: ${tlsReason(error, code)}`;
	}
	return code === '' ? 'unexpected error' : code;
}

/**
 * Extracts the reason from an OpenSSL message, where it follows the names of the library and the
 * function.
 */
function tlsReason(error: unknown, code: string): string {
	const text = error instanceof Error ? error.message : '';
	const reason = /routines:[^:]*:([^:]+)/.exec(text)?.[1] ?? text.split('\n')[0] ?? '';
	return reason === '' ? code : `${reason.slice(0, 160)} (${code})`;
}

/** Returns the code of a Node error, such as ENOENT, or an empty string if it has none. */
export function codeOf(error: unknown): string {
	if (typeof error !== 'object' || error === null || !('code' in error)) return '';
	return typeof error.code === 'string' ? error.code : '';
}
