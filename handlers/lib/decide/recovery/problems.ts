import {
	type CommandRecord,
	failureTimeMs,
	hasMovedAllVms,
	hostOfRecord,
	type Incident,
	nonPowerProofOf,
	wasPowerOffSent,
} from '../../model/incident.ts';
import { type World, zeroIfFarAhead } from '../../model/world.ts';
import { baselineOf } from './baseline.ts';
import { lastClosedIncident } from './return-to-service.ts';
import { followAfterReturnMs, isCurrent, recentRecoveries } from './vms.ts';

/**
 * How long a notification may stay `new`, how long a recovery may move no VM, and how long VMs may
 * take to start after it has finished.
 */
const [maxStatusNewMs, maxNoProgressMs, maxVmStartMs] = [300_000, 900_000, 60_000];

/** Whether all VMs run, and the last has started after Masakari gave up (I17). */
export const isFinishedByHand = ({ masakari_status, status_at = Infinity, vms }: Incident) =>
	(masakari_status === 'failed' || masakari_status === 'ignored') &&
	vms?.running === vms?.total &&
	(vms?.last_at ?? 0) > status_at;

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
	if (hasMovedAllVms(incident) || isFinishedByHand(incident)) return null;
	if (status === 'failed' || status === 'ignored') return 'failed';
	if (status === 'finished' && vms) {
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
export function suggestedMasakariWaitSeconds(incident: Incident): number | null {
	const { notified_at, vms, nova } = incident;
	const firstAt = vms?.first_at;
	if (firstAt === undefined || notified_at === undefined) return null;
	const waitedMs = firstAt - notified_at;
	if (waitedMs < maxMoveMs || waitedMs < notified_at - failureTimeMs(incident)) return null;
	// Without `forced_down`, Masakari has to wait for Nova's own `service_down_time`.
	return nova?.down_at === undefined ? 60 : 0;
}

/** Returns the recoveries of hosts that are back, if they have a problem that is not acknowledged. */
export const problemsOfReturnedHosts = ({ stored, now }: Pick<World, 'stored' | 'now'>) =>
	recentRecoveries({ stored, now }).filter(
		(one) =>
			!one.record.acknowledged &&
			recoveryProblem(one.record, now) &&
			!stored.incidents[one.host] &&
			isCurrent(one, stored),
	);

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
