/**
 * Interprets a VM's action log, in which Nova lists who has asked for what, the newest action
 * first. The log is the only record of what an owner wanted, because Masakari resets the state of a
 * VM before it evacuates it.
 */

import type { EpochMs } from '../../base/time.ts';
import type { VmAction } from '../../model/openstack.ts';

export type ActionLog = readonly VmAction[];

/**
 * An outage is dated by its detection. An owner may have noticed the failure, and have reacted, up
 * to this much earlier.
 */
export const detectionMs = 60_000;
/**
 * Masakari locks a VM, evacuates it, and may stop it. These are the longest times between those
 * steps.
 */
const [lockToMoveMs, moveToStopMs] = [120_000, 600_000];

const startingActions = [
	'create',
	'start',
	'reboot',
	'resume',
	'unpause',
	'unshelve',
	'unrescue',
	'restore',
];
/**
 * These actions can make a VM run without a start, so a stop that is older than one of them says
 * nothing.
 */
const overridingActions = ['evacuate', 'rebuild', 'resetState'];

/**
 * Why a VM does not run. `nova` means that nobody asked for the stop: nova-compute found the guest
 * not running, as it does after a boot of the host, or after a shutdown from within the guest.
 */
export type StopCause = 'nova' | 'owner' | 'deletion' | 'pause';

export const isByOwner = (cause: StopCause | null | undefined): boolean =>
	!!cause && cause !== 'nova';

const causesByAction: ReadonlyMap<string, StopCause> = new Map([
	['stop', 'owner'],
	['suspend', 'owner'],
	['shelve', 'owner'],
	['delete', 'deletion'],
	['pause', 'pause'],
	['rescue', 'pause'],
]);

export const isBefore = ({ at = Infinity }: VmAction, outageAt: EpochMs) =>
	at < outageAt - detectionMs;

/**
 * Whether the action at `index` directly follows an action called `name` of the same user, within
 * `withinMs`. Resets of the VM's state between the two are ignored.
 */
function follows(log: ActionLog, index: number, name: string, withinMs: number): boolean {
	const { user, at = 0 } = log[index] ?? {};
	const previous = log.slice(index + 1).find((action) => action.name !== 'resetState');
	return previous?.name === name && previous.user === user && at - (previous.at ?? 0) <= withinMs;
}

/** Whether the action at `index` is a stop by the user who has just evacuated the VM, as Masakari sends it. */
export const isStopAfterEvacuation = (log: ActionLog, index: number): boolean =>
	log[index]?.name === 'stop' && follows(log, index, 'evacuate', moveToStopMs);

/** Returns why a VM does not run, or null if nobody has stopped it since its last start. */
export function stopCauseIn(log: ActionLog, outageAt: EpochMs): StopCause | null {
	let found: 'nova' | null = null;
	for (const [index, action] of log.entries()) {
		const { name, user, hasFailed } = action;
		const isOld = isBefore(action, outageAt);
		if (startingActions.includes(name) && !hasFailed) break;
		if (overridingActions.includes(name) && isOld) break;
		const cause = causesByAction.get(name);
		if (!cause || (hasFailed && isOld)) continue;
		// Two kinds of stop are not an owner's, so the search goes on behind them. A stop without a
		// user is nova-compute's. A stop right after an evacuation by the same user is Masakari's.
		if (user === null) found = 'nova';
		else if (name !== 'stop' || !follows(log, index, 'evacuate', moveToStopMs)) return cause;
	}
	return found;
}

export const isStartedSince = (log: ActionLog, outageAt: EpochMs): boolean =>
	log.some(
		({ name, at = Infinity, hasFailed }) =>
			startingActions.includes(name) && !hasFailed && at >= outageAt,
	);

/**
 * Whether Masakari has sent any of the VM's last `lastCount` evacuations. Masakari locks a VM just
 * before it evacuates it, and `restart-vms` never does, so the lock tells them apart.
 */
export const hasMasakariEvacuated = (log: ActionLog, lastCount: number): boolean =>
	log
		.flatMap(({ name }, index) => (name === 'evacuate' ? index : []))
		.slice(0, lastCount)
		.some((index) => follows(log, index, 'lock', lockToMoveMs));

/**
 * Whether Masakari has set the VM's last lock. That is so if an evacuation followed the lock, or if
 * it was set during the outage by another user than the one who created the VM.
 */
export function isLockOfMasakari(log: ActionLog, outageAt: EpochMs): boolean {
	const index = log.findIndex(({ name }) => name === 'lock');
	const lock = log[index];
	if (!lock) return false;
	const isForMove = ({ name }: VmAction, i: number) =>
		name === 'evacuate' && follows(log, i, 'lock', lockToMoveMs);
	// Masakari's engine may have been killed after the lock, and before it asked for the evacuation.
	// Nova sends only the newest 1,000 actions. Without the creation, the lock may be the owner's.
	const creation = log.findLast(({ name }) => name === 'create');
	const isByStranger = !!creation && lock.user !== creation.user && (lock.at ?? 0) >= outageAt;
	return log.slice(0, index).some(isForMove) || isByStranger;
}

/**
 * Whether Masakari's retry has moved the VM and then stopped it, and nobody has tried to start it
 * since. A failed evacuation leaves a VM in ERROR. The retry takes that for the VM's state before
 * the failure, and restores it on the new host.
 */
export function isStoppedAfterRetry(log: ActionLog, outageAt: EpochMs): boolean {
	const index = log.findIndex(({ name }) => name === 'stop' || startingActions.includes(name));
	const attempts = log.filter(
		(action) => action.name === 'evacuate' && !isBefore(action, outageAt),
	);
	return (
		log[index]?.name === 'stop' &&
		follows(log, index, 'evacuate', moveToStopMs) &&
		hasMasakariEvacuated(log, 1) &&
		attempts.length > 1
	);
}
