import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { ConsulError } from '../../../handlers/lib/errors.ts';
import { type Kv, openKv } from '../../../handlers/lib/io/kv.ts';
import { type Said, sayingConsul } from '../../fixtures/servers/consul.ts';

/** What is asked of Consul, and what comes of its answer. */
async function ask<T>(action: (kv: Kv) => Promise<T>, said: Said) {
	const { consul, calls } = sayingConsul(() => said);
	const result = await action(openKv(consul, 'hostmonitor'));
	const [call = assert.fail('nothing was asked')] = calls;
	return { ...call, result };
}

test('KV is read as its leader confirms it, all of it or one key (I1)', async () => {
	const row = { Key: 'hostmonitor/hosts/n1', Value: 'e30=', ModifyIndex: 7, Flags: 0 };
	const headers = { 'x-consul-index': '9' };
	const all = await ask((kv) => kv.readAll(), { json: [row], headers });
	assert.equal(all.path, '/v1/kv/hostmonitor/?recurse&consistent');
	assert.deepEqual(all.result, { entries: [{ ...row, Key: 'hosts/n1' }], index: 9 });
	const one = await ask((kv) => kv.read('hosts/n1'), { json: [row] });
	assert.equal(one.path, '/v1/kv/hostmonitor/hosts/n1?consistent');
	assert.equal(one.result?.Key, 'hosts/n1');
});
test('nothing is there where Consul says 404', async () => {
	assert.deepEqual((await ask((kv) => kv.readAll(), { status: 404 })).result, {
		entries: [],
		index: 0,
	});
	assert.equal((await ask((kv) => kv.read('paused'), { status: 404 })).result, null);
	assert.equal((await ask((kv) => kv.renewSession('s'), { status: 404 })).result, false);
});
test('what is written over a value names its index (I2)', async () => {
	const put = await ask((kv) => kv.putCas('hosts/n1', '{}', 7), { json: true });
	assert.deepEqual([put.path, put.result], ['/v1/kv/hostmonitor/hosts/n1?cas=7', true]);
	const gone = await ask((kv) => kv.deleteCas('hosts/n1', 7), { json: false });
	assert.deepEqual([gone.path, gone.result], ['/v1/kv/hostmonitor/hosts/n1?cas=7', false]);
});
test('a session outlives flapping gossip, and the next holder need not wait for the last', async () => {
	const terms = { name: 'lock', ttlSeconds: 10, behavior: 'delete' } as const;
	const {
		path,
		body = '',
		result,
	} = await ask((kv) => kv.createSession(terms), { json: { ID: 's' } });
	assert.deepEqual([path, result], ['/v1/session/create', 's']);
	const said = { Name: 'lock', TTL: '10s', Behavior: 'delete', LockDelay: '0s', NodeChecks: [] };
	assert.deepEqual(JSON.parse(body), said);
});
test('a transaction says every verb, index, session and value as it was given (I2)', async () => {
	const Results = [{ KV: { Key: 'hostmonitor/hosts/n1', ModifyIndex: 12 } }];
	const { body = '', result } = await ask(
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
test('a transaction that was rolled back is no commit (I2)', async () => {
	const Errors = [{ OpIndex: 0, What: 'lock is not held' }];
	const said = { status: 409, json: { Results: null, Errors } };
	const { result } = await ask((kv) => kv.transact([]), said);
	assert.deepEqual(result, { ok: false, error: 'lock is not held' });
});
test('a value that Consul does not take is called too large', async () => {
	const putting = ask((kv) => kv.putCas('controllers/c1', 'x'.repeat(600_000), 7), { status: 413 });
	await assert.rejects(putting, {
		code: 'PARTLY',
		message: 'hostmonitor/controllers/c1: 600000 bytes are more than Consul takes in one value',
	});
});

test('waiting for a change ends on time, although Consul waits for longer', async () => {
	const call = async ({ signal }: { signal?: AbortSignal }) => {
		// As an open connection does, it keeps the process alive.
		await sleep(60_000, undefined, signal && { signal }).catch(() => {});
		throw new ConsulError('aborted');
	};
	await openKv({ call }, 'hostmonitor').waitForChange('networks/', 7, 20);
});
test('a hub that does not answer ends the wait, and is no change', async () => {
	const waiting = ask((kv) => kv.waitForChange('networks/', 7, 60_000), { status: 500 });
	await assert.rejects(waiting, ConsulError);
	const { path } = await ask((kv) => kv.waitForChange('networks/', 7, 60_000), { json: [] });
	assert.equal(path, '/v1/kv/hostmonitor/networks/?keys&index=7&wait=60s');
});
