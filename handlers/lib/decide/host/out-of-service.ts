/**
 * A host whose VMs were evacuated has none until it is returned to service. Meanwhile it may be
 * repaired, tested and power-cycled, so its outages count as planned: they raise no alarm, and hold
 * another host only if both fail at the same moment.
 */

import {
	type ClosedIncident,
	hasMovedAllVms,
	hostOfRecord,
	type Incident,
} from '../../model/incident.ts';
import { vmListOf } from '../../model/stored-vm-lists.ts';
import { downVmsOf } from '../../model/vm-list.ts';
import type { Stored, World } from '../../model/world.ts';

/**
 * Returns the hosts whose last recovery moved all VMs, and whose return to service is not recorded.
 * Its incident may still be open.
 */
export function evacuatedHosts({ history, incidents }: Stored): ReadonlySet<string> {
	const lastRecoveries = new Map<string, Incident & Partial<ClosedIncident>>();
	for (const [key, { value }] of Object.entries(history)) {
		if (value.state !== 'notified') continue;
		const host = hostOfRecord(key, value);
		if (value.closed_at >= (lastRecoveries.get(host)?.closed_at ?? 0))
			lastRecoveries.set(host, value);
	}
	for (const [host, { value }] of Object.entries(incidents)) lastRecoveries.set(host, value);
	const evacuated = [...lastRecoveries].filter(
		([, recovery]) => hasMovedAllVms(recovery) && recovery.served_at === undefined,
	);
	return new Set(evacuated.map(([host]) => host));
}

/**
 * An operator can return a host without our command, in Nova, in Masakari or in both. So a cycle
 * reads them, and lists its VMs, if an evacuated host fails. While Nova is away, it may have some (I17).
 */
export function isOutOfService(host: string, { stored, masakari, services }: World): boolean {
	if (masakari?.ok && !masakari.hosts.get(host)?.on_maintenance) return false;
	if (services?.ok === false && services.reason !== 'refused') return false;
	const service = services?.ok ? services.byHost.get(host) : undefined;
	if (service?.isEnabled && !service.isForcedDown) return false;
	return downVmsOf(vmListOf(host, stored)).length === 0 && evacuatedHosts(stored).has(host);
}
