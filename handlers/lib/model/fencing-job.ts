/**
 * The work that a cycle commits to KV, and then leaves to a separate process (`fence-host`), because
 * it can take longer than a cycle may.
 */

import type { EpochMs, UptimeSeconds } from '../base/time.ts';
import type { Vector } from './health.ts';

/** What a round of fencing does: power the host off, only read its BMC, or block it in Ceph. */
export type FenceAction = 'power-off' | 'read' | 'block';

/** Names one incident. A job does nothing once its host has another incident. */
export interface IncidentId {
	readonly host: string;
	/** The incident's `opened_at`. */
	readonly openedAt: EpochMs;
}

/** Names one round of an incident. A job does nothing once a later round has been committed. */
export interface RoundId extends IncidentId {
	readonly round: number;
}

export interface HostRound extends RoundId {
	/** The host's health on each network when the round was committed. */
	readonly vector: Vector;
}

export interface Committed {
	/** A request that would begin after this time needs a new observation first. */
	readonly commitExpiresAt: UptimeSeconds;
}

/** Fences a failed host before Masakari is notified. */
export interface FenceJob extends HostRound, Committed {
	readonly kind: 'fence';
	readonly action: FenceAction;
	/**
	 * Present only if the host failed in a storm whose hold has ended by time. It lists the storm's
	 * other hosts that this job fences at the same time, and may be empty.
	 */
	readonly alongWith?: readonly HostRound[];
}

/**
 * Fences a host again that has booted during its evacuation. Its rounds are counted in the annotation
 * `early-return`, and not in the incident.
 */
export interface RefenceJob extends RoundId, Committed {
	readonly kind: 'refence';
	readonly action: FenceAction;
}

/** Forces a host down in Nova, after Nova was too slow for the cycle's attempt. */
export interface ForceDownJob extends IncidentId, Committed {
	readonly kind: 'force-down';
}

/** Tries again to power off a host that is blocked in Ceph. */
export interface PendingPowerOffJob extends IncidentId, Committed {
	readonly kind: 'finish-power-off';
}

export type FencingJob = FenceJob | RefenceJob | ForceDownJob | PendingPowerOffJob;
