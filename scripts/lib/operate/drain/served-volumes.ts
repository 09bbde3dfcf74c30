/**
 * Finds the hosts that serve Cinder's volumes from their own disks. No migration moves a volume, so such a host
 * is never ready for a script's reboot, not even with `--yes`.
 */

import { cinderPoolsKey, type PoolsReading } from '#core/model/cinder.ts';
import { ageOfPoolList, backendsAfter, servedVolumesIn } from '#core/model/stored-pools.ts';
import { timersMs } from '#core/model/timers.ts';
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
	const stored = world.stored.annotations.pools[cinderPoolsKey]?.value ?? null;
	const isCurrent = ageOfPoolList(stored?.complete_at, world.now) <= timersMs.poolListLifetime;
	// A backend that is down or disabled shows only in the list of services.
	const whyUnknown = (reading: PoolsReading) =>
		isCurrent ? null : reading.ok ? (reading.servicesError ?? null) : reading.error;
	const reading = await patiently(migrator, readPools, whyUnknown, waitSeconds);
	const error = whyUnknown(reading);
	if (error)
		return [
			`No host is ready for a reboot while it is unknown which ones serve volumes (${error}). Mend that, and run this command again.`,
		];
	const pools = backendsAfter(stored, reading);
	return hosts.flatMap((host) => {
		const hold = servedVolumesIn(pools, host, world);
		if (hold?.kind !== 'serves-volumes') return [];
		if (hold.isUnknown)
			return `${host} may serve the volumes of Cinder's backend ${hold.backend}, which shows no pool, so it is not ready for a reboot even without VMs. Start that cinder-volume. If that backend no longer exists, remove its service with \`cinder-manage service remove\`.`;
		return `${host} serves the volumes of Cinder's backend ${hold.backend}, so it is not ready for a reboot even without VMs. First migrate those volumes, or stop the VMs that use them, on any host. If that backend no longer exists, see docs/runbook.md#block-unsafe.`;
	});
}
