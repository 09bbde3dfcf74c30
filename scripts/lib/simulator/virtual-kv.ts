/** The hub's KV and its sessions in memory; a test gives a real agent the same operations. */

import { ConsulError } from '../../../handlers/lib/errors.ts';
import type { Kv, KvCommitted, KvOperation, SessionTerms } from '../../../handlers/lib/io/kv.ts';
import type { KvEntry } from '../../../handlers/lib/schema/answers/consul-answers.ts';
import type { Timeline } from './timeline.ts';

/** `Kv` without time: every call happens at once. Sessions end when a virtual clock says so. */
export type AtOnce = {
	[K in keyof Omit<Kv, 'waitForChange'>]: (
		...args: Parameters<Kv[K]>
	) => Awaited<ReturnType<Kv[K]>>;
};

/** Consul's KV and sessions as far as we use them. */
export interface VirtualKv extends AtOnce {
	/** What Consul does when a TTL has passed: keys go or are released, as the behaviour says. */
	expire(session: string): void;
	sessions(): readonly string[];
	/** Highest index below a folder. */
	indexOf(folder: string): number;
	/** A snapshot as Consul takes it; what it returns restores it: keys and sessions, with old indexes. */
	save(): () => void;
}

interface Session extends SessionTerms {
	readonly id: string;
}

export function createVirtualKv(onSession: (id: string, terms: SessionTerms) => void): VirtualKv {
	const keys = new Map<string, KvEntry>();
	const sessions = new Map<string, Session>();
	const folders = new Map<string, number>();
	let index = 1;
	let all: ReturnType<AtOnce['readAll']> | null = null;
	const touch = (key: string) => {
		index++;
		all = null;
		const [folder = ''] = key.split('/');
		folders.set(`${folder}/`, index).set('', index);
	};
	const set = (key: string, value: string, session: string | undefined) => {
		touch(key);
		const Value = value === '' ? null : Buffer.from(value).toString('base64');
		const held = session === undefined ? {} : { Session: session };
		keys.set(key, { Key: key, Value, ModifyIndex: index, Flags: 0, ...held });
	};
	const remove = (key: string) => {
		if (keys.delete(key)) touch(key);
	};
	const matches = (key: string, at: number) => (keys.get(key)?.ModifyIndex ?? 0) === at;
	const end = (id: string) => {
		const session = sessions.get(id);
		if (!sessions.delete(id)) return;
		for (const [key, entry] of [...keys]) {
			if (entry.Session !== id) continue;
			if (session?.behavior === 'delete') remove(key);
			else set(key, Buffer.from(entry.Value ?? '', 'base64').toString(), undefined);
		}
	};
	const refusal = (operation: KvOperation): string | null => {
		const { verb, key } = operation;
		if (verb === 'check-not-exists') return keys.has(key) ? `${key} exists` : null;
		if (verb === 'check-session') {
			return keys.get(key)?.Session === operation.session ? null : `${key} is not ours`;
		}
		const missing = verb !== 'cas' && !keys.has(key);
		// delete-cas of a key that is not there succeeds, check-index does not.
		if (missing) return verb === 'check-index' ? `${key} does not exist` : null;
		return matches(key, operation.index) ? null : `${key}: index is stale`;
	};
	return {
		readAll: () => {
			all ??= { entries: [...keys.values()], index };
			return all;
		},
		read: (key) => keys.get(key) ?? null,
		putCas: (key, value, at) => {
			if (!matches(key, at)) return false;
			set(key, value, keys.get(key)?.Session);
			return true;
		},
		deleteCas: (key, at) => {
			if (!keys.has(key)) return true;
			if (!matches(key, at)) return false;
			remove(key);
			return true;
		},
		acquire: (key, value, id) => {
			if (!sessions.has(id)) throw new ConsulError(`invalid session ${id}`);
			const holder = keys.get(key)?.Session;
			if (holder !== undefined && holder !== id) return false;
			set(key, value, id);
			return true;
		},
		release: (key, id) => {
			const entry = keys.get(key);
			if (entry?.Session === id) set(key, '', undefined);
		},
		createSession: (terms) => {
			const id = `session-${++index}`;
			sessions.set(id, { ...terms, id });
			onSession(id, terms);
			return id;
		},
		renewSession: (id) => {
			const session = sessions.get(id);
			if (session) onSession(id, session);
			return session !== undefined;
		},
		destroySession: end,
		transact: (operations): KvCommitted => {
			// One after the other, each on what those before it did; all or nothing.
			const before = new Map(keys);
			const indexes: Record<string, number> = {};
			for (const operation of operations) {
				const error = refusal(operation);
				if (error !== null) {
					keys.clear();
					for (const [key, entry] of before) keys.set(key, entry);
					all = null;
					return { ok: false, error };
				}
				if (operation.verb === 'delete-cas') remove(operation.key);
				if (operation.verb !== 'cas') continue;
				set(operation.key, operation.value, keys.get(operation.key)?.Session);
				indexes[operation.key] = index;
			}
			return { ok: true, indexes };
		},
		expire: end,
		sessions: () => [...sessions.keys()],
		indexOf: (folder) => folders.get(folder) ?? 0,
		save: () => {
			const [savedKeys, savedSessions] = [[...keys], [...sessions]];
			return () => {
				keys.clear();
				sessions.clear();
				for (const [key, entry] of savedKeys) keys.set(key, entry);
				for (const [id, session] of savedSessions) {
					sessions.set(id, session);
					onSession(id, session);
				}
				// Later writes go on from the highest index there ever was.
				for (const folder of [...folders.keys()]) touch(folder);
			};
		},
	};
}

/** The same with sessions that end by the clock, while the hub has a leader. */
export function createExpiringKv(time: Timeline, hasLeader: () => boolean): VirtualKv {
	const renewed = new Map<string, number>();
	const kv = createVirtualKv((id, { ttlSeconds }) => begin(id, ttlSeconds));
	function begin(id: string, ttlSeconds: number): void {
		const at = time.time;
		renewed.set(id, at);
		// A new leader gives every session its whole TTL again.
		const beginAnew = (): void => (hasLeader() ? begin(id, ttlSeconds) : time.after(1, beginAnew));
		// Consul ends a session between one and two TTLs after its last renewal.
		time.after(ttlSeconds * time.between(1, 2), () => {
			if (renewed.get(id) !== at) return;
			if (hasLeader()) kv.expire(id);
			else beginAnew();
		});
	}
	return kv;
}
