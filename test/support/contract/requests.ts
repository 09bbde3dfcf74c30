/** Contract tests of the requests that Masakari accepts and refuses, its lists, and its policy. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { jsonOf, type Reply, send } from '../servers/raw-request.ts';
import { type Contract, ignoredPayload, type Payload, startedPayload } from './contract.ts';

/**
 * Asserts the status and the name of an error response. Pass `message` only if the client depends
 * on its text.
 */
function assertErrorResponse(reply: Reply, status: number, name: string, message?: string): void {
	assert.equal(reply.status, status, reply.text);
	assert.match(reply.headers['content-type'] ?? '', /^application\/json/);
	const actualMessage = String(jsonOf(reply, name, 'message'));
	assert.deepEqual(jsonOf(reply), { [name]: { code: status, message: message ?? actualMessage } });
}

/**
 * A second notification for the same host: title, seconds after the first, payload, expected
 * status.
 */
const secondNotifications: readonly (readonly [string, number, Payload, 202 | 409])[] = [
	['180 s later is a duplicate', 180, ignoredPayload, 409],
	['181 s later is accepted', 181, ignoredPayload, 202],
	['an hour before the first is a duplicate', -3600, ignoredPayload, 409],
	['with another host_status is accepted', 0, { ...ignoredPayload, host_status: 'NORMAL' }, 202],
	['with another event is accepted', 0, startedPayload, 202],
];

/** Changes that make a notification invalid. The client never sends these. */
const invalidChanges: readonly (readonly [string, object])[] = [
	['an unknown host_status', { payload: { ...ignoredPayload, host_status: 'DEAD' } }],
	['a payload with an extra key', { payload: { ...ignoredPayload, foo: 'x' } }],
	['a notification with an extra key', { id: 1 }],
	['a notification without a payload', { payload: undefined }],
	['a hostname with a space', { hostname: 'n 1' }],
	['an invalid generated_time', { generated_time: 'T' }],
];

/** The lists that the client reads, each with its policy rule. */
const listEndpoints = [
	['/notifications', 'notifications:index'],
	['/segments', 'segments:index'],
	['/segments/x/hosts', 'os-hosts:index'],
] as const;

/** Registers the tests that do not need Masakari's engine. */
export function registerRequestTests(contract: Contract): void {
	const {
		takeUnusedHost,
		postNotification,
		notificationFor,
		postAccepted,
		request,
		server,
		readHost,
	} = contract;

	test('accepts a notification and returns its row, with a time that has no zone', async () => {
		const notification = notificationFor(takeUnusedHost());
		const reply = await postNotification(notification);
		assert.equal(reply.status, 202);
		const { notification: row } = JSON.parse(reply.text);
		assert.deepEqual(
			[row.generated_time, row.source_host_uuid, row.type, row.payload, row.status],
			[
				notification.generated_time.replace('Z', '.000000'),
				(await readHost(notification.hostname))['uuid'],
				'COMPUTE_HOST',
				notification.payload,
				'new',
			],
		);
		assert.equal('failover_segment_uuid' in row && 'message' in row, server().release === 22);
		assert.equal('date' in reply.headers, server().hasDateHeader);
	});

	for (const [name, offsetSeconds, payload, status] of secondNotifications) {
		test(`a second notification ${name}`, async () => {
			const hostname = takeUnusedHost();
			const now = Date.now();
			const first = notificationFor(hostname, ignoredPayload, -7200, now);
			const second = notificationFor(hostname, payload, -7200 + offsetSeconds, now);
			await postAccepted(first);
			assert.equal((await postNotification(second)).status, status);
		});
	}

	test('a duplicate and a host on maintenance both get a 409, with different messages', async () => {
		const notification = notificationFor(takeUnusedHost());
		await postAccepted(notification);
		const messageStart = (name: string) => `Notification received from host ${name} of type`;
		const duplicate = `${messageStart(notification.hostname)} COMPUTE_HOST is duplicate.`;
		assertErrorResponse(await postNotification(notification), 409, 'conflictingRequest', duplicate);
		const { maintenanceHost } = server();
		const ignored = `${messageStart(maintenanceHost)} 'COMPUTE_HOST' is ignored as the host is already under maintenance.`;
		for (const payload of [ignoredPayload, startedPayload]) {
			assertErrorResponse(
				await postNotification(notificationFor(maintenanceHost, payload)),
				409,
				'conflictingRequest',
				ignored,
			);
		}
	});

	test('refuses a host that is in no segment or is spelt in another case, and names it', async () => {
		for (const name of ['no-such-host', takeUnusedHost().toUpperCase()]) {
			assertErrorResponse(
				await postNotification(notificationFor(name)),
				400,
				'badRequest',
				`Host with name ${name} could not be found.`,
			);
		}
	});

	for (const [name, change] of invalidChanges) {
		test(`refuses ${name}`, async () => {
			assertErrorResponse(
				await postNotification({ ...notificationFor('n1', ignoredPayload), ...change }),
				400,
				'badRequest',
			);
		});
	}

	test('lists the notifications of a host newest first, and filters them by time and status', async () => {
		const hostname = takeUnusedHost();
		const { uuid } = await readHost(hostname);
		const listUuids = async (query: string) => {
			const reply = await request(
				`/notifications?source_host_uuid=${uuid}&type=COMPUTE_HOST${query}`,
			);
			const { notifications } = JSON.parse(reply.text);
			return notifications.map((row: Payload) => row['notification_uuid']);
		};
		const now = Date.now();
		const earlier = notificationFor(hostname, ignoredPayload, -20, now);
		const first = await postAccepted(earlier);
		const second = await postAccepted(notificationFor(hostname, startedPayload, -10, now));
		const since = (time: string) => `&generated-since=${encodeURIComponent(time)}`;
		assert.deepEqual(await listUuids(''), [second, first]);
		assert.deepEqual(await listUuids('&limit=1'), [second]);
		assert.deepEqual(await listUuids(since(earlier.generated_time)), [second, first]);
		assert.deepEqual(await listUuids(since(notificationFor('x', {}, -15, now).generated_time)), [
			second,
		]);
		const newest = JSON.parse((await request('/notifications?limit=1')).text).notifications[0];
		assert.equal(newest.notification_uuid, second);
		assert.deepEqual(await listUuids(`&marker=${newest.id}`), [first]);
		await server().untilFinal(first);
		await server().untilFinal(second);
		assert.deepEqual(await listUuids('&status=new'), []);
	});

	test("a page of one host, after a host's id, has the next host of the whole list", async () => {
		for (const { uuid } of JSON.parse((await request('/segments')).text).segments) {
			const list = async (query: string): Promise<Payload[]> =>
				JSON.parse((await request(`/segments/${uuid}/hosts?${query}`)).text).hosts;
			const all = await list('limit=1000');
			for (const [i, host] of all.slice(0, 5).entries()) {
				const page = await list(i === 0 ? 'limit=1' : `limit=1&marker=${all[i - 1]?.['id']}`);
				assert.deepEqual(
					page.map((row) => row['uuid']),
					[host['uuid']],
				);
			}
		}
	});

	test('the 404 of an unknown notification differs from that of an unknown URL; both are JSON', async () => {
		const uuid = '11111111-1111-1111-1111-111111111111';
		assertErrorResponse(await request(`/notifications/${uuid}`), 404, 'itemNotFound');
		const unknownUrl = await request('/no-such-thing');
		assert.equal(unknownUrl.status, 404);
		assert.equal(jsonOf(unknownUrl, 'itemNotFound'), undefined);
	});

	test('lists the moves of VMs from release 22 on, with microversion 1.3', async () => {
		const uuid = await postAccepted(notificationFor(takeUnusedHost()));
		const headers = { 'OpenStack-API-Version': 'instance-ha 1.3' };
		const reply = await request(`/notifications/${uuid}/vmoves`, { headers });
		if (server().release === 22) assert.deepEqual(jsonOf(reply), { vmoves: [] });
		else assert.notEqual(reply.status, 200);
		const segments = await request('/segments', { headers });
		assert.equal(segments.status, server().release === 22 ? 200 : 406);
	});

	test('checks the policy after the schema, and before it looks up the host', async () => {
		const withoutRoles = { 'x-auth-token': await server().tokens.withoutRoles() };
		const refusalFor = (name: string) =>
			`Policy doesn't allow os_masakari_api:${name} to be performed.`;
		const postWithoutRoles = (notification: object) =>
			request('/notifications', { method: 'POST', body: { notification }, headers: withoutRoles });
		assertErrorResponse(
			await postWithoutRoles(notificationFor('no-such-host')),
			403,
			'forbidden',
			refusalFor('notifications:create'),
		);
		assertErrorResponse(await postWithoutRoles(notificationFor('a space')), 400, 'badRequest');
		for (const [path, name] of listEndpoints) {
			assertErrorResponse(
				await request(path, { headers: withoutRoles }),
				403,
				'forbidden',
				refusalFor(name),
			);
		}
	});

	test('no token, an unknown token, and one whose access rules allow another path get a 401', async () => {
		const withAccessRules = { 'x-auth-token': await server().tokens.withAccessRules() };
		assert.equal((await request('/segments', { headers: withAccessRules })).status, 200);
		for (const reply of [
			await send(`${server().url}/segments`),
			await request('/segments', { headers: { 'x-auth-token': 'no-such-token' } }),
			await request('/notifications', { headers: withAccessRules }),
		]) {
			assert.equal(reply.status, 401, reply.text);
		}
	});

	test('while Keystone is down a request with a new token gets a 503', async () => {
		const headers = { 'x-auth-token': await server().tokens.fresh() };
		const restore = await server().outages.keystone();
		try {
			assert.equal((await request('/segments', { headers })).status, 503);
		} finally {
			await restore();
		}
		assert.equal((await request('/segments', { headers })).status, 200);
	});
}
