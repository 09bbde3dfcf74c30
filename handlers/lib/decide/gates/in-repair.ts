/**
 * Decides whether a host may still be under repair although its maintenance has expired, and when the
 * annotation `in-repair` records that.
 */

import type { AnnotationValues } from '../../model/annotations.ts';
import { isUpNowhere } from '../../model/health.ts';
import type { Override } from '../../model/kv.ts';
import { timers } from '../../model/timers.ts';
import type { HostState } from '../../model/view.ts';
import { type HostFacts, isInForce, type World } from '../../model/world.ts';
import { failedAtMs } from '../host/state.ts';

/**
 * Whether a failed host may have been down since before the end of a maintenance that expires by
 * itself. Such a host is probably still being repaired, and must not be recovered (I4).
 */
export const mayBeInRepair = (host: string, state: HostState | undefined, world: World): boolean =>
	mayBeInRepairUnder(world.stored.maintenance[host]?.value, host, state, world);

/** The same for a given maintenance, because a host can have one of each operator. */
export function mayBeInRepairUnder(
	maintenance: Override | undefined,
	host: string,
	state: HostState | undefined,
	{ stored, now }: Pick<World, 'stored' | 'now'>,
): boolean {
	if (maintenance?.until === undefined) return false;
	const isAnnotated = stored.annotations['in-repair'][host]?.value.until === maintenance.until;
	// Gossip detects a failure late, so the host may have gone down up to `detectionSkew` before its
	// recorded failure. A failure that has no recorded time, as while Consul had no leader, is dated
	// now.
	return (
		isAnnotated || isInForce(maintenance, (failedAtMs(state) ?? now) - timers.detectionSkew * 1000)
	);
}

/**
 * Returns the `in-repair` annotation that has to be written for a host, or null if none is needed.
 * The annotation records that the host was down during its maintenance, which a controller would
 * otherwise forget when it reboots. An unreachable host counts as down while its verdict is
 * undecided, because the verdict may become `recovery` only after the maintenance has ended.
 */
export function missingRepairAnnotation(
	{ host, vector, verdict }: HostFacts,
	state: HostState | undefined,
	world: World,
): AnnotationValues['in-repair'] | null {
	const { maintenance, annotations } = world.stored;
	const until = maintenance[host]?.value.until;
	const isDown = verdict === 'recovery' || (verdict === 'undecided' && isUpNowhere(vector));
	if (!isDown || until === undefined || annotations['in-repair'][host]) return null;
	return mayBeInRepair(host, state, world) ? { version: 1, until } : null;
}
