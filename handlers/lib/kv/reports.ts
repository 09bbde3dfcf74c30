/**
 * Writes the keys that only report (`schema/kv/report-keys.ts`). No decision reads them.
 *
 * One controller at a time writes them: the one whose session holds the key `status-writer/`. That session
 * also holds each `status/HOST`, so Consul deletes those keys when nobody keeps them up to date any more.
 */

import { maxTransactionOperations } from '../base/limits.ts';
import type { Kv, KvOperation } from '../io/consul/kv.ts';
import { timers } from '../model/timers.ts';
import type { KvEntry } from '../schema/kv/entry.ts';
import { writerKey } from '../schema/kv/report-keys.ts';

/** The key `status-writer/`, as its holder has last read or written it. */
export interface WriterLock {
	readonly session: string;
	readonly index: number;
}

/** A new value for a key, or null to delete it. `before` is what KV has. */
export interface KeyChange {
	readonly key: string;
	readonly value: string | null;
	readonly before: KvEntry | undefined;
}

/** A key that another session holds cannot be locked, so it is deleted in the same transaction. */
function operationsOf({ key, value, before }: KeyChange, session: string): KvOperation[] {
	const isInTheWay = before && (value === null || before.Session !== session);
	return [
		...(isInTheWay ? [{ verb: 'delete-cas', key, index: before.ModifyIndex } as const] : []),
		...(value === null ? [] : [{ verb: 'lock', key, value, session } as const]),
	];
}

/** Makes this controller the writer, also in place of `before`. Returns null if another was quicker. */
export async function takeWriterLock(
	kv: Kv,
	self: string,
	value: string,
	before: KvEntry | undefined,
): Promise<WriterLock | null> {
	const session = await kv.createSession({
		name: `hostmonitor status keys of ${self}`,
		ttlSeconds: timers.viewTtl,
		behavior: 'delete',
	});
	const result = await kv.transact(operationsOf({ key: writerKey, value, before }, session));
	if (result.ok) return { session, index: result.indexes[writerKey] ?? 0 };
	await kv.destroySession(session);
	return null;
}

/** Returns the lock after the write, or null if it has changed meanwhile. */
export async function updateWriterLock(
	kv: Kv,
	{ session, index }: WriterLock,
	value: string,
): Promise<WriterLock | null> {
	const result = await kv.transact([
		{ verb: 'check-index', key: writerKey, index },
		{ verb: 'lock', key: writerKey, value, session },
	]);
	return result.ok ? { session, index: result.indexes[writerKey] ?? 0 } : null;
}

/** A change takes up to two operations, and the check of the lock takes one. */
export const maxChangesAtOnce = Math.floor((maxTransactionOperations - 1) / 2);

/** Changes up to `maxChangesAtOnce` status keys. Returns false if the lock has changed meanwhile. */
export async function changeStatusKeys(
	kv: Kv,
	{ session, index }: WriterLock,
	changes: readonly KeyChange[],
): Promise<boolean> {
	const result = await kv.transact([
		{ verb: 'check-index', key: writerKey, index },
		...changes.flatMap((change) => operationsOf(change, session)),
	]);
	return result.ok;
}

/**
 * Changes a key that outlasts its writer. This is no transaction, whose size limit would count the
 * value in Base64. Returns false if the key has changed since it was read.
 */
export const changeLastingKey = (kv: Kv, { key, value, before }: KeyChange): Promise<boolean> =>
	value === null
		? kv.deleteCas(key, before?.ModifyIndex ?? 0)
		: kv.putCas(key, value, before?.ModifyIndex ?? 0);
