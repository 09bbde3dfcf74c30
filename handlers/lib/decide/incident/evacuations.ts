/**
 * Interprets Nova's records of the evacuations from one host, which Nova lists newest first.
 *
 * Nova keeps a record for each attempt of each outage, and the record of an abandoned attempt stays
 * open for ever. A new attempt may write its progress into such an old record, and leave the new
 * record open. So the newest record need not describe the current attempt.
 *
 * When nova-compute starts on the evacuated host, it removes the old copies of the VMs that have
 * moved. It then marks only one record of each VM as `completed`.
 *
 * `isHarmless` is our own mark on a record that cannot have left a guest on its destination (`to`).
 * `stray-guests.ts` has that rule.
 */

import { finalStatuses, type NotificationStatus } from '../../model/incident.ts';
import type { Evacuation, Vm } from '../../model/openstack.ts';
import { vmConditionOf } from '../../model/vm-condition.ts';
import { downSinceMs, downVmsOf, earliestNovaDateMs, type VmList } from '../../model/vm-list.ts';

export const isOpenEvacuation = ({ status, isHarmless }: Evacuation): boolean =>
	(status === 'accepted' || status === 'pre-migrating') && !isHarmless;

export const hasFailed = ({ status }: Pick<Evacuation, 'status'>): boolean =>
	status === 'error' || status === 'failed';

/** Whether a destination has begun to rebuild the VM, which moves its ports and volumes there. */
export const hasReachedDestination = ({ to, isRefused }: Evacuation): boolean =>
	to !== null && !isRefused;

/** Whether a host has failed at a queued request, after the VM had come back by other means. */
export const isReplay = ({ vm, status, updatedAt = Infinity }: Evacuation, list: VmList): boolean =>
	status === 'failed' &&
	!!list.queued_requests?.some(({ id, at }) => id === vm && updatedAt > at) &&
	!downVmsOf(list).some(({ id }) => id === vm);

/** Returns the records that are not older than the outage, and any replay. */
export function currentEvacuations(evacuations: readonly Evacuation[], list: VmList): Evacuation[] {
	const since = earliestNovaDateMs(list) - (list.at - downSinceMs(list.vms ?? [], list));
	const current = evacuations.filter(
		(record) => (record.createdAt ?? since) >= since || isReplay(record, list),
	);
	// A replay overwrites a record, which may have been harmless until the VM had moved.
	const isOverwritten = (record: Evacuation) =>
		isReplay(record, list) &&
		successfulEvacuations(evacuations, [record.vm]).some(
			({ id, vm, updatedAt = 0 }) =>
				vm === record.vm && id > record.id && updatedAt < (record.updatedAt ?? 0),
		);
	return current.map((record) => {
		if (!list.harmless_records?.includes(record.id) || isOverwritten(record)) return record;
		const isRefused = list.refused_records?.includes(record.id);
		return { ...record, isHarmless: true, ...(isRefused && { isRefused }) };
	});
}

export const withHarmlessMarked = (
	evacuations: readonly Evacuation[],
	ids: readonly number[] = [],
): Evacuation[] =>
	evacuations.map((record) => (ids.includes(record.id) ? { ...record, isHarmless: true } : record));

/**
 * Whether a rebuild of the VM will never end, because its destination was powered off meanwhile.
 * Nova keeps the record open and the VM in `REBUILD`, also after that host has started again.
 */
export const hasAbandonedRebuild = (vm: string, evacuations: readonly Evacuation[]): boolean =>
	evacuations.some((record) => record.vm === vm && record.isHarmless && !hasFailed(record));

/**
 * Returns a VM's open records, unless another attempt has moved the VM, or its old host has been
 * cleaned up since.
 */
export function openEvacuationsOf(vm: string, evacuations: readonly Evacuation[]): Evacuation[] {
	const ofVm = evacuations.filter((record) => record.vm === vm);
	const isOvertaken = (open: Evacuation) =>
		ofVm.some(({ id, status }) => status === 'done' || (status === 'completed' && id > open.id));
	return ofVm.filter((record) => isOpenEvacuation(record) && !isOvertaken(record));
}

/**
 * Whether Nova is moving a VM that it still lists on the old host. Once a record names a
 * destination, the VM counts as moving even without a task. Masakari can reset the task while the
 * destination goes on, and Nova clears the task before it stores the new host.
 */
export const isBeingEvacuated = (vm: Vm, evacuations: readonly Evacuation[]): boolean =>
	openEvacuationsOf(vm.id, evacuations).some(
		({ to }) => to !== null || vmConditionOf(vm) === 'moving',
	);

/**
 * Whether Nova is moving any VM. `onSource` are the VMs that Nova lists on the old host. If they
 * are not known, any open record counts as a move.
 */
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
	const ofVm = evacuations.filter((record) => record.vm === vm);
	// If an attempt has taken over an abandoned record, the new record has only the time at which
	// that attempt began, and an older record has its destination. `shift` is the number of the
	// newest records without a destination, and so the distance between the two.
	const shift = ofVm.findIndex(({ status, to }) => to !== null || status === 'error');
	const hosts = ofVm.flatMap(({ to, isHarmless }, i) => {
		if (isHarmless) return [];
		const beganAt = ofVm[i - shift]?.createdAt ?? 0;
		const isUnderWay = (one: Evacuation) => isOpenEvacuation(one) || beganAt < (one.updatedAt ?? 0);
		return ofVm
			.slice(i + 1)
			.filter((one) => isUnderWay(one) && !one.isHarmless)
			.flatMap((one) => (to && one.to && one.to !== to ? [one.to, to] : []));
	});
	return [...new Set(hosts)].sort();
}

/**
 * Returns the status of a recovery. It is not over while Nova moves a VM, whatever Masakari says
 * (I17).
 */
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
 * Counts the VMs of which the evacuated host may still have an old copy. An open record counts
 * unless a later record of that VM is `completed`, which shows that the copy was removed. A record
 * that is `done` always counts, because Nova refuses to clear `forced_down` while it has one.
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

/**
 * Returns the ids of the VMs of which nova-compute has yet to complete a record, such as that of an attempt
 * whose request was lost, or whose destination has died. At its next start nova-compute removes the guest of
 * such a VM, even if the VM has never left, or has come back, and runs there.
 */
export const vmsWithOpenRecord = (evacuations: readonly Evacuation[]): Set<string> =>
	new Set(evacuations.filter(isOpenEvacuation).map(({ vm }) => vm));

/** Whether a VM has moved, and nova-compute has completed no later record of it since. */
export function hasMoveWithoutCleanUp(evacuations: readonly Evacuation[]): boolean {
	const hasLaterCompletedRecord = ({ id, vm, updatedAt = Infinity }: Evacuation) =>
		evacuations.some(
			(other) =>
				other.vm === vm &&
				other.status === 'completed' &&
				other.id > id &&
				(other.updatedAt ?? 0) > updatedAt,
		);
	return evacuations.some((record) => record.status === 'done' && !hasLaterCompletedRecord(record));
}

/** Returns the hosts that have begun one of these open evacuations. An `accepted` record may only name its host. */
export const destinationsOf = (open: readonly Evacuation[]): string[] => [
	...new Set(open.flatMap(({ to, status }) => (status !== 'accepted' && to) || [])),
];
