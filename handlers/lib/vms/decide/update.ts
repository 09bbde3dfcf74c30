/** Updates a list of VMs with one reading of Nova, and says which action logs that takes. */

import type { EpochMs } from '../../base/time.ts';
import { disabledByOperator } from '../../decide/host/disabled.ts';
import { isHeartbeat, readingOf } from '../../decide/host/heartbeats.ts';
import type { ComputeService, Vm } from '../../model/openstack.ts';
import {
	awaitsStart,
	hasIdleGuest,
	isStoppedOrBroken,
	runsInError,
	vmConditionOf,
	wasRunning,
} from '../../model/vm-condition.ts';
import {
	awaitsListing,
	isDown,
	isUnsettled,
	type ListedVm,
	type PausedVm,
	type VmList,
} from '../../model/vm-list.ts';
import { isByOwner } from './action-log.ts';
import { judgeNewStops, newStopsOn } from './boot-evidence.ts';
import { localDisksAfter } from './local-disks.ts';
import { locksAfter, movesAfter, searchesLocks, uncountedRecords } from './masakari-activity.ts';
import { migrationsAfter } from './migrations.ts';
import { unreadQueueAfter } from './old-requests.ts';
import { queuedRequestsAfter } from './queued-requests.ts';
import {
	allVmsIn,
	type Circumstances,
	namedVmOf,
	type VmReading,
	withNovaDate,
} from './reading.ts';
import { stopCauseOf, withEvidence } from './states.ts';
import { strayGuestsAfter } from './stray-guests.ts';

type ReadingWithoutLogs = Omit<VmReading, 'logs'>;

/**
 * Whether an evacuation of this outage may have put the VM into ERROR. That also happens to a VM that its
 * owner had stopped, which the power state shows.
 */
const mayHaveFailedToMove = ({ status, power }: Vm, { recovery }: Circumstances): boolean =>
	status === 'ERROR' && recovery !== 'none' && power !== 'shut-down';

/**
 * Returns the VMs on the host that are added to its list. After the first reading, none is added
 * once Masakari was notified or the host is back, because a VM's status then no longer shows
 * whether it ran when the host failed.
 */
function newVmsOn(list: VmList, onHost: readonly Vm[], circumstances: Circumstances): Vm[] {
	const { at, vms, stopped_after = Infinity, back_at } = list;
	const isFirstReading = awaitsListing(list);
	if (!isFirstReading && (back_at !== undefined || circumstances.recovery !== 'none')) return [];
	const isStoppedByOutage = (vm: Vm) =>
		mayHaveFailedToMove(vm, circumstances)
			? (vm.updatedAt ?? at) >= at
			: (vm.updatedAt ?? 0) >= stopped_after;
	// Nova accepts an owner's start or reboot of a VM whose host is down, and that VM should run from then on.
	const isWanted = (vm: Vm) => wasRunning(vm) || (back_at === undefined && awaitsStart(vm));
	const known = new Set(vms?.filter(isDown).map(({ id }) => id));
	return onHost.filter(
		(vm) =>
			!known.has(vm.id) &&
			(isWanted(vm) || (isFirstReading && isStoppedOrBroken(vm) && isStoppedByOutage(vm))),
	);
}

/**
 * Returns the VMs that were evacuated before the list was first read. A VM that is stopped on its
 * new host is left out, because an evacuation keeps a stopped VM stopped.
 */
function movedBeforeFirstReading(list: VmList, { elsewhere }: ReadingWithoutLogs): Vm[] {
	const isNew = ({ id }: Vm) => awaitsListing(list) && !list.vms?.some((vm) => vm.id === id);
	const moved = allVmsIn({ onHost: [], elsewhere }).filter(isNew);
	return moved.filter((vm) => wasRunning(vm) || vm.status === 'ERROR');
}

const lastOfEach = <T extends { readonly id: string }>(vms: readonly T[]): T[] => [
	...new Map(vms.map((vm) => [vm.id, vm])).values(),
];

function withJoiningVms(
	list: VmList,
	reading: ReadingWithoutLogs,
	circumstances: Circumstances,
): ListedVm[] {
	const joining = [
		...newVmsOn(list, reading.onHost, circumstances),
		...movedBeforeFirstReading(list, reading),
	];
	const isErrorOlder = (vm: Vm) =>
		!mayHaveFailedToMove(vm, circumstances) || (vm.updatedAt ?? list.at) < list.at;
	const listed = joining.map(
		(vm): ListedVm => ({
			id: vm.id,
			name: vm.name,
			state: 'left',
			status: 'ACTIVE',
			...(awaitsStart(vm) && { was_stopped: true }),
			...(runsInError(vm) && isErrorOlder(vm) && { ran_in_error: true }),
		}),
	);
	return lastOfEach([...(list.vms ?? []), ...listed]);
}

/** Returns the ids of the VMs whose action logs could change the list, the most urgent first. */
export function logsToRead(
	list: VmList,
	reading: ReadingWithoutLogs,
	circumstances: Circumstances,
): string[] {
	const listed = withJoiningVms(list, reading, circumstances);
	const unsettled = new Map(listed.filter(isUnsettled).map((vm) => [vm.id, vm]));
	// `logged_at` is the `updatedAt` that the VM had when its log was last read.
	const mayHaveNewStop = (vm: Vm) =>
		unsettled.has(vm.id) &&
		isStoppedOrBroken(vm) &&
		(unsettled.get(vm.id)?.logged_at ?? 0) !== vm.updatedAt;
	const { stopped, running } = newStopsOn(listed, reading.onHost);
	const mayBeStarted = ({ updatedAt = 0 }: Vm) => stopped.length > 0 && updatedAt >= list.at;
	// After a block, only its log shows whether a running VM has been started again.
	const mayBeCutOff = ({ id, updatedAt }: Vm) => {
		const last = unsettled.get(id);
		const isAfterBlock = circumstances.blockedAt !== undefined && list.back_at !== undefined;
		return isAfterBlock && !!last && isDown(last) && (last.logged_at ?? 0) !== updatedAt;
	};
	const mayBeLeftLocked = ({ id }: Vm) =>
		searchesLocks(list, circumstances) ||
		(circumstances.recovery === 'over' && !list.locked?.some((vm) => vm.id === id));
	const vms = [
		...reading.onHost.filter(mayBeCutOff),
		...running.filter(mayBeStarted),
		...allVmsIn(reading).filter(mayHaveNewStop),
		...allVmsIn(reading).filter((vm) => vm.isLocked && mayBeLeftLocked(vm)),
	];
	const isLost = circumstances.now >= circumstances.lostAt;
	const records = isLost ? uncountedRecords(list, reading.evacuations) : [];
	return [...records.map(({ vm }) => vm), ...vms.map(({ id }) => id)];
}

/**
 * Returns the VMs that had a guest without serving: they were paused or in rescue. They
 * are only named to operators, and marked once the outage has stopped them. A VM that runs again is
 * dropped.
 */
function pausedVmsAfter(
	list: VmList,
	listed: readonly ListedVm[],
	reading: VmReading,
	{ recovery }: Circumstances,
): PausedVm[] {
	const shown = new Map(allVmsIn(reading).map((vm) => [vm.id, vm]));
	const isNew = (vm: Vm) =>
		awaitsListing(list) && hasIdleGuest(vm) && !listed.some(({ id }) => id === vm.id);
	const isPausedSince = (last: ListedVm) => {
		const vm = isUnsettled(last) && shown.get(last.id);
		const isPaused = vm && !vm.task && vmConditionOf(vm) === 'paused';
		return vm && (isPaused || stopCauseOf(last, list, reading) === 'pause');
	};
	const found = [...reading.onHost.filter(isNew), ...listed.filter(isPausedSince)];
	return lastOfEach<PausedVm>([...(list.paused ?? []), ...found.map(namedVmOf)]).flatMap((last) => {
		const [vm, stopped] = [shown.get(last.id), { ...last, is_stopped: true }];
		if (recovery !== 'none' && (list.back_at === undefined || !vm)) return [stopped];
		if (!vm || vmConditionOf(vm) === 'running') return [];
		return [hasIdleGuest(vm) || vm.task ? namedVmOf(last) : stopped];
	});
}

/**
 * Returns when nova-compute was first seen to send a heartbeat after its host's return. That time
 * is dropped whenever Nova has the service down, because nova-compute then checks no VM.
 */
function heardAt(list: VmList, service: ComputeService, now: EpochMs): EpochMs | undefined {
	if (list.back_at === undefined || (!service.isUp && !service.isForcedDown)) return undefined;
	const hasHeartbeat = list.service !== undefined && isHeartbeat(list.service, readingOf(service));
	return list.heard_at ?? (hasHeartbeat ? now : undefined);
}

/** Returns the list with what a reading shows of its host. */
function withService(last: VmList, service: ComputeService, now: EpochMs): VmList {
	const { service: _, heard_at: __, is_disabled, ...rest } = last;
	const list = { ...rest, name: service.host };
	if (last.back_at === undefined) return list;
	const heard_at = heardAt(last, service, now);
	return {
		...list,
		...(heard_at ? { heard_at } : { service: readingOf(service) }),
		...(!service.isEnabled && { is_disabled: true }),
	};
}

/**
 * Whether the host is drained (`host/drained.ts`). Only the first reading of an outage can find that:
 * a host that is disabled or emptied later may have failed with a switch, or may run old copies of
 * its VMs. A drained host that is enabled while it still boots gets no VMs, and stays drained.
 */
function isDrainedAfter(
	last: VmList,
	listed: readonly ListedVm[],
	{ service, onHost }: VmReading,
	{ recovery }: Circumstances,
): boolean {
	if (recovery !== 'none') return false;
	// Masakari does not disable a host whose disks were kept. Only our forcing it down shows that it awaits its return.
	const isOnlyForcedDown = service.isEnabled && service.isForcedDown;
	const isDisabled = isOnlyForcedDown || disabledByOperator(service, undefined) !== undefined;
	if (awaitsListing(last)) return isDisabled && listed.length === 0 && !onHost.some(hasIdleGuest);
	return !!last.is_drained && (isDisabled || !service.isUp);
}

/**
 * Returns the list after one reading of Nova: its VMs, Masakari's progress (`moves`), its locks,
 * the stray guests (`overlaps`), and the marks of interrupted `migrations`.
 */
export function withReading(
	stored: VmList,
	reading: VmReading,
	circumstances: Circumstances,
): VmList {
	const { now } = circumstances;
	const last = withNovaDate(stored, reading.service);
	const {
		running_at,
		stopped_at,
		paused: _,
		locked: __,
		overlaps: ___,
		...kept
	} = withService(last, reading.service, now);
	const {
		is_partial,
		is_unlistable,
		listing_error,
		is_drained,
		stopped_after,
		timed_out_at,
		queued_requests,
		has_unread_queue,
		departed: ____,
		migrations,
		may_migrate,
		...list
	} = kept;

	const harmless = reading.evacuations.flatMap(({ id, isHarmless }) => (isHarmless ? id : []));
	const hasMarkedRecord = reading.evacuations.some(({ id }) => last.harmless_records?.includes(id));
	const refused = reading.evacuations.flatMap(({ id, isRefused }) => (isRefused ? id : []));
	const listed = withJoiningVms(last, reading, circumstances);
	const notByOwners = listed.filter((vm) => !isByOwner(stopCauseOf(vm, list, reading)));
	const newStops = judgeNewStops(notByOwners, list, reading, now);
	const evidence = { ...circumstances, list, reading, newStops };
	const onHost = new Map(reading.onHost.map((vm) => [vm.id, vm]));
	const vms = listed.map((vm) => withEvidence(vm, onHost.get(vm.id), evidence));

	const moves = movesAfter(last, reading, circumstances);
	// A Masakari that still works removes its locks by itself.
	const isAtWork =
		circumstances.recovery === 'evacuating' && (moves?.last ?? 0) > (last.moves?.last ?? 0);
	const locked = !isAtWork && locksAfter(last, reading, circumstances);
	const paused = pausedVmsAfter(last, listed, reading, circumstances);
	const overlaps = strayGuestsAfter(last, vms, reading);
	const queued = queuedRequestsAfter(last, vms, reading, circumstances);
	const shelved = reading.onHost.filter(({ task }) => task === 'shelving_offloading');
	const hasStopped = stopped_at !== undefined || vms.some(({ state }) => state === 'stopped');
	return {
		...list,
		vms,
		...(isDrainedAfter(last, listed, reading, circumstances) && { is_drained: true }),
		...(moves && { moves }),
		...(locked && { locked }),
		...(paused.length > 0 && { paused }),
		...(overlaps.length > 0 && { overlaps }),
		...((harmless.length > 0 || hasMarkedRecord) && { harmless_records: harmless }),
		...(refused.length > 0 && { refused_records: refused }),
		...migrationsAfter({ ...circumstances, list: { ...last, name: list.name }, vms, reading }),
		...(shelved.length > 0 && { shelved: shelved.map(namedVmOf) }),
		...localDisksAfter(last, reading, circumstances),
		...(queued.length > 0 && { queued_requests: queued }),
		...unreadQueueAfter(last, list, reading, now),
		...(hasStopped && { stopped_at: stopped_at ?? now }),
		...(!vms.some(isDown) && { running_at: running_at ?? now }),
	};
}
