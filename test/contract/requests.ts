/** Contract: what Masakari accepts, refuses and lists, and who may ask. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { jsonOf, type Reply, send } from '../fixtures/servers/raw-request.ts';
import { type Contract, harmless, type Payload, started } from './contract.ts';

/** A fault's status and name; its text only where the client reads it. */
function assertFault(reply: Reply, status: number, name: string, message?: string): void {
	assert.equal(reply.status, status, reply.text);
	assert.match(reply.headers['content-type'] ?? '', /^application\/json/);
	const said = String(jsonOf(reply, name, 'message'));
	assert.deepEqual(jsonOf(reply), { [name]: { code: status, message: message ?? said } });
}

/** By seconds between two notifications of one host, the second one's answer. */
const repeats: readonly (readonly [string, number, Payload, 202 | 409])[] = [
	['180 s later is a duplicate', 180, harmless, 409],
	['181 s later is a new one', 181, harmless, 202],
	['an hour before the first is a duplicate', -3600, harmless, 409],
	['with another host_status is a new one', 0, { ...harmless, host_status: 'NORMAL' }, 202],
	['of another event is a new one', 0, started, 202],
];

/** Bodies that the client never sends. */
const refused: readonly (readonly [string, object])[] = [
	['a host_status it does not know', { payload: { ...harmless, host_status: 'DEAD' } }],
	['a payload with one more key', { payload: { ...harmless, foo: 'x' } }],
	['a notification with one more key', { id: 1 }],
	['a notification without a payload', { payload: undefined }],
	['a hostname with a space', { hostname: 'n 1' }],
	['a time that is none', { generated_time: 'T' }],
];

/** Lists that the client reads, and the policy's rule for each. */
const lists = [
	['/notifications', 'notifications:index'],
	['/segments', 'segments:index'],
	['/segments/x/hosts', 'os-hosts:index'],
] as const;

/** Tests that need no engine. */
export function testRequests(contract: Contract): void {
	const { plain, post, of, accept, ask, server, host } = contract;

	test('accepts a notification with its row, the time naive', async () => {
		const notification = of(plain());
		const reply = await post(notification);
		assert.equal(reply.status, 202);
		const { notification: row } = JSON.parse(reply.text);
		assert.deepEqual(
			[row.generated_time, row.source_host_uuid, row.type, row.payload, row.status],
			[
				notification.generated_time.replace('Z', '.000000'),
				(await host(notification.hostname))['uuid'],
				'COMPUTE_HOST',
				notification.payload,
				'new',
			],
		);
		assert.equal('failover_segment_uuid' in row && 'message' in row, server().release === 22);
		assert.equal('date' in reply.headers, server().hasDate);
	});

	for (const [name, seconds, payload, status] of repeats) {
		test(`a second notification ${name}`, async () => {
			const hostname = plain();
			// Dated at once: the first may take until the next second.
			const first = of(hostname, harmless, -7200);
			const second = of(hostname, payload, -7200 + seconds);
			await accept(first);
			assert.equal((await post(second)).status, status);
		});
	}

	test('a duplicate and a host on maintenance are 409s that differ in their words', async () => {
		const notification = of(plain());
		await accept(notification);
		const from = (name: string) => `Notification received from host ${name} of type`;
		const duplicate = `${from(notification.hostname)} COMPUTE_HOST is duplicate.`;
		assertFault(await post(notification), 409, 'conflictingRequest', duplicate);
		const { maintenance } = server();
		const ignored = `${from(maintenance)} 'COMPUTE_HOST' is ignored as the host is already under maintenance.`;
		for (const payload of [harmless, started]) {
			assertFault(await post(of(maintenance, payload)), 409, 'conflictingRequest', ignored);
		}
	});

	test('refuses a host in no segment, and one spelt in another case, by name', async () => {
		for (const name of ['no-such-host', plain().toUpperCase()]) {
			assertFault(
				await post(of(name)),
				400,
				'badRequest',
				`Host with name ${name} could not be found.`,
			);
		}
	});

	for (const [name, change] of refused) {
		test(`refuses ${name}`, async () => {
			assertFault(await post({ ...of('n1', harmless), ...change }), 400, 'badRequest');
		});
	}

	test('finds the notifications of a host, newest first, by time and status', async () => {
		const hostname = plain();
		const { uuid } = await host(hostname);
		const found = async (query: string) => {
			const reply = await ask(`/notifications?source_host_uuid=${uuid}&type=COMPUTE_HOST${query}`);
			const { notifications } = JSON.parse(reply.text);
			return notifications.map((row: Payload) => row['notification_uuid']);
		};
		const earlier = of(hostname, harmless, -20);
		const first = await accept(earlier);
		const second = await accept(of(hostname, started, -10));
		const since = (time: string) => `&generated-since=${encodeURIComponent(time)}`;
		assert.deepEqual(await found(''), [second, first]);
		assert.deepEqual(await found('&limit=1'), [second]);
		assert.deepEqual(await found(since(earlier.generated_time)), [second, first]);
		assert.deepEqual(await found(since(of('x', {}, -15).generated_time)), [second]);
		const last = JSON.parse((await ask('/notifications?limit=1')).text).notifications[0];
		assert.equal(last.notification_uuid, second);
		assert.deepEqual(await found(`&marker=${last.id}`), [first]);
		await server().settled(first);
		await server().settled(second);
		assert.deepEqual(await found('&status=new'), []);
	});

	test('an unknown notification is told from an unknown URL, which is JSON as well', async () => {
		const uuid = '11111111-1111-1111-1111-111111111111';
		assertFault(await ask(`/notifications/${uuid}`), 404, 'itemNotFound');
		const elsewhere = await ask('/no-such-thing');
		assert.equal(elsewhere.status, 404);
		assert.equal(jsonOf(elsewhere, 'itemNotFound'), undefined);
	});

	test('what became of each VM is told from release 22 on, by microversion 1.3', async () => {
		const uuid = await accept(of(plain()));
		const headers = { 'OpenStack-API-Version': 'instance-ha 1.3' };
		const reply = await ask(`/notifications/${uuid}/vmoves`, { headers });
		if (server().release === 22) assert.deepEqual(jsonOf(reply), { vmoves: [] });
		else assert.notEqual(reply.status, 200);
		const known = await ask('/segments', { headers });
		assert.equal(known.status, server().release === 22 ? 200 : 406);
	});

	test('asks the policy once the shape is right, and before it looks for a host', async () => {
		const powerless = { 'x-auth-token': await server().tokens.powerless() };
		const rule = (name: string) => `Policy doesn't allow os_masakari_api:${name} to be performed.`;
		const by = (notification: object) =>
			ask('/notifications', { method: 'POST', body: { notification }, headers: powerless });
		assertFault(await by(of('no-such-host')), 403, 'forbidden', rule('notifications:create'));
		assertFault(await by(of('a space')), 400, 'badRequest');
		for (const [path, name] of lists) {
			assertFault(await ask(path, { headers: powerless }), 403, 'forbidden', rule(name));
		}
	});

	test('no token, an unknown one, and one whose access rules name another path are 401s', async () => {
		const ruled = { 'x-auth-token': await server().tokens.ruled() };
		assert.equal((await ask('/segments', { headers: ruled })).status, 200);
		for (const reply of [
			await send(`${server().url}/segments`),
			await ask('/segments', { headers: { 'x-auth-token': 'no-such-token' } }),
			await ask('/notifications', { headers: ruled }),
		]) {
			assert.equal(reply.status, 401, reply.text);
		}
	});

	test('while Keystone is away a new token is a 503', async () => {
		const headers = { 'x-auth-token': await server().tokens.fresh() };
		const back = await server().away.keystone();
		try {
			assert.equal((await ask('/segments', { headers })).status, 503);
		} finally {
			await back();
		}
		assert.equal((await ask('/segments', { headers })).status, 200);
	});
}
