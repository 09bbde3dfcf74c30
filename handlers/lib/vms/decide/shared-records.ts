/**
 * Finds a failed rebuild that Nova's records do not show (I23).
 *
 * A retry takes over the record of an attempt whose request still waits in its destination's queue, and
 * leaves its own record open, without a destination. If that host then boots, two hosts rebuild the VM, and
 * write into one record. The slower host starts its guest, fails, and sets the VM to `ERROR`. If the
 * faster host stores `done` after that, only the events of the VM's actions name the slower one.
 */

import { hasFailed } from '../../decide/incident/evacuations.ts';
import type { ActionEvent, Evacuation, Vm } from '../../model/openstack.ts';
import { isRefusal } from './refusals.ts';

/** Returns the record that has moved a VM into `ERROR`, if `open` is of a retry that has taken it over. */
export function sharedRecordOf(
	open: Evacuation,
	evacuations: readonly Evacuation[],
	vm: Vm,
): Evacuation | undefined {
	if (open.status !== 'accepted' || open.to !== null || vm.status !== 'ERROR') return undefined;
	return evacuations.find((one) => one.vm === open.vm && one.id < open.id && one.status === 'done');
}

/**
 * Returns the open record as that of the failed rebuild, if the shared record's events show one that no record
 * names. The VM's own host does not count, because it can have only one guest of the VM.
 */
export function withHiddenFailure(
	open: Evacuation,
	events: readonly ActionEvent[],
	evacuations: readonly Evacuation[],
	vm: Vm,
): Evacuation {
	const named = evacuations.flatMap((one) => (one.vm === open.vm && hasFailed(one) ? one.to : []));
	const to = events.find(
		(event) =>
			event.name === 'compute_rebuild_instance' &&
			event.error !== null &&
			!isRefusal(event) &&
			![vm.host, ...named].includes(event.host),
	)?.host;
	return to ? { ...open, to, status: 'failed' } : open;
}
