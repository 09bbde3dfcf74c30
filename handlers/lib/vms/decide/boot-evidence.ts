/**
 * Decides why VMs have stopped on a host that is back: because the host has rebooted, or because
 * their guests have shut themselves down. Only in the first case must they run again.
 *
 * Nova logs both as a stop without a user. But a reboot stops all VMs of a host at once, before
 * Nova has confirmed that any of them runs, whereas a guest stops only itself.
 */

import type { EpochMs } from '../../base/time.ts';
import type { Vm } from '../../model/openstack.ts';
import { timersMs } from '../../model/timers.ts';
import { vmConditionOf } from '../../model/vm-condition.ts';
import { isUnsettled, type ListedVm, type VmList } from '../../model/vm-list.ts';
import { type ActionLog, detectionMs, isStartedSince } from './action-log.ts';
import type { VmReading } from './reading.ts';

/**
 * If this many VMs stop at once, we assume that their host has rebooted, because guests rarely shut
 * themselves down together.
 */
const minStopsOfBoot = 3;

/**
 * What has stopped some VMs: a `boot` of their host, or each `guest` itself. `pending` means that
 * it is too early to tell, because nova-compute may be about to stop the other VMs too. With
 * `unclear`, a person has to decide.
 */
export type StopVerdict = 'boot' | 'guest' | 'pending' | 'unclear';

/** Whether an earlier reading has already seen this VM stopped, and has decided on the cause. */
export const isStopJudged = ({ state, is_stopped_by_nova }: ListedVm): boolean =>
	state === 'stopped' || state === 'starting' || is_stopped_by_nova === true;

/**
 * Takes the listed VMs that no earlier reading has seen stopped. Returns those that are stopped
 * now, and those that still run.
 */
export function newStopsOn(listed: readonly ListedVm[], onHost: readonly Vm[]) {
	// A VM is unsettled while it counts as down, or while it runs but may still be stopped by Nova or
	// Masakari.
	const watched = new Map(
		listed.filter((vm) => isUnsettled(vm) && !isStopJudged(vm)).map((vm) => [vm.id, vm]),
	);
	const hasStopped = (vm: Vm) => vmConditionOf(vm) === 'stopped';
	return {
		stopped: onHost.flatMap((vm) => (hasStopped(vm) && watched.get(vm.id)) || []),
		// nova-compute does not correct the status of a VM that has a task, so its status proves
		// nothing.
		running: onHost.filter(
			(vm) => watched.has(vm.id) && !vm.task && vmConditionOf(vm) === 'running',
		),
	};
}

/**
 * Returns what has stopped the VMs that are newly stopped. The caller must leave the VMs that their
 * owners have stopped out of `listed`.
 *
 * Consul can lose a host that keeps running, as when its agents hang. If each stop counted as a
 * reboot, `start_vms: auto` would then start a VM whose guest has shut itself down meanwhile.
 */
export function judgeNewStops(
	listed: readonly ListedVm[],
	{ at: lastFailureAt, is_doubtful }: VmList,
	{ onHost, logs }: VmReading,
	now: EpochMs,
): StopVerdict {
	const { stopped, running } = newStopsOn(listed, onHost);
	// An earlier outage may have stopped a VM that no reading has seen running since.
	const at = Math.min(
		lastFailureAt,
		...stopped.flatMap(({ state, since }) => (state !== 'running' && since) || []),
	);
	// A VM that has run through the outage shows that the host has not rebooted. One that was
	// started or moved there afterwards shows nothing.
	const kept = running.filter(
		({ id, arrivedAt = 0 }) => arrivedAt < at && !isStartedSince(logs.get(id) ?? [], at),
	);
	// `stopped_at` is not Nova's date of the stop. It is when a reading first saw the VM stopped with
	// the verdict `pending`, so a VM that is first seen stopped in this reading has none.
	const lastStopAt = Math.max(0, ...stopped.map(({ stopped_at = now }) => stopped_at));
	// The host may never have been down, or all these VMs were seen running after its return.
	const hasOutlastedOutage = is_doubtful || stopped.every(({ state }) => state === 'running');
	if (kept.length > 0) {
		// After a boot, nova-compute finds all its stopped VMs within `powerStateSync`, a minute.
		// The verdict waits twice as long.
		if (Math.abs(now - lastStopAt) < 2 * timersMs.powerStateSync) return 'pending';
		// A VM that has changed since the outage may have been started, unless its log shows no start.
		// One from just before the outage was detected may have waited for the dead host.
		const hasNoStart = (log?: ActionLog) => !!log && !isStartedSince(log, at - detectionMs);
		const proven = kept.filter((vm) => (vm.updatedAt ?? 0) < at || hasNoStart(logs.get(vm.id)));
		return hasOutlastedOutage && proven.length >= stopped.length ? 'guest' : 'unclear';
	}
	// No VM is proven to have kept running. But these have a task, or have been started since the
	// outage, so they may have kept running, and speak against a reboot.
	const others = onHost.filter((vm) => ['running', 'starting'].includes(vmConditionOf(vm)));
	const isLikeBoot = !hasOutlastedOutage && stopped.length > others.length;
	return isLikeBoot || stopped.length >= minStopsOfBoot ? 'boot' : 'unclear';
}

/**
 * Marks the list of a host that may never have stopped, because Nova went on receiving its
 * heartbeats. That can become known after a VM's stop was put down to a reboot. Such stops are now
 * doubtful, unless there are so many that they prove a reboot.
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
