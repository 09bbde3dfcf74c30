/**
 * A recovery that begins when a pause or a maintenance ends is not late, however old the failure is. The
 * operator has chosen that delay. This holds only for as long as the recovery meets no obstacle.
 */

import { timers } from '#core/model/timers.ts';
import type { HostState } from '#core/model/view.ts';
import type { HostFacts, World } from '#core/model/world.ts';
import { stageOf } from '#core/vms/decide/stage.ts';

/** Returns for how long an operator had held the recovery, and how long ago. Null if it has an obstacle. */
export function postponementOf(facts: HostFacts, state: HostState | undefined, world: World) {
	const postponed = state?.status.kind === 'failed' && state.status.postponed;
	if (!postponed || postponed.to === null) return null;
	const secondsAgo = world.uptime - postponed.to;
	// The other votes are on their way, and our own notification closes a gate until it is recorded.
	const isHeld = state.holds.some(
		({ gate, kind }) =>
			kind !== 'told-already' && !(gate === 'outvoted' && secondsAgo < timers.voteSkew),
	);
	const { incident } = facts;
	const hasError =
		incident?.state === 'notified'
			? incident.masakari_status === 'error'
			: incident?.attempt.error !== undefined;
	const { kind, reason = 'under-way' } = stageOf(facts, world) ?? {};
	if (isHeld || hasError || (reason !== 'under-way' && kind !== 'evacuated')) return null;
	return { seconds: postponed.to - postponed.from, secondsAgo };
}
