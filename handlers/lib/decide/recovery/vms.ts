/**
 * Tracks the VMs of a failed host through its recovery. The counts come from Nova, because Masakari
 * can report a recovery as finished although VMs do not run.
 */

import { reasons } from '../../messages/reasons.ts';
import { shorten } from '../../messages/text.ts';
import {
	finalStatuses,
	hasMovedAllVms,
	hostOfRecord,
	type Incident,
	isEvacuationOver,
	type NotificationStatus,
	type VmCount,
} from '../../model/incident.ts';
import type { Evacuation, Vm } from '../../model/openstack.ts';
import type { Stored, World } from '../../model/world.ts';
import { vmsRunningBefore, wasRunning } from './baseline.ts';
import { isVerifyingForceDown, stillSendsHeartbeats } from './compute-service.ts';
import { successfulEvacuations } from './evacuations.ts';
import { lastClosedIncident } from './return-to-service.ts';
import { watchedVms } from './vm-watch.ts';

/** VMs are counted for this long after Masakari's last change of status. */
const maxFollowMs = 7_200_000;
/**
 * No follow-up happens this soon after the notification. Nothing has changed yet, and Nova is busy
 * with Masakari's requests.
 */
const firstFollowDelayMs = 4000;
/** At most this many VMs are listed by name. */
const maxNamedVms = 5;

/**
 * Whether Masakari and Nova still have to be polled for the progress of a recovery. `runningBefore`
 * has the ids of the VMs that were running before it.
 */
export function needsFollowUp(
	incident: Incident,
	now: number,
	runningBefore: readonly string[] = [],
): boolean {
	const { masakari_status: status, notified_at = now, status_at = notified_at, vms } = incident;
	if (Math.abs(now - (incident.notified_at ?? 0)) < firstFollowDelayMs) return false;
	if (status === undefined || !finalStatuses.includes(status)) return true;
	if (isVerifyingForceDown(incident, now)) return true;
	// Failed VMs are still counted, because operators may move them. If there is no count, Nova has
	// been unavailable since the recovery began.
	const hasPendingVms = vms ? vms.running < vms.total : runningBefore.length > 0;
	return hasPendingVms && now - status_at < maxFollowMs;
}

/** Whether a recent recovery has ended, and Nova has not shown that all its VMs run. */
export const lacksVmCount = (incident: Incident, now: number): boolean =>
	isEvacuationOver(incident) &&
	now - (incident.status_at ?? 0) < maxFollowMs &&
	(!incident.vms || incident.vms.running < incident.vms.total);

/** A recovery is followed for this long after its host came back. */
export const followAfterReturnMs = 86_400_000;

/** Returns the recoveries of the hosts that came back recently. */
export const recentRecoveries = ({ stored, now }: Pick<World, 'stored' | 'now'>) =>
	Object.entries(stored.history).flatMap(([key, { value: record }]) => {
		const { state, reason, closed_at } = record;
		const isRecent = reason === 'returned' && now - closed_at < followAfterReturnMs;
		return isRecent && state === 'notified'
			? [{ host: hostOfRecord(key, record), key, record }]
			: [];
	});

type Recovery = ReturnType<typeof recentRecoveries>[number];

/** Whether a recovery still matters: it is unfinished, or its host has had no outage since. */
export const isCurrent = ({ host, key, record }: Recovery, stored: Stored): boolean =>
	!isEvacuationOver(record) ||
	(!stored.incidents[host] && lastClosedIncident(host, stored)?.key === key);

/** Returns those of them that are still followed. */
export const followedRecoveries = ({ stored, now }: Pick<World, 'stored' | 'now'>) =>
	recentRecoveries({ stored, now }).filter(
		(one) =>
			needsFollowUp(one.record, now, vmsRunningBefore(one.host, one.record, stored)) &&
			isCurrent(one, stored),
	);

/**
 * Returns the VMs that an earlier outage may have stopped, with or without an evacuation. They have
 * to run again, whatever their status is now (I17).
 */
export function vmsStoppedEarlier(host: string, world: Pick<World, 'stored' | 'now'>): string[] {
	const { annotations } = world.stored;
	const [last] = recentRecoveries(world)
		.filter((recovery) => recovery.host === host)
		.sort((a, b) => b.record.closed_at - a.record.closed_at);
	const isSettled = !last || last.record.acknowledged || hasMovedAllVms(last.record);
	const notMoved = isSettled ? [] : (annotations.before[host]?.value.running ?? []);
	return [...watchedVms(annotations['vm-watch'][host]?.value), ...notMoved];
}

/**
 * Returns the incident with a new status from Masakari. A final status clears an acknowledgement,
 * which was given for a stalled recovery and not for its result. It is kept if the host still sends
 * heartbeats.
 */
export function withMasakariStatus(
	incident: Incident,
	status: NotificationStatus,
	now: number,
): Incident {
	const { acknowledged: _, ...unacknowledged } = incident;
	const needsNewAcknowledgement = finalStatuses.includes(status) && !stillSendsHeartbeats(incident);
	return {
		...(needsNewAcknowledgement ? unacknowledged : incident),
		masakari_status: status,
		status_at: now,
	};
}

/** Nova's evacuations from a failed host, and all VMs on that host and on their destinations. */
export interface VmLocations {
	readonly evacuations: readonly Evacuation[];
	readonly onSource: readonly Vm[];
	readonly onTargets: readonly Vm[];
}

/**
 * Decides what counts for a recovery that has no baseline, and no evacuation that is `done`. A host
 * that is back marks its evacuations as `completed`, like those of earlier outages. Only VMs that are
 * left on it then show a failure, and those that run there may be new.
 */
function basisWithoutBaseline(
	incident: Incident,
	evacuations: readonly Evacuation[],
	stayed: readonly Vm[],
	locatedCount: number,
): 'nothing' | 'last-count' | 'vms-left' {
	const { running = 0, total = 0 } = incident.vms ?? {};
	const completed = evacuations.filter(({ status }) => status === 'completed').length;
	const hasNewVms = completed > 0 && 'closed_at' in incident && stayed.every(wasRunning);
	const isOutdated = completed > 0 && running < total && stayed.length === 0;
	if (isOutdated || (hasNewVms && completed >= total)) return 'nothing';
	return hasNewVms || locatedCount < total ? 'last-count' : 'vms-left';
}

/**
 * Counts the VMs of a recovery, or returns null if that is no longer possible. Only those in
 * `runningBefore` have to run again, unless they were deleted since. Without that list, the
 * `watched` ones do, and else a VM's current status decides.
 */
export function countVms(
	incident: Incident,
	{ evacuations, onSource, onTargets }: VmLocations,
	now: number,
	runningBefore?: readonly string[],
	watched: readonly string[] = [],
): VmCount | null {
	const { vms: previous } = incident;
	const isOnTarget = (id: string) => onTargets.some((vm) => vm.id === id);
	const moved = new Set(successfulEvacuations(evacuations, runningBefore).map(({ vm }) => vm));
	// A VM that has moved on from its new host may still be stopped, so the last count stays.
	if (previous && isEvacuationOver(incident) && ![...moved].every(isOnTarget)) return previous;
	// A later evacuation is not part of this recovery. Masakari may yet stop a VM that it has moved.
	const isStopped = onTargets.some((vm) => runningBefore?.includes(vm.id) && !wasRunning(vm));
	if (runningBefore && !isStopped && previous?.total && previous.running === previous.total)
		return previous;
	const mustRun = (vm: Vm) =>
		runningBefore
			? runningBefore.includes(vm.id)
			: wasRunning(vm) || vm.status === 'ERROR' || watched.includes(vm.id);
	const stayed = onSource.filter(({ id }) => !isOnTarget(id));
	const arrived = onTargets.filter((vm) => moved.has(vm.id) && mustRun(vm));
	const located = [...stayed.filter(mustRun), ...arrived];
	// A VM that is being moved, or whose move failed, may be on a host that was not queried.
	const unlocated = (runningBefore ?? []).filter((id) => {
		const hasEvacuation = evacuations.some(({ vm }) => vm === id);
		return hasEvacuation && !moved.has(id) && !located.some((vm) => vm.id === id);
	});
	if (!runningBefore && moved.size === 0) {
		const basis = basisWithoutBaseline(incident, evacuations, stayed, located.length);
		if (basis !== 'vms-left') return basis === 'last-count' ? (previous ?? null) : null;
	}
	const running = arrived.filter(({ status }) => status === 'ACTIVE').length;
	const failed = located.filter(({ status }) => status === 'ERROR');
	const isSkipped = ({ status }: Vm) =>
		incident.masakari_status === 'finished' && status !== 'ERROR' && status !== 'REBUILD';
	const reasonsWhyDown = [
		...failed.map(({ name, fault }) => reasons.vmFailed(name, fault)),
		...stayed
			.filter((vm) => mustRun(vm) && isSkipped(vm))
			.map(({ name }) => reasons.vmSkipped(name)),
	];
	const hasProgress = running > (previous?.running ?? 0);
	const firstAt = previous?.first_at ?? (running > 0 ? now : undefined);
	const lastAt = hasProgress ? now : previous?.last_at;
	return {
		total: located.length + unlocated.length,
		running,
		failed: failed.length,
		why: reasonsWhyDown.slice(0, maxNamedVms).map((reason) => shorten(reason, 200)),
		...(firstAt !== undefined && { first_at: firstAt }),
		...(lastAt !== undefined && { last_at: lastAt }),
	};
}
