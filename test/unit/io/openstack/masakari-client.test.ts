/**
 * Tests the Masakari client against local servers: how a notification is posted and its outcome
 * classified, look-ups, and token renewal.
 */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { ConfigError } from '#core/base/errors.ts';
import type { Authorize } from '#core/io/openstack/api-request.ts';
import { openMasakari } from '#core/io/openstack/masakari-client.ts';
import { buildNotification } from '#core/protocol/masakari.ts';
import { type Answer, serveJson } from '#test/support/servers/json-server.ts';
import { listen, type Peer } from '#test/support/servers/loopback.ts';

const { signal } = new AbortController();
const limits = { signal, getTimeoutMs: 60_000, connectTimeoutMs: 60_000 };
const open = (endpoint: string) => openMasakari({ auth: 'none', endpoint, tls: {} }, limits);
const openWith = (authorize: Authorize) =>
	openMasakari({ auth: 'keystone' }, { ...limits, authorize });
const closedEndpoint = 'http://127.0.0.1:1/v1';

/** Hands out the tokens `t1`, `t2` and so on, moving to the next when one is refused. */
function tokensFor(endpoint: string): Authorize {
	let current = 1;
	return async () => {
		const issued = current;
		const discardToken = () => {
			current = issued + 1;
		};
		return { endpoint, headers: { 'X-Auth-Token': `t${issued}` }, discardToken };
	};
}

const notification = buildNotification('n1', 'STOPPED', '2026-11-22T12:50:18Z', 'NORMAL');
const acceptedBody = '{"notification":{"notification_uuid":"n-1","status":"new"}}';
const httpResponse = (status: string, body: string, type = 'application/json') =>
	`HTTP/1.1 ${status}\r\nContent-Type: ${type}\r\nContent-Length: ${body.length}\r\n\r\n${body}`;

/** Returns a connection that is ready for its POST, and the server's end of it. */
async function openPostConnection(t: TestContext, serve?: (peer: Peer) => void) {
	t.mock.timers.enable({ apis: ['setTimeout'] }); // timeouts fire only when a test advances the clock
	const server = await listen(t, 'http', serve);
	const stop = new AbortController();
	const nextPeer = server.peer();
	const authorize = tokensFor(`${server.url}/v1/p-1`);
	const masakari = openMasakari({ auth: 'keystone' }, { signal: stop.signal, authorize });
	const connection = await masakari.connect();
	assert.ok(connection.ok);
	return { connection, auth: authorize, stop, peer: await nextPeer, host: server.host };
}

test('connecting writes nothing, and a POST is one write', async (t) => {
	const { connection, peer, host } = await openPostConnection(t);
	assert.deepEqual(peer.chunks, []);
	const posted = connection.post(notification);
	assert.equal((await connection.post(notification)).kind, 'unsent');
	await peer.requestStarted;
	peer.socket.end(httpResponse('202 Accepted', acceptedBody));
	assert.deepEqual(await posted, { kind: 'accepted', uuid: 'n-1', status: 'new' });
	assert.equal(peer.chunks.length, 1);
	assert.deepEqual(String(peer.chunks[0]).split('\r\n'), [
		'POST /v1/p-1/notifications HTTP/1.1',
		'Accept: application/json',
		'Content-Type: application/json',
		'OpenStack-API-Version: instance-ha 1.0',
		'X-Auth-Token: t1',
		`Host: ${host}`,
		'Connection: close',
		`Content-Length: ${JSON.stringify(notification).length}`,
		'',
		JSON.stringify(notification),
	]);
	assert.equal(await peer.ended, 'FIN');
});

const postResponses: readonly (readonly [string, string, 'ambiguous' | 'refused'])[] = [
	[
		'a 202 with an HTML content type',
		httpResponse('202 Accepted', acceptedBody, 'text/html'),
		'ambiguous',
	],
	[
		'a 202 with truncated JSON',
		httpResponse('202 Accepted', acceptedBody.slice(0, 30)),
		'ambiguous',
	],
	[
		'a 202 with an unknown notification status',
		httpResponse('202 A', acceptedBody.replace('new', 'x')),
		'ambiguous',
	],
	['a closed connection', '', 'ambiguous'],
	['a 400', httpResponse('400 Bad Request', '{}'), 'refused'],
	['a 503 with an HTML page', httpResponse('503 Busy', '<html>', 'text/html'), 'refused'],
];
for (const [name, raw, kind] of postResponses) {
	test(`a POST that gets ${name} is ${kind}`, async (t) => {
		const { connection } = await openPostConnection(t, ({ socket, requestStarted }) => {
			void requestStarted.then(() => socket.end(raw));
		});
		assert.equal((await connection.post(notification)).kind, kind);
	});
}

test('a POST that hangs is reset after 15 s, and is ambiguous', async (t) => {
	const { connection, peer, host } = await openPostConnection(t);
	const posted = connection.post(notification);
	await peer.requestStarted;
	t.mock.timers.tick(15_000);
	const error = `POST ${host}/v1/p-1/notifications: no complete response within 15000 ms`;
	assert.deepEqual(await posted, { kind: 'ambiguous', error, scope: 'controller' });
	assert.equal(await peer.ended, 'RST');
});

for (const when of ['after', 'before'] as const) {
	const kind = when === 'after' ? 'ambiguous' : 'unsent';
	test(`an abort ${when} the write is ${kind}, and resets the connection`, async (t) => {
		const { connection, peer, stop } = await openPostConnection(t);
		if (when === 'before') stop.abort();
		const posted = connection.post(notification);
		if (when === 'after') await peer.requestStarted;
		stop.abort();
		assert.equal((await posted).kind, kind);
		assert.equal(await peer.ended, 'RST');
		assert.equal(peer.chunks.length, when === 'after' ? 1 : 0);
	});
}

test('a token that was refused for a POST is not used again', async (t) => {
	const { connection, auth: authorize } = await openPostConnection(
		t,
		({ socket, requestStarted }) => {
			void requestStarted.then(() => socket.end(httpResponse('401 Unauthorized', '{}')));
		},
	);
	assert.equal((await connection.post(notification)).kind, 'refused');
	assert.deepEqual((await authorize()).headers, { 'X-Auth-Token': 't2' });
});

const row = {
	id: 7,
	notification_uuid: 'n-7',
	source_host_uuid: 'h-1',
	status: 'new',
	generated_time: '2026-11-22T12:50:18.000000',
	payload: { event: 'STOPPED' },
};

test('a look-up requests the notifications of one host since a given time', async (t) => {
	const server = await serveJson(t, () => ({ json: { notifications: [row] } }));
	const found = await open(server.endpoint).listNotifications('h-1', '2026-11-22T14:50:18+02:00');
	assert.deepEqual(found.ok && found.rows.map(({ uuid }) => uuid), ['n-7']);
	const query = 'source_host_uuid=h-1&type=COMPUTE_HOST&generated-since=';
	const since = '2026-11-22T14%3A50%3A18%2B02%3A00';
	const [request] = server.requests;
	assert.equal(request?.url.href, `http://test/v1/notifications?${query}${since}&limit=1000`);
});

test('a look-up of a host that is not in Masakari fails', async () => {
	const found = await open(closedEndpoint).listNotifications(undefined, '2026-11-22T12:00:00Z');
	assert.deepEqual(found, { ok: false, error: 'the host is in no Masakari segment' });
});

const statuses: readonly (readonly [string, Answer, object])[] = [
	[
		"the result has the status and the host's uuid",
		{ json: { notification: { ...row, status: 'running' } } },
		{ ok: true, status: 'running', source: row.source_host_uuid },
	],
	[
		'an unknown status is an error',
		{ json: { notification: { ...row, status: 'undone' } } },
		{
			ok: false,
			error:
				'/notifications/n-7: /notification/status expected one of: new, running, error, finished, failed, ignored',
		},
	],
	[
		"Masakari's own 404 means that it is gone",
		{ status: 404, json: { itemNotFound: { code: 404, message: 'No such' } } },
		{ ok: false, error: 'Masakari has no such notification', gone: true },
	],
	[
		'a JSON 404 from a wrong endpoint does not mean that it is gone',
		{ status: 404, json: { message: 'The resource could not be found.', code: '404 Not Found' } },
		{ ok: false, error: 'GET /notifications/n-7: 404 Not Found' },
	],
	[
		"a proxy's 404 does not mean that it is gone",
		{ status: 404, raw: '<html>' },
		{ ok: false, error: 'GET /notifications/n-7: 404 Not Found' },
	],
];
for (const [name, response, expected] of statuses) {
	test(`reading a notification's status: ${name}`, async (t) => {
		const { endpoint } = await serveJson(t, () => response);
		assert.deepEqual(await open(endpoint).readNotificationStatus('n-7'), expected);
	});
}

for (const [valid, expected] of [
	['t2', { ok: true, status: 'new', source: row.source_host_uuid }],
	['t3', { ok: false, error: 'GET /notifications/n-7: 401 token?' }],
] as const) {
	test(`a refused token is renewed only once, where only ${valid} is valid`, async (t) => {
		const server = await serveJson(t, () =>
			server.requests.at(-1)?.headers['x-auth-token'] === valid
				? { json: { notification: row } }
				: { status: 401, json: { error: { message: 'token?' } } },
		);
		const masakari = openWith(tokensFor(server.endpoint));
		assert.deepEqual(await masakari.readNotificationStatus('n-7'), expected);
		assert.equal(server.requests.length, 2);
	});
}

test('the permission check is a POST with its own User-Agent', async (t) => {
	const message = 'Host with name -.hostmonitor-check.- could not be found.';
	const server = await serveJson(t, () => ({ status: 400, json: { badRequest: { message } } }));
	assert.deepEqual(await open(server.endpoint).testNotifyPermission(Date.now), { ok: true });
	const [{ url, headers } = assert.fail()] = server.requests;
	assert.deepEqual(
		[url.pathname, headers['user-agent']],
		['/v1/notifications', 'hostmonitor-check'],
	);
});

test('if one of several parallel requests fails, the others are cancelled', async (t) => {
	const segments = [1, 2].map((id) => ({ id, uuid: `s-${id}`, name: 'az' }));
	const server = await serveJson(t, ({ pathname }) => {
		if (pathname === '/v1/segments') return { json: { segments } };
		if (pathname === '/v1/notifications') return { json: { notifications: [] } };
		return pathname === '/v1/segments/s-1/hosts' ? { hang: true } : { status: 500, json: {} };
	});
	assert.equal((await open(server.endpoint).readFacts(Date.now)).ok, false);
	await server.aborted;
});

test('every call returns an error with the reason if Masakari is unreachable or no token can be obtained', async () => {
	const refuse = () => Promise.reject(new Error('Keystone says no'));
	for (const [masakari, error] of [
		[open(closedEndpoint), /127\.0\.0\.1:1.*: connection refused$/],
		[openWith(refuse), /^Keystone says no$/],
	] as const) {
		for (const result of [
			await masakari.readFacts(Date.now),
			await masakari.listNotifications('h', '2026-11-22T12:00:00Z'),
			await masakari.readNotificationStatus('n'),
			await masakari.testNotifyPermission(Date.now),
			await masakari.connect(),
		]) {
			assert.match(result.ok ? '' : result.error, error);
		}
	}
});

test('a Masakari that needs a token is a ConfigError if no authorization is given', () => {
	assert.throws(
		() => openMasakari({ auth: 'keystone', cloud: 'monitor' }, { signal }),
		ConfigError,
	);
});
