/**
 * Tests the controls of the embedded Masakari: injected faults, recovery outcomes, outages and its
 * clock.
 */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { ignoredPayload, type Payload, stoppedPayload } from '#test/support/contract/contract.ts';
import { jsonOf, type Reply, send } from '#test/support/servers/raw-request.ts';
import {
	type MasakariApi,
	type MasakariOptions,
	startMasakariApi,
} from '#test/support/stand-in/masakari/api.ts';
import { slow } from '#test/support/suites/slow.ts';

const timeoutMs = 30_000;
const generated_time = '2026-01-02T03:04:00Z';

async function start(t: TestContext, options: Partial<MasakariOptions> = {}): Promise<MasakariApi> {
	const api = await startMasakariApi({
		hosts: ['n1', { name: 'rack-2', hosts: ['n2'] }],
		engine: { pickupMs: 0, recoveryMs: 0 },
		...options,
	});
	t.after(api.close);
	return api;
}

function post(
	api: MasakariApi,
	payload: Payload = ignoredPayload,
	hostname = 'n1',
	signal?: AbortSignal,
): Promise<Reply> {
	const body = { notification: { type: 'COMPUTE_HOST', hostname, generated_time, payload } };
	return send(`${api.url}/notifications`, { method: 'POST', body, ...(signal && { signal }) });
}

const connectionError = { code: /^ECONN(RESET|REFUSED)$/ };

test('a fault affects only the requests that match it, until it is cleared', async (t) => {
	const api = await start(t);
	const fault = api.injectFault({
		at: 'before',
		act: { status: 503, headers: { 'retry-after': '7' }, body: '<html>' },
		method: 'GET',
		target: /^\/v1\/segments/,
		times: 2,
	});
	const reply = await send(`${api.url}/segments`);
	assert.deepEqual([reply.status, reply.text, reply.headers['retry-after']], [503, '<html>', '7']);
	assert.equal((await send(`${api.url}/notifications`)).status, 200);
	assert.deepEqual(fault.affected, api.calls.slice(0, 1));
	fault.clear();
	assert.equal((await send(`${api.url}/segments`)).status, 200);
});

for (const act of ['reset', 'close'] as const) {
	for (const [at, hasBody, rows] of [
		['arrival', false, 0],
		['before', true, 0],
		['after', true, 1],
	] as const) {
		test(`a ${act} at the point ${at} ends the connection, with ${rows} notifications stored`, async (t) => {
			const api = await start(t);
			api.injectFault({ at, act });
			await assert.rejects(post(api), connectionError);
			const [call] = api.calls;
			assert.deepEqual([call?.status, call?.body !== null], [null, hasBody]);
			assert.equal(api.notifications.length, rows);
		});
	}
}

test('a fault can cut a response in the middle, or send bytes that are not HTTP', async (t) => {
	const api = await start(t);
	api.injectFault({ at: 'after', act: { status: 202, body: '{"notification": {}}', cut: true } });
	await assert.rejects(post(api), connectionError);
	api.injectFault({ at: 'after', act: { raw: 'this is no HTTP\r\n\r\n' } });
	await assert.rejects(post(api), { code: /^HPE_/ });
});

test('a hanging request continues on release though its client is gone, and close ends one', async (t) => {
	const api = await start(t);
	const fault = api.injectFault({ at: 'before', act: 'hang', times: 2 });
	const client = new AbortController();
	const hanging = post(api, ignoredPayload, 'n1', client.signal);
	await api.waitFor(() => fault.affected.length === 1, timeoutMs);
	client.abort();
	await assert.rejects(hanging, { name: 'AbortError' });
	await api.waitFor(() => api.calls[0]?.gone, timeoutMs);
	assert.equal(api.notifications.length, 0);
	fault.release();
	await api.waitFor(() => api.notifications.length === 1, timeoutMs);
	api.injectFault({ at: 'before', act: 'hang' });
	const ended = assert.rejects(post(api), connectionError);
	await api.waitFor(() => api.calls.length === 2, timeoutMs);
	await api.close();
	await ended;
});

test('a recovery ends with the configured outcome, and puts its host on maintenance', async (t) => {
	const api = await start(t, {
		engine: { pickupMs: 0, recoveryMs: 0, outcomes: { n1: 'failed' } },
	});
	api.setRecoveryOutcome('n2', 'error');
	const statuses: Record<string, string[]> = { n1: [], n2: [] };
	api.on('notification', ({ host, status }) => statuses[host.name]?.push(status));
	for (const host of ['n1', 'n2']) await post(api, stoppedPayload, host);
	await api.waitFor(
		() => statuses['n1']?.at(-1) === 'failed' && statuses['n2']?.at(-1) === 'error',
		timeoutMs,
	);
	assert.deepEqual(statuses, {
		n1: ['new', 'running', 'error', 'running', 'failed'],
		n2: ['new', 'running', 'error'],
	});
	assert.ok(api.notifications.every(({ host }) => host.onMaintenance));
});

test('a stopped server refuses connections, and still has its rows when it listens again', async (t) => {
	const api = await start(t);
	await post(api);
	await api.stopListening();
	await assert.rejects(post(api), { code: 'ECONNREFUSED' });
	await api.listenAgain();
	assert.equal(jsonOf(await send(`${api.url}/notifications`), 'notifications', 0, 'id'), 1);
});

test("the Date header is the clock's time plus the skew", async (t) => {
	const api = await start(t, { now: () => Date.parse('2026-01-02T03:04:05Z') });
	api.skewDateHeader(-60_000);
	assert.equal((await send(`${api.url}/segments`)).headers.date, 'Fri, 02 Jan 2026 03:03:05 GMT');
});

test('release 22 delays a POST, and lists the move of each VM', slow, async (t) => {
	t.mock.timers.enable({ apis: ['setTimeout'] });
	const api = await start(t, { release: 22, postDelayMs: 5000, vms: { n1: ['web', 'db'] } });
	const posting = post(api, stoppedPayload);
	await api.waitFor(() => api.calls[0]?.body, timeoutMs);
	assert.equal(api.notifications.length, 0);
	t.mock.timers.tick(5000);
	const uuid = jsonOf(await posting, 'notification', 'notification_uuid');
	t.mock.timers.tick(0);
	api.setNotificationStatus(String(uuid), 'finished');
	const headers = { 'OpenStack-API-Version': 'instance-ha 1.3' };
	const { vmoves } = JSON.parse(
		(await send(`${api.url}/notifications/${uuid}/vmoves`, { headers })).text,
	);
	const moves = vmoves.map((vm: Payload) => [vm['instance_name'], vm['source_host'], vm['status']]);
	assert.deepEqual(moves, [
		['web', 'n1', 'succeeded'],
		['db', 'n1', 'succeeded'],
	]);
});
