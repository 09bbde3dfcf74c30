/**
 * Decides for which recoveries we keep reading the progress from Masakari and Nova (the
 * "follow-up"), and for how long.
 */

import type { EpochMs } from '../base/time.ts';
import { hostOfRecord } from '../model/history.ts';
import {
	finalStatuses,
	type Incident,
	isEvacuationOver,
	type NotificationStatus,
	stillSendsHeartbeats,
} from '../model/incident.ts';
import { timersMs } from '../model/timers.ts';
import type { Stored, World } from '../model/world.ts';
import { isVerifyingForceDown } from './fencing/compute-service.ts';
import { lastClosedIncident } from './incident/return-to-service.ts';

/**
 * No follow-up happens this soon after the notification. Nothing has changed yet, and Nova is busy
 * with Masakari's requests.
 */
const firstFollowDelayMs = 4000;

/**
 * Whether Masakari and Nova still have to be polled for the progress of a recovery. `runningBefore`
 * has the ids of the VMs that were running before it.
 */
export function needsFollowUp(
	incident: Incident,
	now: EpochMs,
	runningBefore: readonly string[] = [],
): boolean {
	const { masakari_status: status, notified_at = now, status_at = notified_at, vms } = incident;
	if (Math.abs(now - (incident.notified_at ?? 0)) < firstFollowDelayMs) return false;
	if (status === undefined || !finalStatuses.includes(status)) return true;
	if (isVerifyingForceDown(incident, now)) return true;
	// VMs whose evacuation has failed are still pending, because operators may move them. If there is
	// no count (`vms`), Nova has been unavailable since the recovery began.
	const hasPendingVms = vms ? vms.running < vms.total : runningBefore.length > 0;
	return hasPendingVms && now - status_at < timersMs.followAfterEnd;
}

/** Returns the closed incidents of hosts that were reported to Masakari, and came back recently. */
export const recentRecoveries = ({ stored, now }: Pick<World, 'stored' | 'now'>) =>
	Object.entries(stored.history).flatMap(([key, { value: record }]) => {
		const { state, reason, closed_at } = record;
		const isRecent = reason === 'returned' && now - closed_at < timersMs.followAfterReturn;
		return isRecent && state === 'notified'
			? [{ host: hostOfRecord(key, record), key, record }]
			: [];
	});

type Recovery = ReturnType<typeof recentRecoveries>[number];

/** Whether a recovery still matters: it is unfinished, or its host has had no outage since. */
export const isCurrent = ({ host, key, record }: Recovery, stored: Stored): boolean =>
	!isEvacuationOver(record) ||
	(!stored.incidents[host] && lastClosedIncident(host, stored)?.key === key);

/**
 * Returns the recoveries of hosts that are back, if Masakari's status must still be read. Once
 * Masakari has ended such a recovery, only the host's VMs are followed (`vms/`).
 */
export const followedRecoveries = ({ stored, now }: Pick<World, 'stored' | 'now'>) =>
	recentRecoveries({ stored, now }).filter(
		({ record }) => !isEvacuationOver(record) && needsFollowUp(record, now),
	);

/**
 * Returns the incident with a new status from Masakari. A final status clears an operator's
 * acknowledgement, which was given for a stalled recovery and not for its result. The
 * acknowledgement is kept if the host has sent heartbeats although it was proven off.
 */
export function withMasakariStatus(
	incident: Incident,
	status: NotificationStatus,
	now: EpochMs,
): Incident {
	const { acknowledged: _, ...unacknowledged } = incident;
	const needsNewAcknowledgement = finalStatuses.includes(status) && !stillSendsHeartbeats(incident);
	return {
		...(needsNewAcknowledgement ? unacknowledged : incident),
		masakari_status: status,
		status_at: now,
	};
}

/**
 * Whether Masakari's list shows that a recovery whose end we have stored is under way again. If several
 * engines retry, each works through its own outdated list, so no status is final. Masakari is read in
 * each cycle while any recovery is unfinished, which is when that happens.
 */
export const isReopened = (incident: Incident, { masakari }: Pick<World, 'masakari'>): boolean =>
	isEvacuationOver(incident) &&
	masakari?.ok === true &&
	masakari.rows.some(
		({ uuid, status }) => uuid === incident.uuid && !finalStatuses.includes(status),
	);
