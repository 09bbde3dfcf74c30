/** The hub's KV and sessions. */

import { ConsulError, messageOf, PartlyError } from '../errors.ts';
import {
	type KvEntry,
	parseCommitted,
	parseKv,
	parseSession,
} from '../schema/answers/consul-answers.ts';
import { parseDuration } from '../schema/parts.ts';
import { type Consul, type ConsulCall, indexOf, jsonOf, waitForAnswer } from './consul-client.ts';

/** One operation of a transaction; all happen, or none. */
export type KvOperation =
	| { readonly verb: 'cas'; readonly key: string; readonly value: string; readonly index: number }
	| { readonly verb: 'delete-cas' | 'check-index'; readonly key: string; readonly index: number }
	| { readonly verb: 'check-not-exists'; readonly key: string }
	| { readonly verb: 'check-session'; readonly key: string; readonly session: string };

/** A transaction's end: the new index of each key written, or why nothing happened. */
export type KvCommitted =
	| { readonly ok: true; readonly indexes: Readonly<Record<string, number>> }
	| { readonly ok: false; readonly error: string };

/** How a session of ours is made: it never depends on node checks, and has no lock-delay. */
export interface SessionTerms {
	readonly name: string;
	readonly ttlSeconds: number;
	readonly behavior: 'delete' | 'release';
}

/**
 * The hub's KV below our prefix, and its sessions: all that agreement between controllers rests on.
 * Keys are given and returned without the prefix. Every call throws a ConsulError where Consul does not
 * answer in time.
 */
export interface Kv {
	/** Everything, `?consistent`, with the index that a blocking query continues from. */
	readAll(): Promise<{ readonly entries: readonly KvEntry[]; readonly index: number }>;
	read(key: string): Promise<KvEntry | null>;
	/** Index 0: create only. False where somebody else was first. */
	putCas(key: string, value: string, index: number): Promise<boolean>;
	deleteCas(key: string, index: number): Promise<boolean>;
	acquire(key: string, value: string, session: string): Promise<boolean>;
	release(key: string, session: string): Promise<void>;
	createSession(terms: SessionTerms): Promise<string>;
	/** False where the session is gone. */
	renewSession(session: string): Promise<boolean>;
	destroySession(session: string): Promise<void>;
	transact(operations: readonly KvOperation[]): Promise<KvCommitted>;
	/** Waits until a key below `folder` has changed since `index`: false if the time is over first. */
	waitForChange(
		folder: string,
		index: number,
		waitMs: number,
		signal?: AbortSignal,
	): Promise<boolean>;
}

/** Our operations as `/v1/txn` takes them. */
function inConsulsWords(operation: KvOperation, path: (key: string) => string): unknown {
	const { verb, key } = operation;
	return {
		KV: {
			Verb: verb,
			Key: path(key),
			...('index' in operation && { Index: operation.index }),
			...('session' in operation && { Session: operation.session }),
			...('value' in operation && { Value: Buffer.from(operation.value).toString('base64') }),
		},
	};
}

/** A dead controller keeps its lock and its vote for twice a session's TTL. So no TTL is longer than this, seconds. */
const longestTtlSeconds = 60;

/** Makes a session. If the servers' `session_ttl_min` is above its TTL, it gets the least that they take. */
async function createAllowed(create: Kv['createSession'], terms: SessionTerms): Promise<string> {
	try {
		return await create(terms);
	} catch (error) {
		const [, least = ''] = /Invalid Session TTL.*between \[([\w.]+)/i.exec(messageOf(error)) ?? [];
		const ttlSeconds = (parseDuration(least) ?? 0) / 1000;
		if (ttlSeconds <= terms.ttlSeconds) throw error;
		if (ttlSeconds <= longestTtlSeconds) return await create({ ...terms, ttlSeconds });
		throw new ConsulError(
			`consul: the servers' session_ttl_min is ${least}, expected ${longestTtlSeconds}s or less`,
		);
	}
}

/** The hub's KV below `prefix`, by way of one agent. */
export function openKv(consul: Consul, prefix: string): Kv {
	const path = (key: string) => `${prefix}/${key}`;
	const url = (key: string, query: string) =>
		`/v1/kv/${path(key).split('/').map(encodeURIComponent).join('/')}${query}`;
	const entriesOf = (value: unknown): KvEntry[] =>
		parseKv(value, '/v1/kv').map((e) => ({ ...e, Key: e.Key.slice(prefix.length + 1) }));
	const call = async (what: ConsulCall) => {
		const response = await consul.call({ accept: [404], ...what });
		const found = response.status === 200;
		return { response, found, json: () => (found ? jsonOf(response, what.path) : []) };
	};
	const put = async (key: string, query: string, body: string): Promise<boolean> => {
		const sent = { method: 'PUT' as const, path: url(key, query), body, accept: [413] };
		const { response } = await call(sent);
		if (response.status === 413) {
			const bytes = Buffer.byteLength(body);
			throw new PartlyError(`${path(key)}: ${bytes} bytes are more than Consul takes in one value`);
		}
		return response.text().trim() === 'true';
	};
	const kv: Kv = {
		readAll: async () => {
			const { response, json } = await call({
				method: 'GET',
				path: url('', '?recurse&consistent'),
			});
			return { entries: entriesOf(json()), index: indexOf(response) };
		},
		read: async (key) => {
			const { json } = await call({ method: 'GET', path: url(key, '?consistent') });
			return entriesOf(json())[0] ?? null;
		},
		putCas: (key, value, index) => put(key, `?cas=${index}`, value),
		deleteCas: async (key, index) => {
			const { response } = await call({ method: 'DELETE', path: url(key, `?cas=${index}`) });
			return response.text().trim() === 'true';
		},
		acquire: (key, value, session) => put(key, `?acquire=${session}`, value),
		release: async (key, session) => {
			await put(key, `?release=${session}`, '');
		},
		createSession: async ({ name, ttlSeconds, behavior }) => {
			const terms = { Name: name, TTL: `${ttlSeconds}s`, Behavior: behavior };
			// No node checks: gossip that flaps must not drop a lock.
			const body = JSON.stringify({ ...terms, LockDelay: '0s', NodeChecks: [] });
			const { json } = await call({ method: 'PUT', path: '/v1/session/create', body, accept: [] });
			return parseSession(json(), '/v1/session/create').ID;
		},
		renewSession: async (session) => {
			return (await call({ method: 'PUT', path: `/v1/session/renew/${session}`, body: '' })).found;
		},
		destroySession: async (session) => {
			await call({ method: 'PUT', path: `/v1/session/destroy/${session}`, body: '' });
		},
		transact: async (operations) => {
			const body = JSON.stringify(operations.map((o) => inConsulsWords(o, path)));
			const sent = { method: 'PUT' as const, path: '/v1/txn', body, accept: [409] };
			const answer = parseCommitted(jsonOf(await consul.call(sent), sent.path), sent.path);
			if (answer.Errors) {
				return { ok: false, error: answer.Errors.map(({ What }) => What).join('; ') };
			}
			const own = (answer.Results ?? []).flatMap(({ KV }) =>
				KV ? [[KV.Key.slice(prefix.length + 1), KV.ModifyIndex] as const] : [],
			);
			return { ok: true, indexes: Object.fromEntries(own) };
		},
		waitForChange: (folder, index, waitMs, signal) =>
			waitForAnswer(consul, url(folder, '?keys'), index, { waitMs, signal }),
	};
	return { ...kv, createSession: (terms) => createAllowed(kv.createSession, terms) };
}
