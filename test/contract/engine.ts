/** Contract: what becomes of an accepted notification and its host, also while something behind Masakari is away. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { jsonOf } from '../fixtures/servers/raw-request.ts';
import { eventually } from '../harness/eventually.ts';
import { type Contract, harmless, type Payload, started, stopped } from './contract.ts';

/** Tests that need an engine. */
export function testEngine(contract: Contract): void {
	const { plain, post, of, accept, ask, server, statusOf, host } = contract;

	/** Its last status, and whether its host is on maintenance then. */
	async function endOf(hostname: string, payload: Payload, seconds = 0) {
		const uuid = await accept(of(hostname, payload, seconds));
		await server().settled(uuid);
		return [await statusOf(uuid), (await host(hostname))['on_maintenance']];
	}

	const messageOf = async (notification: object) =>
		String(jsonOf(await post(notification), 'conflictingRequest', 'message'));

	const clear = async (hostname: string) => {
		const { uuid, failover_segment_id: segment } = await host(hostname);
		const body = { host: { on_maintenance: false } };
		return (await ask(`/segments/${segment}/hosts/${uuid}`, { method: 'PUT', body })).status;
	};

	test('recovers a host once, and takes the next outage when its maintenance was cleared', async () => {
		const hostname = plain();
		assert.deepEqual(await endOf(hostname, stopped, -200), ['finished', true]);
		assert.match(await messageOf(of(hostname, stopped)), /already under maintenance\.$/);
		// Other hosts of its segment may still be under recovery.
		await eventually(async () => (await clear(hostname)) === 200 || undefined);
		assert.match(await messageOf(of(hostname, stopped, -200)), /is duplicate\.$/);
		assert.deepEqual(await endOf(hostname, stopped), ['finished', true]);
	});

	test('a recovery that fails twice is failed, and leaves the host on maintenance', async () => {
		assert.deepEqual(await endOf(server().stubborn, stopped), ['failed', true]);
	});

	test('STARTED, host_status UNKNOWN and a disabled segment leave the host as it is', async () => {
		assert.deepEqual(await endOf(plain(), started), ['finished', false]);
		assert.deepEqual(await endOf(plain(), harmless), ['ignored', false]);
		assert.deepEqual(await endOf(server().disabled, stopped), ['ignored', false]);
	});

	test('without an engine a notification stays new, nobody changes its host, and it is done later', async () => {
		const hostname = plain();
		const back = await server().away.engine();
		let uuid: string;
		try {
			uuid = await accept(of(hostname, stopped));
			assert.equal(await clear(hostname), 409);
			assert.equal(await statusOf(uuid), 'new');
		} finally {
			await back();
		}
		await server().settled(uuid);
		assert.equal(await statusOf(uuid), 'finished');
	});

	test('without a broker the row is made at once and the POST hangs; the row is done later', async () => {
		const notification = of(plain());
		const { uuid: source } = await host(notification.hostname);
		const rows = async () =>
			JSON.parse((await ask(`/notifications?source_host_uuid=${source}`)).text).notifications;
		const back = await server().away.broker();
		const patience = new AbortController();
		let isOver = false;
		const sending = { method: 'POST', body: { notification }, signal: patience.signal };
		const hanging = ask('/notifications', sending)
			.catch(() => undefined)
			.finally(() => {
				isOver = true;
			});
		try {
			await eventually(async () => (await rows())[0], { what: 'a row of the POST that hangs' });
			assert.match(await messageOf(notification), /is duplicate\.$/);
			assert.equal(isOver, false);
		} finally {
			patience.abort();
			await hanging;
			await back();
		}
		const [row, ...others] = await rows();
		assert.deepEqual(others, []);
		await server().settled(row.notification_uuid);
	});

	test('without a database every request is a 500 in JSON', async () => {
		const notification = of(plain());
		const back = await server().away.database();
		try {
			for (const reply of [await ask('/segments'), await post(notification)]) {
				assert.equal(jsonOf(reply, 'masakariFault', 'code'), 500, reply.text);
			}
		} finally {
			await back();
		}
		assert.equal((await post(notification)).status, 202);
	});
}
