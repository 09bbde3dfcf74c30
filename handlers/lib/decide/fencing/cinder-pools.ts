/**
 * Decides what Cinder's backends mean for fencing. Ceph's blocklist stops no write to any other backend, not even
 * to another Ceph cluster (I13). And a host that serves volumes from its own disks takes them along when it is
 * powered off.
 *
 * Cinder's scheduler lists only the backends whose service is up, enabled and not frozen, and has reported since
 * the scheduler's start. The volumes of the others stay attached. So a backend that leaves the list is
 * remembered, until an operator deletes the record. One that we have never seen there is known only by its
 * service, and may be of any kind.
 */

import type { EpochMs } from '../../base/time.ts';
import { reasons } from '../../messages/reasons.ts';
import { shorten } from '../../messages/text.ts';
import { type CinderPools, isListed, type PoolsReading } from '../../model/cinder.ts';
import { ageOfPoolList, backendsAfter, poolsDoubt } from '../../model/stored-pools.ts';
import { timersMs } from '../../model/timers.ts';
import { isSameJson, type World } from '../../model/world.ts';

/** Returns the record after a reading, or null if none is needed. An unchanged one is returned as it is. */
export function withPoolsReading(
	before: CinderPools | null,
	reading: PoolsReading,
	now: EpochMs,
): CinderPools | null {
	const backends = backendsAfter(before, reading);
	const hasNoCinder = reading.ok && reading.pools === null;
	if (hasNoCinder && Object.values(backends).every((some) => Object.keys(some).length === 0))
		return null;
	const isAnswered = reading.ok && (hasNoCinder || !!reading.pools?.some(isListed));
	const failure = !reading.ok
		? reading.error
		: isAnswered
			? reading.servicesError
			: reasons.noPoolListed;
	const isFresh = (at?: EpochMs) => ageOfPoolList(at, now) < timersMs.poolListLifetime / 3;
	const { error: _, ...rest }: CinderPools = before ?? { version: 1, others: {} };
	const after = {
		...rest,
		...backends,
		...(isAnswered && !isFresh(rest.listed_at) && { listed_at: now }),
		// A controller that cannot read Cinder says nothing while another one can.
		...(!isFresh(rest.complete_at) &&
			(failure === undefined ? { complete_at: now } : { error: shorten(failure, 200) })),
	};
	return isSameJson(before, after) ? before : after;
}

/**
 * Returns why a block in Ceph would not stop all writes to volumes, or null. `fsid` is the cluster that has
 * the blocklist, by default as the last fencing check has found it.
 */
export function poolsObjection(
	world: Pick<World, 'settings' | 'stored' | 'now'>,
	fsid = world.stored.annotations['ceph-clients'][world.settings.fencing.block ?? '']?.value.fsid,
): string | null {
	const doubt = poolsDoubt(world, fsid);
	if (doubt === null) return null;
	if ('backends' in doubt) return reasons.poolNotCeph(doubt.backends);
	return reasons.poolsUnknown('error' in doubt ? doubt.error : reasons.noPoolOf(doubt.unknown));
}
