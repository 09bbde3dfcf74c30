/**
 * Decides whether a host's trouble can harm any VM. Nova's list of its VMs says so, whoever has moved
 * them, and also after a loss of KV. The trouble of an empty host is only a warning. Old copies have
 * their own alerts, which do not depend on this.
 */

import { isDrained } from '../../decide/host/drained.ts';
import { isEnabledInNova } from '../../decide/host/heartbeats.ts';
import { isOutOfService } from '../../decide/host/out-of-service.ts';
import { isUpNowhere } from '../../model/health.ts';
import type { Incident, VmCount } from '../../model/incident.ts';
import { isSchedulable } from '../../model/openstack.ts';
import { servedVolumesHold } from '../../model/stored-pools.ts';
import { downVmsOn, vmListOf, vmsRunningBefore } from '../../model/stored-vm-lists.ts';
import type { HostState } from '../../model/view.ts';
import { movedVmsOf, showsEmptyHost, type VmList } from '../../model/vm-list.ts';
import type { HostFacts, Stored, World } from '../../model/world.ts';

/** Whether Nova can have started a new VM on the host since its VMs were listed. */
function mayHaveNewVms({ host, vector }: HostFacts, list: VmList, { services }: World): boolean {
	if (list.back_at !== undefined) return !list.is_disabled;
	// `is_doubtful`: only Consul has lost the host.
	if (isUpNowhere(vector) && !list.is_doubtful) return false;
	const service = services?.ok ? services.byHost.get(host) : undefined;
	return !service || isSchedulable(service);
}

/** Whether the host has no VM that should run, gets none, and serves no volumes. */
export function isEmptyHost(facts: HostFacts, world: World): boolean {
	const { host, incident } = facts;
	// No VM joins the list of a reported host, so that list holds only until the host is enabled again.
	if (incident?.state === 'notified')
		return !!incident.vms && isOutOfService(host, world) && !isEnabledInNova(host, world);
	// VMs on any host may have their disks there.
	if (servedVolumesHold(facts, world)) return false;
	if (isOutOfService(host, world) || isDrained(host, world.stored)) return true;
	const list = vmListOf(host, world.stored);
	return !!list && showsEmptyHost(list) && !mayHaveNewVms(facts, list, world);
}

/** Whether a host that is still down had VMs, and all of them run elsewhere, however they got there. */
export function isEmptied(list: VmList | undefined): list is VmList {
	if (!list || list.back_at !== undefined || list.is_doubtful) return false;
	return movedVmsOf(list).length > 0 && showsEmptyHost(list);
}

/** Counts the VMs of a host that is still down, if it had any and all of them were evacuated and run. */
export function countIfAllMoved(host: string, stored: Stored): VmCount | null {
	const list = vmListOf(host, stored);
	const { length } = movedVmsOf(list);
	// A live migration leaves no record of an evacuation (`moves`), and no old copy.
	const isEvacuated = isEmptied(list) && !!list.moves?.count;
	return isEvacuated ? { total: length, running: length, failed: 0, why: [] } : null;
}

/** Whether the host had no guest when this incident began, so that it can have no old copy. */
export const hadNoVms = (host: string, incident: Incident, stored: Stored): boolean =>
	incident.vms?.total === 0 &&
	vmsRunningBefore(host, incident, stored)?.length === 0 &&
	!vmListOf(host, stored)?.paused;

/** Whether a host without known VMs is gone from both Nova and Masakari. A cell that is down explains only Nova. */
export const isRetired = (host: string, holds: HostState['holds'], { stored }: World): boolean =>
	['nova-omits-host', 'no-segment'].every((cause) => holds.some(({ kind }) => kind === cause)) &&
	downVmsOn(host, stored).length === 0;
