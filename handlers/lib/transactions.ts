/** The KV transactions: each changes several keys at once, or depends on the lock. */

import type { Kv, KvCommitted, KvOperation } from './io/kv.ts';
import type { Lock } from './lock.ts';
import type { ClosedIncident, HeldOutage, Incident } from './model/incident.ts';
import { keyOf } from './model/names.ts';
import { keyIn, type World } from './model/world.ts';

/** The transaction's assertion that an operator's key is as the decision found it. */
function unchanged(key: string, entry: { readonly index: number } | null | undefined): KvOperation {
	return entry
		? { verb: 'check-index', key, index: entry.index }
		: { verb: 'check-not-exists', key };
}

/**
 * The one transaction that commits to an attempt or a round of fencing. It fails if the lock was lost, or if an
 * operator said something new meanwhile. An attempt uses the operator's `recover` up, a round of fencing keeps it.
 */
export function commitTransaction(
	{ stored }: World,
	host: string,
	next: Incident,
	lock: Pick<Lock, 'session'>,
): KvOperation[] {
	const keyBelow = (folder: string) => keyIn(stored, `${folder}/${keyOf(host)}`);
	const recover = stored.recover[host];
	const operations: KvOperation[] = [
		{ verb: 'check-session', key: 'lock', session: lock.session },
		{
			verb: 'cas',
			key: keyBelow('hosts'),
			value: JSON.stringify(next),
			index: stored.incidents[host]?.index ?? 0,
		},
		unchanged('paused', stored.paused),
		unchanged(keyBelow('maintenance'), stored.maintenance[host]),
		// Asserted beside being deleted: a delete-cas of a key that was taken back succeeds.
		unchanged(keyBelow('recover'), recover),
	];
	if (recover && next.state === 'notifying') {
		operations.push({ verb: 'delete-cas', key: keyBelow('recover'), index: recover.index });
	}
	return operations;
}

/** The one transaction that ends an incident; of two that close it, only the first does. */
export function closingTransaction(
	key: string,
	index: number,
	historyKey: string,
	closed: ClosedIncident,
	lock: Pick<Lock, 'session'>,
): KvOperation[] {
	return [
		{ verb: 'check-session', key: 'lock', session: lock.session },
		// A delete-cas of a key that is gone succeeds.
		{ verb: 'check-index', key, index },
		{ verb: 'delete-cas', key, index },
		{ verb: 'cas', key: historyKey, value: JSON.stringify(closed), index: 0 },
	];
}

/** Stores the incident that announces a request, if everything that allowed it is unchanged. */
export const commitIncident = (
	kv: Kv,
	...args: Parameters<typeof commitTransaction>
): Promise<KvCommitted> => kv.transact(commitTransaction(...args));

/** Deletes an open incident, and adds its record to the history. */
export const moveToHistory = (
	kv: Kv,
	...args: Parameters<typeof closingTransaction>
): Promise<KvCommitted> => kv.transact(closingTransaction(...args));

/** Adds the record of an outage that gates held to the history, under a key that must be new. */
export const addHeldOutage = (
	kv: Kv,
	key: string,
	outage: HeldOutage,
	lock: Pick<Lock, 'session'>,
): Promise<KvCommitted> =>
	kv.transact([
		{ verb: 'check-session', key: 'lock', session: lock.session },
		{ verb: 'cas', key, value: JSON.stringify(outage), index: 0 },
	]);

/** Consul accepts this many operations in one transaction. */
const maxOperations = 64;

/** Deletes as many of these keys as fit into one transaction, or none if one of them has changed. */
export const deleteUnchanged = (
	kv: Kv,
	entries: readonly { readonly key: string; readonly index: number }[],
): Promise<KvCommitted> =>
	kv.transact(entries.slice(0, maxOperations).map((entry) => ({ verb: 'delete-cas', ...entry })));
