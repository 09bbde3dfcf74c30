/** What the record of Cinder's pools shows at a given time. `decide/fencing/cinder-pools.ts` says how it is kept. */

import type { EpochMs } from '../base/time.ts';
import { type CinderPools, cinderPoolsKey, type PoolsDoubt } from './cinder.ts';
import { timersMs } from './timers.ts';
import type { World } from './world.ts';

export const ageOfPoolList = (record: CinderPools | null | undefined, now: EpochMs): number =>
	Math.abs(now - (record?.listed_at ?? -Infinity));

/** Returns null if all volumes are in Ceph. A block reads Cinder first, so it never meets a lost record. */
export function poolsDoubt({ stored, now }: Pick<World, 'stored' | 'now'>): PoolsDoubt | null {
	const record = stored.annotations.pools[cinderPoolsKey]?.value;
	if (record === undefined) {
		const malformed = stored.unreadable.find(({ key }) => key.startsWith('pools/'));
		return malformed ? { error: `${malformed.key}: ${malformed.error}` } : null;
	}
	const backends = Object.entries(record.others).map(
		([name, { protocol }]) => `${name} (${protocol})`,
	);
	if (backends.length > 0) return { backends };
	const isCurrent = ageOfPoolList(record, now) <= timersMs.poolListLifetime;
	return isCurrent ? null : { error: record.error ?? 'no controller has asked Cinder lately' };
}

/** Whether Cinder has ever listed a pool. Until then, no host is known to serve volumes. */
export const werePoolsListed = ({ annotations }: World['stored']): boolean =>
	annotations.pools[cinderPoolsKey]?.value.listed_at !== undefined;
