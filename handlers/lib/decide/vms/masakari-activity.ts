/**
 * Tells a Masakari that works from one that has lost a recovery. An engine that is restarted drops
 * its work, but leaves the notification `running` and some VMs locked. Only Nova shows the difference.
 */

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
 * Beside its wait, Masakari needs at most this long to begin the first move. Nova may spend a minute
 * of that in a call to the dead host.
 */
const maxFirstMoveMs = 150_000;
/** Masakari gives a move `wait_period_after_evacuation`, for which the manual advises 360 s. */
const maxMoveMs = 390_000;
const defaultWaitMs = 180_000;

/** Returns how long after its status `running` Masakari must have begun to move VMs. */
const maxTimeToBeginMs = ({ masakariWaitMs = Infinity }: Settings): number =>
	Math.min(masakariWaitMs + maxFirstMoveMs, maxNoProgressMs);

/** Returns when a `running` recovery counts as lost, unless Masakari begins another move before. */
export function lostAtOf(
	incident: Incident | undefined,
	list: VmList | undefined,
	settings: Settings,
): number {
	const { masakari_status, ended_as, status_at = Infinity } = incident ?? {};
	if (masakari_status !== 'running' || !list) return Infinity;
	const { last = -Infinity } = list.moves ?? {};
	if (ended_as) return Math.max(last, status_at) + timersMs.rebuild;
	// Its retry waits again, and may begin before any cycle has seen the status `error`.
	const nextMoveBy = last + maxMoveMs + (settings.masakariWaitMs ?? defaultWaitMs);
	// One cycle dates the moves a moment before the status.
	const hasBegun = last > status_at - timersMs.detectionSkew;
	return hasBegun ? nextMoveBy : Math.max(nextMoveBy, status_at + maxTimeToBeginMs(settings));
}

export const uncountedRecords = ({ moves }: VmList, records: readonly Evacuation[]): Evacuation[] =>
	records.filter(({ id }) => id > (moves?.record ?? 0));

/**
 * Returns the list's `moves` after a reading. Until the recovery is lost, each new record and each
 * arrival is progress. Afterwards operators move VMs, so only what Masakari itself has sent counts.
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
	// A late record has its own date, because a command reads it anew in each run, and stores nothing.
	const lateMoves = news.filter(isMasakaris).map(({ createdAt = now }) => Math.min(createdAt, now));
	const hasProgress = now < lostAt ? news.length > 0 || hasArrival : lateMoves.length > 0;
	// Without its log a record stays uncounted, so that `restart-vms` judges it with its own rights.
	if (!hasProgress && (news.length === 0 || news.some(({ vm }) => !logs.has(vm)))) return moves;
	return {
		count: new Set(evacuations.map(({ vm }) => vm)).size,
		first: moves?.first ?? now,
		last: now < lostAt ? now : Math.max(moves?.last ?? 0, ...lateMoves),
		record: Math.max(moves?.record ?? 0, ...news.map(({ id }) => id)),
	};
}

/** Whether this reading has to search all VMs for the locks of a lost recovery. Later ones follow those. */
export const searchesLocks = ({ locked }: VmList, { lostAt, now }: Circumstances): boolean =>
	locked === undefined && now >= lostAt;

/** Returns the VMs that a lost recovery has left locked, or undefined while that is not known. */
export function locksAfter(
	list: VmList,
	reading: VmReading,
	circumstances: Circumstances,
): VmList['locked'] {
	const { evacuations, elsewhere, logs } = reading;
	const shown = new Map(allVmsIn(reading).map((vm) => [vm.id, vm]));
	const isRead = (id: string) => shown.has(id) || elsewhere.has(id);
	if (!searchesLocks(list, circumstances))
		return list.locked?.filter(({ id }) => !isRead(id) || shown.get(id)?.isLocked);
	if (!evacuations.every(({ vm }) => isRead(vm))) return undefined;
	return [...shown.values()]
		.filter(({ id, isLocked }) => isLocked && isLockOfMasakari(logs.get(id) ?? [], list.at))
		.map(namedVmOf);
}
