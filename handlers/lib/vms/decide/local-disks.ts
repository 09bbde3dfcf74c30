/**
 * Decides which VMs an evacuation has given new, empty local disks, and whether their host still has the old
 * ones. Its nova-compute deletes those when it starts, and with them the last copy of that data.
 */

import type { Evacuation } from '../../model/openstack.ts';
import { mayHaveLocalDisk } from '../../model/vm-condition.ts';
import type { LocalDisk, VmList } from '../../model/vm-list.ts';
import { allVmsIn, type Circumstances, namedVmOf, type VmReading } from './reading.ts';

/** Returns the VMs that have left their host since its nova-compute last started. */
export const vmsWithOldDisks = (evacuations: readonly Evacuation[]): Set<string> =>
	new Set(evacuations.flatMap(({ vm, status }) => (status === 'done' ? vm : [])));

/** Returns the list's field after a reading. Stopped VMs count too, because Masakari evacuates them as well. */
export function localDisksAfter(
	last: VmList,
	reading: VmReading,
	{ asksAboutDisks }: Circumstances,
): Pick<VmList, 'local_disks'> {
	const seen = asksAboutDisks ? allVmsIn(reading).filter(mayHaveLocalDisk).map(namedVmOf) : [];
	const all = new Map<string, LocalDisk>(
		[...seen, ...(last.local_disks ?? [])].map((vm) => [vm.id, vm]),
	);
	const kept = vmsWithOldDisks(reading.evacuations);
	const local_disks = [...all.values()].map((vm): LocalDisk => {
		if (kept.has(vm.id)) return { ...vm, old_disk: 'kept' };
		const isDeleted = reading.evacuations.some(
			(record) => record.vm === vm.id && record.status === 'completed',
		);
		return isDeleted ? { ...vm, old_disk: 'deleted' } : vm;
	});
	return local_disks.length > 0 ? { local_disks } : {};
}
