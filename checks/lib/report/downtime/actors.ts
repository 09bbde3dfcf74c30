/** Finds in a VM's action log who has ended its downtime, and when exactly. */

import type { EpochMs } from '#core/base/time.ts';
import type { VmAction } from '#core/model/openstack.ts';
import { recoverySince } from '#core/model/stored-vm-lists.ts';
import { timersMs } from '#core/model/timers.ts';
import type { World } from '#core/model/world.ts';
import {
	type ActionLog,
	hasMasakariEvacuated,
	isStopAfterEvacuation,
} from '#core/vms/decide/action-log.ts';
import type { Actor, DowntimeEnd, DowntimeRecord, RecordedVm } from '../../model/downtime.ts';

type Records = Pick<World, 'stored' | 'settings'>;
export type EndedVm = RecordedVm & { readonly end: DowntimeEnd };

/** By a VM's last state, the actions that can have led to it. */
const actionsByState: Readonly<Record<DowntimeEnd['state'], readonly string[]>> = {
	running: ['evacuate', 'start', 'reboot', 'rebuild', 'resume', 'unshelve'],
	deleted: ['delete'],
	'stopped-by-owner': ['stop', 'suspend', 'shelve', 'pause', 'rescue'],
};

/** Whether the log has yet to be read. That of a VM whose host was only cut off would show nothing. */
export const awaitsActor = (vm: RecordedVm, { is_doubtful }: DowntimeRecord): vm is EndedVm =>
	vm.end !== undefined && vm.end.by === undefined && (!!vm.has_stopped || !is_doubtful);

/** hostmonitor stores the time of each request of its own just before it sends it. */
const isWithin = (at: EpochMs, first = Infinity, last = first) =>
	at >= first - timersMs.clockSkew && at <= last + 3 * timersMs.clockSkew;

/** Masakari locks a VM for its evacuation, which shows that it has acted. It cannot lock one that is locked already. */
const isLockedIn = (log: ActionLog) =>
	log.find(({ name, hasFailed }) => ['lock', 'unlock'].includes(name) && !hasFailed)?.name ===
	'lock';

/** `log` begins with `action`. */
function actorOf(
	{ name, user, at = 0 }: VmAction,
	log: ActionLog,
	vm: EndedVm,
	record: DowntimeRecord,
	{ stored, settings }: Records,
): Actor {
	if (user === null) return 'unknown';
	// Masakari stops a VM after its evacuation if the VM was not `ACTIVE` before, or had a task.
	const isOfEvacuation = name === 'evacuate' || isStopAfterEvacuation(log, 0);
	if (isOfEvacuation && hasMasakariEvacuated(log, 1)) return 'masakari';
	if (vm.end.state === 'running') {
		if (name !== 'evacuate' && isWithin(at, vm.tried_at))
			return settings.startsVms ? 'start_vms' : 'evacuate_vms';
		const rounds = recoverySince(record.at, record.host, stored)?.record.auto_evacuation;
		if (isWithin(at, rounds?.first_request_at, rounds?.last_request_at)) return 'evacuate_vms';
	}
	if (isOfEvacuation && isLockedIn(log)) return 'unknown';
	return log.findLast((action) => action.name === 'create')?.user === user ? 'owner' : 'user';
}

/** Returns who has ended a VM's downtime. The evacuations of other VMs may have shown which user is Masakari's. */
export function actorFinderOf(records: readonly DowntimeRecord[]): (end: DowntimeEnd) => Actor {
	const ends = records.flatMap(({ vms }) => vms.flatMap(({ end }) => end ?? []));
	const masakariUsers = new Set(ends.flatMap(({ by, user }) => (by === 'masakari' && user) || []));
	return ({ by = 'unknown', user = '' }) =>
		by === 'unknown' && masakariUsers.has(user) ? 'masakari' : by;
}

/** Returns the VM with what its log shows. `log` is null if Nova will not show it. */
export function withActor(
	vm: EndedVm,
	log: ActionLog | null,
	record: DowntimeRecord,
	world: Records,
): RecordedVm {
	const { end } = vm;
	const isRunning = end.state === 'running';
	const index = (log ?? []).findIndex(
		({ name, at = 0, hasFailed }) =>
			actionsByState[end.state].includes(name) &&
			!hasFailed &&
			at >= record.at - timersMs.clockSkew &&
			at <= end.at + timersMs.clockSkew,
	);
	const action = log?.[index];
	if (!log || !action) {
		// Every VM's log has an action, so an empty one shows nothing.
		const isResumed = !!log?.length && isRunning && end.on === undefined;
		return { ...vm, end: { ...end, by: isResumed ? 'host' : 'unknown' } };
	}
	// Nova dates the end of an action since Queens. A VM that is given up counts only until the request.
	const loggedAt = (isRunning ? action.changedAt : action.at) ?? end.at;
	return {
		...vm,
		...(isRunning && { has_stopped: true }),
		end: {
			...end,
			at: Math.max(record.at, Math.min(loggedAt, end.at)),
			by: actorOf(action, log.slice(index), vm, record, world),
			...(action.user && { user: action.user }),
		},
	};
}
