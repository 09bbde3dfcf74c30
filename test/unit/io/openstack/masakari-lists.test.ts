/**
 * Tests how Masakari's segments, hosts and notifications are read, and how its clock is estimated.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Authorization } from '#core/io/openstack/api-request.ts';
import { readMasakariFacts } from '#core/io/openstack/masakari-lists.ts';
import { type Answer, serveJson } from '#test/support/servers/json-server.ts';

const now = () => Date.parse('2026-11-22T13:00:00.400Z');
const limits = { timeoutMs: 60_000, connectTimeoutMs: 60_000, now };
const { signal } = new AbortController();

/** Reads Masakari's facts from this endpoint. */
const readFacts = (endpoint: string, overrides: Partial<Authorization> = {}) =>
	readMasakariFacts(async () => ({ endpoint, headers: {}, ...overrides }), { ...limits, signal });

const segments = [
	{ id: 1, uuid: 's-1', name: 'az1', enabled: true, recovery_method: 'auto' },
	{ id: 2, uuid: 's-2', name: 'az2', enabled: false },
	{ id: 3, uuid: 's-3', name: 'old' },
];
const host = (id: number, name: string, on_maintenance = false) => {
	return { id, uuid: `h-${id}`, name, on_maintenance, type: 'COMPUTE' };
};
const row = (id: number, generated_time: string, payload: unknown, status = 'running') => {
	return {
		id,
		notification_uuid: `n-${id}`,
		source_host_uuid: 'h-1',
		generated_time,
		payload,
		status,
	};
};
const stopped = { event: 'STOPPED', cluster_status: 'OFFLINE', host_status: 'NORMAL' };

/**
 * A Masakari with three segments, three hosts, these recent notifications, and these unprocessed
 * ones.
 */
function fakeMasakari(rows: unknown[] = [], unprocessed: unknown[] = []): (url: URL) => Answer {
	return ({ pathname, searchParams }) => {
		if (pathname === '/v1/segments') return { json: { segments } };
		if (pathname === '/v1/segments/s-1/hosts') {
			return { json: { hosts: [host(1, 'Node-1'), host(2, 'n2', true)] } };
		}
		if (pathname === '/v1/segments/s-2/hosts') return { json: { hosts: [host(3, 'n3')] } };
		if (pathname.endsWith('/hosts')) return { json: { hosts: [] } };
		return { json: { notifications: searchParams.get('status') === 'new' ? unprocessed : rows } };
	};
}

test("a malformed notification is left out of the facts, and the others' hosts are not held", async (t) => {
	const time = '2026-11-22T12:10:00';
	const odd = [row(2, '2026-13-40T12:00:00', null), row(3, time, stopped, 'paused')];
	const { endpoint } = await serveJson(t, fakeMasakari([row(1, time, 'text'), ...odd], odd));
	const facts = await readFacts(endpoint);
	assert.deepEqual(facts.ok && facts.rows.map(({ uuid }) => uuid), ['n-1']);
});

test('the facts contain all hosts, and the host notifications of the last hour, newest first', async (t) => {
	const server = await serveJson(
		t,
		fakeMasakari([
			row(1, '2026-11-22T12:10:00.000000', stopped),
			row(3, '2026-11-22T12:30:00.999999+00:00', { event: 'STARTED' }),
			row(2, '2026-11-22T14:20:00+0200', { event: 'EXPLODED', host_status: 7 }),
			row(4, '2026-11-22 12:00:00', null),
		]),
	);
	const facts = await readFacts(server.endpoint);
	assert.ok(facts.ok);
	const az1 = { segment: 'az1', segment_enabled: true };
	const az2 = { segment: 'az2', segment_enabled: false };
	assert.deepEqual(
		[...facts.hosts],
		[
			['node-1', { uuid: 'h-1', name: 'Node-1', on_maintenance: false, ...az1 }],
			['n2', { uuid: 'h-2', name: 'n2', on_maintenance: true, ...az1 }],
			['n3', { uuid: 'h-3', name: 'n3', on_maintenance: false, ...az2 }],
		],
	);
	const rows = facts.rows.map((notification) => [
		notification.uuid,
		notification.generated_time,
		notification.event,
		notification.host_status,
	]);
	assert.deepEqual(rows, [
		['n-3', '2026-11-22T12:30:00Z', 'STARTED', null],
		['n-2', '2026-11-22T12:20:00Z', null, null],
		['n-1', '2026-11-22T12:10:00Z', 'STOPPED', 'NORMAL'],
		['n-4', '2026-11-22T12:00:00Z', null, null],
	]);
	const queries = server.requests
		.filter(({ url }) => url.pathname === '/v1/notifications')
		.map(({ url }) => Object.fromEntries(url.searchParams));
	const commonQuery = { type: 'COMPUTE_HOST', limit: '1000' };
	assert.deepEqual(queries, [
		{ ...commonQuery, 'generated-since': '2026-11-22T12:00:00Z' },
		{ ...commonQuery, status: 'new' },
	]);
	for (const { headers } of server.requests) {
		assert.equal(headers['openstack-api-version'], 'instance-ha 1.0');
	}
});

test('an unprocessed notification is included however old it is, and none is listed twice (I2)', async (t) => {
	const recent = row(2, '2026-11-22T12:30:00', stopped);
	const unprocessed = row(1, '2026-11-21T12:30:00', stopped, 'new');
	const { endpoint } = await serveJson(
		t,
		fakeMasakari([recent], [{ ...recent, status: 'new' }, unprocessed]),
	);
	const facts = await readFacts(endpoint);
	const rows = facts.ok && facts.rows.map(({ uuid, status }) => [uuid, status]);
	assert.deepEqual(rows, [
		['n-2', 'running'],
		['n-1', 'new'],
	]);
});

test('a list is read page by page with ids as markers, even if Masakari truncates the pages', async (t) => {
	const all = Array.from({ length: 65 }, (_, i) => host(100 - i, `n${100 - i}`));
	const server = await serveJson(t, (url) => {
		if (!url.pathname.endsWith('s-1/hosts')) return fakeMasakari()(url);
		const marker = Number(url.searchParams.get('marker') ?? 1000);
		return { json: { hosts: all.filter(({ id }) => id < marker).slice(0, 30) } };
	});
	const facts = await readFacts(server.endpoint);
	assert.equal(facts.ok && facts.hosts.size, 65 + 1);
	const markers = server.requests.map(({ url }) => url.searchParams.get('marker'));
	assert.deepEqual(
		markers.filter((marker) => marker !== null),
		['71', '41'],
	);
});

test('many segments are read eight at a time', async (t) => {
	const many = Array.from({ length: 19 }, (_, i) => ({ id: i, uuid: `s-${i}`, name: `az${i}` }));
	const server = await serveJson(t, (url) =>
		url.pathname === '/v1/segments' ? { json: { segments: many } } : fakeMasakari()(url),
	);
	assert.ok((await readFacts(server.endpoint)).ok);
	assert.ok(server.maxConcurrent() <= 8);
});

/**
 * Each case has the seconds by which the responses' Dates differ from 13:00:00, and the expected
 * offset of our clock, which shows 13:00:00.4.
 */
const clocks: readonly (readonly [string, number[], number])[] = [
	['one API server', [0, 0, 0, 0, 0, 0], 400],
	['one server with slow responses', [0, -1, -1, 0, 0, -3], 400],
	['three servers, one of which is 8 s ahead', [8, 0, 0, 8, 0, 0], 400],
	[
		'three servers, one of which is 8 s ahead and sends half of the responses',
		[8, 0, 8, 0, 8, 0],
		400,
	],
	[
		'three servers, one of which is 8 s behind and sends half of the responses',
		[-8, 0, -8, 0, -8, 0],
		400,
	],
	['three servers that are all 60 s behind', [-60, -60, -60, -60, -60, -60], 60_400],
];
for (const [name, differences, offsetMs] of clocks) {
	test(`Masakari's clock is estimated from the Date headers of ${name}`, async (t) => {
		const seconds = [...differences];
		const { endpoint } = await serveJson(t, (url) => {
			const date = new Date(now() + (seconds.shift() ?? 0) * 1000).toUTCString();
			return { ...fakeMasakari()(url), headers: { Date: date } };
		});
		const facts = await readFacts(endpoint);
		assert.ok(facts.ok);
		assert.deepEqual([facts.offsetMs, facts.date], [offsetMs, now() - offsetMs]);
		assert.deepEqual(seconds, []);
	});
}

const dateless = (url: URL): Answer => ({ ...fakeMasakari()(url), withoutDate: true });
for (const [name, overrides, offsetMs] of [
	["Keystone's clock is used", { clockOffsetMs: 7000 }, 7000],
	['the offset is unknown without Keystone', {}, null],
] as const) {
	test(`without a Date header, as behind uWSGI, ${name}`, async (t) => {
		const { endpoint } = await serveJson(t, dateless);
		const facts = await readFacts(endpoint, overrides);
		assert.ok(facts.ok);
		assert.deepEqual([facts.offsetMs, facts.date], [offsetMs, now() - (offsetMs ?? 0)]);
	});
}

const segment = { id: 1, uuid: 's-1', name: 'az1' };
const errors: readonly (readonly [string, Answer, RegExp])[] = [
	[
		'an internal error of Masakari',
		{ status: 500, json: { masakariFault: { code: 500, message: 'no\ndatabase' } } },
		/^GET \/segments: 500 no database$/,
	],
	[
		"a proxy's error page",
		{ status: 503, raw: '<html><h1>secret internals</h1></html>' },
		/^GET \/segments: 503 Service Unavailable$/,
	],
	[
		'an HTML page with status 200',
		{ raw: '<html>' },
		/^GET 127\.0\.0\.1:\d+\/v1\/segments: expected a JSON response, got text\/html$/,
	],
	[
		'a row without a required field',
		{ json: { segments: [{ id: 1, name: 'az1' }] } },
		/^GET \/segments: \/segments\/0 has no "uuid", expected a uuid$/,
	],
	[
		'a uuid that is a path',
		{ json: { segments: [{ ...segment, uuid: '../../v3' }] } },
		/^GET \/segments: \/segments\/0\/uuid expected a uuid$/,
	],
];
for (const [name, response, error] of errors) {
	test(`${name} makes the read fail with an error`, async (t) => {
		const { endpoint } = await serveJson(t, () => response);
		const facts = await readFacts(endpoint);
		assert.match(facts.ok ? '' : facts.error, error);
	});
}

test('a host on maintenance takes no further request', async (t) => {
	const hosts = [{ ...host(1, 'n1', true), updated_at: '2023-11-20T08:00:02.000000' }];
	let requests = 0;
	const { endpoint } = await serveJson(t, () => {
		requests++;
		return { json: { segments: [segments[0]], hosts, notifications: [] } };
	});
	assert.deepEqual([(await readFacts(endpoint)).ok, requests], [true, 4]);
});

test("a host has its segment's recovery method, and says whether it is reserved", async (t) => {
	const hosts = [host(1, 'n1'), { ...host(2, 'spare'), reserved: true }];
	const reserving = [{ ...segments[0], recovery_method: 'reserved_host' }];
	const json = { segments: reserving, hosts, notifications: [] };
	const facts = await readFacts((await serveJson(t, () => ({ json }))).endpoint);
	assert.deepEqual(
		facts.ok && [...facts.hosts.values()].map((one) => [one.recoveryMethod, one.reserved]),
		[
			['reserved_host', undefined],
			['reserved_host', true],
		],
	);
});
