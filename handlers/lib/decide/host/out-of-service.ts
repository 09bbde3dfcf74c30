/**
 * A host whose VMs were all evacuated gets no new ones until it is returned to service. Meanwhile
 * it may be repaired, tested and power-cycled, so its outages count as planned. They raise no
 * alarm, and they make the storm gate hold another host only if both fail at the same moment.
 */

import { closedIncidentsOf, hostOfRecord } from '../../model/history.ts';
import { hasLeftOnlyUnprotectedVms, hasMovedAllVms, type Incident } from '../../model/incident.ts';
import { vmListOf } from '../../model/stored-vm-lists.ts';
import { downVmsOf } from '../../model/vm-list.ts';
import type { Stored, World } from '../../model/world.ts';

/** That can be so before the evacuation ends, because a lost notification stays `running` for a day. */
function hasNoVmLeft(incident: Incident): boolean {
	const { total = 0, running, stayed } = incident.vms ?? {};
	const areAllMoved = hasMovedAllVms(incident) || (total > 0 && running === total && !stayed);
	return areAllMoved || hasLeftOnlyUnprotectedVms(incident);
}

/**
 * Whether the host's last recovery moved all VMs that the cloud protects, and its return to service is
 * not recorded. Its incident may still be open.
 */
export function isEvacuated(host: string, stored: Stored): boolean {
	const open = stored.incidents[host]?.value;
	if (open) return hasNoVmLeft(open);
	const [, last] =
		closedIncidentsOf(host, stored)
			.filter(([key, record]) => record.state === 'notified' && hostOfRecord(key, record) === host)
			.sort(([, a], [, b]) => a.closed_at - b.closed_at)
			.at(-1) ?? [];
	return last !== undefined && hasNoVmLeft(last) && last.served_at === undefined;
}

/**
 * Whether the host was evacuated, and nothing suggests that it has VMs again. An operator can
 * return a host to service without our command, in Nova, in Masakari or in both. So when an
 * evacuated host fails, the cycle reads both services and lists the host's VMs. While Nova is away
 * or too slow, the host may have VMs, and does not count as out of service (I17).
 *
 * `masakari` and `services` (Nova's compute services) are null if this cycle has not read them, and
 * are then ignored. Nova is also ignored if it refuses our credentials, or has no endpoint in
 * Keystone's catalog (`refused`).
 */
export function isOutOfService(host: string, { stored, masakari, services }: World): boolean {
	if (masakari?.ok && !masakari.hosts.get(host)?.on_maintenance) return false;
	if (services?.ok === false && services.reason !== 'refused') return false;
	const service = services?.ok ? services.byHost.get(host) : undefined;
	if (service?.isEnabled && !service.isForcedDown) return false;
	// No protected VM on the host's list may still be down, on this host or on another.
	const down = downVmsOf(vmListOf(host, stored));
	return down.every((vm) => vm.is_unprotected) && isEvacuated(host, stored);
}
