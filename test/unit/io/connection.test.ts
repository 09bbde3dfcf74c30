/**
 * Tests that a failed or aborted request resets its connection and reports whether anything was
 * written, and how TLS certificates are verified. The servers are real sockets on loopback.
 */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { getEventListeners, once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import type { TLSSocketOptions } from 'node:tls';
import { fromRoot } from '#cli/repository.ts';
import { openResettableSocket } from '#core/io/http/connection.ts';
import { openConnection, request, sendAndReceive } from '#core/io/http/http.ts';
import type { TlsFiles } from '#core/schema/files/config.ts';
import { httpErrorOf, listen, type Peer, tlsFile } from '#test/support/servers/loopback.ts';

const tls = { caFile: tlsFile('ca.pem') };
const schemes = ['http', 'https'] as const;

// --- Failures before anything is written

for (const scheme of schemes) {
	for (const ending of ['closed', 'aborted'] as const) {
		test(`${scheme}: an unused connection that is ${ending} is reset, and nothing was written`, async (t) => {
			const server = await listen(t, scheme);
			const nextPeer = server.peer();
			const stop = new AbortController();
			const { signal } = stop;
			const connection = await openConnection(server.url, { tls, timeoutMs: 60_000, signal });
			if (ending === 'closed') connection.close();
			else stop.abort();
			const lateRequest = connection.request({ method: 'GET', path: '/', timeoutMs: 1, signal });
			assert.equal((await httpErrorOf(lateRequest)).phase, 'connect');
			const peer = await nextPeer;
			assert.equal(await peer.ended, 'RST');
			assert.deepEqual(peer.chunks, []);
			assert.equal(getEventListeners(signal, 'abort').length, 0);
		});
	}

	test(`${scheme}: a reset right after the server's FIN still sends an RST`, async (t) => {
		const server = await listen(t, scheme, ({ socket }) => {
			if (scheme === 'https') socket.once('secure', () => socket.end());
			else socket.end();
		});
		const nextPeer = server.peer();
		const { signal } = new AbortController();
		const link = await openResettableSocket(new URL(server.url), {
			tls,
			timeoutMs: 60_000,
			signal,
		});
		if (!link.socket.readableEnded) await once(link.socket, 'end');
		link.reset();
		assert.equal(await (await nextPeer).ended, 'RST');
	});

	test(`${scheme}: nothing is written to an idle connection that the server has closed`, async (t) => {
		const server = await listen(t, scheme, (peer) => {
			if (scheme === 'https') peer.socket.once('secure', () => peer.socket.end());
			else peer.socket.end();
		});
		const { signal } = new AbortController();
		const link = await openResettableSocket(new URL(server.url), {
			tls,
			timeoutMs: 60_000,
			signal,
		});
		if (!link.socket.destroyed) await once(link.socket, 'close');
		const post = { method: 'POST', path: '/', body: '{}', timeoutMs: 60_000, signal };
		const failure = httpErrorOf(sendAndReceive(link, new URL(server.url), post));
		assert.equal((await failure).phase, 'connect');
	});
}

test('a response that arrives before the request is not taken for its response', async (t) => {
	const timeoutResponse = 'HTTP/1.1 408 Request Time-out\r\nContent-Length: 0\r\n\r\n';
	const server = await listen(t, 'http', (peer) => peer.socket.write(timeoutResponse));
	const { signal } = new AbortController();
	const link = await openResettableSocket(new URL(server.url), { timeoutMs: 60_000, signal });
	await once(link.socket, 'readable');
	const post = { method: 'POST', path: '/', body: '{}', timeoutMs: 60_000, signal };
	const failure = httpErrorOf(sendAndReceive(link, new URL(server.url), post));
	assert.equal((await failure).phase, 'connect');
});

test('a signal that is aborted before connecting opens no connection', async (t) => {
	const server = await listen(t, 'http');
	const failure = httpErrorOf(
		request({ url: server.url, method: 'GET', timeoutMs: 60_000, signal: AbortSignal.abort() }),
	);
	assert.equal((await failure).phase, 'connect');
	assert.equal(server.peers.length, 0);
});

test('the connect timeout covers TCP', async (t) => {
	t.mock.timers.enable({ apis: ['setTimeout'] });
	const server = await listen(t, 'http');
	const { signal } = new AbortController();
	const failure = httpErrorOf(openConnection(server.url, { timeoutMs: 3000, signal }));
	t.mock.timers.tick(3000);
	const error = await failure;
	assert.equal(error.phase, 'connect');
	assert.equal(error.message, `${server.host}: no connection within 3000 ms`);
	assert.equal(getEventListeners(signal, 'abort').length, 0);
});

test('the connect timeout covers a TLS handshake that gets no response', async (t) => {
	t.mock.timers.enable({ apis: ['setTimeout'] });
	const server = await listen(t, 'http'); // reads the ClientHello and never responds
	const nextPeer = server.peer();
	const url = `https://${server.host}/v1/notifications`;
	const { signal } = new AbortController();
	const failure = httpErrorOf(request({ url, method: 'POST', timeoutMs: 15_000, signal }));
	const peer = await nextPeer;
	await peer.requestStarted;
	t.mock.timers.tick(3000);
	assert.equal(await peer.ended, 'RST');
	const error = await failure;
	assert.equal(error.phase, 'connect');
	assert.equal(error.message, `POST ${server.host}/v1/notifications: no connection within 3000 ms`);
});

test('an abort in the middle of a TLS handshake resets the connection', async (t) => {
	const server = await listen(t, 'http');
	const nextPeer = server.peer();
	const stop = new AbortController();
	const url = `https://${server.host}`;
	const failure = httpErrorOf(openConnection(url, { timeoutMs: 60_000, signal: stop.signal }));
	const peer = await nextPeer;
	await peer.requestStarted;
	stop.abort();
	assert.equal(await peer.ended, 'RST');
	assert.equal((await failure).phase, 'connect');
});

const unreachableUrls: { name: string; url: string }[] = [
	{ name: 'a closed port', url: 'http://127.0.0.1:1/' },
	{ name: 'a name that cannot exist', url: `http://${'x'.repeat(64)}.invalid/` },
	{ name: 'a URL of another protocol', url: 'ftp://127.0.0.1/' },
	{ name: 'an invalid URL', url: 'masakari:s3cret@' },
];
for (const { name, url } of unreachableUrls) {
	test(`a request to ${name} fails before anything is written`, async () => {
		const { signal } = new AbortController();
		const failure = httpErrorOf(request({ url, method: 'GET', timeoutMs: 60_000, signal }));
		assert.equal((await failure).phase, 'connect');
	});
}

// --- Failures after the request was written

/** Starts a POST and returns once the server has read it. */
async function startPost(t: TestContext, scheme: 'http' | 'https', maxBytes?: number) {
	const server = await listen(t, scheme);
	const stop = new AbortController();
	const nextPeer = server.peer();
	const failure = httpErrorOf(
		request({
			url: `${server.url}/v1/notifications?token=s3cret`,
			method: 'POST',
			headers: { 'X-Auth-Token': 's3cret' },
			body: '{"a":1}',
			tls,
			timeoutMs: 15_000,
			connectTimeoutMs: 60_000,
			signal: stop.signal,
			maxBytes,
		}),
	);
	const peer = await nextPeer;
	await peer.requestStarted;
	return { peer, failed: failure, stop, target: `POST ${server.host}/v1/notifications` };
}

for (const scheme of schemes) {
	test(`${scheme}: an abort after the write resets the connection`, async (t) => {
		const { peer, failed: failure, stop, target } = await startPost(t, scheme);
		stop.abort();
		assert.equal(await peer.ended, 'RST');
		const error = await failure;
		assert.equal(error.phase, 'written');
		assert.equal(error.message, `${target}: aborted`);
		assert.equal(getEventListeners(stop.signal, 'abort').length, 0);
	});

	test(`${scheme}: a timeout after the write resets the connection`, async (t) => {
		t.mock.timers.enable({ apis: ['setTimeout'] });
		const { peer, failed: failure, target } = await startPost(t, scheme);
		t.mock.timers.tick(15_000);
		assert.equal(await peer.ended, 'RST');
		const error = await failure;
		assert.equal(error.phase, 'written');
		assert.equal(error.message, `${target}: no complete response within 15000 ms`);
	});

	test(`${scheme}: the timeout covers a body that stops half way`, async (t) => {
		t.mock.timers.enable({ apis: ['setTimeout'] });
		const { peer, failed: failure } = await startPost(t, scheme);
		peer.socket.write('HTTP/1.1 202 Accepted\r\nContent-Length: 100\r\n\r\nhalf');
		await new Promise((resolve) => setImmediate(resolve));
		t.mock.timers.tick(15_000);
		assert.equal(await peer.ended, 'RST');
		assert.match((await failure).message, /no complete response within 15000 ms$/);
	});

	test(`${scheme}: a body over the size limit resets the connection`, async (t) => {
		const { peer, failed: failure } = await startPost(t, scheme, 1000);
		peer.socket.write(`HTTP/1.1 200 OK\r\n\r\n${'x'.repeat(1001)}`);
		assert.equal(await peer.ended, 'RST');
		assert.equal((await failure).phase, 'written');
	});

	test(`${scheme}: a response that is not HTTP resets the connection`, async (t) => {
		const { peer, failed: failure } = await startPost(t, scheme);
		peer.socket.write('SSH-2.0-OpenSSH_9.2\r\n');
		assert.equal(await peer.ended, 'RST');
		assert.equal((await failure).phase, 'written');
	});
}

test('an abort resets the connection even if the process exits immediately afterwards', async (t) => {
	const server = await listen(t, 'https');
	const nextPeer = server.peer();
	const http = fromRoot('handlers/lib/io/http/http.ts');
	const script = `
		import { request } from '${http}';
		const stop = new AbortController();
		request({ url: '${server.url}', method: 'POST', body: '{}', timeoutMs: 60_000,
			tls: { caFile: '${tls.caFile}' }, connectTimeoutMs: 60_000,
			signal: stop.signal }).catch(() => {});
		process.stdin.once('data', () => { stop.abort(); process.exit(7); });`;
	const args = ['--import', 'tsx', '--input-type=module', '-e', script];
	const child = spawn(process.execPath, args, { stdio: ['pipe', 'ignore', 'inherit'] });
	const exited = once(child, 'exit');
	const peer = await nextPeer;
	await peer.requestStarted;
	child.stdin.end('now');
	assert.equal(await peer.ended, 'RST');
	assert.deepEqual(await exited, [7, null]);
});

// --- Certificates

const { signal } = new AbortController();
const { caFile } = tls;
const client = { certFile: tlsFile('client.pem'), keyFile: tlsFile('client.key') };
const requireClientCert: TLSSocketOptions = {
	requestCert: true,
	rejectUnauthorized: true,
	ca: readFileSync(caFile),
};
const respondNoContent = ({ socket, requestStarted }: Peer) => {
	void requestStarted.then(() => socket.end('HTTP/1.1 204 No Content\r\n\r\n'));
};
const get = (url: string, tls?: TlsFiles) =>
	request({ url, method: 'GET', tls, timeoutMs: 60_000, connectTimeoutMs: 60_000, signal });

const accepted: { name: string; tls: TlsFiles; server?: TLSSocketOptions; host?: string }[] = [
	{ name: 'a certificate of the configured CA', tls: { caFile } },
	{ name: 'a certificate that matches the host name', tls: { caFile }, host: 'localhost' },
	{ name: 'any certificate if insecure is set', tls: { insecure: true } },
	{
		name: 'a server that requires a client certificate',
		tls: { caFile, ...client },
		server: requireClientCert,
	},
];
for (const { name, tls, server, host = '127.0.0.1' } of accepted) {
	test(`accepts ${name}`, async (t) => {
		const { url } = await listen(t, 'https', respondNoContent, server);
		assert.equal((await get(url.replace('127.0.0.1', host), tls)).status, 204);
	});
}

const refused: { name: string; tls?: TlsFiles; message: RegExp }[] = [
	{ name: 'an unknown CA', message: /TLS: .*not signed by a trusted CA \(UNABLE_TO_VERIFY/ },
	{
		name: 'the wrong CA',
		tls: { caFile: tlsFile('other-ca.pem') },
		message: /TLS: .*certificate/,
	},
	{
		name: 'a missing CA file',
		tls: { caFile: '/nonexistent/ca.pem' },
		message: /cannot read \/nonexistent\/ca\.pem: no such file/,
	},
	{
		name: 'a certificate that does not match its key',
		tls: { caFile, certFile: client.certFile, keyFile: tlsFile('server.key') },
		message: /TLS: key values mismatch/i,
	},
	{
		name: 'a key file without a key',
		tls: { caFile, certFile: client.certFile, keyFile: caFile },
		message: /ca\.pem contains no private key/,
	},
	{
		name: 'a CA file without a certificate',
		tls: { caFile: client.keyFile },
		message: /client\.key contains no certificate: expected PEM/,
	},
];
for (const { name, tls, message } of refused) {
	test(`fails before writing with ${name}`, async (t) => {
		const server = await listen(t, 'https', respondNoContent);
		const error = await httpErrorOf(get(server.url, tls));
		assert.equal(error.phase, 'connect');
		assert.match(error.message, message);
		for (const { chunks } of server.peers) assert.deepEqual(chunks, []);
	});
}

test('a plain HTTP server at an https address fails the request before writing', async (t) => {
	const server = await listen(t, 'http', ({ socket, requestStarted }) => {
		void requestStarted.then(() => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n'));
	});
	const error = await httpErrorOf(get(`https://${server.host}`, { caFile }));
	assert.equal(error.phase, 'connect');
});

test('with TLS 1.3 a missing client certificate is refused only after the request was written', async (t) => {
	const { url } = await listen(t, 'https', respondNoContent, {
		...requireClientCert,
		minVersion: 'TLSv1.3',
	});
	assert.equal((await httpErrorOf(get(url, { caFile }))).phase, 'written');
});
