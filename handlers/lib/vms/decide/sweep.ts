/**
 * Reads the state of the sweep, in which the check `masakari` searches Nova for VMs that were lost
 * while no controller observed the hosts (`unobserved.ts`).
 */

import type { EpochMs } from '../../base/time.ts';
import { timersMs } from '../../model/timers.ts';
import type { VmSweep } from '../../model/vm-list.ts';
import type { World } from '../../model/world.ts';
import type { UnobservedPeriod } from './unobserved.ts';

/** The sweep is stored like a fact about a host, with this name in the place of the host's. */
export const sweepKey = 'nova';

export const storedSweep = ({ stored }: Pick<World, 'stored'>): VmSweep | undefined =>
	stored.annotations['vm-sweep'][sweepKey]?.value;

export const isSweepOver = ({ at, until }: VmSweep, now: EpochMs): boolean =>
	now >= (until ?? at + timersMs.followAfterReturn);

export function runningSweep(world: World): VmSweep | undefined {
	const sweep = storedSweep(world);
	return sweep && !isSweepOver(sweep, world.now) ? sweep : undefined;
}

/**
 * Returns the time after which a VM may have been lost unobserved. If gaps follow each other closely,
 * the sweep has not yet found the VMs that were lost in the earlier ones.
 */
export const unsweptSince = ({ stoppedAfter }: UnobservedPeriod, world: World): EpochMs =>
	Math.min(stoppedAfter, runningSweep(world)?.stopped_after ?? Infinity);
