/** Selects from lists that grow with the cloud, so that the work on them stays bounded. */

/** At most this many requests of one kind are under way at once. */
export const maxParallelRequests = 8;

/** Like `Promise.all(items.map(work))`, with at most `limit` items in progress. */
export async function mapWithLimit<T, R>(
	items: readonly T[],
	limit: number,
	work: (item: T) => Promise<R>,
): Promise<R[]> {
	const results: R[] = [];
	const waiting = items.entries();
	const worker = async () => {
		for (const [i, item] of waiting) results[i] = await work(item);
	};
	await Promise.all(items.slice(0, limit).map(worker));
	return results;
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
export function fromRandomStart<T>(limit: number, items: readonly T[], random: () => number): T[] {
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
