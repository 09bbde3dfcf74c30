/**
 * Tests the HTTP client against raw sockets on loopback: what it writes, and how it handles
 * complete and broken responses.
 */

import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { type TestContext, test } from 'node:test';
import { inspect } from 'node:util';
import { request } from '#core/io/http/http.ts';
import { httpErrorOf, listen, tlsFile } from '#test/support/servers/loopback.ts';

const tls = { caFile: tlsFile('ca.pem') };
const { signal } = new AbortController();
const limits = { timeoutMs: 60_000, connectTimeoutMs: 60_000, signal };

for (const scheme of ['http', 'https'] as const) {
	test(`${scheme}: headers and body are sent in one write, and the connection closes after the response`, async (t) => {
		const server = await listen(t, scheme, ({ socket, requestStarted }) => {
			void requestStarted.then(() =>
				socket.write('HTTP/1.1 202 Accepted\r\nContent-Length: 2\r\n\r\nok'),
			);
		});
		const nextPeer = server.peer();
		const response = await request({
			url: `${server.url}/v1/notifications?a=b%2Bc`,
			method: 'POST',
			headers: { 'Content-Type': 'application/json', Connection: 'keep-alive' },
			body: '{"name":"Zürich"}',
			tls,
			...limits,
		});
		assert.equal(response.status, 202);
		assert.equal(response.statusText, 'Accepted');
		assert.equal(response.text(), 'ok');
		const { chunks, ended } = await nextPeer;
		assert.equal(chunks.length, 1);
		assert.deepEqual(String(chunks[0]).split('\r\n'), [
			'POST /v1/notifications?a=b%2Bc HTTP/1.1',
			'Content-Type: application/json',
			'Connection: close',
			`Host: ${server.host}`,
			'Content-Length: 18',
			'',
			'{"name":"Zürich"}',
		]);
		assert.equal(await ended, 'FIN');
		assert.equal(getEventListeners(signal, 'abort').length, 0);
	});
}

test('no error contains a header, a query or a body', async (t) => {
	const server = await listen(t, 'http', ({ socket, requestStarted }) => {
		void requestStarted.then(() =>
			socket.end('HTTP/1.1 200 OK\r\nX-Subject-Token: s3cret\r\nContent-Length: x'),
		);
	});
	const failRequest = (token: string) =>
		httpErrorOf(
			request({
				url: `http://user:s3cret@${server.host}/a?token=s3cret`,
				method: 'POST',
				headers: { 'X-Auth-Token': token },
				body: 's3cret',
				...limits,
			}),
		);
	const [sent, unsent] = [await failRequest('s3cret'), await failRequest('s3cret\n')];
	assert.equal(sent.phase, 'written');
	assert.equal(unsent.phase, 'connect');
	for (const error of [sent, unsent]) {
		assert.match(error.message, new RegExp(`^POST ${server.host}/a: `));
		assert.doesNotMatch(inspect(error, { depth: 9, showHidden: true }), /s3cret/);
	}
});

// --- Responses

/**
 * Starts a server that sends these pieces one after another, and then closes unless `shouldClose`
 * is false.
 */
async function servePieces(t: TestContext, pieces: readonly string[], { shouldClose = true } = {}) {
	const server = await listen(t, 'http', ({ socket, requestStarted }) => {
		const send = ([piece, ...rest]: readonly string[]) => {
			if (piece !== undefined) socket.write(piece, () => setImmediate(send, rest));
			else if (shouldClose) socket.end();
		};
		void requestStarted.then(() => send(pieces));
	});
	return {
		...server,
		get: () => request({ url: server.url, method: 'GET', ...limits }),
	};
}

const jsonHead = 'HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n';
const complete: { name: string; pieces: string[] }[] = [
	{ name: 'sent in one piece', pieces: [`${jsonHead}Content-Length: 7\r\n\r\n{"a":1}`] },
	{
		name: 'sent in several pieces',
		pieces: ['HTTP/1.1 200 OK\r\nCont', jsonHead.slice(21), 'Content-Length: 7\r\n\r\n{"a', '":1}'],
	},
	{
		name: 'chunked',
		pieces: [`${jsonHead}Transfer-Encoding: chunked\r\n\r\n3\r\n{"a\r\n`, '4\r\n":1}\r\n0\r\n\r\n'],
	},
	{ name: 'ended by FIN', pieces: [`${jsonHead}\r\n{"a"`, ':1}'] },
	{
		name: 'preceded by 100 Continue',
		pieces: ['HTTP/1.1 100 Continue\r\n\r\n', `${jsonHead}\r\n{"a":1}`],
	},
];
for (const { name, pieces } of complete) {
	test(`a response that is ${name} is read completely`, async (t) => {
		const { get } = await servePieces(t, pieces);
		assert.deepEqual((await get()).json(), { a: 1 });
	});
}

const broken: { name: string; pieces: string[]; shouldClose?: boolean }[] = [
	{ name: 'empty', pieces: [] },
	{ name: 'cut short', pieces: [`${jsonHead}Content-Length: 70\r\n\r\n{"a":1}`] },
	{
		name: 'cut between chunks',
		pieces: [`${jsonHead}Transfer-Encoding: chunked\r\n\r\n3\r\n{"a\r\n`],
	},
	{ name: 'not HTTP', pieces: ['* OK IMAP4rev1\r\n'] },
	{
		name: 'sent with two different lengths',
		pieces: [`${jsonHead}Content-Length: 7\r\nContent-Length: 8\r\n\r\n{"a":1}`],
	},
	{
		name: 'sent with oversized headers',
		pieces: [`${jsonHead}X: ${'x'.repeat(20_000)}`],
		shouldClose: false,
	},
	{
		name: 'a protocol upgrade',
		pieces: ['HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n'],
	},
];
for (const { name, pieces, shouldClose = true } of broken) {
	test(`a response that is ${name} is a failure after writing`, async (t) => {
		const { get } = await servePieces(t, pieces, { shouldClose });
		assert.equal((await httpErrorOf(get())).phase, 'written');
	});
}

const notJson: { name: string; type: string; body: string; message: RegExp }[] = [
	{
		name: 'HTML',
		type: 'text/html; charset=UTF-8',
		body: '<html>',
		message: /expected a JSON response, got text\/html/,
	},
	{
		name: 'JSON without a content type',
		type: '',
		body: '{}',
		message: /expected a JSON response, got no content type/,
	},
	{
		name: 'truncated JSON',
		type: 'application/json',
		body: '{"token":"s3cret',
		message: /is not valid JSON$/,
	},
];
for (const { name, type, body, message } of notJson) {
	test(`${name} is not parsed as JSON, but can be read as text`, async (t) => {
		const header = type === '' ? '' : `Content-Type: ${type}\r\n`;
		const { get } = await servePieces(t, [`HTTP/1.1 503 Busy\r\n${header}\r\n${body}`]);
		const response = await get();
		assert.equal(response.text(), body);
		assert.throws(() => response.json(), { name: 'HttpError', message });
	});
}

test('a response is timestamped when its headers arrive', async (t) => {
	const { url } = await servePieces(t, ['HTTP/1.1 200 OK\r\nX-A: 1\r\n\r\n', 'a', 'b']);
	let time = 100;
	const response = await request({ url, method: 'GET', ...limits, now: () => time++ });
	assert.equal(response.receivedAt, 100);
	assert.equal(response.headers['x-a'], '1');
});
