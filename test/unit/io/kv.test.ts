/**
 * Tests the requests that the KV client sends to a stubbed Consul agent, and how it interprets the
 * responses.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { ConsulError } from '#core/base/errors.ts';
import { type Kv, openKv } from '#core/io/consul/kv.ts';
import { type StubResponse, stubConsul } from '#test/support/servers/consul.ts';

/**
 * Runs an action against an agent with this response. Returns the first request and the action's
 * result.
 */
async function runAgainst<T>(action: (kv: Kv) => Promise<T>, response: StubResponse) {
	const { consul, calls } = stubConsul(() => response);
	const result = await action(openKv(consul, 'hostmonitor'));
	const [call = assert.fail('no request was sent')] = calls;
	return { ...call, result };
}

/** Reads all of a KV that has these top-level names. Returns the transaction, and the result. */
async function readAllOf(names: StubResponse, Results: unknown) {
	const { consul, calls } = stubConsul(({ method }) =>
		method === 'GET' ? names : { json: { Results } },
	);
	const result = await openKv(consul, 'hostmonitor').readAll();
	return { ...(calls[1] ?? assert.fail('no transaction was sent')), result };
}

test('a read of all KV gets each key once, also a new or misspelled one, and none that only reports', async () => {
	const listed = ['Paused', 'downtime/', 'status/', 'status-writer', 'sta', 'hosts/'];
	const { body } = await readAllOf({ json: listed.map((name) => `hostmonitor/${name}`) }, null);
	const reads: { KV: { Key: string } }[] = JSON.parse(String(body));
	const timesRead = (key: string) =>
		reads.filter(({ KV }) => `hostmonitor/${key}`.startsWith(KV.Key)).length;
	const needed = [
		'Paused',
		'paused',
		'hosts/n1',
		'storm-notices/a/',
		'dark-hosts/a/',
		'devices/x/',
		'events/',
	];
	assert.deepEqual(needed.map(timesRead), [1, 1, 1, 1, 1, 1, 1]);
	assert.deepEqual(['status/n1', 'downtime/x'].map(timesRead), [0, 0]);
});
test('KV is read in consistent mode, both as a whole and by key (I1)', async () => {
	const row = { Key: 'hostmonitor/hosts/n1', Value: 'e30=', ModifyIndex: 7, Flags: 0 };
	const headers = { 'x-consul-index': '9' };
	const all = await readAllOf({ json: ['hostmonitor/hosts/'], headers }, [{ KV: row }]);
	assert.equal(all.path, '/v1/txn?consistent');
	assert.deepEqual(all.result, { entries: [{ ...row, Key: 'hosts/n1' }], index: 9 });
	const single = await runAgainst((kv) => kv.read('hosts/n1'), { json: [row] });
	assert.equal(single.path, '/v1/kv/hostmonitor/hosts/n1?consistent');
	assert.equal(single.result?.Key, 'hosts/n1');
});
test('a 404 means that the keys or the session do not exist', async () => {
	assert.deepEqual((await readAllOf({ status: 404 }, null)).result, {
		entries: [],
		index: 0,
	});
	assert.equal((await runAgainst((kv) => kv.read('paused'), { status: 404 })).result, null);
	assert.equal((await runAgainst((kv) => kv.renewSession('s'), { status: 404 })).result, false);
});
test('writes and deletions send the expected index for check-and-set (I2)', async () => {
	const put = await runAgainst((kv) => kv.putCas('hosts/n1', '{}', 7), { json: true });
	assert.deepEqual([put.path, put.result], ['/v1/kv/hostmonitor/hosts/n1?cas=7', true]);
	const deleted = await runAgainst((kv) => kv.deleteCas('hosts/n1', 7), { json: false });
	assert.deepEqual([deleted.path, deleted.result], ['/v1/kv/hostmonitor/hosts/n1?cas=7', false]);
});
test('a session has no node checks and no lock-delay', async () => {
	const options = { name: 'lock', ttlSeconds: 10, behavior: 'delete' } as const;
	const {
		path,
		body = '',
		result,
	} = await runAgainst((kv) => kv.createSession(options), { json: { ID: 's' } });
	assert.deepEqual([path, result], ['/v1/session/create', 's']);
	const expectedBody = {
		Name: 'lock',
		TTL: '10s',
		Behavior: 'delete',
		LockDelay: '0s',
		NodeChecks: [],
	};
	assert.deepEqual(JSON.parse(body), expectedBody);
});
test('a transaction sends every verb, index, session and value as given (I2)', async () => {
	const Results = [{ KV: { Key: 'hostmonitor/hosts/n1', ModifyIndex: 12 } }];
	const { body = '', result } = await runAgainst(
		(kv) =>
			kv.transact([
				{ verb: 'check-session', key: 'lock', session: 's' },
				{ verb: 'cas', key: 'hosts/n1', value: '{}', index: 0 },
				{ verb: 'check-not-exists', key: 'paused' },
			]),
		{ json: { Results, Errors: null } },
	);
	assert.deepEqual(JSON.parse(body), [
		{ KV: { Verb: 'check-session', Key: 'hostmonitor/lock', Session: 's' } },
		{ KV: { Verb: 'cas', Key: 'hostmonitor/hosts/n1', Index: 0, Value: 'e30=' } },
		{ KV: { Verb: 'check-not-exists', Key: 'hostmonitor/paused' } },
	]);
	assert.deepEqual(result, { ok: true, indexes: { 'hosts/n1': 12 } });
});
test('a transaction that was rolled back is reported as failed (I2)', async () => {
	const Errors = [{ OpIndex: 0, What: 'lock is not held' }];
	const response = { status: 409, json: { Results: null, Errors } };
	const { result } = await runAgainst((kv) => kv.transact([]), response);
	assert.deepEqual(result, { ok: false, error: 'lock is not held' });
});
test('a value that is too large for Consul gives an error with its key and size', async () => {
	const pendingPut = runAgainst((kv) => kv.putCas('controllers/c1', 'x'.repeat(600_000), 7), {
		status: 413,
	});
	await assert.rejects(pendingPut, {
		code: 'PARTLY',
		message: "hostmonitor/controllers/c1: 600000 bytes exceed Consul's size limit for a KV value",
	});
});

test('waiting for a change ends on time, even if Consul blocks for longer', async () => {
	const call = async ({ signal }: { signal?: AbortSignal }) => {
		// The timer keeps the process alive, as an open connection would.
		await sleep(60_000, undefined, signal && { signal }).catch(() => {});
		throw new ConsulError('aborted');
	};
	await openKv({ call }, 'hostmonitor').waitForChange('networks/', 7, 20);
});
test('a failing hub ends the wait with an error, not with a change', async () => {
	const waiting = runAgainst((kv) => kv.waitForChange('networks/', 7, 60_000), { status: 500 });
	await assert.rejects(waiting, ConsulError);
	const { path } = await runAgainst((kv) => kv.waitForChange('networks/', 7, 60_000), { json: [] });
	assert.equal(path, '/v1/kv/hostmonitor/networks/?keys&separator=/&index=7&wait=60s');
});
