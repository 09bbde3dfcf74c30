/** What became of a dead host's VMs, by Nova's word: Masakari calls a recovery finished all the same. */

import { reasons } from '../../messages/reasons.ts';
import { shorten } from '../../messages/text.ts';
import {
	finalStatuses,
	hostOfRecord,
	type Incident,
	type NotificationStatus,
	type VmCount,
} from '../../model/incident.ts';
import type { Vm } from '../../model/openstack.ts';
import { unlessFarAhead, type World } from '../../model/world.ts';
import { baselineOf, hasRun, ranBefore } from './baseline.ts';
import { type Evacuation, isWatchingHeartbeat, stillSendsHeartbeats } from './compute-service.ts';
import { lastClosed } from './return-to-service.ts';

/** How long VMs are counted after Masakari's last word, ms. */
const longestMs = 7_200_000;
/** Nobody asks this soon after the notification, ms: there is no news yet, and Nova has Masakari to answer. */
const soonestMs = 4000;
/** How many VMs are named that failed. */
const mostNamed = 5;

/** Whether Masakari or Nova may still have news of a recovery. `ran` are the VMs that ran before it. */
export function isFollowed(incident: Incident, now: number, ran: readonly string[] = []): boolean {
	const { masakari_status: status, notified_at = now, status_at = notified_at, vms } = incident;
	if (Math.abs(now - (incident.notified_at ?? 0)) < soonestMs) return false;
	if (status === undefined || !finalStatuses.includes(status)) return true;
	if (isWatchingHeartbeat(incident, now)) return true;
	// People move those that failed. Without a count, Nova has been away since the recovery began.
	const isOpen = vms ? vms.running < vms.total : ran.length > 0;
	return isOpen && now - status_at < longestMs;
}

/** A recovery is followed for this long after its host came back, ms. */
export const returnedMs = 86_400_000;

/** The last recovery of each host that came back lately, if it is still followed, or went wrong. */
export function returnedRecoveries({ stored, now }: Pick<World, 'stored' | 'now'>) {
	return Object.entries(stored.history).flatMap(([key, { value: record }]) => {
		const { state, reason, closed_at } = record;
		if (state !== 'notified' || reason !== 'returned') return [];
		if (now - closed_at >= returnedMs) return [];
		const host = hostOfRecord(key, record);
		const ran = ranBefore(host, record, stored);
		if (!isFollowed(record, now, ran) && !recoveryProblem(record, now)) return [];
		const isLast = !stored.incidents[host] && lastClosed(host, stored)?.key === key;
		return isLast ? [{ host, key, record }] : [];
	});
}

/** Those of them that need a person, and that nobody has acknowledged. */
export const returnedProblems = (world: Pick<World, 'stored' | 'now'>) =>
	returnedRecoveries(world).filter(
		({ record }) => !record.acknowledged && recoveryProblem(record, world.now),
	);

/**
 * Hosts that we powered off, and that came back before Masakari was told: nobody has moved or started their VMs. That
 * needs a person until it is acknowledged, unless no VM ran there, or an operator has forgotten the host.
 */
export function stoppedOutages({ stored, now }: Pick<World, 'stored' | 'now'>) {
	return Object.entries(stored.history).flatMap(([key, { value: record }]) => {
		const { state, reason, fencing, closed_at, acknowledged } = record;
		const isOurs = fencing !== undefined && fencing.offs > 0 && fencing.proven_at !== undefined;
		if (state === 'notified' || !isOurs || now - closed_at > returnedMs) return [];
		const host = hostOfRecord(key, record);
		// A note from after the power-off may have its VMs as stopped.
		const note = baselineOf(host, record, stored);
		const wasEmpty = note?.running?.length === 0 && note.at <= (fencing.off_at ?? 0);
		return [
			{ host, key, record, needsPerson: reason === 'returned' && !acknowledged && !wasEmpty },
		];
	});
}

/** The incident with a new word of Masakari. Whoever acknowledged a standstill has not seen how the recovery ends. */
export function withStatus(incident: Incident, status: NotificationStatus, now: number): Incident {
	const { acknowledged: _, ...unseen } = incident;
	const isUnseen = finalStatuses.includes(status) && !stillSendsHeartbeats(incident);
	return { ...(isUnseen ? unseen : incident), masakari_status: status, status_at: now };
}

/** The evacuations that have moved a VM. A `completed` record may be of an earlier outage: only the VM's id tells. */
export const movesIn = (
	evacuations: readonly Evacuation[],
	ran?: readonly string[],
): Evacuation[] =>
	evacuations.filter(
		({ vm, status }) => status === 'done' || (status === 'completed' && ran?.includes(vm)),
	);

/**
 * The count as it is now. `here` are VMs that Nova still has on the dead host, `there` all on the hosts that took some.
 * Only the VMs that `ran` before have to run, unless they were deleted since. Without these ids, today's status has to tell.
 */
export function countVms(
	before: VmCount | undefined,
	evacuations: readonly Evacuation[],
	here: readonly Vm[],
	there: readonly Vm[],
	now: number,
	ran?: readonly string[],
): VmCount {
	const counts = (vm: Vm) => (ran ? ran.includes(vm.id) : hasRun(vm) || vm.status === 'ERROR');
	const moved = new Set(movesIn(evacuations, ran).map(({ vm }) => vm));
	const arrived = there.filter((vm) => moved.has(vm.id) && counts(vm));
	const all = [...here.filter(counts), ...arrived];
	// A VM on its way, or one that failed there, may be on a host that nobody has asked.
	const unseen = (ran ?? []).filter((id) => {
		const isTried = evacuations.some(({ vm }) => vm === id);
		return isTried && !moved.has(id) && !all.some((vm) => vm.id === id);
	});
	// Once the host is back, its nova-compute ends the records of what was moved.
	if (!ran && before && all.length < before.total && moved.size === 0) return before;
	const running = arrived.filter(({ status }) => status === 'ACTIVE').length;
	const failed = all.filter(({ status }) => status === 'ERROR');
	const isNews = running > (before?.running ?? 0);
	const firstAt = before?.first_at ?? (running > 0 ? now : undefined);
	const lastAt = isNews ? now : before?.last_at;
	return {
		total: all.length + unseen.length,
		running,
		failed: failed.length,
		why: failed
			.slice(0, mostNamed)
			.map(({ name, fault }) => shorten(reasons.vmFailed(name, fault), 200)),
		...(firstAt !== undefined && { first_at: firstAt }),
		...(lastAt !== undefined && { last_at: lastAt }),
	};
}

/** How long a notification may stay `new`, a recovery may move no VM, and VMs may take to run after its end, ms. */
const [newMs, stillMs, startMs] = [300_000, 900_000, 60_000];

/** Why a recovery needs a person; null if it does not. `failed`: Masakari has ended, and does not try again. */
export function recoveryProblem(incident: Incident, now: number): 'failed' | 'stalled' | null {
	const {
		state,
		masakari_status: status = 'new',
		notified_at = now,
		status_at = notified_at,
		vms,
	} = incident;
	if (state !== 'notified') return null;
	if (status === 'failed' || status === 'ignored') return 'failed';
	if (status === 'finished') {
		if (vms === undefined || vms.running === vms.total) return null;
		return vms.failed > 0 || now - unlessFarAhead(status_at, now) >= startMs ? 'failed' : null;
	}
	const stillFor =
		now - Math.max(...[notified_at, vms?.last_at ?? 0].map((at) => unlessFarAhead(at, now)));
	return stillFor >= (status === 'new' ? newMs : stillMs) ? 'stalled' : null;
}

/** VMs may take this long to move and to start: that is no wait of Masakari's, ms. */
const longestMoveMs = 90_000;

/** How long Masakari needs to wait; null unless its wait took most of the time between the death and the first VM. */
export function enoughWaitSeconds({
	fell_at,
	opened_at,
	notified_at,
	vms,
	nova,
}: Incident): number | null {
	const firstAt = vms?.first_at;
	if (firstAt === undefined || notified_at === undefined) return null;
	const waited = firstAt - notified_at;
	if (waited < longestMoveMs || waited < notified_at - (fell_at ?? opened_at)) return null;
	// Without forced_down Masakari must not be faster than Nova's own service_down_time.
	return nova?.down_at === undefined ? 60 : 0;
}
