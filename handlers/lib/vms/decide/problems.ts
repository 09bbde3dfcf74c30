/**
 * Decides whether a recovery needs an operator: it has failed or stalled, or we have fenced a host
 * whose VMs were never evacuated. The findings, the metrics and the commands use these answers.
 */

import type { EpochMs } from '../../base/time.ts';
import { isCurrent, recentRecoveries } from '../../decide/follow-up.ts';
import { lastClosedIncident } from '../../decide/incident/return-to-service.ts';
import { hostOfRecord } from '../../model/history.ts';
import {
	areProtectedVmsRunning,
	awaitsRestartVms,
	failureTimeMs,
	hasMovedAllVms,
	type Incident,
	isByOperator,
	isEvacuationOver,
	nonPowerProofOf,
	wasPowerOffSent,
} from '../../model/incident.ts';
import { lostAtOf, maxNoProgressMs } from '../../model/lost-recovery.ts';
import { baselineOf, vmListOf, vmsRunningBefore } from '../../model/stored-vm-lists.ts';
import { timersMs } from '../../model/timers.ts';
import { awaitsListing, downVmsOf, hasMovingVm } from '../../model/vm-list.ts';
import { type World, zeroIfFarAhead } from '../../model/world.ts';
import { endWithoutStatusAt } from './masakari-activity.ts';

/**
 * How long a notification may keep the status `new`, and how long VMs may take to start after
 * Masakari has finished.
 */
const [maxStatusNewMs, maxVmStartMs] = [300_000, 60_000];

/** An engine looks for notifications to retry every 120 s, so by this time it has missed two turns. */
const maxTimeToRetryMs = 270_000;

/**
 * Returns when a retry is overdue. The engine retries one host after the other, so the time counts from
 * the end of any other recovery, and not at all while one is running.
 */
function retryDueAt({
	stored,
	settings,
	now,
}: Pick<World, 'stored' | 'settings' | 'now'>): EpochMs {
	const open = Object.entries(stored.incidents).map(([host, { value }]) => ({
		host,
		record: value,
	}));
	const busyUntil = [...open, ...recentRecoveries({ stored, now })].map(({ host, record }) =>
		record.masakari_status === 'running' && !record.ended_as
			? lostAtOf(record, vmListOf(host, stored), settings)
			: zeroIfFarAhead(record.status_at ?? 0, now),
	);
	const freeAt = Math.max(...busyUntil);
	return freeAt > now ? Infinity : freeAt + maxTimeToRetryMs;
}

/**
 * Returns from when the host's recovery counts as lost, unless another VM moves before then. A
 * Masakari engine that is restarted drops its work, but leaves the notification `running`. Only the
 * VMs can show that, so this returns Infinity for a host without counted VMs.
 */
export function lostAtMs(host: string, world: Pick<World, 'stored' | 'settings' | 'now'>): EpochMs {
	const { stored, settings } = world;
	const incident = stored.incidents[host]?.value;
	if (incident?.masakari_status === 'error') return retryDueAt(world);
	return incident?.vms?.total ? lostAtOf(incident, vmListOf(host, stored), settings) : Infinity;
}

/** Whether all VMs have moved, although Masakari has lost the recovery, or has not taken it up. */
export function isMovedAfterStall(
	host: string,
	incident: Incident,
	world: Pick<World, 'stored' | 'settings' | 'now'>,
): boolean {
	const [{ vms }, { stored, settings, now }] = [incident, world];
	if (!vms?.last_at || vms.running < vms.total || vms.stayed) return false;
	const list = vmListOf(host, stored);
	const endAt = endWithoutStatusAt(list, lostAtOf(incident, list, settings));
	return now - Math.max(endAt, vms.last_at) >= maxVmStartMs;
}

/**
 * Returns why a recovery needs an operator, or null if it does not. `failed` means that Masakari
 * has ended the recovery and will not retry, while VMs are not known to run. `stalled` means that
 * the recovery makes no progress. `lostAt` is the result of `lostAtMs`.
 */
export function recoveryProblem(
	incident: Incident,
	now: EpochMs,
	lostAt: EpochMs = Infinity,
): 'failed' | 'stalled' | null {
	const {
		state,
		masakari_status: status = 'new',
		notified_at = now,
		status_at = notified_at,
		vms,
	} = incident;
	if (state !== 'notified') return null;
	// If all protected VMs run, the status does not matter. A Masakari engine that was restarted leaves it at
	// `running` for a day.
	if (hasMovedAllVms(incident) || areProtectedVmsRunning(incident)) return null;
	if (awaitsRestartVms(incident)) return null;
	if (status === 'failed' || status === 'ignored') return 'failed';
	if (status === 'finished' && vms) {
		return vms.failed > 0 || now - zeroIfFarAhead(status_at, now) >= maxVmStartMs ? 'failed' : null;
	}
	// `lostAt` decides, unless it is unknown (Infinity) or implausibly far ahead. The latter happens
	// if a controller whose clock was ahead has dated the last move of a VM.
	if (lostAt - now <= maxNoProgressMs) return now >= lostAt ? 'stalled' : null;
	// The status `error` means that Masakari will retry. The wait starts again then, because the
	// first attempt at a host with many VMs may have used up all of `maxNoProgressMs`.
	const erredAt = status === 'error' ? status_at : 0;
	const idleMs =
		now -
		Math.max(...[notified_at, erredAt, vms?.last_at ?? 0].map((at) => zeroIfFarAhead(at, now)));
	return idleMs >= (status === 'new' ? maxStatusNewMs : maxNoProgressMs) ? 'stalled' : null;
}

/**
 * Returns Masakari's names of the hosts whose notifications make no progress. One that is `new` or `error`
 * counts even if somebody else has moved its VMs, because it still waits for an engine.
 */
export function hostsWithStalledNotification(
	world: Pick<World, 'stored' | 'settings' | 'now'>,
): string[] {
	const isStalled = (record: Incident, lostAt?: EpochMs) => {
		const { vms: _, ...withoutVms } = record;
		const judged = record.masakari_status === 'running' ? record : withoutVms;
		return recoveryProblem(judged, world.now, lostAt) === 'stalled';
	};
	return [
		...Object.entries(world.stored.incidents).flatMap(([host, { value }]) =>
			isStalled(value, lostAtMs(host, world)) ? value.name : [],
		),
		...recentRecoveries(world).flatMap(({ record }) => (isStalled(record) ? record.name : [])),
	];
}

/**
 * Moving and starting a VM can take this long, so a shorter delay is not blamed on Masakari's wait.
 */
const maxMoveMs = 90_000;

/**
 * Whether Masakari's `wait_period_after_service_update` may have caused most of the delay until the
 * first VM ran again, although we had forced the host down, which makes that wait unnecessary.
 * Without `forced_down` the wait is needed: it must outlast Nova's `service_down_time`, which no
 * API shows.
 */
export function hasMasakariWaitedNeedlessly(incident: Incident): boolean {
	const { notified_at, vms, nova } = incident;
	const firstAt = vms?.first_at;
	if (firstAt === undefined || notified_at === undefined || nova?.down_at === undefined)
		return false;
	return firstAt - notified_at >= Math.max(maxMoveMs, notified_at - failureTimeMs(incident));
}

/**
 * Whether the VMs that count as down may in fact still run on this host: the evacuation has ended,
 * and Nova has all of them ACTIVE there. If the host is back, Nova shows within minutes whether
 * they really run.
 */
export function mayAllVmsRunOn(host: string, incident: Incident, stored: World['stored']): boolean {
	const down = downVmsOf(vmListOf(host, stored));
	return (
		isEvacuationOver(incident) &&
		down.length > 0 &&
		// `on` is set only if Nova has the VM on another host.
		down.every(({ state, status, on }) => status === 'ACTIVE' && state !== 'stopped' && !on)
	);
}

type ReturnedHost = ReturnType<typeof recentRecoveries>[number];

/**
 * Whether the problem of a returned host's recovery gets no finding of its own, because the finding
 * about the host's VMs covers it. Masakari's recovery is bound to fail once the host is back, and
 * reporting that too would page the operator twice for the same VMs. A problem from before the
 * host's return keeps its finding for as long as VMs are really down.
 */
function isLeftToVmFinding({ host, record }: ReturnedHost, stored: World['stored']): boolean {
	const list = vmListOf(host, stored);
	// The problem keeps its finding if the list is empty, Nova has yet to list all the VMs of this
	// outage, or a VM is still moving.
	if (!list?.vms?.length || awaitsListing(list) || hasMovingVm(list)) return false;
	const { closed_at, status_at = 0 } = record;
	const hadProblem = status_at <= closed_at && recoveryProblem(record, closed_at) !== null;
	return !hadProblem || downVmsOf(list).length === 0 || mayAllVmsRunOn(host, record, stored);
}

/**
 * Returns the recoveries of hosts that are back, if they have a problem that no operator has
 * acknowledged.
 */
export const problemsOfReturnedHosts = ({ stored, now }: Pick<World, 'stored' | 'now'>) =>
	recentRecoveries({ stored, now }).filter(
		(recovery) =>
			!recovery.record.acknowledged &&
			recoveryProblem(recovery.record, now) &&
			!stored.incidents[recovery.host] &&
			isCurrent(recovery, stored) &&
			!isLeftToVmFinding(recovery, stored),
	);

/**
 * Returns the hosts that we powered off or blocked, and whose incident was closed before Masakari
 * was notified, usually because the host came back. Their VMs may be down, and nobody evacuates
 * them.
 *
 * A host is left out if we have a list of its VMs, because that list shows what became of them.
 *
 * `needsOperator` is true until an operator acknowledges the incident, unless no VM was running on
 * the host or the incident was closed by `forget`.
 */
export function powerOffsWithoutNotification({ stored, now }: Pick<World, 'stored' | 'now'>) {
	return Object.entries(stored.history).flatMap(([key, { value: record }]) => {
		const { state, reason, fencing, closed_at, acknowledged } = record;
		const wasBlocked = nonPowerProofOf(record) === 'block';
		const wasFenced = fencing?.proven_at !== undefined && (wasPowerOffSent(record) || wasBlocked);
		if (state === 'notified' || !wasFenced || now - closed_at > timersMs.followAfterReturn)
			return [];
		// hostmonitor has acknowledged the incident itself, because the VMs are ACTIVE in Nova.
		if (acknowledged && !isByOperator(acknowledged)) return [];
		const host = hostOfRecord(key, record);
		const later = stored.incidents[host]?.value ?? lastClosedIncident(host, stored)?.record;
		// A later recovery of the same host has counted its VMs, and its findings cover them.
		if (later?.state === 'notified' && later.vms) return [];
		if (vmsRunningBefore(host, record, stored)) return [];
		const baseline = baselineOf(host, record, stored);
		// The baseline is what Nova showed of the host before its recovery. It shows that the host was
		// empty only if it was taken before the power-off, because a later one may list the VMs as
		// stopped.
		const wasEmpty = baseline?.running?.length === 0 && baseline.at <= (fencing.off_at ?? Infinity);
		return [
			{ host, key, record, needsOperator: reason === 'returned' && !acknowledged && !wasEmpty },
		];
	});
}
