/**
 * Tracks the VMs of a failed host through its recovery, and decides whether the recovery needs an
 * operator. The counts come from Nova, because Masakari can report a recovery as finished although
 * VMs do not run.
 */

import { reasons } from '../../messages/reasons.ts';
import { shorten } from '../../messages/text.ts';
import {
	type CommandRecord,
	finalStatuses,
	hasMovedAllVms,
	hostOfRecord,
	type Incident,
	isEvacuationOver,
	type NotificationStatus,
	nonPowerProofOf,
	type VmCount,
	wasPowerOffSent,
} from '../../model/incident.ts';
import type { Evacuation, Vm } from '../../model/openstack.ts';
import { type Stored, type World, zeroIfFarAhead } from '../../model/world.ts';
import { baselineOf, vmsRunningBefore, wasRunning } from './baseline.ts';
import { isVerifyingForceDown, stillSendsHeartbeats } from './compute-service.ts';
import { lastClosedIncident } from './return-to-service.ts';
import { watchedVms } from './vm-watch.ts';

/** VMs are counted for this long after Masakari's last change of status. */
const maxFollowMs = 7_200_000;
/**
 * No follow-up happens this soon after the notification. Nothing has changed yet, and Nova is busy
 * with Masakari's requests.
 */
const firstFollowDelayMs = 4000;
/** At most this many failed VMs are listed by name. */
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
const recentRecoveries = ({ stored, now }: Pick<World, 'stored' | 'now'>) =>
	Object.entries(stored.history).flatMap(([key, { value: record }]) => {
		const { state, reason, closed_at } = record;
		const isRecent = reason === 'returned' && now - closed_at < followAfterReturnMs;
		return isRecent && state === 'notified'
			? [{ host: hostOfRecord(key, record), key, record }]
			: [];
	});

type Recovery = ReturnType<typeof recentRecoveries>[number];

/** Whether a recovery still matters: it is unfinished, or its host has had no outage since. */
const isCurrent = ({ host, key, record }: Recovery, stored: Stored): boolean =>
	!isEvacuationOver(record) ||
	(!stored.incidents[host] && lastClosedIncident(host, stored)?.key === key);

/** Returns those of them that are still followed. */
export const followedRecoveries = ({ stored, now }: Pick<World, 'stored' | 'now'>) =>
	recentRecoveries({ stored, now }).filter(
		(one) =>
			needsFollowUp(one.record, now, vmsRunningBefore(one.host, one.record, stored)) &&
			isCurrent(one, stored),
	);

/** Returns those that have a problem which is not acknowledged, unless the host is down again. */
export const problemsOfReturnedHosts = ({ stored, now }: Pick<World, 'stored' | 'now'>) =>
	recentRecoveries({ stored, now }).filter(
		(one) =>
			!one.record.acknowledged &&
			recoveryProblem(one.record, now) &&
			!stored.incidents[one.host] &&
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

/** Stored in place of an operator's acknowledgement. An operator's name always contains `@`. */
export const automaticAcknowledgement = (at: number): CommandRecord => ({
	who: 'hostmonitor',
	why: 'its VMs are ACTIVE in Nova',
	at,
});

/**
 * Returns the hosts that we powered off, and that came back before Masakari was notified. Their VMs
 * were neither moved nor started. `needsOperator` is true until that is acknowledged, unless no VM
 * was running there or the incident was closed by `forget`. A host is left out once Nova has shown
 * that its VMs run again, or a later evacuation counts them.
 */
export function powerOffsWithoutNotification({ stored, now }: Pick<World, 'stored' | 'now'>) {
	return Object.entries(stored.history).flatMap(([key, { value: record }]) => {
		const { state, reason, fencing, closed_at, acknowledged } = record;
		const wasPoweredOff =
			fencing?.proven_at !== undefined &&
			(wasPowerOffSent(record) || nonPowerProofOf(record) === 'block');
		if (state === 'notified' || !wasPoweredOff || now - closed_at > followAfterReturnMs) return [];
		if (acknowledged?.who === automaticAcknowledgement(now).who) return [];
		const host = hostOfRecord(key, record);
		const later = stored.incidents[host]?.value ?? lastClosedIncident(host, stored)?.record;
		if (later?.state === 'notified' && later.vms) return [];
		// A baseline taken after the power-off may list the VMs as stopped.
		const baseline = baselineOf(host, record, stored);
		const wasEmpty = baseline?.running?.length === 0 && baseline.at <= (fencing.off_at ?? 0);
		return [
			{ host, key, record, needsOperator: reason === 'returned' && !acknowledged && !wasEmpty },
		];
	});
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

/** Returns the status of a recovery. It is not over while Nova moves a VM, whatever Masakari says (I17). */
export const statusWith = (
	masakariStatus: NotificationStatus,
	evacuations: readonly Evacuation[],
): NotificationStatus =>
	finalStatuses.includes(masakariStatus) &&
	evacuations.some(({ status }) => status === 'accepted' || status === 'pre-migrating')
		? 'running'
		: masakariStatus;

/**
 * Returns the evacuations that have moved a VM. A `completed` one may belong to an earlier outage,
 * so it counts only if its VM was running before this one.
 */
export const successfulEvacuations = (
	evacuations: readonly Evacuation[],
	runningBefore?: readonly string[],
): Evacuation[] =>
	evacuations.filter(
		({ vm, status }) =>
			status === 'done' || (status === 'completed' && runningBefore?.includes(vm)),
	);

/**
 * Counts the VMs of a recovery. `onSource` are the VMs that Nova still has on the failed host, and
 * `onTargets` all VMs on the destination hosts. Only those in `runningBefore` have to run again,
 * unless they were deleted since. Without that list, a VM's current status decides.
 */
export function countVms(
	previous: VmCount | undefined,
	evacuations: readonly Evacuation[],
	onSource: readonly Vm[],
	onTargets: readonly Vm[],
	now: number,
	runningBefore?: readonly string[],
): VmCount {
	const mustRun = (vm: Vm) =>
		runningBefore ? runningBefore.includes(vm.id) : wasRunning(vm) || vm.status === 'ERROR';
	const moved = new Set(successfulEvacuations(evacuations, runningBefore).map(({ vm }) => vm));
	const arrived = onTargets.filter((vm) => moved.has(vm.id) && mustRun(vm));
	const located = [...onSource.filter(mustRun), ...arrived];
	// A VM that is being moved, or whose move failed, may be on a host that was not queried.
	const unlocated = (runningBefore ?? []).filter((id) => {
		const hasEvacuation = evacuations.some(({ vm }) => vm === id);
		return hasEvacuation && !moved.has(id) && !located.some((vm) => vm.id === id);
	});
	// Once the host is back, its nova-compute marks the evacuations as `completed`, and the moved VMs
	// can no longer be identified. Keep the previous count.
	if (!runningBefore && previous && located.length < previous.total && moved.size === 0)
		return previous;
	const running = arrived.filter(({ status }) => status === 'ACTIVE').length;
	const failed = located.filter(({ status }) => status === 'ERROR');
	const hasProgress = running > (previous?.running ?? 0);
	const firstAt = previous?.first_at ?? (running > 0 ? now : undefined);
	const lastAt = hasProgress ? now : previous?.last_at;
	return {
		total: located.length + unlocated.length,
		running,
		failed: failed.length,
		why: failed
			.slice(0, maxNamedVms)
			.map(({ name, fault }) => shorten(reasons.vmFailed(name, fault), 200)),
		...(firstAt !== undefined && { first_at: firstAt }),
		...(lastAt !== undefined && { last_at: lastAt }),
	};
}

/**
 * How long a notification may stay `new`, how long a recovery may move no VM, and how long VMs may
 * take to start after it has finished.
 */
const [maxStatusNewMs, maxNoProgressMs, maxVmStartMs] = [300_000, 900_000, 60_000];

/**
 * Returns why a recovery needs an operator, or null if it does not. `failed` means that Masakari
 * has ended it and will not retry. `stalled` means that it makes no progress.
 */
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
		return vms.failed > 0 || now - zeroIfFarAhead(status_at, now) >= maxVmStartMs ? 'failed' : null;
	}
	const idleMs =
		now - Math.max(...[notified_at, vms?.last_at ?? 0].map((at) => zeroIfFarAhead(at, now)));
	return idleMs >= (status === 'new' ? maxStatusNewMs : maxNoProgressMs) ? 'stalled' : null;
}

/**
 * Moving and starting a VM can take this long, so a shorter delay is not blamed on Masakari's wait.
 */
const maxMoveMs = 90_000;

/**
 * Returns the wait between notification and evacuation that would be enough for Masakari. Returns
 * null unless its current wait took most of the time between the failure and the first running VM.
 */
export function suggestedMasakariWaitSeconds({
	failed_at,
	opened_at,
	notified_at,
	vms,
	nova,
}: Incident): number | null {
	const firstAt = vms?.first_at;
	if (firstAt === undefined || notified_at === undefined) return null;
	const waitedMs = firstAt - notified_at;
	if (waitedMs < maxMoveMs || waitedMs < notified_at - (failed_at ?? opened_at)) return null;
	// Without `forced_down`, Masakari has to wait for Nova's own `service_down_time`.
	return nova?.down_at === undefined ? 60 : 0;
}
