import {
	failureTimeMs,
	hasMovedAllVms,
	hostOfRecord,
	type Incident,
	isByOperator,
	isEvacuationOver,
	nonPowerProofOf,
	wasPowerOffSent,
} from '../../model/incident.ts';
import { baselineOf, vmListOf, vmsRunningBefore } from '../../model/stored-vm-lists.ts';
import { timersMs } from '../../model/timers.ts';
import { awaitsListing, downVmsOf, hasMovingVm } from '../../model/vm-list.ts';
import { type World, zeroIfFarAhead } from '../../model/world.ts';
import { lostAtOf, maxNoProgressMs } from '../vms/masakari-activity.ts';
import { isCurrent, recentRecoveries } from './follow-up.ts';
import { lastClosedIncident } from './return-to-service.ts';

/** How long a notification may stay `new`, and how long VMs may take to start after it has finished. */
const [maxStatusNewMs, maxVmStartMs] = [300_000, 60_000];

/** Returns when the host's recovery counts as lost by a restart of Masakari's engine, if its VMs can show that. */
export function lostAtMs(
	host: string,
	{ stored, settings }: Pick<World, 'stored' | 'settings'>,
): number {
	const incident = stored.incidents[host]?.value;
	return incident?.vms?.total ? lostAtOf(incident, vmListOf(host, stored), settings) : Infinity;
}

/**
 * Whether all VMs run without Masakari's having finished: they never left the host, or the last has
 * started after Masakari gave up (I17).
 */
export function isFinishedByHand({
	masakari_status,
	status_at = Infinity,
	vms,
}: Incident): boolean {
	if (!vms || vms.running < vms.total) return false;
	const hasGivenUp = masakari_status === 'failed' || masakari_status === 'ignored';
	return !!vms.stayed || (hasGivenUp && (vms.last_at ?? 0) > status_at);
}

/** Whether all VMs have moved, although Masakari has given up or has lost the recovery. */
export function isMovedWithoutMasakari(host: string, incident: Incident, world: World): boolean {
	const [{ vms }, { stored, settings, now }] = [incident, world];
	if (!vms?.last_at || vms.running < vms.total || vms.stayed) return false;
	const isLost = now - maxVmStartMs >= lostAtOf(incident, vmListOf(host, stored), settings);
	return (isLost && now - vms.last_at >= maxVmStartMs) || isFinishedByHand(incident);
}

/**
 * Returns why a recovery needs an operator, or null if it does not. `failed` means that Masakari
 * has ended it and will not retry. `stalled` means that it makes no progress.
 */
export function recoveryProblem(
	incident: Incident,
	now: number,
	lostAt = Infinity,
): 'failed' | 'stalled' | null {
	const {
		state,
		masakari_status: status = 'new',
		notified_at = now,
		status_at = notified_at,
		vms,
	} = incident;
	if (state !== 'notified') return null;
	if (hasMovedAllVms(incident) || isFinishedByHand(incident)) return null;
	if (status === 'failed' || status === 'ignored') return 'failed';
	if (status === 'finished' && vms) {
		return vms.failed > 0 || now - zeroIfFarAhead(status_at, now) >= maxVmStartMs ? 'failed' : null;
	}
	// An engine that was restarted leaves the status at `running` for a day, also if all VMs run.
	if (vms?.total && vms.running === vms.total) return null;
	// A controller whose clock was ahead may have dated the last move.
	if (lostAt - now <= maxNoProgressMs) return now >= lostAt ? 'stalled' : null;
	// Masakari's first attempt at a full host may have taken all of that time.
	const erredAt = status === 'error' ? status_at : 0;
	const idleMs =
		now -
		Math.max(...[notified_at, erredAt, vms?.last_at ?? 0].map((at) => zeroIfFarAhead(at, now)));
	return idleMs >= (status === 'new' ? maxStatusNewMs : maxNoProgressMs) ? 'stalled' : null;
}

/**
 * Moving and starting a VM can take this long, so a shorter delay is not blamed on Masakari's wait.
 */
const maxMoveMs = 90_000;

/**
 * Whether Masakari's wait may have taken most of the time until the first VM ran, although it was not
 * needed. Without `forced_down` it is: it must outlast Nova's `service_down_time`, which no API shows.
 */
export function hasMasakariWaitedNeedlessly(incident: Incident): boolean {
	const { notified_at, vms, nova } = incident;
	const firstAt = vms?.first_at;
	if (firstAt === undefined || notified_at === undefined || nova?.down_at === undefined)
		return false;
	return firstAt - notified_at >= Math.max(maxMoveMs, notified_at - failureTimeMs(incident));
}

/**
 * Whether an evacuation has ended, and the VMs that count as down are all ACTIVE on their host. If that
 * is back, they may have run all along, which Nova shows within minutes.
 */
export function mayAllVmsRunOn(host: string, incident: Incident, stored: World['stored']): boolean {
	const down = downVmsOf(vmListOf(host, stored));
	return (
		isEvacuationOver(incident) &&
		down.length > 0 &&
		down.every(({ state, status, on }) => status === 'ACTIVE' && state !== 'stopped' && !on)
	);
}

type ReturnedHost = ReturnType<typeof recentRecoveries>[number];

/**
 * Whether the finding about a returned host's VMs stands for the problem of its recovery. Masakari
 * has to fail once the host is back, and that would be a second page for the same VMs.
 */
function isLeftToVmFinding({ host, record }: ReturnedHost, stored: World['stored']): boolean {
	const list = vmListOf(host, stored);
	if (!list?.vms?.length || awaitsListing(list) || hasMovingVm(list)) return false;
	const { closed_at, status_at = 0 } = record;
	const hadProblem = status_at <= closed_at && recoveryProblem(record, closed_at) !== null;
	return !hadProblem || downVmsOf(list).length === 0 || mayAllVmsRunOn(host, record, stored);
}

/** Returns the recoveries of hosts that are back, if they have a problem that is not acknowledged. */
export const problemsOfReturnedHosts = ({ stored, now }: Pick<World, 'stored' | 'now'>) =>
	recentRecoveries({ stored, now }).filter(
		(one) =>
			!one.record.acknowledged &&
			recoveryProblem(one.record, now) &&
			!stored.incidents[one.host] &&
			isCurrent(one, stored) &&
			!isLeftToVmFinding(one, stored),
	);

/**
 * Returns the hosts that we powered off or blocked, and that came back before Masakari was notified.
 * A power-off is left out if the host's list shows what became of its VMs. A block never is, because
 * Nova shows a VM as running even if it was cut off from its disks. `needsOperator` is true until that
 * is acknowledged, unless no VM was running there or the incident was closed by `forget`.
 */
export function powerOffsWithoutNotification({ stored, now }: Pick<World, 'stored' | 'now'>) {
	return Object.entries(stored.history).flatMap(([key, { value: record }]) => {
		const { state, reason, fencing, closed_at, acknowledged } = record;
		const wasBlocked = nonPowerProofOf(record) === 'block';
		const wasFenced = fencing?.proven_at !== undefined && (wasPowerOffSent(record) || wasBlocked);
		if (state === 'notified' || !wasFenced || now - closed_at > timersMs.followAfterReturn)
			return [];
		if (acknowledged && !isByOperator(acknowledged)) return [];
		const host = hostOfRecord(key, record);
		const later = stored.incidents[host]?.value ?? lastClosedIncident(host, stored)?.record;
		if (later?.state === 'notified' && later.vms) return [];
		const listed = vmsRunningBefore(host, record, stored);
		if (listed && !wasBlocked) return [];
		const baseline = baselineOf(host, record, stored);
		// A baseline taken after the power-off may list the VMs as stopped.
		const wasEmpty = baseline?.running?.length === 0 && baseline.at <= (fencing.off_at ?? Infinity);
		return [
			{ host, key, record, needsOperator: reason === 'returned' && !acknowledged && !wasEmpty },
		];
	});
}
