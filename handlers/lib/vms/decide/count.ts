/**
 * Sums up a list of VMs for the incident that is to recover them. Masakari can report a recovery as
 * finished although VMs do not run, and as failed although they do.
 */

import type { EpochMs } from '../../base/time.ts';
import { reasons } from '../../messages/reasons.ts';
import { shorten } from '../../messages/text.ts';
import type { Incident, VmCount } from '../../model/incident.ts';
import {
	awaitsListing,
	isStoppedAfterMove,
	type ListedVm,
	mustRun,
	type VmList,
} from '../../model/vm-list.ts';

/** At most this many VMs are listed by name. */
const maxNamedVms = 5;

/**
 * Why a VM is still on its failed host. `failed`: Nova could not move it. `skipped`: Masakari has
 * finished without it. `given-up`: Masakari has ended with an error. `waits`: it may still be moved.
 */
export type WhyLeft = 'failed' | 'skipped' | 'given-up' | 'waits';

export function whyLeft({ status }: ListedVm, incident: Incident | undefined): WhyLeft {
	if (status === 'ERROR') return 'failed';
	const { masakari_status } = incident ?? {};
	// Masakari can finish before a rebuild has ended. It has not skipped a VM whose destination then fails.
	if (masakari_status === 'finished') return status === 'REBUILD' ? 'failed' : 'skipped';
	return masakari_status === 'failed' || masakari_status === 'ignored' ? 'given-up' : 'waits';
}

/**
 * Returns the count to store in the incident. Until Nova has listed the VMs of this outage, that is
 * the previous count, if any. VMs that their owners have stopped or deleted are not counted.
 */
export function countVms(list: VmList, incident: Incident, now: EpochMs): VmCount | undefined {
	const { vms: previous } = incident;
	const vms = list.vms?.filter(mustRun);
	if (!vms || awaitsListing(list)) return previous;
	// If the host has failed again, its new list keeps only those VMs of this outage that were still
	// down. An empty list must therefore not replace a complete count.
	const isComplete = previous && previous.running === previous.total;
	if (isComplete && vms.length === 0) return previous;
	const running = vms.filter(({ state }) => state === 'running');
	// These run again on their original host, which is back.
	const stayed = running.filter(({ on }) => on === undefined).length;
	const isLeft = (vm: ListedVm, cause: WhyLeft) =>
		vm.state === 'left' && whyLeft(vm, incident) === cause;
	const failed = vms.filter(
		(vm) => vm.state !== 'running' && (vm.status === 'ERROR' || vm.fault || isLeft(vm, 'failed')),
	);
	const skipped = vms.filter((vm) => isLeft(vm, 'skipped'));
	const why = [
		...failed.map((vm) =>
			isStoppedAfterMove(vm)
				? reasons.vmStoppedByMasakari(vm.name)
				: reasons.vmFailed(vm.name, vm.fault ?? null),
		),
		...skipped.map(({ name }) => reasons.vmSkipped(name)),
	];
	const unprotected = vms.filter((vm) => vm.is_unprotected && vm.state !== 'running').length;
	const moved = running.length - stayed;
	const hasProgress = moved > (previous?.running ?? 0) - (previous?.stayed ?? 0);
	const firstAt = previous?.first_at ?? (moved > 0 ? now : undefined);
	const lastAt = hasProgress ? now : previous?.last_at;
	return {
		total: vms.length,
		running: running.length,
		failed: failed.length,
		why: why.slice(0, maxNamedVms).map((reason) => shorten(reason, 200)),
		...(firstAt !== undefined && { first_at: firstAt }),
		...(lastAt !== undefined && { last_at: lastAt }),
		...(stayed > 0 && { stayed }),
		...(unprotected > 0 && { unprotected }),
	};
}
