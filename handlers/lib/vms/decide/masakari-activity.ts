/**
 * Decides whether Masakari is still working on a recovery, or has lost it. An engine that is
 * restarted drops its work, but leaves the notification `running` and some VMs locked. Masakari's
 * API does not show that. So a recovery counts as lost once Nova has shown no new move of a VM for
 * too long.
 */

import type { EpochMs } from '../../base/time.ts';
import type { Incident } from '../../model/incident.ts';
import type { Evacuation } from '../../model/openstack.ts';
import type { Settings } from '../../model/settings.ts';
import { timersMs } from '../../model/timers.ts';
import type { VmList } from '../../model/vm-list.ts';
import { hasMasakariEvacuated, isLockOfMasakari } from './action-log.ts';
import { allVmsIn, type Circumstances, namedVmOf, type VmReading } from './reading.ts';

/** How long a recovery may move no VM if nothing more is known. */
export const maxNoProgressMs = 900_000;
/**
 * After `wait_period_after_service_update`, Masakari needs at most this long to begin the first
 * move. Nova may spend a minute of that in a call to the dead host.
 */
export const maxFirstMoveMs = 150_000;
/** Masakari gives a move `wait_period_after_evacuation`, for which the manual advises 360 s. */
export const maxMoveMs = 390_000;

/** Once all VMs run, a Masakari that works ends the recovery within this time. */
const maxWrapUpMs = 240_000;

/** Returns Masakari's `wait_period_after_service_update`, or its default if we were not told. */
export const masakariWaitMsOf = ({ masakariWaitMs = 180_000 }: Settings): number => masakariWaitMs;

/** Returns how long after its status `running` Masakari must have begun to move VMs. */
const maxTimeToBeginMs = ({ masakariWaitMs = Infinity }: Settings): number =>
	Math.min(masakariWaitMs + maxFirstMoveMs, maxNoProgressMs);

/** Returns when a `running` recovery counts as lost, unless Masakari begins another move before. */
export function lostAtOf(
	incident: Pick<Incident, 'masakari_status' | 'ended_as' | 'status_at'> | undefined,
	list: VmList | undefined,
	settings: Settings,
): EpochMs {
	const { masakari_status, ended_as, status_at = Infinity } = incident ?? {};
	if (masakari_status !== 'running' || !list) return Infinity;
	const { last = -Infinity } = list.moves ?? {};
	// Masakari has ended the recovery, and only a rebuild or a start in Nova keeps it `running`.
	const starts = (list.vms ?? []).map(({ tried_at = 0 }) => tried_at);
	if (ended_as) return Math.max(last, status_at, ...starts) + timersMs.rebuild;
	// Masakari's retry begins with its whole wait again. That wait is always allowed for, because the
	// retry may begin before any cycle has seen the status `error`.
	const nextMoveBy = last + maxMoveMs + masakariWaitMsOf(settings);
	// A cycle that sees both the first move and the status `running` dates the move slightly earlier.
	const hasBegun = last > status_at - timersMs.detectionSkew;
	return hasBegun ? nextMoveBy : Math.max(nextMoveBy, status_at + maxTimeToBeginMs(settings));
}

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
