/** Limits how many requests a command has under way at once. */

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
	await Promise.all(Array.from({ length: limit }, worker));
	return results;
}
