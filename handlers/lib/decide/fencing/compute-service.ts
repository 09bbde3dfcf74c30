/**
 * Decides when the nova-compute service of a failed host is forced down in Nova. That lets its VMs
 * be evacuated at once, so it is done only for a host that is proven off (I10). The service's
 * heartbeat is a cross-check of that proof, both before and after the force-down.
 */

import type { EpochMs } from '../../base/time.ts';
import { reasons } from '../../messages/reasons.ts';
import { type Incident, nonPowerProofOf, stillSendsHeartbeats } from '../../model/incident.ts';
import type { EnabledFencing } from '../../model/settings.ts';
import { timersMs } from '../../model/timers.ts';
import {
	type AttemptStart,
	type HostFacts,
	type World,
	zeroIfFarAhead,
} from '../../model/world.ts';
import { hasMissedHeartbeats, hasWitnesses, keepsSendingHeartbeats } from '../host/heartbeats.ts';
import { newFencingIncident } from './fencing.ts';
import { type Proof, withProof } from './proof.ts';

/**
 * Whether the host has to be forced down in Nova before Masakari is notified. Call it only for a
 * host that is proven off. After `timers.forceDownTimeout` the notification no longer waits.
 */
export function needsForceDown(
	incident: Incident | undefined,
	{ forceDown }: EnabledFencing,
	now: EpochMs,
): boolean {
	const { since = now, down_at } = incident?.nova ?? {};
	const isWithinTimeout = now - zeroIfFarAhead(since, now) < timersMs.forceDownTimeout;
	return forceDown === true && down_at === undefined && isWithinTimeout;
}

/** Returns the incident to commit before the force-down request. */
export function withForceDownBegun(
	step: { readonly host: HostFacts; readonly proof: Proof },
	world: World,
	start: AttemptStart,
): Incident {
	const previous = step.host.incident;
	const opened = previous ?? newFencingIncident(step.host, start);
	return {
		...withProof({ ...opened, state: 'fencing' }, step, world, start),
		nova: { since: start.now, ...previous?.nova },
	};
}

/**
 * Checks the host's heartbeats before a force-down, because a host that is off sends none. Returns
 * null if the force-down may go ahead, normally because the host has missed a heartbeat. Returns
 * `not-silent` while it is too early to tell. Returns `contradiction` if the heartbeats go on
 * although the BMC reports off, because that BMC must then belong to another host.
 *
 * A host that is blocked in Ceph is not checked, because it may well run. The result is also null
 * if Nova was not read or does not list the host. The force-down itself then ends with `not-yet`.
 */
export function forceDownObjection(
	host: string,
	incident: Incident,
	world: Pick<World, 'services' | 'heartbeats'>,
): ForceDownOutcome | null {
	const proof = nonPowerProofOf(incident);
	const service = world.services?.ok ? world.services.byHost.get(host) : undefined;
	if (!service || proof === 'block' || hasMissedHeartbeats(host, world)) return null;
	// That Nova has the service down is weak evidence: without its message bus, Nova times out all
	// hosts, one by one. So it is accepted only if there are no "witnesses": other hosts that are up
	// in Nova, by whose heartbeats we can count those that this host misses.
	if (service.isForcedDown || (!service.isUp && !hasWitnesses(host, world))) return null;
	// `proof` is null unless a crash kernel is the proof, which says nothing about the BMC.
	return proof === null && service.isUp && keepsSendingHeartbeats(host, world)
		? { kind: 'contradiction', error: reasons.offButSendsHeartbeats }
		: { kind: 'not-silent', error: reasons.recentHeartbeat };
}

/**
 * The result of an attempt to force a host down. `not-silent` and `contradiction` come from
 * `forceDownObjection`. `not-yet` is any other obstacle, such as a failed request to Nova.
 */
export type ForceDownOutcome =
	| { readonly kind: 'down' }
	| {
			readonly kind: 'not-silent' | 'not-yet' | 'contradiction';
			readonly error: string;
			/** Nova did not answer in time. */
			readonly isSlow?: true;
	  };

/**
 * Returns the incident with the result of a force-down. A contradiction is stored as
 * `fencing.doubt`. After it, the recovery continues only on an operator's `recover` override.
 */
export function withForceDownOutcome(
	incident: Incident,
	outcome: ForceDownOutcome,
	now: EpochMs,
): Incident {
	const { nova, state, fencing } = incident;
	if (!nova || nova.down_at !== undefined || state === 'notified') return incident;
	const { since } = nova;
	if (outcome.kind === 'down') {
		// A process that waits for a slow Nova keeps other controllers away with a `next_try` in the
		// future. That wait ends now. But in the state `notifying`, `next_try` is the back-off of a
		// notification, which must stay.
		const next_try = state === 'fencing' ? Math.min(incident.next_try, now) : incident.next_try;
		return { ...incident, nova: { since, down_at: now }, next_try };
	}
	const error = outcome.error.slice(0, 300);
	// `not-silent` needs no pause, because the plan schedules no new attempt until a heartbeat is
	// missed.
	const next_try = outcome.kind === 'not-silent' ? now : now + timersMs.forceDownRetry;
	const updated = { ...incident, nova: { since, error }, next_try };
	return outcome.kind === 'contradiction' && fencing
		? { ...updated, fencing: { ...fencing, doubt: error } }
		: updated;
}

/** Whether the force-down of the incident that was opened at `openedAt` has yet to succeed. */
export const awaitsForceDown = (incident: Incident | undefined, openedAt: EpochMs): boolean =>
	incident?.opened_at === openedAt &&
	incident.state === 'fencing' &&
	incident.nova !== undefined &&
	incident.nova.down_at === undefined;

/**
 * Whether the force-down is so recent that we still watch for heartbeats. Heartbeats would show
 * that the host runs, and that its proof was false.
 */
export const isVerifyingForceDown = ({ nova }: Pick<Incident, 'nova'>, now: EpochMs): boolean =>
	nova?.down_at !== undefined && now - nova.down_at < timersMs.heartbeatWatch;

/**
 * Records in the incident that the host sends heartbeats although it was proven off. That raises an
 * alert.
 */
export function withHeartbeats(incident: Incident, host: string, world: World): Incident {
	const { nova } = incident;
	const { updated_at: heard_at = 0, received: reports = 0 } = world.heartbeats.get(host) ?? {};
	const isNew = keepsSendingHeartbeats(host, world) && !stillSendsHeartbeats(incident);
	return nova && isNew ? { ...incident, nova: { ...nova, heard_at, reports } } : incident;
}
