/** Tests which requests are repeated, how often, and for how long. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { maxAttempts, requestWithRetries } from '#core/io/http/retry.ts';
import { type Answer, listenUntilEnd, serveJson } from '#test/support/servers/json-server.ts';
import { httpErrorOf, listen } from '#test/support/servers/loopback.ts';

const { signal } = new AbortController();
const defaults = { method: 'GET', signal, timeoutMs: 60_000, connectTimeoutMs: 60_000 };
const response = (status: number) => `HTTP/1.1 ${status} X\r\nContent-Length: 0\r\n\r\n`;

const failing = { status: 500, json: {} };
const cases: readonly (readonly [string, readonly Answer[], number])[] = [
	['a 500 is repeated', [failing, { json: {} }], 200],
	["a proxy's 503 is repeated", [{ status: 503, raw: '<html>' }, { json: {} }], 200],
	['a reset is repeated', [{ reset: true }, { json: {} }], 200],
	['a 4xx is not repeated', [{ status: 409, json: {} }], 409],
	['the attempts are limited', Array.from({ length: maxAttempts }, () => failing), 500],
];
for (const [title, answers, status] of cases) {
	test(`idempotent requests: ${title}`, async (t) => {
		const remaining = [...answers];
		const { endpoint: url, requests } = await serveJson(t, () => remaining.shift() ?? {});
		assert.equal((await requestWithRetries({ ...defaults, url })).status, status);
		assert.equal(requests.length, answers.length);
	});
}

test('a refused connection is repeated', async (t) => {
	const server = createServer((_, answer) => answer.end());
	const url = await listenUntilEnd(t, server);
	server.close();
	// The first attempt is refused long before the port is open again.
	const retriesAfter = sleep(100).then(() =>
		once(server.listen(Number(new URL(url).port), '127.0.0.1'), 'listening'),
	);
	assert.equal((await requestWithRetries({ ...defaults, url, retriesAfter })).status, 200);
	await retriesAfter;
});

/** Starts a request whose timers fire only when the test advances the clock. */
async function startRequest(
	t: TestContext,
	options: Partial<Parameters<typeof requestWithRetries>[0]> = {},
) {
	t.mock.timers.enable({ apis: ['setTimeout'] });
	const server = await listen(t, 'http');
	const nextAttemptAfter = async (ms: number) => {
		const accepted = server.peer();
		t.mock.timers.tick(ms);
		const peer = await accepted;
		await peer.requestStarted;
		return peer;
	};
	const result = requestWithRetries({ ...defaults, url: server.url, ...options });
	return { result, server, nextAttemptAfter, first: await nextAttemptAfter(0) };
}

for (const winner of ['first', 'second'] as const) {
	test(`a slow GET gets a second attempt beside it, and the ${winner} may answer`, async (t) => {
		const { result, first, nextAttemptAfter } = await startRequest(t);
		const second = await nextAttemptAfter(20_000);
		const [answering, hanging] = winner === 'first' ? [first, second] : [second, first];
		answering.socket.end(response(200));
		assert.equal((await result).status, 200);
		assert.equal(await hanging.ended, 'RST');
	});
}

test('if all servers hang, a GET ends after one timeout and three attempts', async (t) => {
	const { result, server, nextAttemptAfter } = await startRequest(t);
	await nextAttemptAfter(20_000);
	await nextAttemptAfter(20_000);
	t.mock.timers.tick(20_000);
	assert.match((await httpErrorOf(result)).reason, /within 60000 ms$/);
	assert.deepEqual(await Promise.all(server.peers.map(({ ended }) => ended)), [
		'RST',
		'RST',
		'RST',
	]);
});

test('a repeat gets only the time that the first attempt has left', async (t) => {
	const { result, first, nextAttemptAfter } = await startRequest(t);
	const second = await nextAttemptAfter(20_000);
	first.socket.end(response(500));
	await first.ended;
	t.mock.timers.tick(40_000);
	assert.equal((await result).status, 500);
	assert.equal(await second.ended, 'RST');
});

test('a slow PUT gets no second attempt beside it', async (t) => {
	const { result, server, first } = await startRequest(t, { method: 'PUT' });
	t.mock.timers.tick(59_000);
	first.socket.end(response(200));
	await Promise.all([result, first.ended]);
	assert.equal(server.peers.length, 1);
});

test('a GET to an API that is known to be slow gets no second attempt, and renews that record', async (t) => {
	const recordSlowAnswer = t.mock.fn();
	const slowness = { isSlow: () => true, recordSlowAnswer };
	const { result, server, first } = await startRequest(t, { slowness });
	t.mock.timers.tick(59_000);
	const later = performance.now() + 59_000;
	t.mock.method(performance, 'now', () => later);
	first.socket.end(response(200));
	await Promise.all([result, first.ended]);
	assert.deepEqual([server.peers.length, recordSlowAnswer.mock.callCount()], [1, 1]);
});

test('an abort ends all attempts', async (t) => {
	const stop = new AbortController();
	const { result, nextAttemptAfter } = await startRequest(t, { signal: stop.signal });
	await nextAttemptAfter(20_000);
	stop.abort();
	assert.equal((await httpErrorOf(result)).reason, 'aborted');
});

test('a TLS handshake that hangs gets a second attempt, within one connect timeout', async (t) => {
	t.mock.timers.enable({ apis: ['setTimeout'] });
	const server = await listen(t, 'http');
	const options = {
		url: `https://${server.host}`,
		tls: { insecure: true } as const,
		connectTimeoutMs: 3000,
	};
	const result = requestWithRetries({ ...defaults, ...options });
	await server.peer();
	t.mock.timers.tick(1000);
	await server.peer();
	t.mock.timers.tick(2000);
	assert.match((await httpErrorOf(result)).reason, /within 3000 ms$/);
});
