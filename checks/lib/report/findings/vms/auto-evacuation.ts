/** Decides what the alert about a failed evacuation says of `evacuate_vms: auto`. */

import type { EpochMs } from '#core/base/time.ts';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { type FencingStatus, fencingStatusOf } from '#core/decide/host/fencing-status.ts';
import type { Incident } from '#core/model/incident.ts';
import { allStrayGuests, recoveryOf, vmListOf } from '#core/model/stored-vm-lists.ts';
import { downVmsOf } from '#core/model/vm-list.ts';
import type { World } from '#core/model/world.ts';
import { hasTriedTooLong, vmsToEvacuate } from '#core/vms/decide/auto-evacuation.ts';
import { areBeingStarted, operatorsObjection } from '#core/vms/decide/auto-start.ts';
import { whyLeft } from '#core/vms/decide/count.ts';
import { queuesThatMayHold } from '#core/vms/decide/queued-requests.ts';
import type { NotifiedHostFacts } from '../../../model/finding-facts.ts';
import { confirmationMs } from './deadline.ts';

/** A round reads the BMC or Ceph again, so a host that has run and is off again is no obstacle. */
const mayBeProvenAgain = (status: FencingStatus): boolean =>
	(status.kind === 'proven' || (status.kind === 'refuted' && status.by === 'ran-again')) &&
	(status.source === 'bmc' || status.source === 'block');

/** Returns the queues in which the rebuild of a VM may wait. `sentAt` dates Nova's open record, if it has one. */
export function waitOfRebuild(id: string, sentAt: EpochMs | undefined, host: string, world: World) {
	const list = vmListOf(host, world.stored);
	// The failed host closes the record when it boots, although the request still waits.
	const at = sentAt ?? list?.queued_requests?.find((request) => request.id === id)?.at;
	if (at !== undefined) return { queues: queuesThatMayHold(at, host, world) };
	return { queues: [], ...(list?.back_at === undefined && { by_owner: true as const }) };
}

/** Returns the first VM of the host whose rebuild will probably never end. */
export function hangingRebuildOf(host: string, world: World): NotifiedHostFacts['hanging'] {
	const vm = vmListOf(host, world.stored)?.vms?.find(({ rebuild }) => rebuild?.hangs);
	if (!vm?.rebuild) return undefined;
	const [{ id, name }, { since, record, on }] = [vm, vm.rebuild];
	const sentAt = record === undefined ? undefined : since;
	return { id, name, hosts: on ? [on] : [], ...waitOfRebuild(id, sentAt, host, world) };
}

/**
 * Returns whether hostmonitor is `trying` to finish this evacuation, or has `stopped` because that needs
 * an operator. Returns undefined if it was never to be expected, so that the alert need not mention it.
 */
export function autoEvacuationState(
	host: string,
	incident: Incident,
	world: World,
): NotifiedHostFacts['auto_evacuation'] {
	const vms = vmsToEvacuate(host, world);
	const { auto_evacuation: last } = incident;
	if (vms.length === 0 && last === undefined) return undefined;
	const strayGuests = allStrayGuests(world.stored);
	const facts = evaluateHost(host, world);
	const isProven = mayBeProvenAgain(fencingStatusOf(facts, world));
	const mayHelp =
		isProven && vms.some((vm) => whyLeft(vm, incident) !== 'skipped' && !strayGuests.has(vm.id));
	const needsOperator = last?.needs_operator || hangingRebuildOf(host, world) !== undefined;
	if (mayHelp && !needsOperator && !hasTriedTooLong(incident, world)) return 'trying';
	const isHeldByOperator = operatorsObjection(facts, world) !== null;
	return mayHelp || (last?.requests && !isHeldByOperator) ? 'stopped' : undefined;
}

/** Whether `evacuate_vms` has left VMs of the host down: it has stopped, the host has booted, or the setting is gone. */
export function hasAbandonedVms(host: string, world: World): boolean {
	const [facts, list] = [evaluateHost(host, world), vmListOf(host, world.stored)];
	const { incident } = facts;
	if (!list || operatorsObjection(facts, world)) return false;
	if (incident && autoEvacuationState(host, incident, world) === 'trying') return false;
	// Until Nova has been read after the host's boot and its return to service, the list is out of date.
	const { served_at = 0 } = recoveryOf(host, list, world.stored)?.record ?? {};
	const isUnread = list.back_at && world.now - Math.max(list.back_at, served_at) < confirmationMs;
	return !isUnread && downVmsOf(list).length > 0 && !areBeingStarted(facts, list, world);
}
