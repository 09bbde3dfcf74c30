/**
 * A host whose VMs were evacuated has none until it is returned to service. Meanwhile it may be
 * repaired, tested and power-cycled, so its outages count as planned: they raise no alarm, and hold
 * another host only if both fail at the same moment.
 */

import { closedIncidentsOf, hasMovedAllVms, hostOfRecord } from '../../model/incident.ts';
import { vmListOf } from '../../model/stored-vm-lists.ts';
import { downVmsOf } from '../../model/vm-list.ts';
import type { Stored, World } from '../../model/world.ts';

/**
 * Whether the host's last recovery moved all VMs, and its return to service is not recorded. Its
 * incident may still be open.
 */
export function isEvacuated(host: string, stored: Stored): boolean {
	const open = stored.incidents[host]?.value;
	if (open) return hasMovedAllVms(open);
	const [, last] =
		closedIncidentsOf(host, stored)
			.filter(([key, record]) => record.state === 'notified' && hostOfRecord(key, record) === host)
			.sort(([, a], [, b]) => a.closed_at - b.closed_at)
			.at(-1) ?? [];
	return last !== undefined && hasMovedAllVms(last) && last.served_at === undefined;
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
	return downVmsOf(vmListOf(host, stored)).length === 0 && isEvacuated(host, stored);
}
