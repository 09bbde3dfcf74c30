/**
 * Decides when an incident is closed, and what follows: its record in the history, the STARTED
 * notification that reports the host's return to Masakari, and the deletion of old records.
 */

import type { EpochMs } from '../base/time.ts';
import { describeHold } from '../messages/hold-causes.ts';
import type { HeldOutage } from '../model/history.ts';
import {
	type ClosedIncident,
	hasMovedAllVms,
	type Incident,
	isPowerOffCommitted,
	stillSendsHeartbeats,
} from '../model/incident.ts';
import { generatedTimeAt } from '../model/openstack.ts';
import { timersMs } from '../model/timers.ts';
import type { HostState } from '../model/view.ts';
import {
	type HostFacts,
	type SharedWorld,
	type Stored,
	type World,
	zeroIfFarAhead,
} from '../model/world.ts';
import type { PostAnswer } from '../protocol/masakari.ts';
import { keepsIncidentOpen } from './fencing/early-return.ts';
import { staysOpenForPowerOff } from './fencing/pending-power-off.ts';
import { isInServiceInNova, shouldBeSilent } from './host/heartbeats.ts';
import { failedAtMs, graceStartOf, returnedAt, withheldRecoveryOf } from './host/state.ts';
import { votersAgainstClosing } from './host/vote.ts';
import {
	type AttemptOutcome,
	isAttemptUnresolved,
	nextLookUpAt,
	withOutcome,
} from './incident/attempts.ts';

/**
 * The limits of the history. They apply separately to closed incidents and to held outages, which
 * are outages in which gates held the host until it came back. Every cycle reads and parses all of
 * KV, so each record costs time in every cycle until it is deleted.
 */
export const historyLimits = {
	/** The newest records are kept, however old they are. */
	minCount: 200,
	/** Further records are kept over a weekend, as far as they fit into `maxCount`. */
	retentionMs: 3 * 86_400_000,
	/**
	 * More held outages are kept, because one network failure can hold every host of a cloud, and
	 * because their records are much smaller.
	 */
	maxCount: { incidents: 300, heldOutages: 1000 },
};
/**
 * An incident is kept for this long after it is closed. The `masakari` gate needs it to recognise
 * the notifications of the last hour, and those whose status is still `new`.
 */
const neededByGatesMs = 7_200_000;
/**
 * All controllers detect a host's return within this time, so records that are this close are
 * duplicates.
 */
const sameReturnWindowMs = 120_000;

/**
 * Returns why an open incident may be closed now, or null if it must stay open. A host has returned
 * once it has not been failed (the verdict `none`) for `confirm` on this controller, and a majority
 * of the controllers, counting this one, agrees.
 *
 * The incident stays open while we still have to search Masakari for a notification whose answer
 * was lost, because that is not done for closed incidents. The incident of a fenced host also stays
 * open until its evacuation is over.
 */
export function reasonToClose(
	incident: Incident,
	facts: HostFacts,
	state: HostState,
	world: World,
): ClosedIncident['reason'] | null {
	const { host, verdict } = facts;
	// An operator has run `forget`. That closes the incident once the host no longer counts as failed
	// (the verdict `recovery`), even if the host is not known to be back.
	if (incident.forgotten && verdict !== 'recovery') return 'forgotten';
	// Nova gives this evacuated host VMs again, although Consul has it up on no network. The incident
	// is closed, so that a new failure of the host can be recovered. Until then, the gate `heartbeat`
	// keeps the host from being reported again (I17). This applies only if we monitor the network
	// that carries the heartbeats. A finished evacuation counts even if its VMs were never counted.
	const isEvacuated = hasMovedAllVms(incident) && !stillSendsHeartbeats(incident);
	if (isEvacuated && shouldBeSilent(facts, world) && isInServiceInNova(host, world))
		return 'returned';
	const backAt = returnedAt(state);
	if (verdict !== 'none' || backAt === null) return null;
	const hasPendingLookUp = isAttemptUnresolved(incident) && nextLookUpAt(incident) !== null;
	// After a power-off, the networks still report the host as up for a while. `offAt` is 0 once
	// Masakari is notified, or if the BMC has since reported the host on.
	const offAt = isPowerOffCommitted(incident) ? (incident.fencing?.off_at ?? 0) : 0;
	const { now } = world;
	if (hasPendingLookUp || now - zeroIfFarAhead(offAt, now) < timersMs.powerOffDetection)
		return null;
	if (keepsIncidentOpen(host, incident, world.stored, now)) return null;
	if (staysOpenForPowerOff(host, incident, world.uptime - backAt, world)) return null;
	const isConfirmed = (world.uptime - backAt) * 1000 >= world.settings.confirmMs;
	return isConfirmed && votersAgainstClosing(host, world) === null ? 'returned' : null;
}

/**
 * Returns the history record for a host that has just come back from an outage in which gates held
 * it. Returns null if no gate held it, if it was down for less than `confirm`, or if another
 * controller has already recorded the outage.
 */
export function heldOutageToRecord(
	{ name, verdict, incident, last }: HostFacts,
	world: SharedWorld,
): HeldOutage | null {
	const { shared, now, uptime } = world;
	// `last` is the host's state from the previous cycle, so it still has the failure and its holds.
	const since = graceStartOf(last);
	if (verdict !== 'none' || incident || last === undefined || since === null) return null;
	const isLongEnough = (uptime - since) * 1000 >= world.settings.confirmMs;
	if (!isLongEnough || last.holds.length === 0) return null;
	if (shared.recordedReturns().has(name)) return null;
	const holds = last.holds.map(describeHold);
	const times = { failed_at: failedAtMs(last) ?? now, closed_at: now };
	const withheld = withheldRecoveryOf(last);
	return { name, reason: 'held', holds, ...times, ...(withheld && { withheld }) };
}

/** Returns the names of the hosts whose return from a held outage has just been recorded. */
export const recordedReturns = ({ stored, now }: World): ReadonlySet<string> =>
	new Set(
		Object.values(stored.heldOutages).flatMap(({ value }) =>
			Math.abs(now - value.closed_at) < sameReturnWindowMs ? value.name : [],
		),
	);

/**
 * Schedules the STARTED notification if the host has returned, and Masakari had accepted the
 * STOPPED notification of its failure.
 */
function withStartedPending(closed: ClosedIncident, generatedTime: string): ClosedIncident {
	if (closed.reason !== 'returned' || closed.state !== 'notified') return closed;
	return { ...closed, started: { state: 'pending', generated_time: generatedTime, tries: 0 } };
}

/** Returns the history record of an incident that is being closed. */
export function closedIncident(
	incident: Incident,
	reason: ClosedIncident['reason'],
	now: EpochMs,
): ClosedIncident {
	return withStartedPending({ ...incident, closed_at: now, reason }, generatedTimeAt(now));
}

/**
 * Returns the record with an outcome of attempt `attemptNumber` that arrived after the incident was
 * closed.
 */
export function withLateOutcome(
	closed: ClosedIncident,
	attemptNumber: number,
	outcome: AttemptOutcome,
	now: EpochMs,
): ClosedIncident {
	const updated = withOutcome(closed, attemptNumber, outcome, now);
	const isNewlyNotified = updated.state === 'notified' && closed.state !== 'notified';
	return isNewlyNotified ? withStartedPending(updated, generatedTimeAt(now)) : updated;
}

/** STARTED is sent at most this many times per incident, by all controllers together. */
const maxStartedTries = 3;

/**
 * Returns the history keys of the closed incidents whose STARTED has yet to be sent, with the
 * number of tries so far. STARTED is best effort, and is given up after `timers.startedDeadline`.
 */
export function pendingStartedNotifications({
	stored,
	now,
	settings,
}: Pick<World, 'stored' | 'now' | 'settings'>): { readonly key: string; readonly tries: number }[] {
	if (settings.mode === 'observe') return [];
	return Object.entries(stored.history).flatMap(([key, { value }]) => {
		const { state, tries = 0 } = value.started ?? {};
		const isPending =
			state === 'pending' &&
			tries < maxStartedTries &&
			now - value.closed_at < timersMs.startedDeadline;
		return isPending ? [{ key, tries }] : [];
	});
}

/**
 * Returns the record with Masakari's answer to STARTED. A duplicate counts as accepted, because it
 * means that an earlier try has arrived.
 */
export function withStartedAnswer(closed: ClosedIncident, answer: PostAnswer): ClosedIncident {
	const { started } = closed;
	if (started === undefined) return closed;
	const isDuplicate = answer.kind === 'conflict' && answer.because === 'duplicate';
	if (answer.kind === 'accepted' || isDuplicate) {
		return { ...closed, started: { ...started, state: 'accepted' } };
	}
	const isDefinite =
		answer.kind === 'conflict' || (answer.kind === 'refused' && answer.isPermanent);
	const state = isDefinite ? 'refused' : started.state;
	return { ...closed, started: { ...started, state, error: answer.error } };
}

/**
 * Returns the keys of the records that exceed `historyLimits`. If there are too many recent
 * records, the hosts with the most records lose their oldest, so that a flapping rack does not
 * displace the outages of other hosts.
 */
function keysBeyondLimits(
	records: Stored['history'] | Stored['heldOutages'],
	maxCount: number,
	now: EpochMs,
): string[] {
	const { minCount, retentionMs } = historyLimits;
	// A key begins with the time at which its record was closed.
	const newestFirst = Object.keys(records).sort().reverse();
	if (newestFirst.length <= minCount) return [];
	const countByHost = new Map<string, number>();
	const expired: string[] = [];
	const kept: { key: string; rank: number }[] = [];
	for (const [i, key] of newestFirst.entries()) {
		const { name = '', reason, closed_at = 0 } = records[key]?.value ?? {};
		const count = (countByHost.get(name) ?? 0) + 1;
		countByHost.set(name, count);
		const isNeeded = i < minCount || (reason !== 'held' && now - closed_at <= neededByGatesMs);
		if (isNeeded || now - closed_at <= retentionMs) kept.push({ key, rank: isNeeded ? 0 : count });
		else expired.push(key);
	}
	// A record of rank 0 is never deleted. Any other rank is the record's position among those of its
	// host, newest first.
	const displaced = kept
		.sort((a, b) => a.rank - b.rank)
		.slice(maxCount)
		.filter(({ rank }) => rank > 0);
	return [...expired, ...displaced.map(({ key }) => key)].sort();
}

/** Returns the keys of the history records that can be deleted, oldest first. */
export const outdatedHistoryKeys = (
	{ history, heldOutages }: Pick<Stored, 'history' | 'heldOutages'>,
	now: EpochMs,
): string[] => [
	...keysBeyondLimits(history, historyLimits.maxCount.incidents, now),
	...keysBeyondLimits(heldOutages, historyLimits.maxCount.heldOutages, now),
];
