/**
 * The KV transactions: writes that change several keys atomically, or that require the lock. KV is
 * written only by this file, `store.ts`, `reports.ts` and the two locks.
 */

import { maxTransactionOperations } from '../base/limits.ts';
import type { Kv, KvOperation, TransactionResult } from '../io/consul/kv.ts';
import type { AnnotationId, EarlyReturn } from '../model/annotations.ts';
import type { HeldOutage } from '../model/history.ts';
import type { ClosedIncident, Incident } from '../model/incident.ts';
import { escapeForKey } from '../model/names.ts';
import { generatedTimeAt } from '../model/openstack.ts';
import type { Stored, World } from '../model/world.ts';
import { parseClosedIncident, parseHeldOutage, parseIncident } from '../schema/kv/stored.ts';
import { annotationKey, hostKey } from '../schema/kv/stored-keys.ts';
import type { Lock } from './lock.ts';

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
	const recover = stored.recover[host];
	const operations: KvOperation[] = [
		{ verb: 'check-session', key: 'lock', session: lock.session },
		{
			verb: 'cas',
			key: hostKey(stored, 'hosts', host),
			value: parseIncident.stringify(incident),
			index: stored.incidents[host]?.index ?? 0,
		},
		unchangedCondition('paused', stored.paused),
		unchangedCondition(hostKey(stored, 'maintenance', host), stored.maintenance[host]),
		// The delete-cas below is not enough: it also succeeds if the override has been withdrawn.
		unchangedCondition(hostKey(stored, 'recover', host), recover),
	];
	if (earlyReturn) {
		const key = annotationKey('early-return', host);
		const index = stored.annotations['early-return'][host]?.index ?? 0;
		operations.push({ verb: 'cas', key, value: JSON.stringify(earlyReturn), index });
	}
	if (recover && incident.state === 'notifying') {
		operations.push({
			verb: 'delete-cas',
			key: hostKey(stored, 'recover', host),
			index: recover.index,
		});
	}
	return operations;
}

/** Builds the transaction that closes an incident. If two runs try, only the first succeeds. */
function closingTransaction(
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
		{ verb: 'cas', key: historyKey, value: parseClosedIncident.stringify(closed), index: 0 },
	];
}

/** Stores the incident that announces a request, if everything that allowed it is unchanged. */
export const commitIncident = (
	kv: Kv,
	...args: Parameters<typeof commitTransaction>
): Promise<TransactionResult> => kv.transact(commitTransaction(...args));

/** History keys sort by time: `history/20261122T120000Z-n1`. */
const newHistoryKey = (host: string, closedAt: number) =>
	`history/${generatedTimeAt(closedAt).replace(/[-:]/g, '')}-${escapeForKey(host)}`;

/** Deletes a host's open incident, and adds its record to the history. */
export function moveToHistory(
	kv: Kv,
	stored: Stored,
	host: string,
	closed: ClosedIncident,
	lock: Pick<Lock, 'session'>,
): Promise<TransactionResult> {
	const [key, index] = [hostKey(stored, 'hosts', host), stored.incidents[host]?.index ?? 0];
	const historyKey = newHistoryKey(host, closed.closed_at);
	return kv.transact(closingTransaction(key, index, historyKey, closed, lock));
}

/** Adds the record of an outage that gates held to the history. */
export function addHeldOutage(
	kv: Kv,
	host: string,
	outage: HeldOutage,
	lock: Pick<Lock, 'session'>,
): Promise<TransactionResult> {
	const key = newHistoryKey(host, outage.closed_at);
	return kv.transact([
		{ verb: 'check-session', key: 'lock', session: lock.session },
		{ verb: 'cas', key, value: parseHeldOutage.stringify(outage), index: 0 },
	]);
}

/** What is no longer needed: history records by their names, annotations, and maintenances by host. */
interface Outdated {
	readonly records: readonly string[];
	readonly annotations: readonly AnnotationId[];
	readonly maintenances: readonly string[];
}

/** Deletes as many of these as fit into one transaction, or none if one of them has changed. */
export async function deleteIfUnchanged(kv: Kv, stored: Stored, outdated: Outdated): Promise<void> {
	const { history, heldOutages, maintenance } = stored;
	const deletion = (key: string, index = 0): KvOperation => ({ verb: 'delete-cas', key, index });
	const operations = [
		...outdated.records.map((name) =>
			deletion(`history/${name}`, (history[name] ?? heldOutages[name])?.index),
		),
		...outdated.annotations.map(({ kind, host, index }) =>
			deletion(annotationKey(kind, host), index),
		),
		...outdated.maintenances.map((host) =>
			deletion(hostKey(stored, 'maintenance', host), maintenance[host]?.index),
		),
	];
	if (operations.length > 0) await kv.transact(operations.slice(0, maxTransactionOperations));
}
