/**
 * Interprets Nova's records of the evacuations from one host, which come newest first. Nova keeps a
 * record for each attempt of each outage, and one that was abandoned stays open. A new attempt can
 * take over such a record, and leave its own open, so the newest need not be the current one.
 *
 * When nova-compute starts, it removes the old copies of these VMs, but completes only one
 * record of each.
 */

import { finalStatuses, type NotificationStatus } from '../../model/incident.ts';
import type { Evacuation, Vm } from '../../model/openstack.ts';
import { timersMs } from '../../model/timers.ts';
import { vmConditionOf } from '../../model/vm-condition.ts';
import { downSinceMs, type VmList } from '../../model/vm-list.ts';

export const isOpenEvacuation = ({ status }: Evacuation): boolean =>
	status === 'accepted' || status === 'pre-migrating';

/** Returns the records that are not older than the outage. Nova's clock may be behind. */
export function currentEvacuations(evacuations: readonly Evacuation[], list: VmList): Evacuation[] {
	const since = downSinceMs(list.vms ?? [], list) - timersMs.maxFutureTime;
	return evacuations.filter(({ createdAt = since }) => createdAt >= since);
}

/** Returns a VM's open records, unless another attempt has moved it, or its host has been cleaned up since. */
export function openEvacuationsOf(vm: string, evacuations: readonly Evacuation[]): Evacuation[] {
	const own = evacuations.filter((record) => record.vm === vm);
	const isOvertaken = (open: Evacuation) =>
		own.some(({ id, status }) => status === 'done' || (status === 'completed' && id > open.id));
	return own.filter((record) => isOpenEvacuation(record) && !isOvertaken(record));
}

/**
 * Whether Nova is moving a VM that it lists on its old host. A destination that has begun goes on
 * without the VM's task: Masakari resets that, and Nova ends it before it stores the new host.
 */
export const isBeingEvacuated = (vm: Vm, evacuations: readonly Evacuation[]): boolean =>
	openEvacuationsOf(vm.id, evacuations).some(
		({ to }) => to !== null || vmConditionOf(vm) === 'moving',
	);

/** Whether Nova is moving any VM. Without `onSource`, an open record suffices. */
export const isAnyVmMoving = (
	evacuations: readonly Evacuation[],
	onSource?: readonly Vm[],
): boolean =>
	onSource?.some((vm) => isBeingEvacuated(vm, evacuations)) ??
	evacuations.some(
		(record) => isOpenEvacuation(record) && openEvacuationsOf(record.vm, evacuations).length > 0,
	);

/** Returns the different hosts that have been rebuilding a VM at the same time. */
export function overlappingDestinations(vm: string, evacuations: readonly Evacuation[]): string[] {
	const own = evacuations.filter((record) => record.vm === vm);
	// After an abandoned attempt, each one works with an older record than that which dates it.
	const shift = own.findIndex(({ status, to }) => to !== null || status === 'error');
	const hosts = own.flatMap(({ to }, i) => {
		const beganAt = own[i - shift]?.createdAt ?? 0;
		const isUnderWay = (one: Evacuation) => isOpenEvacuation(one) || beganAt < (one.updatedAt ?? 0);
		return own
			.slice(i + 1)
			.filter(isUnderWay)
			.flatMap((one) => (to && one.to && one.to !== to ? [one.to, to] : []));
	});
	return [...new Set(hosts)].sort();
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

/** Whether a VM has moved, and nova-compute has completed no later record of it since. */
export function hasMoveWithoutCleanUp(evacuations: readonly Evacuation[]): boolean {
	const isCleanedUp = ({ id, vm, updatedAt = Infinity }: Evacuation) =>
		evacuations.some(
			(other) =>
				other.vm === vm &&
				other.status === 'completed' &&
				other.id > id &&
				(other.updatedAt ?? 0) > updatedAt,
		);
	return evacuations.some((record) => record.status === 'done' && !isCleanedUp(record));
}
