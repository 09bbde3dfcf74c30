/**
 * Decides how far the recovery of a host has come. The names are those of `docs/architecture.md#the-states-of-a-failed-host`.
 * Findings, events, metrics and commands choose their words by this stage, which is never stored.
 *
 * A host that has no incident, and that nobody has evacuated, has no stage: the plan's
 * `verdict` and `holdsOn` describe it.
 */

import {
	hasLeftOnlyUnprotectedVms,
	hasMovedAllVms,
	type Incident,
	isEvacuationOver,
	recoveryStatusOf,
	stillSendsHeartbeats,
} from '../../model/incident.ts';
import { vmListOf } from '../../model/stored-vm-lists.ts';
import { timersMs } from '../../model/timers.ts';
import { mayStopMovedVm } from '../../model/vm-list.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { countIfAllMoved, isEmptied } from './empty-hosts.ts';
import { isMovedAfterStall, lostAtMs, recoveryProblem } from './problems.ts';
import { needsPowerOff } from './still-in-use.ts';

export type Stage =
	/** `unconfirmed`: the last round has failed. */
	| { readonly kind: 'fencing'; readonly reason: 'under-way' | 'unconfirmed' }
	| { readonly kind: 'notifying'; readonly reason: 'under-way' }
	/**
	 * `needs-power-off`: the host sends heartbeats, so Nova moves none of its VMs. `unprotected-left`:
	 * only VMs are left that Masakari is set not to evacuate, or whose local disks are kept.
	 */
	| {
			readonly kind: 'reported';
			readonly reason: 'under-way' | 'needs-power-off' | 'unprotected-left';
	  }
	| { readonly kind: 'evacuation-failed'; readonly reason: 'failed' | 'stalled' }
	/**
	 * All VMs run. `after-notification`: the normal end, also where local disks are kept and Masakari itself moves
	 * no VM. `after-failure`, `after-stall`: Masakari's evacuation had failed or stalled first. `stayed`: some are
	 * on the host itself, which is back. `by-others`: they have moved before any notification of ours.
	 */
	| {
			readonly kind: 'evacuated';
			readonly reason:
				| 'after-notification'
				| 'after-failure'
				| 'after-stall'
				| 'stayed'
				| 'by-others';
	  };

type Records = Pick<World, 'stored' | 'settings' | 'now'>;

/** Returns the stage of an open or a closed incident, as far as KV shows it. */
export function recordedStageOf(host: string, incident: Incident, world: Records): Stage {
	const { state, fencing, vms, status_at = Infinity } = incident;
	if (state === 'fencing')
		return { kind: state, reason: fencing?.failures ? 'unconfirmed' : 'under-way' };
	if (state === 'notifying') return { kind: state, reason: 'under-way' };
	if (vms?.stayed && vms.running === vms.total) return { kind: 'evacuated', reason: 'stayed' };
	// From release 15, Masakari says `failed` if only its retry has moved the VMs. That is its success.
	if (hasMovedAllVms(incident)) {
		const isLater = recoveryStatusOf(incident) !== 'finished' && (vms?.last_at ?? 0) > status_at;
		return { kind: 'evacuated', reason: isLater ? 'after-failure' : 'after-notification' };
	}
	const list = vmListOf(host, world.stored);
	if (isEmptied(list) && (list.running_at ?? Infinity) < (incident.notified_at ?? 0))
		return { kind: 'evacuated', reason: 'by-others' };
	const lostAt = 'closed_at' in incident ? Infinity : lostAtMs(host, world);
	const problem = recoveryProblem(incident, world.now, lostAt);
	if (problem) return { kind: 'evacuation-failed', reason: problem };
	if (hasLeftOnlyUnprotectedVms(incident)) return { kind: 'reported', reason: 'unprotected-left' };
	return isMovedAfterStall(host, incident, world)
		? { kind: 'evacuated', reason: 'after-stall' }
		: { kind: 'reported', reason: 'under-way' };
}

/** Returns the stage of a host's present outage as far as KV shows it, or null if it has none. */
export function ongoingStageOf(host: string, world: Records): Stage | null {
	const incident = world.stored.incidents[host]?.value;
	if (incident?.state !== 'notified' && countIfAllMoved(host, world.stored))
		return { kind: 'evacuated', reason: 'by-others' };
	return incident ? recordedStageOf(host, incident, world) : null;
}

/** The same, with what the host's health adds. */
export const stageOf = (facts: HostFacts, world: World): Stage | null =>
	needsPowerOff(facts, world)
		? { kind: 'reported', reason: 'needs-power-off' }
		: ongoingStageOf(facts.host, world);

export const isReported = ({ kind }: Stage): boolean => kind !== 'fencing' && kind !== 'notifying';

/** Whether all VMs run on other hosts. */
export const haveVmsMoved = ({ kind, reason }: Stage): boolean =>
	kind === 'evacuated' && reason !== 'stayed';

/**
 * Whether an all-clear has to wait, because Masakari may be about to stop a VM that has moved. If our own
 * notification has moved the VMs and has ended, its stops are over. But a VM that another notification
 * moves arrives locked, and is watched for a while.
 */
export const mustAwaitMasakarisStop = (host: string, { reason }: Stage, world: Records): boolean =>
	reason !== 'after-notification' && mayStopMovedVm(vmListOf(host, world.stored), world.now);

/**
 * Whether heartbeats have refuted the host's proof before its evacuation was over, or just after. Later ones usually
 * show its repair, so then only Nova's records tell whether it has old copies (`vms/track/find-old-copies.ts`).
 */
export const hasRunDuringEvacuation = (incident: Incident): boolean =>
	stillSendsHeartbeats(incident) &&
	!(
		isEvacuationOver(incident) &&
		(incident.nova?.heard_at ?? 0) > (incident.status_at ?? Infinity) + timersMs.heartbeatWatch
	);
