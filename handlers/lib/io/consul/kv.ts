/**
 * The client for KV, sessions and transactions in the hub, the Consul cluster that stores
 * hostmonitor's state.
 */

import { ConsulError, messageOf, WriteError } from '../../base/errors.ts';
import { maxTransactionOperations } from '../../base/limits.ts';
import {
	parseKeyNames,
	parseKv,
	parseSession,
	parseTxnEntries,
	parseTxnResponse,
} from '../../schema/answers/consul-answers.ts';
import type { KvEntry } from '../../schema/kv/entry.ts';
import { prefixesWithoutReports } from '../../schema/kv/report-keys.ts';
import { parseDuration } from '../../schema/primitives.ts';
import {
	type Consul,
	type ConsulCall,
	consulIndexOf,
	jsonOf,
	waitForResponse,
} from './consul-client.ts';

/** One operation of a transaction. Either all operations are applied, or none. */
export type KvOperation =
	| { readonly verb: 'cas'; readonly key: string; readonly value: string; readonly index: number }
	| { readonly verb: 'delete-cas' | 'check-index'; readonly key: string; readonly index: number }
	| {
			readonly verb: 'lock';
			readonly key: string;
			readonly value: string;
			readonly session: string;
	  }
	| { readonly verb: 'check-not-exists'; readonly key: string }
	| { readonly verb: 'check-session'; readonly key: string; readonly session: string };

/** The result of a transaction: the new index of each written key, or why it was rolled back. */
export type TransactionResult =
	| { readonly ok: true; readonly indexes: Readonly<Record<string, number>> }
	| { readonly ok: false; readonly error: string };

/** Options of a session. Our sessions never depend on node checks, and have no lock-delay. */
export interface SessionOptions {
	readonly name: string;
	readonly ttlSeconds: number;
	readonly behavior: 'delete' | 'release';
}

/**
 * The hub's KV below our prefix, and its sessions. All coordination between controllers depends on
 * these. Keys are passed and returned without the prefix. Every call throws a ConsulError if Consul
 * does not respond in time.
 */
export interface Kv {
	/**
	 * Reads all entries but those of the report folders (`report-keys.ts`), at one moment and in
	 * consistent mode. A blocking query can continue from `index`.
	 */
	readAll(): Promise<{ readonly entries: readonly KvEntry[]; readonly index: number }>;
	read(key: string): Promise<KvEntry | null>;
	readFolder(folder: string): Promise<readonly KvEntry[]>;
	/** Lists the keys below a folder, without their values. */
	readKeys(folder: string): Promise<readonly string[]>;
	/** Returns the index of the last write or deletion of any key that begins with `prefix`. */
	readIndexOf(prefix: string): Promise<number>;
	/** Check-and-set; index 0 only creates. Returns false if another writer changed the key first. */
	putCas(key: string, value: string, index: number): Promise<boolean>;
	deleteCas(key: string, index: number): Promise<boolean>;
	acquire(key: string, value: string, session: string): Promise<boolean>;
	release(key: string, session: string): Promise<void>;
	createSession(options: SessionOptions): Promise<string>;
	/** Returns false if the session no longer exists. */
	renewSession(session: string): Promise<boolean>;
	destroySession(session: string): Promise<void>;
	transact(operations: readonly KvOperation[]): Promise<TransactionResult>;
	/** Waits until a key below `folder` has changed since `index`. Returns false on a timeout. */
	waitForChange(
		folder: string,
		index: number,
		waitMs: number,
		signal?: AbortSignal,
	): Promise<boolean>;
}

/** Converts an operation to the format of `/v1/txn`. */
function toTxnOperation(operation: KvOperation, fullKey: (key: string) => string): unknown {
	const { verb, key } = operation;
	return {
		KV: {
			Verb: verb,
			Key: fullKey(key),
			...('index' in operation && { Index: operation.index }),
			...('session' in operation && { Session: operation.session }),
			...('value' in operation && { Value: Buffer.from(operation.value).toString('base64') }),
		},
	};
}

/**
 * The upper limit for a session's TTL, because a dead controller keeps its lock and its vote for
 * twice the TTL.
 */
const maxTtlSeconds = 60;

/**
 * Creates a session. If its TTL is below the servers' `session_ttl_min`, retries with that minimum.
 */
async function createSessionWithAllowedTtl(
	create: Kv['createSession'],
	options: SessionOptions,
): Promise<string> {
	try {
		return await create(options);
	} catch (error) {
		const [, minTtl = ''] = /Invalid Session TTL.*between \[([\w.]+)/i.exec(messageOf(error)) ?? [];
		const ttlSeconds = (parseDuration(minTtl) ?? 0) / 1000;
		if (ttlSeconds <= options.ttlSeconds) throw error;
		if (ttlSeconds <= maxTtlSeconds) return await create({ ...options, ttlSeconds });
		throw new ConsulError(
			`consul: the servers' session_ttl_min is ${minTtl}, expected ${maxTtlSeconds}s or less`,
		);
	}
}

/** Entries as a server last had them. `ageMs` is the time since that server has heard from a leader. */
export interface StaleEntries {
	readonly entries: readonly KvEntry[];
	readonly ageMs: number;
}

/**
 * Reads the keys that begin with `start`, which needs no quorum. A server that has had no leader since
 * its own start does not answer.
 */
export async function readStaleKeys(consul: Consul, start: string): Promise<StaleEntries> {
	const path = `/v1/kv/${start.split('/').map(encodeURIComponent).join('/')}?recurse&stale`;
	const response = await consul.call({ method: 'GET', path, acceptedStatuses: [404] });
	return {
		entries: response.status === 200 ? parseKv(jsonOf(response, path), '/v1/kv') : [],
		ageMs: Number(response.headers['x-consul-lastcontact']),
	};
}

/** Each failed host adds the list of its VMs, and a controller that cannot read KV does nothing. */
const maxStoreBytes = 128 * 1024 * 1024;

/** Returns a client for the hub's KV below `prefix`, through one agent. */
export function openKv(consul: Consul, prefix: string): Kv {
	const fullKey = (key: string) => `${prefix}/${key}`;
	const kvPath = (key: string, query: string) =>
		`/v1/kv/${fullKey(key).split('/').map(encodeURIComponent).join('/')}${query}`;
	const withoutPrefix = (entry: KvEntry): KvEntry => ({
		...entry,
		Key: entry.Key.slice(prefix.length + 1),
	});
	const entriesOf = (value: unknown): KvEntry[] => parseKv(value, '/v1/kv').map(withoutPrefix);
	// With the separator, the answer names each folder once, and not each key in it.
	const namesPath = (start: string) => kvPath(start, '?keys&separator=/');
	const call = async (request: ConsulCall) => {
		const response = await consul.call({ acceptedStatuses: [404], ...request });
		const found = response.status === 200;
		return { response, found, json: () => (found ? jsonOf(response, request.path) : []) };
	};
	const put = async (key: string, query: string, body: string): Promise<boolean> => {
		const request: ConsulCall = {
			method: 'PUT',
			path: kvPath(key, query),
			body,
			acceptedStatuses: [413],
		};
		const { response } = await call(request);
		if (response.status === 413) {
			const bytes = Buffer.byteLength(body);
			throw new WriteError(
				`${fullKey(key)}: ${bytes} bytes exceed Consul's size limit for a KV value`,
			);
		}
		return response.text().trim() === 'true';
	};
	const kv: Kv = {
		readAll: async () => {
			// A transaction has no index. This earlier one can only make a blocking query return too soon.
			const { response, json } = await call({ method: 'GET', path: namesPath('') });
			const names = parseKeyNames(json(), '/v1/kv').map((name) => name.slice(prefix.length + 1));
			const reads = prefixesWithoutReports(names)
				.slice(0, maxTransactionOperations)
				.map((start) => ({ KV: { Verb: 'get-tree', Key: fullKey(start) } }));
			const answer = await consul.call({
				method: 'PUT',
				path: '/v1/txn?consistent',
				body: JSON.stringify(reads),
				maxBytes: maxStoreBytes,
			});
			const { Results } = parseTxnEntries(jsonOf(answer, '/v1/txn'), '/v1/txn');
			const entries = (Results ?? []).map(({ KV }) => withoutPrefix(KV));
			return { entries, index: consulIndexOf(response) };
		},
		readFolder: async (folder) => {
			const path = kvPath(folder, '?recurse&consistent');
			return entriesOf((await call({ method: 'GET', path, maxBytes: maxStoreBytes })).json());
		},
		readKeys: async (folder) => {
			const { json } = await call({ method: 'GET', path: kvPath(folder, '?keys&consistent') });
			return parseKeyNames(json(), '/v1/kv').map((key) => key.slice(prefix.length + 1));
		},
		readIndexOf: async (start) =>
			consulIndexOf((await call({ method: 'GET', path: namesPath(start) })).response),
		read: async (key) => {
			const { json } = await call({ method: 'GET', path: kvPath(key, '?consistent') });
			return entriesOf(json())[0] ?? null;
		},
		putCas: (key, value, index) => put(key, `?cas=${index}`, value),
		deleteCas: async (key, index) => {
			const { response } = await call({ method: 'DELETE', path: kvPath(key, `?cas=${index}`) });
			return response.text().trim() === 'true';
		},
		acquire: (key, value, session) => put(key, `?acquire=${session}`, value),
		release: async (key, session) => {
			await put(key, `?release=${session}`, '');
		},
		createSession: async ({ name, ttlSeconds, behavior }) => {
			const options = { Name: name, TTL: `${ttlSeconds}s`, Behavior: behavior };
			// No node checks: gossip that flaps must not drop a lock.
			const body = JSON.stringify({ ...options, LockDelay: '0s', NodeChecks: [] });
			const { json } = await call({
				method: 'PUT',
				path: '/v1/session/create',
				body,
				acceptedStatuses: [],
			});
			return parseSession(json(), '/v1/session/create').ID;
		},
		renewSession: async (session) => {
			return (await call({ method: 'PUT', path: `/v1/session/renew/${session}`, body: '' })).found;
		},
		destroySession: async (session) => {
			await call({ method: 'PUT', path: `/v1/session/destroy/${session}`, body: '' });
		},
		transact: async (operations) => {
			const body = JSON.stringify(
				operations.map((operation) => toTxnOperation(operation, fullKey)),
			);
			const request: ConsulCall = { method: 'PUT', path: '/v1/txn', body, acceptedStatuses: [409] };
			const txnResponse = parseTxnResponse(
				jsonOf(await consul.call(request), request.path),
				request.path,
			);
			if (txnResponse.Errors) {
				return { ok: false, error: txnResponse.Errors.map(({ What }) => What).join('; ') };
			}
			const writtenIndexes = (txnResponse.Results ?? []).flatMap(({ KV }) =>
				KV ? [[KV.Key.slice(prefix.length + 1), KV.ModifyIndex] as const] : [],
			);
			return { ok: true, indexes: Object.fromEntries(writtenIndexes) };
		},
		waitForChange: (folder, index, waitMs, signal) =>
			waitForResponse(consul, namesPath(folder), index, { waitMs, signal }),
	};
	return {
		...kv,
		createSession: (options) => createSessionWithAllowedTtl(kv.createSession, options),
	};
}
