/** Brings the lists of VMs up to date with Nova, for `vms`, `restart-vms`, `explain` and `acknowledge`. */

import type { Context } from '../../context.ts';
import { mapWithLimit } from '../../model/selection.ts';
import { mayChange } from '../../model/vm-list.ts';
import type { World } from '../../model/world.ts';
import type { HostVms } from '../decide/host-vms.ts';
import { readVmList } from '../track/update-vm-list.ts';

/** The reading of one host makes up to eight requests at once. */
export const maxHostsAtOnce = 4;

/**
 * Brings lists up to date with Nova, and stores nothing. A host whose turn comes after
 * `limitSeconds` keeps its stored list.
 */
export function withFreshReadings(
	all: readonly HostVms[],
	world: World,
	context: Context,
	limitSeconds: number,
): Promise<HostVms[]> {
	const requestStartDeadline = context.clock.uptime() + limitSeconds;
	return mapWithLimit(all, maxHostsAtOnce, async (one) => {
		const { list } = one;
		if (one.isAcknowledged || (list.back_at !== undefined && !mayChange(list))) return one;
		if (context.clock.uptime() > requestStartDeadline) return { ...one, error: 'Nova is too slow' };
		const read = await readVmList(one, world, { ...context, requestStartDeadline });
		if (read === null) return { ...one, error: 'hostmonitor has no credentials for Nova' };
		const { reading } = read;
		return reading.ok
			? { ...one, list: read.list, reading: reading.value }
			: { ...one, error: reading.error };
	});
}
