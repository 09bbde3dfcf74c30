/** Tests which of Masakari's hosts a command's forecast takes from the last list. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Client, readMasakari } from '#checks/capacity/client.ts';
import { startHttpServer } from '#test/support/stand-in/http.ts';
import { extendTimeouts } from '#test/support/timeouts.ts';

const uuid = '00000000-0000-4000-8000-000000000001';
const spare = { id: 1, uuid, name: 'spare', on_maintenance: false };

for (const [method, isListed] of [
	['auto', false],
	['reserved_host', true],
	['rh_priority', true],
] as const) {
	test(`with the method ${method}, a segment's hosts are ${isListed ? 'listed again' : 'those of the last list'}`, async (t) => {
		extendTimeouts(t);
		const segments = [{ id: 1, uuid, name: 'rack-1', enabled: true, recovery_method: method }];
		const hosts = [{ ...spare, reserved: true }];
		const { origin, close } = await startHttpServer('127.0.0.1', 0, ({ query }) => ({
			json: query.has('marker') ? { segments: [], hosts: [] } : { segments, hosts },
		}));
		t.after(close);
		const client: Client = {
			token: 'token',
			roles: [],
			tls: {},
			catalog: [],
			urls: { 'instance-ha': origin, compute: null, placement: null },
			requestOptions: {
				signal: t.signal,
				timeoutMs: 10_000,
				connectTimeoutMs: 3000,
				now: Date.now,
			},
			microversions: {},
		};
		assert.deepEqual((await readMasakari(client, new Map([[uuid, [spare]]]))).segments, [
			{ method, hosts: [{ name: 'spare', reserved: isListed }] },
		]);
	});
}
