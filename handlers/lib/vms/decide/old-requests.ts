/**
 * Finds the requests that have waited for a failed host, and whose VMs have been evacuated since (I23).
 *
 * RabbitMQ keeps a request to a dead host in that host's queue, and nova-compute carries it out when it
 * starts, without looking where the VM is now. A start then gives the VM a second guest, and a stop makes
 * Nova power the VM off on its new host. Only the VM's action log shows that: an action from before the
 * evacuation has changed after it. `dead-queues.ts` prevents all this, if hostmonitor has a login there.
 */

import type { EpochMs } from '../../base/time.ts';
import type { ComputeService, Evacuation, VmAction } from '../../model/openstack.ts';
import { timersMs } from '../../model/timers.ts';
import { earliestNovaDateMs, type VmList } from '../../model/vm-list.ts';
import type { ActionLog } from './action-log.ts';
import type { Circumstances, VmReading } from './reading.ts';

/**
 * nova-compute starts a guest for the first kind, and stores a wrong state for the second, before it
 * checks the VM's task. A reboot checks the task first, and so does no harm.
 */
const guestStartingActions = ['start', 'resume', 'rescue', 'unrescue', 'restore', 'unshelve'];
const stateChangingActions = ['stop', 'suspend', 'shelve', 'rebuild', 'detach_volume'];

export const startsGuest = (action: string | undefined): boolean =>
	guestStartingActions.includes(action ?? '');

/**
 * Returns the records of the VMs that have left the host, unless its nova-compute has started between
 * their move and this outage. That start has emptied the queue, and has completed their records.
 */
export const departuresIn = (records: readonly Evacuation[], list: VmList): Evacuation[] =>
	records.filter(
		({ status, updatedAt = 0 }) =>
			status === 'done' || (status === 'completed' && updatedAt >= earliestNovaDateMs(list)),
	);

/** Whether the host may hold old requests, or may have taken some since the last complete look. */
export const mayHaveOldRequests = ({ has_unread_queue, heard_at }: VmList): boolean =>
	!!has_unread_queue || heard_at === undefined;

/**
 * Whether a VM's action log can show by now that the host has taken an old request. A rebuild that
 * ends after nova-compute's start overwrites `completed`, so a later change of the service counts too.
 * It does not while Nova is busy evacuating, nor for a blocked host, whose heartbeats may never stop.
 */
export const mayShowReplay =
	(list: VmList, { updatedAt }: ComputeService, { recovery, blockedAt }: Circumstances) =>
	({ status, createdAt = Infinity }: Evacuation): boolean =>
		status === 'completed' ||
		list.heard_at !== undefined ||
		(recovery === 'over' && blockedAt === undefined && (updatedAt ?? 0) > createdAt);

/** Returns the ids of the VMs that had left the host, and whose records Nova has deleted with them. */
export const vanishedVms = (
	{ departed = {} }: VmList,
	departures: readonly Evacuation[],
): string[] => Object.keys(departed).filter((id) => !departures.some(({ vm }) => vm === id));

/**
 * Returns the list's fields for as long as the host has yet to take its queue, or not all logs have been
 * read since it did. `last` is the list before this reading.
 */
export function unreadQueueAfter(
	last: VmList,
	{ heard_at = Infinity }: VmList,
	{ departures = [], logs }: Pick<VmReading, 'departures' | 'logs'>,
	now: EpochMs,
): Pick<VmList, 'has_unread_queue' | 'departed'> {
	const hasHadTime = now - heard_at >= timersMs.powerStateSync;
	const unjudged = vanishedVms(last, departures).filter((id) => !logs.has(id));
	if (unjudged.length === 0 && departures.every(({ vm }) => hasHadTime && logs.has(vm))) return {};
	const earlier = Object.entries(last.departed ?? {}).filter(([id]) => unjudged.includes(id));
	// The records are in the order of their age, the newest first.
	const moves = departures
		.toReversed()
		.flatMap(({ vm, to, createdAt: at }) => (to && at ? [[vm, { to, at }] as const] : []));
	return { has_unread_queue: true, departed: Object.fromEntries([...earlier, ...moves]) };
}

/**
 * Returns the requests that may have gone to the old host. A rebuild clears the VM's task before it stores the
 * new host, so a request can go there until the evacuation has ended. But so late a request may as well have gone
 * to the new host, so it counts only if it has changed since the old host's start, which has completed the record.
 */
function requestsBefore(record: Evacuation, log: ActionLog): VmAction[] {
	const { status, createdAt = -Infinity, updatedAt: startedAt = Infinity } = record;
	const { changedAt: endedAt = createdAt } =
		log.find(
			({ name, at = 0 }) => name === 'evacuate' && Math.abs(at - createdAt) <= timersMs.clockSkew,
		) ?? {};
	const isLate = ({ at = Infinity, changedAt = 0 }: VmAction) =>
		status === 'completed' && at <= endedAt && changedAt >= startedAt;
	return log.filter(
		(one) => one.user !== null && ((one.at ?? Infinity) <= createdAt || isLate(one)),
	);
}

/**
 * A change that is dated before its own request may be recent, because the compute host's clock dates it, and
 * may be behind. That counts only for a request since `queuedSince`: an older one cannot have waited in the queue.
 */
const hasChangedSince = ({ at = 0, changedAt = at }: VmAction, since: EpochMs, queuedSince = 0) =>
	changedAt > since || (at >= queuedSince && changedAt < at - timersMs.clockSkew);

/** Returns the name of the most harmful request that the host has taken after this move of a VM. */
export function replayedActionOf(record: Evacuation, log: ActionLog, list: VmList) {
	const movedAt = Math.max(record.createdAt ?? Infinity, earliestNovaDateMs(list));
	const names = requestsBefore(record, log).flatMap((action) =>
		hasChangedSince(action, movedAt, earliestNovaDateMs(list)) ? action.name : [],
	);
	return names.find(startsGuest) ?? names.find((name) => stateChangingActions.includes(name));
}

/** Whether a VM that is gone was deleted by a request from before it left this host. A later request was for another host. */
export function isDeletedByReplay(log: ActionLog, leftAt: EpochMs): boolean {
	const action = log.find(({ name }) => name === 'delete');
	return !!action && (action.at ?? Infinity) <= leftAt && hasChangedSince(action, leftAt);
}
