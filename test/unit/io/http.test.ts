import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { type TestContext, test } from 'node:test';
import { inspect } from 'node:util';
import { request } from '../../../handlers/lib/io/http.ts';
import { failureOf, listen, tlsFile } from '../../fixtures/servers/loopback.ts';

const tls = { caFile: tlsFile('ca.pem') };
const { signal } = new AbortController();
const limits = { timeoutMs: 60_000, connectTimeoutMs: 60_000, signal };

for (const scheme of ['http', 'https'] as const) {
	test(`${scheme}: headers and body leave in one write, and the answer ends the connection`, async (t) => {
		const server = await listen(t, scheme, ({ socket, spoken }) => {
			void spoken.then(() => socket.write('HTTP/1.1 202 Accepted\r\nContent-Length: 2\r\n\r\nok'));
		});
		const arrived = server.peer();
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
		const { chunks, ended } = await arrived;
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

test('no failure shows a header, a query or a body', async (t) => {
	const server = await listen(t, 'http', ({ socket, spoken }) => {
		void spoken.then(() =>
			socket.end('HTTP/1.1 200 OK\r\nX-Subject-Token: s3cret\r\nContent-Length: x'),
		);
	});
	const ask = (token: string) =>
		failureOf(
			request({
				url: `http://user:s3cret@${server.host}/a?token=s3cret`,
				method: 'POST',
				headers: { 'X-Auth-Token': token },
				body: 's3cret',
				...limits,
			}),
		);
	const [sent, unsent] = [await ask('s3cret'), await ask('s3cret\n')];
	assert.equal(sent.phase, 'written');
	assert.equal(unsent.phase, 'connect');
	for (const error of [sent, unsent]) {
		assert.match(error.message, new RegExp(`^POST ${server.host}/a: `));
		assert.doesNotMatch(inspect(error, { depth: 9, showHidden: true }), /s3cret/);
	}
});

// --- Answers

/** A server that sends these pieces, each after the one before was written out, then ends. */
async function answering(t: TestContext, pieces: readonly string[], end = true) {
	const server = await listen(t, 'http', ({ socket, spoken }) => {
		const send = ([piece, ...rest]: readonly string[]) => {
			if (piece !== undefined) socket.write(piece, () => setImmediate(send, rest));
			else if (end) socket.end();
		};
		void spoken.then(() => send(pieces));
	});
	return {
		...server,
		get: () => request({ url: server.url, method: 'GET', ...limits }),
	};
}

const json = 'HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n';
const complete: { name: string; pieces: string[] }[] = [
	{ name: 'whole', pieces: [`${json}Content-Length: 7\r\n\r\n{"a":1}`] },
	{
		name: 'slow',
		pieces: ['HTTP/1.1 200 OK\r\nCont', json.slice(21), 'Content-Length: 7\r\n\r\n{"a', '":1}'],
	},
	{
		name: 'chunked',
		pieces: [`${json}Transfer-Encoding: chunked\r\n\r\n3\r\n{"a\r\n`, '4\r\n":1}\r\n0\r\n\r\n'],
	},
	{ name: 'ended by FIN', pieces: [`${json}\r\n{"a"`, ':1}'] },
	{
		name: 'preceded by 100 Continue',
		pieces: ['HTTP/1.1 100 Continue\r\n\r\n', `${json}\r\n{"a":1}`],
	},
];
for (const { name, pieces } of complete) {
	test(`an answer that is ${name} is read to its end`, async (t) => {
		const { get } = await answering(t, pieces);
		assert.deepEqual((await get()).json(), { a: 1 });
	});
}

const broken: { name: string; pieces: string[]; end?: boolean }[] = [
	{ name: 'closed without a word', pieces: [] },
	{ name: 'cut short', pieces: [`${json}Content-Length: 70\r\n\r\n{"a":1}`] },
	{
		name: 'cut between chunks',
		pieces: [`${json}Transfer-Encoding: chunked\r\n\r\n3\r\n{"a\r\n`],
	},
	{ name: 'not HTTP', pieces: ['* OK IMAP4rev1\r\n'] },
	{
		name: 'of two lengths',
		pieces: [`${json}Content-Length: 7\r\nContent-Length: 8\r\n\r\n{"a":1}`],
	},
	{
		name: 'of endless headers',
		pieces: [`${json}X: ${'x'.repeat(20_000)}`],
		end: false,
	},
	{
		name: 'an upgrade',
		pieces: ['HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n'],
	},
];
for (const { name, pieces, end } of broken) {
	test(`an answer that is ${name} is a failure after writing`, async (t) => {
		const { get } = await answering(t, pieces, end);
		assert.equal((await failureOf(get())).phase, 'written');
	});
}

const notJson: { name: string; type: string; body: string; message: RegExp }[] = [
	{
		name: 'HTML',
		type: 'text/html; charset=UTF-8',
		body: '<html>',
		message: /is not JSON but text\/html/,
	},
	{
		name: 'JSON by no content type',
		type: '',
		body: '{}',
		message: /is not JSON but no content type/,
	},
	{
		name: 'half of JSON',
		type: 'application/json',
		body: '{"token":"s3cret',
		message: /says it is JSON and is not$/,
	},
];
for (const { name, type, body, message } of notJson) {
	test(`${name} is not read as JSON, and is text all the same`, async (t) => {
		const header = type === '' ? '' : `Content-Type: ${type}\r\n`;
		const { get } = await answering(t, [`HTTP/1.1 503 Busy\r\n${header}\r\n${body}`]);
		const response = await get();
		assert.equal(response.text(), body);
		assert.throws(() => response.json(), { name: 'HttpError', message });
	});
}

test('the time of the answer is that of its headers', async (t) => {
	const { url } = await answering(t, ['HTTP/1.1 200 OK\r\nX-A: 1\r\n\r\n', 'a', 'b']);
	let time = 100;
	const response = await request({ url, method: 'GET', ...limits, now: () => time++ });
	assert.equal(response.receivedAt, 100);
	assert.equal(response.headers['x-a'], '1');
});
