/**
 * Finds the hosts that serve Cinder's volumes from their own disks. No migration moves a volume, so such a host
 * is never ready for a script's reboot, not even with `--yes`.
 */

import { cinderPoolsKey, type PoolsReading } from '#core/model/cinder.ts';
import { backendsAfter, servedVolumesIn, werePoolsListed } from '#core/model/stored-pools.ts';
import type { World } from '#core/model/world.ts';
import type { Migrator } from './migrate.ts';
import { patiently } from './patience.ts';

/**
 * Returns why these hosts are not ready even without VMs. It asks Cinder with the operator's rights, because the
 * controllers may not need its pools, or may be refused them. Their record has the backends that are down now.
 */
export async function readServedVolumesLines(
	hosts: readonly string[],
	world: World,
	migrator: Migrator,
	waitSeconds?: number,
): Promise<string[]> {
	const { readPools } = migrator;
	if (!readPools) return [];
	const whyUnknown = (reading: PoolsReading) =>
		reading.ok || werePoolsListed(world.stored) ? null : reading.error;
	const reading = await patiently(migrator, readPools, whyUnknown, waitSeconds);
	const error = whyUnknown(reading);
	if (error)
		return [
			`No host is ready for a reboot while it is unknown which ones serve volumes (${error}). Mend that, and run this command again.`,
		];
	const stored = world.stored.annotations.pools[cinderPoolsKey]?.value ?? null;
	const pools = backendsAfter(stored, reading);
	return hosts.flatMap((host) => {
		const hold = servedVolumesIn(pools, host, world);
		if (hold?.kind !== 'serves-volumes') return [];
		return `${host} ${hold.isUnknown ? 'may serve' : 'serves'} the volumes of Cinder's backend ${hold.backend}, so it is not ready for a reboot even without VMs. First migrate those volumes, or stop the VMs that use them, on any host.`;
	});
}
