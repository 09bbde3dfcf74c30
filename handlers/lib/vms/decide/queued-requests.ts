/**
 * Follows the evacuations that no destination has taken yet.
 *
 * Nova has a host up for a minute after its death, and may choose it as a destination. The request then
 * waits in that host's queue, and Nova's record stays `accepted`. A second attempt
 * can move the VM. But when the dead host boots, it takes the old request, fails, and leaves the
 * running VM in `REBUILD`, so that its owner can neither stop nor reboot it.
 */

import type { EpochMs } from '../../base/time.ts';
import { evaluateHost } from '../../decide/host/evaluate.ts';
import { recoveryOf, vmLists } from '../../model/stored-vm-lists.ts';
import { timersMs } from '../../model/timers.ts';
import { downVmsOf, type ListedVm, type QueuedRequest, type VmList } from '../../model/vm-list.ts';
import type { World } from '../../model/world.ts';
import type { Circumstances, VmReading } from './reading.ts';

/** A destination that works has written its name into the record within this time. */
const maxDeliveryMs = 60_000;

type Records = Pick<World, 'stored' | 'now'>;

/** Whether a host that is back may not have started nova-compute. While its list is read, that shows a late start. */
const mayLackCompute = (list: VmList, now: EpochMs): boolean =>
	now - (list.back_at ?? Infinity) < timersMs.computeStart ||
	(list.heard_at === undefined && (!!list.has_unread_queue || downVmsOf(list).length > 0));

/** Returns the other hosts that failed around the time of a request, and may not have read their queues since. */
export const hostsThatMayHold = (sentAt: EpochMs, source: string, { stored, now }: Records) =>
	vmLists(stored).filter(
		([host, list]) =>
			host !== source &&
			list.at >= sentAt - timersMs.rebuild &&
			list.at <= sentAt + timersMs.stormWindow &&
			mayLackCompute(list, now),
	);

/** A request is followed for a day in any case, because Consul does not show that only a nova-compute has died. */
export const mayStillArrive = (sentAt: EpochMs, source: string, world: Records): boolean =>
	world.now - sentAt < timersMs.followAfterReturn ||
	hostsThatMayHold(sentAt, source, world).length > 0;

/**
 * Returns the list's `queued_requests` after a reading. A second attempt takes over the first one's
 * record, and leaves its own without a destination, so an entry keeps the date that it got first.
 *
 * These entries keep the list in KV and have its records read, even when all its VMs run again.
 * Without them, a later replay would leave its VM in `REBUILD`, and no alert would say so.
 */
export function queuedRequestsAfter(
	list: VmList,
	vms: readonly ListedVm[],
	{ evacuations }: VmReading,
	{ mayStillArrive: mayArrive, now }: Circumstances,
): QueuedRequest[] {
	const { queued_requests: last = [] } = list;
	const current = vms.flatMap(({ id, name, state }) => {
		// The failed host marks such a record as `completed` when it boots.
		const record = evacuations.findLast(
			({ vm, to, status }) =>
				vm === id && (status === 'accepted' || (status === 'completed' && to === null)),
		);
		const at = record && (last.find((entry) => entry.id === id)?.at ?? record.createdAt);
		const isOnItsWay = state === 'moving' && now - (at ?? now) < maxDeliveryMs;
		return at && !isOnItsWay ? { id, name, at } : [];
	});
	const ofEarlierOutages = last.filter(({ id }) => !vms.some((vm) => vm.id === id));
	return [...ofEarlierOutages, ...current].filter(({ at }) => mayArrive(at));
}

/**
 * Returns the names in Nova of those hosts whose queues an operator should empty. Nova sends nothing to a
 * host that is drained or forced down, and a host that runs has read its queue.
 */
export function queuesThatMayHold(sentAt: EpochMs, source: string, world: World): string[] {
	const { stored, settings } = world;
	return hostsThatMayHold(sentAt, source, world).flatMap(([host, list]) => {
		const { down_at = Infinity } = recoveryOf(host, list, stored)?.record.nova ?? {};
		const wasExcluded = list.is_drained || down_at < sentAt - timersMs.clockSkew;
		const { vector } = evaluateHost(host, world);
		const runs = list.is_doubtful || vector[settings.heartbeatNetwork ?? ''] === 'up';
		return wasExcluded || runs ? [] : list.name;
	});
}
