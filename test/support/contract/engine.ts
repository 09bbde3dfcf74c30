/**
 * Contract tests of what happens to an accepted notification and its host, also while Masakari's
 * engine, broker or database is down.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventually } from '../eventually.ts';
import { jsonOf } from '../servers/raw-request.ts';
import {
	type Contract,
	ignoredPayload,
	type Payload,
	startedPayload,
	stoppedPayload,
} from './contract.ts';

/** Registers the tests that need Masakari's engine. */
export function registerEngineTests(contract: Contract): void {
	const {
		takeUnusedHost,
		postNotification,
		notificationFor,
		postAccepted,
		request,
		server,
		readStatus,
		readHost,
	} = contract;

	/**
	 * Posts a notification. Returns its final status, and whether its host is then on maintenance.
	 */
	async function postUntilFinal(hostname: string, payload: Payload, offsetSeconds = 0) {
		const uuid = await postAccepted(notificationFor(hostname, payload, offsetSeconds));
		await server().untilFinal(uuid);
		return [await readStatus(uuid), (await readHost(hostname))['on_maintenance']];
	}

	const postAndReadConflict = async (notification: object) =>
		String(jsonOf(await postNotification(notification), 'conflictingRequest', 'message'));

	const clearMaintenance = async (hostname: string) => {
		const { uuid, failover_segment_id: segment } = await readHost(hostname);
		const body = { host: { on_maintenance: false } };
		return (await request(`/segments/${segment}/hosts/${uuid}`, { method: 'PUT', body })).status;
	};

	test('recovers a host once, and accepts its next outage after its maintenance is cleared', async () => {
		const hostname = takeUnusedHost();
		assert.deepEqual(await postUntilFinal(hostname, stoppedPayload, -200), ['finished', true]);
		assert.match(
			await postAndReadConflict(notificationFor(hostname, stoppedPayload)),
			/already under maintenance\.$/,
		);
		// Masakari refuses this while another host of the segment is being recovered.
		await eventually(async () => (await clearMaintenance(hostname)) === 200 || undefined);
		assert.match(
			await postAndReadConflict(notificationFor(hostname, stoppedPayload, -200)),
			/is duplicate\.$/,
		);
		assert.deepEqual(await postUntilFinal(hostname, stoppedPayload), ['finished', true]);
	});

	test('a recovery that fails twice ends as failed, and leaves the host on maintenance', async () => {
		assert.deepEqual(await postUntilFinal(server().unrecoverableHost, stoppedPayload), [
			'failed',
			true,
		]);
	});

	test('STARTED, host_status UNKNOWN and a disabled segment do not put the host on maintenance', async () => {
		assert.deepEqual(await postUntilFinal(takeUnusedHost(), startedPayload), ['finished', false]);
		assert.deepEqual(await postUntilFinal(takeUnusedHost(), ignoredPayload), ['ignored', false]);
		assert.deepEqual(await postUntilFinal(server().disabledSegmentHost, stoppedPayload), [
			'ignored',
			false,
		]);
	});

	test('while the engine is down a notification stays new and locks its host; it finishes later', async () => {
		const hostname = takeUnusedHost();
		const restore = await server().outages.engine();
		let uuid: string;
		try {
			uuid = await postAccepted(notificationFor(hostname, stoppedPayload));
			assert.equal(await clearMaintenance(hostname), 409);
			assert.equal(await readStatus(uuid), 'new');
		} finally {
			await restore();
		}
		await server().untilFinal(uuid);
		assert.equal(await readStatus(uuid), 'finished');
	});

	test('while the broker is down the POST hangs but the notification is stored; it is processed later', async () => {
		const notification = notificationFor(takeUnusedHost());
		const { uuid: hostUuid } = await readHost(notification.hostname);
		const readRows = async () =>
			JSON.parse((await request(`/notifications?source_host_uuid=${hostUuid}`)).text).notifications;
		const restore = await server().outages.broker();
		const abortPost = new AbortController();
		let hasPostEnded = false;
		const options = { method: 'POST', body: { notification }, signal: abortPost.signal };
		const hanging = request('/notifications', options)
			.catch(() => undefined)
			.finally(() => {
				hasPostEnded = true;
			});
		try {
			await eventually(async () => (await readRows())[0], {
				what: 'a stored notification for the hanging POST',
			});
			assert.match(await postAndReadConflict(notification), /is duplicate\.$/);
			assert.equal(hasPostEnded, false);
		} finally {
			abortPost.abort();
			await hanging;
			await restore();
		}
		const [row, ...others] = await readRows();
		assert.deepEqual(others, []);
		await server().untilFinal(row.notification_uuid);
	});

	test('while the database is down every request gets a 500 in JSON', async () => {
		const notification = notificationFor(takeUnusedHost());
		const restore = await server().outages.database();
		try {
			for (const reply of [await request('/segments'), await postNotification(notification)]) {
				assert.equal(jsonOf(reply, 'masakariFault', 'code'), 500, reply.text);
			}
		} finally {
			await restore();
		}
		assert.equal((await postNotification(notification)).status, 202);
	});
}
