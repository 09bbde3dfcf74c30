/**
 * Updates a list of VMs with one reading of Nova.
 *
 * Nova shows a VM as ACTIVE for as long as its host is down. It corrects that only after nova-compute
 * has started again and has compared the power states. So ACTIVE on another host counts at once, and
 * on its own host only once nova-compute has been sending heartbeats for a while.
 */

import { shorten } from '../../messages/text.ts';
import {
	type ComputeService,
	type Evacuation,
	type Stopper,
	stoppedStatuses,
	type Vm,
} from '../../model/openstack.ts';
import { timersMs } from '../../model/timers.ts';
import {
	awaitsListing,
	isDown,
	isUnsettled,
	type ListedVm,
	type VmList,
	wasRunning,
} from '../../model/vm-list.ts';
import { isHeartbeat, readingOf } from '../host/heartbeats.ts';
import { isAnyVmMoving, isOpenEvacuation } from './evacuations.ts';

/** What Nova shows of a host and of the VMs on its list. */
export interface VmReading {
	readonly service: ComputeService;
	readonly onHost: readonly Vm[];
	/** The newest record of each VM in this outage. They are read only if Masakari was notified. */
	readonly evacuations: readonly Evacuation[];
	/** By id, the VMs that have left the host, and null for a deleted one. The others were not read. */
	readonly elsewhere: ReadonlyMap<string, Vm | null>;
	/** By id, for the stopped VMs whose action log could be read. */
	readonly stoppers: ReadonlyMap<string, Stopper | null>;
}

export interface Circumstances {
	/** Whether Masakari was notified of the outage, and whether it may still move VMs. */
	readonly recovery: 'none' | 'evacuating' | 'over';
	readonly now: number;
}

/** For this long after nova-compute's first heartbeat, any VM that stops may be due to the outage. */
const anyStopCountsMs = 300_000;
/** Masakari stops a VM again right after its move, if the first attempt had failed. */
const stopAfterMoveMs = 120_000;

/** Other statuses, such as PAUSED or SHELVED, result from an owner's request. */
const isStopped = ({ status, isStoppedInResize }: Vm): boolean =>
	stoppedStatuses.includes(status) || isStoppedInResize === true;

/** Returns the VMs on the host that join its list. Once Masakari has changed them, it is too late. */
export function newVmsOn(list: VmList, onHost: readonly Vm[], { recovery }: Circumstances): Vm[] {
	const { at, vms, stopped_after = Infinity, back_at } = list;
	const isFirstReading = awaitsListing(list);
	if (!isFirstReading && (back_at !== undefined || recovery !== 'none')) return [];
	const isStoppedByOutage = ({ status, updatedAt }: Vm) =>
		status === 'ERROR' && recovery !== 'none'
			? (updatedAt ?? at) >= at
			: (updatedAt ?? 0) >= stopped_after;
	const known = new Set(vms?.filter(isDown).map(({ id }) => id));
	return onHost.filter(
		(vm) =>
			!known.has(vm.id) &&
			(wasRunning(vm) || (isFirstReading && isStopped(vm) && isStoppedByOutage(vm))),
	);
}

/** Returns the VMs that have left the host before its first reading. Those that arrived stopped were so. */
function movedBeforeFirstReading(list: VmList, { elsewhere }: VmReading): Vm[] {
	const isNew = ({ id }: Vm) => !list.vms?.some((vm) => vm.id === id);
	const moved = [...elsewhere.values()].filter((vm) => vm !== null).filter(isNew);
	return moved.filter((vm) => wasRunning(vm) || vm.status === 'ERROR');
}

/** Returns when nova-compute was first seen to send a heartbeat. It reports nothing while it is lost. */
function heardAt(list: VmList, service: ComputeService, now: number): number | undefined {
	if (list.back_at === undefined || (!service.isUp && !service.isForcedDown)) return undefined;
	const hasHeartbeat = list.service !== undefined && isHeartbeat(list.service, readingOf(service));
	return list.heard_at ?? (hasHeartbeat ? now : undefined);
}

/** To save writes, a move that goes on is dated anew only after this time. */
const moveDateStepMs = 30_000;

function movesOf({ moves }: VmList, { evacuations, onHost }: VmReading, now: number) {
	const count = evacuations.length;
	const isStillMoving =
		isAnyVmMoving(evacuations, onHost) && now - (moves?.last ?? 0) >= moveDateStepMs;
	const hasNews = count > (moves?.count ?? 0) || isStillMoving;
	return hasNews ? { count, first: moves?.first ?? now, last: now } : moves;
}

interface Evidence extends Circumstances {
	readonly list: VmList;
	readonly reading: VmReading;
	/** For how long nova-compute had been sending heartbeats at the previous reading. */
	readonly heardForMs: number;
	/** Whether all VMs that are watched on the host have stopped, as they do after a boot. */
	readonly haveAllStopped: boolean;
}

type Judgement = Pick<ListedVm, 'state' | 'watched_until' | 'is_stopped_by_nova'>;

function judgeRunning(last: ListedVm, isOnHost: boolean, evidence: Evidence): Judgement {
	const { list, recovery, now } = evidence;
	const runningAndWatched = (until: number): Judgement => {
		return { state: 'running', ...(now < until && { watched_until: until }) };
	};
	if (!isOnHost) {
		const until = (last.on && last.watched_until) || now + stopAfterMoveMs;
		return runningAndWatched(recovery === 'evacuating' ? until : now);
	}
	if (list.back_at === undefined) return { state: 'left' };
	// Only nova-compute turns SHUTOFF into ACTIVE. ERROR can be reset by anybody.
	if (last.status === 'SHUTOFF') return { state: 'running' };
	const { heard_at = Infinity } = list;
	if (last.state !== 'running' && now - heard_at < timersMs.powerStateSync)
		return { state: 'unknown' };
	const until = last.watched_until ?? heard_at + timersMs.lastPowerStateSync;
	return runningAndWatched(last.state === 'stopped' ? now : until);
}

function judgeStopped(last: ListedVm, isOnHost: boolean, evidence: Evidence): Judgement {
	const { list, reading, recovery, heardForMs, haveAllStopped, now } = evidence;
	const stopper = reading.stoppers.get(last.id);
	if (!isOnHost) return { state: stopper === 'user' ? 'stopped-by-owner' : 'stopped' };
	// A guest that shuts itself down is also stopped by Nova, so a late stop is taken for that.
	const isLate = last.state === 'running' && heardForMs >= anyStopCountsMs && !haveAllStopped;
	if (stopper === 'user' || isLate) return { state: 'stopped-by-owner' };
	const isByNova = (stopper === 'nova' && !list.is_doubtful) || last.is_stopped_by_nova;
	const cause = isByNova && { is_stopped_by_nova: true };
	if (list.back_at === undefined && recovery !== 'none') return { state: 'left', ...cause };
	const isJustTried = Math.abs(now - (last.tried_at ?? -Infinity)) < timersMs.vmStart;
	return { state: isJustTried ? 'starting' : 'stopped', ...cause };
}

function judge(last: ListedVm, vm: Vm, isOnHost: boolean, evidence: Evidence): Judgement {
	const { status, task } = vm;
	const cause = last.is_stopped_by_nova && { is_stopped_by_nova: true };
	// Nova shows that of the VMs in a cell that it cannot reach.
	if (status === 'UNKNOWN') return { state: 'unknown' };
	// Masakari resets a VM to ERROR if it gives up waiting for its move.
	const record = evidence.reading.evacuations.find((one) => one.vm === vm.id);
	const hasOpenMove = status === 'ERROR' && isOnHost && record && isOpenEvacuation(record);
	if (status === 'REBUILD' || hasOpenMove) return { state: 'moving' };
	const isOnFailedHost = isOnHost && evidence.list.back_at === undefined;
	const isBooting = task === 'powering-on' || status === 'HARD_REBOOT';
	if (isBooting && last.state !== 'running' && !isOnFailedHost)
		return { state: 'starting', ...cause };
	if (wasRunning(vm)) return judgeRunning(last, isOnHost, evidence);
	if (isStopped(vm)) return judgeStopped(last, isOnHost, evidence);
	return { state: status.endsWith('DELETED') ? 'deleted' : 'stopped-by-owner' };
}

function withEvidence(last: ListedVm, onHost: Vm | undefined, evidence: Evidence): ListedVm {
	const vm = onHost ?? evidence.reading.elsewhere.get(last.id);
	if (vm === undefined || !isUnsettled(last)) return last;
	const { id, since, tries, tried_at } = last;
	if (vm === null) return { id, name: last.name, state: 'deleted', status: 'DELETED' };
	const { name, project, status, fault, host } = vm;
	return {
		id,
		name: shorten(name, 60),
		...(project && { project }),
		...judge(last, vm, onHost !== undefined, evidence),
		status,
		...(status === 'ERROR' && fault && { fault: shorten(fault, 200) }),
		...(!onHost && host && { on: host }),
		...(since && { since }),
		...(tries && tried_at && { tries, tried_at }),
	};
}

/** Returns the list after a reading. A VM that the reading does not cover stays as it is. */
export function withReading(
	last: VmList,
	reading: VmReading,
	circumstances: Circumstances,
): VmList {
	const { now } = circumstances;
	const { service: _, heard_at: __, running_at, stopped_at, ...kept } = last;
	const { is_partial, is_unlistable, stopped_after, ...rest } = kept;
	const heard_at = heardAt(last, reading.service, now);
	const list = { ...rest, name: reading.service.host, ...(heard_at && { heard_at }) };

	const joining = [
		...newVmsOn(last, reading.onHost, circumstances),
		...movedBeforeFirstReading(last, reading),
	].map(({ id, name }): ListedVm => ({ id, name, state: 'left', status: 'ACTIVE' }));
	const listed = [...new Map([...(last.vms ?? []), ...joining].map((vm) => [vm.id, vm])).values()];
	const onHost = new Map(reading.onHost.map((vm) => [vm.id, vm]));
	const watched = listed.flatMap((vm) => (isUnsettled(vm) && onHost.get(vm.id)) || []);
	const heardForMs = (last.checked_at ?? now) - (heard_at ?? now);
	const haveAllStopped = watched.every(isStopped);
	const evidence = { ...circumstances, list, reading, heardForMs, haveAllStopped };
	const vms = listed.map((vm) => withEvidence(vm, onHost.get(vm.id), evidence));

	const moves = movesOf(last, reading, now);
	const hasStopped = stopped_at !== undefined || vms.some(({ state }) => state === 'stopped');
	return {
		...list,
		vms,
		...(list.back_at && !heard_at && { service: readingOf(reading.service) }),
		...(moves && { moves }),
		...(hasStopped && { stopped_at: stopped_at ?? now }),
		...(!vms.some(isDown) && { running_at: running_at ?? now }),
	};
}
