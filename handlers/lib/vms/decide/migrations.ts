/** Sets and ends the marks of VMs that were moving to or from a failed host (`model/migration.ts`). */

import type { EpochMs } from '../../base/time.ts';
import {
	harmfulStepOf,
	hasMoveEnded,
	isHarmful,
	isMarkOf,
	isOpenMark,
	isRolledBack,
	type MarkedVm,
	type MigrationStep,
	markFactsOf,
	stuckStepOf,
} from '../../model/migration.ts';
import type { Migration, Vm } from '../../model/openstack.ts';
import {
	isInMigration,
	mayHaveLocalDisk,
	vmConditionOf,
	wasRunning,
} from '../../model/vm-condition.ts';
import {
	awaitsListing,
	earliestNovaDateMs,
	isDown,
	isStuck,
	type ListedVm,
	type VmList,
} from '../../model/vm-list.ts';
import { isStartedSince } from './action-log.ts';
import { type Circumstances, type MovingVm, namedVmOf, type VmReading } from './reading.ts';

/** A healthy host rolls a migration back, or goes on with it, within this time. */
const stuckAfterMs = 180_000;

/** A record without a type may be one, so only a VM's task then marks it. */
const isEvacuation = ({ type }: Migration): boolean => type === 'evacuation' || type === null;

/** Whether a record may have changed in this outage. A host that has booted unseen has done so before its VMs were stopped. */
const isRecent = ({ createdAt = Infinity, updatedAt = createdAt }: Migration, list: VmList) =>
	updatedAt >= earliestNovaDateMs(list) - Math.max(0, list.at - (list.stopped_after ?? list.at));

/** A host may be back before any reading has seen its migrations. Those that begin later are not of its outage. */
const isOfOutage = (record: Migration | undefined, { back_at }: VmList): boolean =>
	back_at === undefined || (record?.createdAt ?? Infinity) <= back_at;

/** Returns the ids of the VMs that the failure of the list's host may have interrupted, by that host's records. */
export function vmsThatMayMove(
	records: readonly Migration[],
	onHost: readonly Vm[],
	list: VmList,
): Set<string> {
	const moves = records.filter((record) => !isEvacuation(record));
	const newest = new Map(moves.toReversed().map((record) => [record.vm, record]));
	const mayMatter = (record: Migration) => {
		const { status, from } = record;
		if (status === 'confirmed' || (status === 'completed' && from === list.name)) return false;
		return !hasMoveEnded(record) || isRecent(record, list);
	};
	return new Set([
		...(list.migrations ?? []).flatMap(({ id, ended_as }) => (ended_as ? [] : id)),
		...onHost.filter(isInMigration).map(({ id }) => id),
		...[...newest.values()].filter(mayMatter).map(({ vm }) => vm),
	]);
}

interface Evidence extends Circumstances {
	/** The list before this reading, and its VMs after it. */
	readonly list: VmList;
	readonly vms: readonly ListedVm[];
	readonly reading: VmReading;
}

/**
 * Returns the harmful step that only a record still shows, because the VM lost its task before any mark was
 * stored, or KV has lost the mark. A reset leaves the record open. A boot sets that of a live migration to
 * `error`, but so do harmless failures: that counts only if we have not seen the VM while its host was down.
 */
function lostStepOf(vm: Vm, { records }: MovingVm, { list, vms }: Evidence): MigrationStep | null {
	const move = records.find((record) => !isEvacuation(record));
	if (move?.from !== list.name || !move.to || isInMigration(vm) || !isRecent(move, list))
		return null;
	const isEvacuated = move !== records[0];
	if (move.type !== 'live-migration')
		return isEvacuated && move.status === 'migrating' && mayHaveLocalDisk(vm) ? 'copy-from' : null;
	if (!isEvacuated && vm.host === move.to) return null;
	const hasBootedUnseen = awaitsListing(list) && list.back_at !== undefined;
	const isListed = vms.some(({ id }) => id === vm.id);
	// With post-copy, the status is `running (post-copy)`.
	const isLost =
		move.status.startsWith('running') || (move.status === 'error' && hasBootedUnseen && isListed);
	return isLost ? 'live-from' : null;
}

/**
 * If the destination does not answer after the guest has switched, Nova 34 puts the VM there, in `ERROR`. Once
 * that host has booted, only the record shows that the VM was running.
 */
const isLostOnBootedHost = (vm: Vm, record: Migration, list: VmList): boolean =>
	list.back_at !== undefined &&
	vm.status === 'ERROR' &&
	vm.host === list.name &&
	record.to === list.name &&
	record.type === 'live-migration' &&
	record.status === 'error' &&
	isRecent(record, list);

/** Returns the step that Nova shows now, if the host's failure has interrupted it. */
function stepOf(vm: Vm, { records: [record] }: MovingVm, evidence: Evidence): MigrationStep | null {
	const { list, vms, reading, recovery } = evidence;
	if (!isOfOutage(record, list)) return null;
	const harmful = vm.host === list.name && harmfulStepOf(vm, record);
	if (harmful) return harmful;
	if (record && isLostOnBootedHost(vm, record, list)) return 'live-to';
	if (!record || isEvacuation(record) || !wasRunning(vm)) return null;
	if (vm.host !== list.name) {
		// A copy can take hours, and goes on while the failed host's nova-compute works.
		const goesOn = reading.service.isUp && ['running', 'migrating'].includes(record.status);
		return goesOn ? null : stuckStepOf(vm, record, list.name);
	}
	// A VM that has come earlier is among the host's VMs, and is evacuated with them.
	const isUnlisted = !vms.some((listed) => listed.id === vm.id && isDown(listed));
	const isLate = recovery !== 'none' && list.back_at === undefined;
	return record.to === list.name && isLate && isUnlisted ? 'arrived' : null;
}

/** Whether Nova itself has completed a harmful step, or has undone it. A reset and a later migration do neither. */
function isHarmOver(mark: MarkedVm, vm: Vm, records: readonly Migration[], list: VmList): boolean {
	const own = records.find(({ id }) => id === (mark.record ?? id));
	if (!own || isEvacuation(own)) return false;
	if (mark.step === 'live-from' && (isRolledBack(own) || own.status === 'completed'))
		return vm.host !== list.name || isRolledBack(own);
	if (own !== records[0] || harmfulStepOf(vm, own)) return false;
	if (vm.host !== list.name) return true;
	// When nova-compute starts, it gives the disk its name back, but only if the VM still has its task.
	const hasBooted = list.back_at !== undefined && !mark.needs_operator && vm.status !== 'ERROR';
	return mark.step === 'copy-from' && hasBooted;
}

/** Whether a VM that was stuck has a guest. A reset alone makes it `ACTIVE`, and starts none. */
function hasGuestAgain({ since }: MarkedVm, vm: Vm, { records: [newest], log = [] }: MovingVm) {
	if (isStartedSince(log, since) || (vm.arrivedAt ?? 0) >= since) return true;
	// A source that gives up before it has stopped the guest leaves the VM as it was.
	const hasFailed =
		!!newest && vm.host === newest.from && (isRolledBack(newest) || newest.status === 'error');
	return hasFailed || (newest?.type === 'live-migration' && vm.host === newest.to);
}

/** Returns what is kept of a mark that has ended. */
const ended = (mark: MarkedVm, as: 'running' | 'deleted'): MarkedVm | null =>
	isStuck(mark) ? { ...mark, ended_as: as } : null;

/** Returns the mark of a VM that Nova no longer shows in any interrupted step, or null if it has ended. */
function withoutStep(mark: MarkedVm, vm: Vm, moving: MovingVm, evidence: Evidence) {
	const { list, vms, reading } = evidence;
	if (isHarmful(mark)) {
		if (isHarmOver(mark, vm, moving.records, list)) return null;
		// The host was only cut off, and goes on with the migration.
		const [newest] = moving.records;
		const isOwn = !newest || isMarkOf(mark, { id: vm.id, record: newest.id });
		const goesOn = isOwn && vm.host === list.name && harmfulStepOf(vm, newest) !== null;
		return goesOn ? mark : { ...mark, needs_operator: true };
	}
	if (vms.some((listed) => listed.id === vm.id && isDown(listed))) return null;
	const condition = vmConditionOf(vm);
	const isAtRest = !vm.task && (vm.host !== list.name || list.back_at !== undefined);
	if (isAtRest && ['running', 'paused'].includes(condition) && hasGuestAgain(mark, vm, moving))
		return ended(mark, 'running');
	// A host that is back in time, an evacuation or a reboot may still start the VM.
	const isInWork =
		['moving', 'starting'].includes(condition) ||
		(isInMigration(vm) && reading.service.isUp && mark.step.endsWith('-to'));
	return isInWork ? mark : withDelay(mark, evidence);
}

/** Returns the mark of a VM that is still in its step, with whether waiting no longer helps. */
function withDelay(mark: MarkedVm, { recovery, now }: Evidence): MarkedVm {
	const isLate = mark.step === 'arrived' ? recovery === 'over' : now - mark.since >= stuckAfterMs;
	// Nothing has held the host, as without fencing.
	const isDue = isHarmful(mark) ? recovery !== 'none' : isLate;
	return isDue ? { ...mark, needs_operator: true } : mark;
}

/** A revert can begin long after the failure. All other steps were under way then. */
function interruptedAt(step: MigrationStep, vm: Vm, { list, now }: Evidence): EpochMs {
	const isLater = step === 'revert-to' || step === 'arrived';
	return isLater ? Math.min(now, Math.max(list.at, vm.updatedAt ?? now)) : list.at;
}

/** Returns a VM's mark after a reading, or null if it has none. */
function markAfter(last: MarkedVm | undefined, moving: MovingVm, evidence: Evidence) {
	const [{ vm, records }, { list }] = [moving, evidence];
	// Nova removes only the guest that it knows of.
	if (vm === null)
		return (
			last &&
			(last.step === 'live-from' ? { ...last, needs_operator: true } : ended(last, 'deleted'))
		);
	const move = records.find((record) => !isEvacuation(record));
	const facts = { ...markFactsOf(vm, move, list.name), ...namedVmOf(vm) };
	const step = stepOf(vm, moving, evidence);
	if (last) {
		const [{ on: _, ...kept }, { status, on }] = [last, facts];
		// A further migration does not answer what has become of an earlier one.
		const isReplaced =
			isMarkOf(last, facts) || !isHarmful(last) || isHarmOver(last, vm, records, list);
		if (step && isReplaced) return withDelay({ ...kept, ...facts, step }, evidence);
		return withoutStep({ ...kept, status, ...(on && { on }) }, vm, moving, evidence);
	}
	if (step)
		return withDelay({ ...facts, step, since: interruptedAt(step, vm, evidence) }, evidence);
	const lost = lostStepOf(vm, moving, evidence);
	return lost && { ...facts, step: lost, since: list.at, needs_operator: true };
}

/** Returns a list's marks after a reading, and whether Nova's records must be read again. */
export function migrationsAfter(evidence: Evidence): Pick<VmList, 'migrations' | 'may_migrate'> {
	const { list, reading } = evidence;
	const { byId = new Map<string, MovingVm>(), isComplete = true } = reading.migrations ?? {};
	let marks = list.migrations ?? [];
	for (const [id, moving] of byId) {
		const record = moving.records.find((one) => !isEvacuation(one))?.id;
		const ofVm = marks.filter((mark) => mark.id === id);
		const same = ofVm.find((mark) => isMarkOf(mark, { id, ...(record && { record }) }));
		// What an operator has acknowledged does not cover a later migration.
		const last = ofVm.find(isOpenMark) ?? same;
		if (last && (last.ended_as || (last.acknowledged && isHarmful(last)))) continue;
		const mark = markAfter(last, moving, evidence);
		marks = last
			? marks.flatMap((one) => (one === last ? (mark ?? []) : one))
			: [...marks, ...(mark ? [mark] : [])];
	}
	const isAway = list.back_at === undefined;
	// While the host is down, an owner can revert a resize at any time.
	const mayGoOn = ({ vm, records: [record] }: MovingVm) =>
		!!vm &&
		(isInMigration(vm) ? isOfOutage(record, list) : isAway && vm.status === 'VERIFY_RESIZE');
	// Until Nova has the host down, it accepts new moves.
	const isOpen = !isComplete || (isAway && reading.service.isUp) || byId.values().some(mayGoOn);
	return { ...(marks.length > 0 && { migrations: marks }), ...(isOpen && { may_migrate: true }) };
}
