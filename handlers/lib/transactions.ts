/**
 * The KV transactions: writes that change several keys atomically, or that require the lock. KV is
 * written only by this file, `store.ts` and `lock.ts`.
 */

import { annotationKey } from './decide/recovery/annotations.ts';
import type { Kv, KvOperation, TransactionResult } from './io/consul/kv.ts';
import type { Lock } from './lock.ts';
import type { EarlyReturn } from './model/annotations.ts';
import type { ClosedIncident, HeldOutage, Incident } from './model/incident.ts';
import { escapeForKey } from './model/names.ts';
import { actualKey, type World } from './model/world.ts';

/**
 * Returns the operation which asserts that an operator's key is unchanged since the plan read it.
 */
function unchangedCondition(
	key: string,
	entry: { readonly index: number } | null | undefined,
): KvOperation {
	return entry
		? { verb: 'check-index', key, index: entry.index }
		: { verb: 'check-not-exists', key };
}

/**
 * Builds the transaction that commits a notification attempt, a force-down or a round of fencing.
 * It fails if the lock was lost, or if the incident or an operator's override has changed
 * meanwhile. A notification attempt consumes the operator's `recover` override; the other steps
 * keep it. A round for a host that has returned early is recorded in `earlyReturn`.
 */
export function commitTransaction(
	{ stored }: World,
	host: string,
	incident: Incident,
	lock: Pick<Lock, 'session'>,
	earlyReturn?: EarlyReturn,
): KvOperation[] {
	const hostKeyIn = (folder: string) => actualKey(stored, `${folder}/${escapeForKey(host)}`);
	const recover = stored.recover[host];
	const operations: KvOperation[] = [
		{ verb: 'check-session', key: 'lock', session: lock.session },
		{
			verb: 'cas',
			key: hostKeyIn('hosts'),
			value: JSON.stringify(incident),
			index: stored.incidents[host]?.index ?? 0,
		},
		unchangedCondition('paused', stored.paused),
		unchangedCondition(hostKeyIn('maintenance'), stored.maintenance[host]),
		// The delete-cas below is not enough: it also succeeds if the override has been withdrawn.
		unchangedCondition(hostKeyIn('recover'), recover),
	];
	if (earlyReturn) {
		const key = annotationKey('early-return', host);
		const index = stored.annotations['early-return'][host]?.index ?? 0;
		operations.push({ verb: 'cas', key, value: JSON.stringify(earlyReturn), index });
	}
	if (recover && incident.state === 'notifying') {
		operations.push({ verb: 'delete-cas', key: hostKeyIn('recover'), index: recover.index });
	}
	return operations;
}

/** Builds the transaction that closes an incident. If two runs try, only the first succeeds. */
export function closingTransaction(
	key: string,
	index: number,
	historyKey: string,
	closed: ClosedIncident,
	lock: Pick<Lock, 'session'>,
): KvOperation[] {
	return [
		{ verb: 'check-session', key: 'lock', session: lock.session },
		// The delete-cas alone would also succeed if the key is already gone.
		{ verb: 'check-index', key, index },
		{ verb: 'delete-cas', key, index },
		{ verb: 'cas', key: historyKey, value: JSON.stringify(closed), index: 0 },
	];
}

/** Stores the incident that announces a request, if everything that allowed it is unchanged. */
export const commitIncident = (
	kv: Kv,
	...args: Parameters<typeof commitTransaction>
): Promise<TransactionResult> => kv.transact(commitTransaction(...args));

/** Deletes an open incident, and adds its record to the history. */
export const moveToHistory = (
	kv: Kv,
	...args: Parameters<typeof closingTransaction>
): Promise<TransactionResult> => kv.transact(closingTransaction(...args));

/** Adds the record of an outage that gates held to the history, under a key that must be new. */
export const addHeldOutage = (
	kv: Kv,
	key: string,
	outage: HeldOutage,
	lock: Pick<Lock, 'session'>,
): Promise<TransactionResult> =>
	kv.transact([
		{ verb: 'check-session', key: 'lock', session: lock.session },
		{ verb: 'cas', key, value: JSON.stringify(outage), index: 0 },
	]);

/** Consul accepts this many operations in one transaction. */
const maxOperations = 64;

/**
 * Deletes as many of these keys as fit into one transaction. Deletes none if one of them has
 * changed.
 */
export const deleteIfUnchanged = (
	kv: Kv,
	entries: readonly { readonly key: string; readonly index: number }[],
): Promise<TransactionResult> =>
	kv.transact(entries.slice(0, maxOperations).map((entry) => ({ verb: 'delete-cas', ...entry })));
