/**
 * Decides whether Masakari is still working on a recovery, or has lost it. An engine that is
 * restarted drops its work, but leaves the notification `running` and some VMs locked. Masakari's
 * API does not show that. So a recovery counts as lost once Nova has shown no new move of a VM for
 * too long.
 */

import type { EpochMs } from '../base/time.ts';
import { hostOfRecord } from './history.ts';
import type { Incident } from './incident.ts';
import type { Settings } from './settings.ts';
import { vmListOf } from './stored-vm-lists.ts';
import { timersMs } from './timers.ts';
import type { VmList } from './vm-list.ts';
import type { World } from './world.ts';

/** How long a recovery may move no VM if nothing more is known. */
export const maxNoProgressMs = 900_000;
/**
 * After `wait_period_after_service_update`, Masakari needs at most this long to begin the first
 * move. Nova may spend a minute of that in a call to the dead host.
 */
export const maxFirstMoveMs = 150_000;
/** Masakari gives a move `wait_period_after_evacuation`, for which the manual advises 360 s. */
export const maxMoveMs = 390_000;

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

/** Returns the ids of our notifications that a restart of the engine has left `running`. */
export function lostNotifications({
	stored,
	settings,
	now,
}: Pick<World, 'stored' | 'settings' | 'now'>): ReadonlySet<string> {
	const records = [
		...Object.entries(stored.incidents).map(([host, { value }]) => [host, value] as const),
		...Object.entries(stored.history).map(
			([key, { value }]) => [hostOfRecord(key, value), value] as const,
		),
	];
	return new Set(
		records
			.filter(([, { masakari_status, ended_as }]) => masakari_status === 'running' && !ended_as)
			.filter(([host, record]) => now >= lostAtOf(record, vmListOf(host, stored), settings))
			.flatMap(([, { uuid }]) => uuid ?? []),
	);
}

export const isLostNotification = (
	uuid: string,
	world: Pick<World, 'stored' | 'settings' | 'now'>,
): boolean => lostNotifications(world).has(uuid);
