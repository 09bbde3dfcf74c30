/**
 * Memoises pure functions of the product that a simulation calls millions of times with the same
 * few objects. Arguments are compared by identity, and the caches last for one simulated cloud.
 * This file is separate from `bundle.ts` because it becomes part of the bundle.
 */

import type { NetworkReadings, Vector } from '#core/model/health.ts';
import type { Matrix } from '#core/model/matrix.ts';
import type { Settings } from '#core/model/settings.ts';
import type { Stored, World } from '#core/model/world.ts';

/** Returns the values that a result depends on, or null if the result must not be cached. */
type KeysOf = (...args: never[]) => readonly unknown[] | null;

/** The cache key of each memoised function, by file below `handlers/lib/` and by function name. */
export const memoKeys: Readonly<Record<string, Readonly<Record<string, KeysOf>>>> = {
	'schema/kv/entry.ts': {
		parseEntry: (entry: object, parse: object) => [entry, parse],
	},
	'schema/kv/stored.ts': {
		parseStored: (entries: object) => [entries],
	},
	'codecs/view.ts': {
		viewText: (view: object) => [view],
	},
	'model/world.ts': {
		isSameJson: (a: object, b: object) => [a, b],
	},
	'model/matrix.ts': {
		decideVerdict: (matrix: Matrix, vector: Vector) => [
			matrix,
			...matrix.sequence.map((n) => vector[n]),
		],
	},
	'decide/host/state.ts': {
		liveViews: ({ stored }: World) => [stored],
	},
	'decide/network/snapshot.ts': {
		currentSnapshots: (
			settings: Settings,
			reads: NetworkReadings,
			stored: Stored,
			old?: object,
		) => {
			const previous = settings.networks.map((network) => stored.snapshots[network]?.value);
			const current = settings.networks.map((network) => reads[network]);
			return old === undefined ? [settings, ...current, ...previous] : null;
		},
	},
};

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;

/** Freezes deeply, so that code which mutates a shared result fails. */
function freeze(value: unknown): void {
	if (!isObject(value) || Object.isFrozen(value)) return;
	Object.freeze(value);
	for (const part of Object.values(value)) freeze(part);
}

type Cache = Map<unknown, unknown>;
const caches: Cache[] = [];

/**
 * Call this before each new cloud. WeakMaps would need no clearing, but with them garbage
 * collection takes a quarter of the run time.
 */
export function clearCaches(): void {
	for (const cache of caches) cache.clear();
}

/** Wraps a pure function, so that it returns the cached result for the same keys. */
export function memoised<A extends never[], R>(pure: (...args: A) => R, keysOf: KeysOf) {
	const root: Cache = new Map();
	caches.push(root);
	return (...args: A): unknown => {
		const keys = keysOf(...args);
		if (keys === null) return pure(...args);
		let cache = root;
		for (const key of keys) {
			const child = cache.get(key);
			if (child instanceof Map) {
				cache = child;
				continue;
			}
			const next: Cache = new Map();
			cache.set(key, next);
			cache = next;
		}
		if (!cache.has(root)) {
			const result = pure(...args);
			freeze(result);
			cache.set(root, result);
		}
		return cache.get(root);
	};
}
