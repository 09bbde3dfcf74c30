/**
 * Compares our records of blocks with Ceph's blocklist. Anybody with Ceph's admin key can clear that
 * list, and Ceph tells nobody. `decide/host/fencing-status.ts` reads the result.
 */

import type { Context } from '../../context.ts';
import { updateAnnotation } from '../../kv/store.ts';
import type { Annotations } from '../../model/annotations.ts';
import { isSameJson } from '../../model/world.ts';

/**
 * Stores whether each block is on the list. `blocks` must have been read before Ceph was. One that has
 * changed since is left alone, because it may have been set or lifted during the reading.
 */
export async function recordListedBlocks(
	blocks: Annotations['blocked'],
	blocklist: readonly string[],
	{ kv }: Pick<Context, 'kv'>,
): Promise<void> {
	for (const [host, { value }] of Object.entries(blocks)) {
		const listed = blocklist.includes(value.address);
		if (listed === value.listed) continue;
		await updateAnnotation(kv, 'blocked', host, (last) =>
			isSameJson(last, value) ? { ...value, listed } : last,
		);
	}
}

/** Asks Ceph about these blocks, and records its answer. Returns the hosts whose block it has listed. */
export async function readListedBlocks(
	blocks: Annotations['blocked'],
	context: Pick<Context, 'kv' | 'ceph'>,
): Promise<string[]> {
	const entries = Object.entries(blocks);
	const found = entries.length > 0 ? await context.ceph?.('blocks') : undefined;
	if (!found?.ok) return [];
	await recordListedBlocks(blocks, found.addresses, context);
	return entries.flatMap(([host, { value }]) =>
		found.addresses.includes(value.address) ? host : [],
	);
}
