/** Runs the same operations on the simulator's KV and on a real agent, and compares the results. */

import assert from 'node:assert/strict';
import { before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Timeline } from '#cli/simulator/timeline.ts';
import { createExpiringKv, createVirtualKv, type SyncKv } from '#cli/simulator/virtual-kv.ts';
import { openConsul } from '#core/io/consul/consul-client.ts';
import { type Kv, type KvOperation, openKv } from '#core/io/consul/kv.ts';
import { eventually } from '#test/support/eventually.ts';
import { fc } from '#test/support/fast-check.ts';
import { slow } from '#test/support/suites/slow.ts';
import { openSharedCloud } from './shared-cloud.ts';

let httpAddr = '';
const openReal = (prefix: string): Kv =>
	openKv(openConsul({ httpAddr, tls: {} }, new AbortController().signal), prefix);

const key = fc.constantFrom('lock', 'hosts/a');
const indexKind = fc.constantFrom('current', 'stale', 'none');
const session = fc.nat(1);
const operation = fc.oneof(
	fc.record({ do: fc.constant('cas'), key, which: indexKind }),
	fc.record({ do: fc.constant('delete-cas'), key, which: indexKind }),
	fc.record({ do: fc.constant('acquire'), key, session }),
	fc.record({ do: fc.constant('release'), key, session }),
	fc.record({ do: fc.constant('create'), session, behavior: fc.constantFrom('delete', 'release') }),
	fc.record({ do: fc.constant('destroy'), session }),
	fc.record({ do: fc.constant('renew'), session }),
	fc.record({
		do: fc.constant('transact'),
		parts: fc.array(
			fc.oneof(
				fc.record({
					verb: fc.constantFrom('cas', 'delete-cas', 'check-index'),
					key,
					which: indexKind,
				}),
				fc.record({ verb: fc.constant('check-not-exists'), key }),
				fc.record({ verb: fc.constant('check-session'), key, session }),
			),
			{ minLength: 1, maxLength: 4 },
		),
	}),
);
type Operation = typeof operation extends fc.Arbitrary<infer T> ? T : never;
type Part = Extract<Operation, { parts: unknown }>['parts'][number];

/**
 * Wraps either KV in one interface. Session numbers and relative indexes in an operation are
 * translated to that KV's own ids and indexes.
 */
function createAdapter(kv: Kv | SyncKv, value: () => string) {
	const sessions = new Map<number, string>();
	const idOf = (n: number) => sessions.get(n) ?? '00000000-0000-0000-0000-000000000000';
	const indexOf = async (k: string, kind: string) => {
		if (kind === 'none') return 0;
		const index = (await kv.read(k))?.ModifyIndex ?? 0;
		return kind === 'stale' ? Math.max(1, index - 1) : index;
	};
	const translate = async (part: Part): Promise<KvOperation> => {
		if ('session' in part) {
			return { verb: 'check-session', key: part.key, session: idOf(part.session) };
		}
		if (!('which' in part)) return { verb: 'check-not-exists', key: part.key };
		const index = await indexOf(part.key, part.which);
		const { verb } = part;
		if (verb === 'cas') return { verb, key: part.key, value: value(), index };
		return { verb: verb === 'delete-cas' ? verb : 'check-index', key: part.key, index };
	};
	const perform = async (op: Operation): Promise<unknown> => {
		if ('parts' in op) {
			const operations: KvOperation[] = [];
			for (const part of op.parts) operations.push(await translate(part));
			return (await kv.transact(operations)).ok;
		}
		if ('behavior' in op) {
			const behavior = op.behavior === 'delete' ? 'delete' : 'release';
			const sessionOptions = { name: 'model', ttlSeconds: 60, behavior } as const;
			sessions.set(op.session, await kv.createSession(sessionOptions));
			return 'created';
		}
		if ('which' in op) {
			const index = await indexOf(op.key, op.which);
			return op.do === 'cas' ? kv.putCas(op.key, value(), index) : kv.deleteCas(op.key, index);
		}
		const id = idOf(op.session);
		if (!('key' in op)) return op.do === 'renew' ? kv.renewSession(id) : kv.destroySession(id);
		return op.do === 'acquire' ? kv.acquire(op.key, value(), id) : kv.release(op.key, id);
	};
	return {
		do: async (op: Operation) => {
			try {
				return await perform(op);
			} catch {
				return 'refused';
			}
		},
		state: async () => {
			const { entries } = await kv.readAll();
			const heldBy = (id: string | undefined) => [...sessions].find(([, s]) => s === id)?.[0];
			return entries
				.map(({ Key, Value, Session }) => `${Key}=${Value ?? ''} ${heldBy(Session) ?? 'free'}`)
				.sort();
		},
	};
}

const ttlSeconds = 10;

/**
 * Lets two sessions expire while a third is renewed. Returns the state afterwards, and the seconds
 * after which each expired.
 */
async function expireSessions(
	kv: Kv | SyncKv,
	nowSeconds: () => number,
	advanceTime: () => Promise<void>,
) {
	const create = (behavior: 'delete' | 'release') =>
		kv.createSession({ name: 'x', ttlSeconds, behavior });
	const startedAt = nowSeconds();
	const expiringLocks = [
		{ key: 'lock', id: await create('delete') },
		{ key: 'hosts/a', id: await create('release') },
	];
	const renewedLock = { key: 'hosts/b', id: await create('delete') };
	for (const { key, id } of [...expiringLocks, renewedLock])
		assert.equal(await kv.acquire(key, 'v', id), true);
	const holder = async (key: string) => (await kv.read(key))?.Session;
	const expirySeconds: number[] = [];
	for (const { key, id } of expiringLocks) {
		while ((await holder(key)) === id) {
			assert.equal(await kv.renewSession(renewedLock.id), true);
			await advanceTime();
		}
		expirySeconds.push(nowSeconds() - startedAt);
	}
	const stateOf = async (key: string) => {
		const entry = await kv.read(key);
		return entry && [entry.Value, entry.Session === renewedLock.id];
	};
	const tryAcquire = (id: string) =>
		Promise.resolve()
			.then(() => kv.acquire('lock', 'w', id))
			.catch(() => 'refused');
	const results = {
		state: [await stateOf('lock'), await stateOf('hosts/a'), await stateOf('hosts/b')],
		renewed: await Promise.all(
			[...expiringLocks, renewedLock].map(({ id }) => kv.renewSession(id)),
		),
		acquired: await Promise.all(expiringLocks.map(({ id }) => tryAcquire(id))),
		// There is no lock-delay, so a live session can acquire the keys at once.
		free: [
			await kv.acquire('lock', 'w', renewedLock.id),
			await kv.acquire('hosts/a', 'w', renewedLock.id),
		],
	};
	return { results, expirySeconds };
}

/**
 * Asserts that a restore brings back the saved keys, indexes and sessions, and that a later write
 * gets a higher index than any before the restore.
 */
async function assertRestores(kv: Kv | SyncKv, save: () => Promise<() => Promise<void>>) {
	const indexOf = async (k: string) => (await kv.read(k))?.ModifyIndex ?? 0;
	const id = await kv.createSession({ name: 'x', ttlSeconds: 60, behavior: 'delete' });
	assert.equal(await kv.acquire('lock', 'held', id), true);
	assert.equal(await kv.putCas('hosts/a', 'old', 0), true);
	const index = await indexOf('hosts/a');
	const restore = await save();
	await kv.destroySession(id);
	assert.equal(await kv.putCas('hosts/a', 'new', index), true);
	assert.equal(await kv.putCas('hosts/b', 'later', 0), true);
	const newest = await indexOf('hosts/b');
	await restore();
	await eventually(async () => (await kv.read('hosts/b')) === null);
	assert.equal((await kv.read('lock'))?.Session, id);
	assert.equal(await kv.renewSession(id), true);
	assert.equal(await indexOf('hosts/a'), index);
	assert.equal(await kv.putCas('hosts/a', 'newest', index), true);
	assert.ok((await indexOf('hosts/a')) > newest);
}

describe("the simulator's KV", () => {
	before(async () => {
		httpAddr = (await openSharedCloud()).hub.http;
	});

	// The second test mostly waits, so both run concurrently.
	describe('in concurrent tests', { concurrency: true }, () => {
		test('returns the same results as a real agent for any sequence of operations', async () => {
			let run = 0;
			const property = fc.property(
				fc.array(operation, { minLength: 5, maxLength: 40 }),
				async (sequence) => {
					let written = 0;
					const model = createAdapter(
						createVirtualKv(() => {}),
						() => `v${written}`,
					);
					const real = createAdapter(openReal(`model-${run++}`), () => `v${written}`);
					for (const op of sequence) {
						written++;
						assert.deepEqual(await model.do(op), await real.do(op), JSON.stringify(op));
						assert.deepEqual(await model.state(), await real.state(), JSON.stringify(op));
					}
				},
			);
			await fc.assert(property, { numRuns: 20 });
		});

		test(
			'expires sessions as a real agent does: after their TTL, deleting or releasing their keys',
			slow,
			async () => {
				const time = new Timeline(1);
				const model = await expireSessions(
					createExpiringKv(time, () => true),
					() => time.seconds,
					() => time.runUntil(time.seconds + 0.5),
				);
				const real = await expireSessions(
					openReal('expiry'),
					() => performance.now() / 1000,
					() => sleep(500),
				);
				assert.deepEqual(model.results, real.results);
				assert.deepEqual(real.results.renewed, [false, false, true]);
				for (const seconds of [...model.expirySeconds, ...real.expirySeconds])
					assert.ok(seconds >= ttlSeconds);
				for (const seconds of model.expirySeconds) assert.ok(seconds <= 2 * ttlSeconds + 0.5);
			},
		);
	});

	test('restores a snapshot as a real agent does: keys, indexes and held locks', async () => {
		const model = createVirtualKv(() => {});
		await assertRestores(model, async () => {
			const restore = model.takeSnapshot();
			return async () => restore();
		});
		const url = `${httpAddr}/v1/snapshot`;
		await assertRestores(openReal('restored'), async () => {
			const body = await (await fetch(url)).arrayBuffer();
			return async () => assert.ok((await fetch(url, { method: 'PUT', body })).ok);
		});
	});
});
