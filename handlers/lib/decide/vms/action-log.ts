/**
 * Interprets a VM's action log, which has the newest first. It is the only record of what an owner
 * wanted, because Masakari resets the state of a VM before it evacuates it.
 */

import type { VmAction } from '../../model/openstack.ts';

export type ActionLog = readonly VmAction[];

/** An outage is dated by its detection, and owners may have noticed it this much earlier. */
const detectionMs = 60_000;
/** Masakari evacuates a VM within this time of locking it, and stops it within that of the evacuation. */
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
/** After these a VM can run although its owner has asked for a stop, and nobody for a start. */
const overridingActions = ['evacuate', 'rebuild', 'resetState'];

/** `nova`: nova-compute found it not running, as after a boot of its host or a shutdown from within. */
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

const isBefore = ({ at = Infinity }: VmAction, outageAt: number) => at < outageAt - detectionMs;

/** Whether the same user has done `name` shortly before the action at `index`, and only resets since. */
function follows(log: ActionLog, index: number, name: string, withinMs: number): boolean {
	const { user, at = 0 } = log[index] ?? {};
	const previous = log.slice(index + 1).find((action) => action.name !== 'resetState');
	return previous?.name === name && previous.user === user && at - (previous.at ?? 0) <= withinMs;
}

/** Returns why a VM does not run, or null if nobody has stopped it since its last start. */
export function stopCauseIn(log: ActionLog, outageAt: number): StopCause | null {
	let found: 'nova' | null = null;
	for (const [index, action] of log.entries()) {
		const { name, user, hasFailed } = action;
		const isOld = isBefore(action, outageAt);
		if (startingActions.includes(name) && !hasFailed) break;
		if (overridingActions.includes(name) && isOld) break;
		const cause = causesByAction.get(name);
		if (!cause || (hasFailed && isOld)) continue;
		// nova-compute also stops a VM after its owner has, and Masakari one that it has moved.
		if (user === null) found = 'nova';
		else if (name !== 'stop' || !follows(log, index, 'evacuate', moveToStopMs)) return cause;
	}
	return found;
}

export const isStartedSince = (log: ActionLog, outageAt: number): boolean =>
	log.some(
		({ name, at = Infinity, hasFailed }) =>
			startingActions.includes(name) && !hasFailed && at >= outageAt,
	);

/** Whether Masakari has sent one of the last evacuations. It locks a VM first, and `restart-vms` never does. */
export const hasMasakariEvacuated = (log: ActionLog, lastCount: number): boolean =>
	log
		.flatMap(({ name }, index) => (name === 'evacuate' ? index : []))
		.slice(0, lastCount)
		.some((index) => follows(log, index, 'lock', lockToMoveMs));

/** Whether the last lock is one that Masakari has set for an evacuation, or was set in the outage by a stranger. */
export function isLockOfMasakari(log: ActionLog, outageAt: number): boolean {
	const index = log.findIndex(({ name }) => name === 'lock');
	const lock = log[index];
	if (!lock) return false;
	const isForMove = ({ name }: VmAction, i: number) =>
		name === 'evacuate' && follows(log, i, 'lock', lockToMoveMs);
	// Its engine may have been killed between the two requests.
	const isByStranger = lock.user !== log.at(-1)?.user && (lock.at ?? 0) >= outageAt;
	return log.slice(0, index).some(isForMove) || isByStranger;
}
