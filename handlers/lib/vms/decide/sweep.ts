/**
 * Reads the state of the sweep, in which the check `masakari` searches Nova for VMs that were lost
 * while no controller observed the hosts (`unobserved.ts`).
 */

import type { EpochMs } from '../../base/time.ts';
import type { VmSweep } from '../../model/vm-list.ts';
import type { World } from '../../model/world.ts';
import type { UnobservedPeriod } from './unobserved.ts';

/** The sweep is stored like a fact about a host, with this name in the place of the host's. */
export const sweepKey = 'nova';

export const storedSweep = ({ stored }: Pick<World, 'stored'>): VmSweep | undefined =>
	stored.annotations['vm-sweep'][sweepKey]?.value;

/**
 * Returns the time after which a VM may have been lost unobserved. If gaps follow each other closely,
 * the sweep has not yet found the VMs that were lost in the earlier ones.
 */
export const unsweptSince = ({ stoppedAfter }: UnobservedPeriod, world: World): EpochMs =>
	Math.min(stoppedAfter, storedSweep(world)?.stopped_after ?? Infinity);
