/** What the record of Cinder's pools shows at a given time. `decide/fencing/cinder-pools.ts` says how it is kept. */

import type { EpochMs } from '../base/time.ts';
import { backendOf, cinderPoolsKey, type PoolsDoubt } from './cinder.ts';
import { timersMs } from './timers.ts';
import type { World } from './world.ts';

export const ageOfPoolList = (listedAt: EpochMs | undefined, now: EpochMs): number =>
	Math.abs(now - (listedAt ?? -Infinity));

/**
 * Returns null if all volumes are in the Ceph cluster `fsid`, which has the blocklist.
 *
 * What no check has tried to read yet raises no doubt, or each installation and upgrade would begin with an
 * alert: the record, its `fsids`, and the blocklist's `fsid`. A block never lacks any of them, because it
 * asks Ceph and Cinder first.
 */
export function poolsDoubt(
	{ stored, now }: Pick<World, 'stored' | 'now'>,
	fsid: string | undefined,
): PoolsDoubt | null {
	const record = stored.annotations.pools[cinderPoolsKey]?.value;
	if (record === undefined) {
		const malformed = stored.unreadable.find(({ key }) => key.startsWith('pools/'));
		return malformed ? { error: `${malformed.key}: ${malformed.error}` } : null;
	}
	const inCeph = Object.entries(record.fsids ?? {});
	const backends = [
		...Object.entries(record.others).map(([name, { protocol }]) => `${name} (${protocol})`),
		...inCeph
			.filter(([, own]) => own && fsid !== undefined && own !== fsid)
			.map(([pool, own]) => `${backendOf(pool)} (Ceph cluster ${own})`),
	];
	if (backends.length > 0) return { backends };
	const readAt = record.fsids ? record.complete_at : record.listed_at;
	const isCurrent = ageOfPoolList(readAt, now) <= timersMs.poolListLifetime;
	if (!isCurrent) return { error: record.error ?? 'no controller has asked Cinder lately' };
	if (record.unknown?.length) return { unknown: record.unknown };
	const [withoutFsid] = inCeph.find(([, own]) => !own) ?? [];
	return withoutFsid ? { error: `the pool ${withoutFsid} does not name its Ceph cluster` } : null;
}

/** Whether Cinder has ever listed a pool. Until then, no host is known to serve volumes. */
export const werePoolsListed = ({ annotations }: World['stored']): boolean =>
	annotations.pools[cinderPoolsKey]?.value.listed_at !== undefined;
