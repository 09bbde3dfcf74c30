/**
 * Finds Masakari's progress in a reading of Nova, from which `model/lost-recovery.ts` tells whether it is
 * still working, and the locks that a lost recovery has left.
 */

import type { EpochMs } from '../../base/time.ts';
import type { Evacuation } from '../../model/openstack.ts';
import type { VmList } from '../../model/vm-list.ts';
import { hasMasakariEvacuated, isLockOfMasakari } from './action-log.ts';
import { allVmsIn, type Circumstances, namedVmOf, type VmReading } from './reading.ts';

/** Once all VMs run, a Masakari that works ends the recovery within this time. */
const maxWrapUpMs = 240_000;

export const uncountedRecords = ({ moves }: VmList, records: readonly Evacuation[]): Evacuation[] =>
	records.filter(({ id }) => id > (moves?.record ?? 0));

/**
 * Returns the list's `moves` after a reading of Nova. Until the recovery counts as lost, each new
 * record and each VM that arrives is Masakari's progress. Afterwards operators may move VMs too, so
 * only an evacuation that the action log attributes to Masakari counts.
 */
export function movesAfter(
	list: VmList,
	reading: VmReading,
	{ lostAt, now }: Circumstances,
): VmList['moves'] {
	const { moves, vms = [] } = list;
	const { evacuations, elsewhere, logs } = reading;
	const news = uncountedRecords(list, evacuations);
	const isMasakaris = ({ vm, createdAt = now }: Evacuation) => {
		const [log, count] = [logs.get(vm), news.filter((other) => other.vm === vm).length];
		return log ? hasMasakariEvacuated(log, count) : createdAt < lostAt;
	};
	const hasArrival = vms.some(
		({ id, state, on }) => state === 'moving' && !on && elsewhere.get(id),
	);
	// A move that comes after the recovery was lost is dated by its record, and not by this reading.
	// A command stores nothing, so it would otherwise find the same move new in each run.
	const lateMoves = news.filter(isMasakaris).map(({ createdAt = now }) => Math.min(createdAt, now));
	const hasProgress = now < lostAt ? news.length > 0 || hasArrival : lateMoves.length > 0;
	// If we may not read a VM's action log, its record stays uncounted. `restart-vms` can then
	// attribute it, with the operator's credentials.
	if (!hasProgress && (news.length === 0 || news.some(({ vm }) => !logs.has(vm)))) return moves;
	return {
		count: new Set(evacuations.map(({ vm }) => vm)).size,
		first: moves?.first ?? now,
		last: now < lostAt ? now : Math.max(moves?.last ?? 0, ...lateMoves),
		record: Math.max(moves?.record ?? 0, ...news.map(({ id }) => id)),
	};
}

/**
 * Returns when a recovery that has no final status counts as over: when it is lost, or when all its
 * VMs have long been running.
 */
export const endWithoutStatusAt = (list: VmList | undefined, lostAt: EpochMs): EpochMs =>
	Math.min(lostAt, (list?.running_at ?? Infinity) + maxWrapUpMs);

/**
 * Whether this reading has to search all VMs for locks that a lost recovery has left. That is done
 * once. Later readings only check whether those VMs are still locked.
 */
export const searchesLocks = (list: VmList, { lostAt, now }: Circumstances): boolean =>
	list.locked === undefined && lostAt < Infinity && now >= endWithoutStatusAt(list, lostAt);

/** Returns the VMs that Masakari has left locked, or undefined while that is not known. */
export function locksAfter(
	list: VmList,
	reading: VmReading,
	circumstances: Circumstances,
): VmList['locked'] {
	const { evacuations, elsewhere, logs } = reading;
	const shown = new Map(allVmsIn(reading).map((vm) => [vm.id, vm]));
	const isRead = (id: string) => shown.has(id) || elsewhere.has(id);
	const found = [...shown.values()]
		.filter(({ id, isLocked }) => isLocked && isLockOfMasakari(logs.get(id) ?? [], list.at))
		.map(namedVmOf);
	if (searchesLocks(list, circumstances))
		return evacuations.every(({ vm }) => isRead(vm)) ? found : undefined;
	const kept = list.locked?.filter(({ id }) => !isRead(id) || shown.get(id)?.isLocked);
	// A recovery that ends leaves locks too, if Nova was too slow for Masakari's request to unlock.
	const news = found.filter(({ id }) => !kept?.some((vm) => vm.id === id));
	return circumstances.recovery === 'over' && news.length > 0 ? [...(kept ?? []), ...news] : kept;
}
