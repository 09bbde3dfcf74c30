/**
 * A host whose VMs were evacuated has none until it is returned to service. Meanwhile it may be
 * repaired, tested and power-cycled, so its outages count as planned: they raise no alarm, and hold
 * no other host.
 */

import { type ClosedIncident, hostOfRecord } from '../../model/incident.ts';
import type { Stored, World } from '../../model/world.ts';

/** Returns the hosts whose last recovery moved all VMs, and whose return to service is not recorded. */
export function emptiedHosts({ history, incidents }: Stored): ReadonlySet<string> {
	const lastRecoveries = new Map<string, ClosedIncident>();
	for (const [key, { value }] of Object.entries(history)) {
		if (value.state !== 'notified') continue;
		const host = hostOfRecord(key, value);
		if (value.closed_at >= (lastRecoveries.get(host)?.closed_at ?? 0))
			lastRecoveries.set(host, value);
	}
	const emptied = [...lastRecoveries].filter(([host, { masakari_status, served_at, vms }]) => {
		const hasMovedAll = masakari_status === 'finished' && vms?.running === vms?.total;
		return hasMovedAll && served_at === undefined && !incidents[host];
	});
	return new Set(emptied.map(([host]) => host));
}

/**
 * An operator can return a host without our command, and only Masakari shows that. So a cycle reads
 * Masakari while an emptied host is not healthy, and what it finds there prevails.
 */
export function isOutOfService(host: string, { stored, masakari }: World): boolean {
	if (masakari?.ok && !masakari.hosts.get(host)?.on_maintenance) return false;
	return emptiedHosts(stored).has(host);
}
