/**
 * Interprets Nova's records of the evacuations from one host, which come newest first. Nova keeps a
 * record for each attempt of each outage, and one that was abandoned stays open. When nova-compute
 * starts, it removes the old copies of these VMs, but completes only one record of each.
 */

import { finalStatuses, type NotificationStatus } from '../../model/incident.ts';
import type { Evacuation, Vm } from '../../model/openstack.ts';
import { timersMs } from '../../model/timers.ts';
import { downSinceMs, type VmList } from '../../model/vm-list.ts';

export const isOpenEvacuation = ({ status }: Evacuation): boolean =>
	status === 'accepted' || status === 'pre-migrating';

function newestOfEachVm(evacuations: readonly Evacuation[]): Evacuation[] {
	const newest = new Map<string, Evacuation>();
	for (const evacuation of evacuations)
		if (!newest.has(evacuation.vm)) newest.set(evacuation.vm, evacuation);
	return [...newest.values()];
}

/** Returns each VM's newest record, unless that is older than the outage. Nova's clock may be behind. */
export function currentEvacuations(evacuations: readonly Evacuation[], list: VmList): Evacuation[] {
	const since = downSinceMs(list.vms ?? [], list) - timersMs.maxFutureTime;
	return newestOfEachVm(evacuations).filter(({ createdAt = since }) => createdAt >= since);
}

/**
 * Whether Nova is moving any VM. Until a move is done, Nova lists the VM on its old host in REBUILD,
 * or in ERROR if Masakari has given up waiting and reset it. Without `onSource`, an open record suffices.
 */
export function isAnyVmMoving(
	evacuations: readonly Evacuation[],
	onSource?: readonly Vm[],
): boolean {
	const mayBeMoving = ({ vm }: Evacuation) =>
		onSource?.some(({ id, status }) => id === vm && ['REBUILD', 'ERROR'].includes(status)) ?? true;
	return newestOfEachVm(evacuations).filter(isOpenEvacuation).some(mayBeMoving);
}

/** Returns the status of a recovery. It is not over while Nova moves a VM, whatever Masakari says (I17). */
export const statusWith = (
	masakariStatus: NotificationStatus,
	isMoving: boolean,
): NotificationStatus =>
	finalStatuses.includes(masakariStatus) && isMoving ? 'running' : masakariStatus;

/**
 * Returns the evacuations that have moved a VM. A `completed` one may belong to an earlier outage,
 * so it counts only if its VM was running before this one.
 */
export const successfulEvacuations = (
	evacuations: readonly Evacuation[],
	runningBefore?: readonly string[],
): Evacuation[] =>
	evacuations.filter(
		({ vm, status }) =>
			status === 'done' || (status === 'completed' && runningBefore?.includes(vm)),
	);

/**
 * Counts the VMs that may have an old copy on the host. A clean-up after a later attempt has removed
 * it. A record that is `done` counts in any case, because Nova clears no `forced_down` beside it.
 */
export function countOldCopies(evacuations: readonly Evacuation[]): number {
	const [cleanedUp, withOldCopy] = [new Set<string>(), new Set<string>()];
	for (const evacuation of evacuations) {
		const { vm, status } = evacuation;
		if (status === 'completed') cleanedUp.add(vm);
		if (status === 'done' || (isOpenEvacuation(evacuation) && !cleanedUp.has(vm)))
			withOldCopy.add(vm);
	}
	return withOldCopy.size;
}
