/** Selects from lists that grow with the cloud, so that the work on them stays bounded. */

/** At most this many requests of one kind are under way at once. */
const maxParallelRequests = 8;

/** Splits items into the batches whose requests run in parallel. */
export function batchesOf<T>(items: readonly T[]): T[][] {
	return Array.from({ length: Math.ceil(items.length / maxParallelRequests) }, (_, i) =>
		items.slice(i * maxParallelRequests, (i + 1) * maxParallelRequests),
	);
}

/**
 * Merges queues by taking one item of each in turn. A limit on the result then cuts the longest
 * queues, and leaves each its first items.
 */
export function inTurns<T>(queues: Iterable<readonly T[]>): T[] {
	const numbered = [...queues].flatMap((queue) => queue.map((item, turn) => ({ item, turn })));
	return numbered.sort((a, b) => a.turn - b.turn).map(({ item }) => item);
}

/**
 * Returns the items, from a random one on if there are more than `limit`. Runs that each take `limit`
 * of them then leave none out for good.
 */
export function rotatedIfOver<T>(limit: number, items: readonly T[], random: () => number): T[] {
	const first = items.length > limit ? Math.floor(random() * items.length) : 0;
	return [...items.slice(first), ...items.slice(0, first)];
}

/** Returns how many items precede the first for which `isReached` holds. It must hold for all later ones. */
export function countBefore<T>(sorted: readonly T[], isReached: (item: T) => boolean): number {
	let [low, high] = [0, sorted.length];
	while (low < high) {
		const middle = (low + high) >>> 1;
		if (isReached(sorted[middle] as T)) high = middle;
		else low = middle + 1;
	}
	return low;
}
