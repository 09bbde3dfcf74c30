/** Tests the OpenStack clients behind a load balancer that keeps failing API servers. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { maxAttempts } from '#core/io/http/retry.ts';
import { openMasakari } from '#core/io/openstack/masakari-client.ts';
import { openNova } from '#core/io/openstack/nova-client.ts';
import { buildNotification } from '#core/protocol/masakari.ts';
import { type Answer, serveJson } from '#test/support/servers/json-server.ts';

const { signal } = new AbortController();
const limits = { signal, timeoutMs: 60_000, connectTimeoutMs: 60_000, now: Date.now };
const serverError = { status: 500, json: { computeFault: { code: 500, message: 'No database.' } } };
const segments = Array.from({ length: 8 }, (_, id) => ({ id, uuid: `s-${id}`, name: `az${id}` }));
const service = {
	id: 7,
	host: 'n1',
	status: 'enabled',
	state: 'down',
	updated_at: null,
	binary: 'nova-compute',
	forced_down: false,
	disabled_reason: null,
};
const healthy = { json: { segments, hosts: [], notifications: [], services: [service] } };

async function openClients(t: TestContext, answer: (url: URL) => Answer) {
	const { endpoint, requests } = await serveJson(t, answer);
	const authorize = async () => ({ endpoint, nova: endpoint, headers: {} });
	const masakari = openMasakari(
		{ auth: 'keystone' },
		{ ...limits, getTimeoutMs: 60_000, authorize },
	);
	return { masakari, nova: openNova(authorize, limits), requests };
}

/** Fails every second request for each URL, whatever the order of parallel requests. */
function failingFirst(): (url: URL) => Answer {
	const failed = new Set<string>();
	return ({ href }) => {
		if (failed.delete(href)) return healthy;
		failed.add(href);
		return serverError;
	};
}

test('eight segments are read although the first attempt of every request fails', async (t) => {
	const { masakari, requests } = await openClients(t, failingFirst());
	assert.ok((await masakari.readFacts(Date.now)).ok);
	assert.equal(requests.length, 2 * (3 + segments.length));
});

test('if all of Masakari fails, only one of the parallel requests is repeated', async (t) => {
	const { masakari, requests } = await openClients(t, () => serverError);
	const error = 'GET /segments: 500 No database.';
	assert.deepEqual(await masakari.readFacts(Date.now), { ok: false, error });
	assert.equal(requests.length, maxAttempts + 2);
});

test('a host is forced down and taken out of maintenance despite a failing server', async (t) => {
	const { masakari, nova } = await openClients(t, failingFirst());
	const found = await nova.readService('n1');
	assert.ok(found.ok && found.value);
	assert.ok((await nova.forceDown(found.value)).ok);
	const host = { uuid: 'h-1', name: 'n1', on_maintenance: true, segment_enabled: true };
	assert.ok((await masakari.endMaintenance({ ...host, segment: 'az1' })).ok);
});

for (const failingTurn of [0, 1, 2]) {
	test(`the notification avoids server ${failingTurn + 1} of three in a round robin, which fails`, async (t) => {
		let turns = 0;
		const { masakari } = await openClients(t, () =>
			turns++ % 3 === failingTurn ? serverError : healthy,
		);
		while (turns < 3) await masakari.listNotifications('h-1', '2026-11-22T12:00:00Z');
		const connection = await masakari.connect();
		assert.ok(connection.ok);
		connection.close();
		assert.notEqual(turns % 3, failingTurn);
	});
}

for (const [name, answer] of [
	['a 500', serverError],
	['a reset', { reset: true }],
] as const) {
	test(`a notification is never repeated after ${name} (I2)`, async (t) => {
		const { masakari, requests } = await openClients(t, () => answer);
		const connection = await masakari.connect();
		assert.ok(connection.ok);
		const notification = buildNotification('n1', 'STOPPED', '2026-11-22T12:50:18Z');
		assert.equal((await connection.post(notification)).kind, 'ambiguous');
		assert.equal(requests.length, 1);
	});
}
