/**
 * Tells a boot of a host from a shutdown within a guest. Nova logs both as a stop without a user. But a
 * boot stops all VMs at once, before Nova has confirmed that they run, and a guest stops only itself.
 */

import type { Vm } from '../../model/openstack.ts';
import { timersMs } from '../../model/timers.ts';
import { vmConditionOf } from '../../model/vm-condition.ts';
import { isUnsettled, type ListedVm, type VmList } from '../../model/vm-list.ts';
import { isStartedSince } from './action-log.ts';
import type { VmReading } from './reading.ts';

/** Guests do not shut down together in such numbers. */
const minStopsOfBoot = 3;

/** `pending`: nova-compute may be about to stop the other VMs too. `unclear`: a person has to decide. */
export type StopVerdict = 'boot' | 'guest' | 'pending' | 'unclear';

export const isStopJudged = ({ state, is_stopped_by_nova }: ListedVm): boolean =>
	state === 'stopped' || state === 'starting' || is_stopped_by_nova === true;

/** Of the VMs that may have run all along, returns those that have now stopped, and those that have not. */
export function newStopsOn(listed: readonly ListedVm[], onHost: readonly Vm[]) {
	const watched = new Map(
		listed.filter((vm) => isUnsettled(vm) && !isStopJudged(vm)).map((vm) => [vm.id, vm]),
	);
	const hasStopped = (vm: Vm) => vmConditionOf(vm) === 'stopped';
	return {
		stopped: onHost.flatMap((vm) => (hasStopped(vm) && watched.get(vm.id)) || []),
		// nova-compute does not look at a VM that has a task.
		running: onHost.filter(
			(vm) => watched.has(vm.id) && !vm.task && vmConditionOf(vm) === 'running',
		),
	};
}

/** Returns what has stopped the VMs that are newly stopped. `listed` must lack those that owners have stopped. */
export function judgeNewStops(
	listed: readonly ListedVm[],
	{ at, is_doubtful }: VmList,
	{ onHost, logs }: VmReading,
	now: number,
): StopVerdict {
	const { stopped, running } = newStopsOn(listed, onHost);
	const kept = running.filter(({ id }) => !isStartedSince(logs.get(id) ?? [], at));
	const lastStopAt = Math.max(0, ...stopped.map(({ stopped_at = now }) => stopped_at));
	const hasOutlastedOutage = is_doubtful || stopped.every(({ state }) => state === 'running');
	if (kept.length > 0) {
		if (Math.abs(now - lastStopAt) < 2 * timersMs.powerStateSync) return 'pending';
		const proven = kept.filter(({ id, updatedAt = 0 }) => updatedAt < at || logs.has(id));
		return hasOutlastedOutage && proven.length >= stopped.length ? 'guest' : 'unclear';
	}
	// These have a task, or were rebooted, so they may have kept running too.
	const others = onHost.filter((vm) => ['running', 'starting'].includes(vmConditionOf(vm)));
	const isLikeBoot = !hasOutlastedOutage && stopped.length > others.length;
	return isLikeBoot || stopped.length >= minStopsOfBoot ? 'boot' : 'unclear';
}

/**
 * Marks the list of a host that may never have stopped. Its heartbeats can show that later than a VM's
 * stop, so the stops that were taken for a boot are now `unclear`, unless their number proves one.
 */
export function withDoubt(last: VmList): VmList {
	const list = { ...last, is_doubtful: true };
	const stops = last.vms?.filter(({ is_stopped_by_nova }) => is_stopped_by_nova) ?? [];
	if (!last.vms || stops.length >= minStopsOfBoot) return list;
	const vms = last.vms.map(({ is_stopped_by_nova, ...vm }) =>
		is_stopped_by_nova ? { ...vm, is_doubtful: true } : vm,
	);
	return { ...list, vms };
}
