/** The client's safety rule (I25). `test/support/contract/rabbitmq.ts` has the rest, also against the real broker. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openRabbitmq } from '#core/io/rabbitmq/rabbitmq-client.ts';
import { writeTempFile } from '#test/fixtures/samples/clouds.ts';
import { eventually } from '#test/support/eventually.ts';
import { startRabbitmq } from '#test/support/stand-in/rabbitmq.ts';

test('after a 404, a queue is gone only if the list has other queues, and not this one', async (t) => {
	const [username, password] = ['hostmonitor', 'secret'];
	const api = await startRabbitmq({ username, password });
	t.after(api.close);
	const passwordFile = writeTempFile('rabbitmq.password', password);
	const access = { urls: [api.origin], username, passwordFile, tls: {} };
	const isGoneWith = async (...names: string[]) => {
		api.forcedResponses.set('/api/queues', { json: names.map((name) => ({ name })) });
		return (await openRabbitmq(access, t.signal).deleteQueues(['n1'])).size === 0;
	};
	assert.deepEqual(
		[
			await isGoneWith('conductor'),
			await isGoneWith('conductor', 'compute.n1'),
			await isGoneWith(),
		],
		[true, false, false],
	);
});

test('a virtual host that hangs keeps no queue in the others from being deleted', async (t) => {
	const [username, password] = ['hostmonitor', 'secret'];
	const api = await startRabbitmq({ username, password });
	t.after(api.close);
	const names = Array.from({ length: 24 }, (_, i) => `n${i}`);
	const queues = names.map((name) => `compute.${name}`);
	api.queues.set('cell2', new Set(queues));
	api.granted.add('cell2');
	for (const queue of queues)
		api.forcedResponses.set(`/api/queues/%2F/${queue}`, new Promise(() => {}));
	const access = {
		urls: [api.origin],
		username,
		passwordFile: writeTempFile('hang.password', password),
		tls: {},
	};
	const aborter = new AbortController();
	const deletion = openRabbitmq(access, aborter.signal).deleteQueues(names);
	await eventually(() => api.queues.get('cell2')?.size === 0 || null, { timeoutMs: 10_000 });
	aborter.abort();
	assert.equal((await deletion).size, names.length);
});
