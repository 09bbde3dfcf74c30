/**
 * An in-memory Consul KV store with sessions, which stands in for the hub.
 * `test/integration/kv.test.ts` compares it with a real agent.
 */

import { ConsulError } from '#core/base/errors.ts';
import type { Kv, KvOperation, SessionOptions, TransactionResult } from '#core/io/consul/kv.ts';
import type { KvEntry } from '#core/schema/kv/entry.ts';
import { isInReportFolder } from '#core/schema/kv/report-keys.ts';
import type { Timeline } from './timeline.ts';

/** The synchronous form of `Kv`: every call takes effect at once, and none blocks. */
export type SyncKv = {
	[K in keyof Omit<Kv, 'waitForChange'>]: (
		...args: Parameters<Kv[K]>
	) => Awaited<ReturnType<Kv[K]>>;
};

/** The part of Consul's KV and sessions that the product uses, and controls for tests. */
export interface VirtualKv extends SyncKv {
	/**
	 * Ends a session as its TTL would. Its keys are deleted or released, according to its behaviour.
	 */
	expire(session: string): void;
	sessions(): readonly string[];
	/** Returns the highest index below a folder. */
	highestIndexIn(folder: string): number;
	/** The same for all other keys. */
	highestIndexOutside(folders: readonly string[]): number;
	/**
	 * Takes a snapshot, like Consul's. The returned function restores its sessions, and its keys with
	 * their old indexes.
	 */
	takeSnapshot(): () => void;
}

interface Session extends SessionOptions {
	readonly id: string;
}

export function createVirtualKv(
	onCreateOrRenew: (id: string, options: SessionOptions) => void,
): VirtualKv {
	const keys = new Map<string, KvEntry>();
	const sessions = new Map<string, Session>();
	/** By session, the keys that it has ever held. */
	const heldKeys = new Map<string, Set<string>>();
	const noteHolder = (key: string, session: string | undefined) => {
		if (session) heldKeys.getOrInsert(session, new Set<string>()).add(key);
	};
	const folderIndexes = new Map<string, number>();
	let index = 1;
	let cachedListing: ReturnType<SyncKv['readAll']> | null = null;
	const touch = (key: string) => {
		index++;
		cachedListing = null;
		const [folder = ''] = key.split('/');
		folderIndexes.set(`${folder}/`, index).set('', index);
	};
	const set = (key: string, value: string, session: string | undefined) => {
		touch(key);
		noteHolder(key, session);
		const Value = value === '' ? null : Buffer.from(value).toString('base64');
		const holder = session === undefined ? {} : { Session: session };
		keys.set(key, { Key: key, Value, ModifyIndex: index, Flags: 0, ...holder });
	};
	const remove = (key: string) => {
		if (keys.delete(key)) touch(key);
	};
	const hasIndex = (key: string, expectedIndex: number) =>
		(keys.get(key)?.ModifyIndex ?? 0) === expectedIndex;
	const endSession = (id: string) => {
		const session = sessions.get(id);
		if (!sessions.delete(id)) return;
		const held = heldKeys.get(id) ?? [];
		heldKeys.delete(id);
		for (const key of held) {
			const entry = keys.get(key);
			if (entry?.Session !== id) continue;
			if (session?.behavior === 'delete') remove(key);
			else set(key, Buffer.from(entry.Value ?? '', 'base64').toString(), undefined);
		}
	};
	const errorOf = (operation: KvOperation): string | null => {
		const { verb, key } = operation;
		if (verb === 'check-not-exists') return keys.has(key) ? `${key} exists` : null;
		if (verb === 'check-session') {
			return keys.get(key)?.Session === operation.session ? null : `${key} is not ours`;
		}
		if (verb === 'lock') {
			const { session } = operation;
			const isFree = sessions.has(session) && (keys.get(key)?.Session ?? session) === session;
			return isFree ? null : `${key} cannot be locked`;
		}
		const isMissing = verb !== 'cas' && !keys.has(key);
		// On a missing key delete-cas succeeds, but check-index fails.
		if (isMissing) return verb === 'check-index' ? `${key} does not exist` : null;
		return hasIndex(key, operation.index) ? null : `${key}: index is stale`;
	};
	return {
		readAll: () => {
			cachedListing ??= {
				entries: [...keys.values()].filter(({ Key }) => !isInReportFolder(Key)),
				index,
			};
			return cachedListing;
		},
		read: (key) => keys.get(key) ?? null,
		readFolder: (folder) => [...keys.values()].filter(({ Key }) => Key.startsWith(folder)),
		readKeys: (folder) => [...keys.keys()].filter((key) => key.startsWith(folder)).sort(),
		readIndexOf: (prefix) =>
			Math.max(
				0,
				...[...folderIndexes].map(([folder, at]) => (folder.startsWith(prefix) ? at : 0)),
			),
		putCas: (key, value, expectedIndex) => {
			if (!hasIndex(key, expectedIndex)) return false;
			set(key, value, keys.get(key)?.Session);
			return true;
		},
		deleteCas: (key, expectedIndex) => {
			if (!keys.has(key)) return true;
			if (!hasIndex(key, expectedIndex)) return false;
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
		createSession: (options) => {
			const id = `session-${++index}`;
			sessions.set(id, { ...options, id });
			onCreateOrRenew(id, options);
			return id;
		},
		renewSession: (id) => {
			const session = sessions.get(id);
			if (session) onCreateOrRenew(id, session);
			return session !== undefined;
		},
		destroySession: endSession,
		transact: (operations): TransactionResult => {
			// Each operation sees the result of those before it. If one fails, all are rolled back.
			const before = new Map(keys);
			const indexes: Record<string, number> = {};
			for (const operation of operations) {
				const error = errorOf(operation);
				if (error !== null) {
					keys.clear();
					for (const [key, entry] of before) keys.set(key, entry);
					cachedListing = null;
					return { ok: false, error };
				}
				if (operation.verb === 'delete-cas') remove(operation.key);
				if (!('value' in operation)) continue;
				const holder =
					'session' in operation ? operation.session : keys.get(operation.key)?.Session;
				set(operation.key, operation.value, holder);
				indexes[operation.key] = index;
			}
			return { ok: true, indexes };
		},
		expire: endSession,
		sessions: () => [...sessions.keys()],
		highestIndexIn: (folder) => folderIndexes.get(folder) ?? 0,
		highestIndexOutside: (folders) =>
			Math.max(
				0,
				...[...folderIndexes].map(([folder, at]) =>
					folder === '' || folders.includes(folder) ? 0 : at,
				),
			),
		takeSnapshot: () => {
			const [savedKeys, savedSessions] = [[...keys], [...sessions]];
			return () => {
				keys.clear();
				sessions.clear();
				for (const [key, entry] of savedKeys) {
					keys.set(key, entry);
					noteHolder(key, entry.Session);
				}
				for (const [id, session] of savedSessions) {
					sessions.set(id, session);
					onCreateOrRenew(id, session);
				}
				// Later writes continue from the highest index that was ever used.
				for (const folder of [...folderIndexes.keys()]) touch(folder);
			};
		},
	};
}

/**
 * Returns a virtual KV whose sessions expire in virtual time, but only while the hub has a leader.
 */
export function createExpiringKv(time: Timeline, hasLeader: () => boolean): VirtualKv {
	const renewedAt = new Map<string, number>();
	const kv = createVirtualKv((id, { ttlSeconds }) => startTtl(id, ttlSeconds));
	function startTtl(id: string, ttlSeconds: number): void {
		const at = time.seconds;
		renewedAt.set(id, at);
		// A new leader restarts the TTL of every session.
		const restartWithLeader = (): void =>
			hasLeader() ? startTtl(id, ttlSeconds) : time.after(1, restartWithLeader);
		// Consul ends a session between one and two TTLs after its last renewal.
		time.after(ttlSeconds * time.drawsFor('session').between(1, 2), () => {
			if (renewedAt.get(id) !== at) return;
			if (hasLeader()) kv.expire(id);
			else restartWithLeader();
		});
	}
	return kv;
}
