/** Sets and ends the marks of VMs that were moving to or from a failed host (`model/migration.ts`). */

import type { EpochMs } from '../../base/time.ts';
import {
	harmfulStepOf,
	isHarmful,
	isMarkOf,
	isOpenMark,
	type MarkedVm,
	type MigrationStep,
	markFactsOf,
	stuckStepOf,
} from '../../model/migration.ts';
import type { Migration, Vm } from '../../model/openstack.ts';
import { isInMigration, vmConditionOf, wasRunning } from '../../model/vm-condition.ts';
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

/** The statuses that a source stores once it has removed the guest from the destination. */
const isRolledBack = ({ status }: Migration): boolean => ['failed', 'cancelled'].includes(status);

/** Whether a record may have changed in this outage. A host that has booted unseen has done so before its VMs were stopped. */
const isRecent = ({ createdAt = Infinity, updatedAt = createdAt }: Migration, list: VmList) =>
	updatedAt >= earliestNovaDateMs(list) - Math.max(0, list.at - (list.stopped_after ?? list.at));

const endedStatuses = ['completed', 'reverted', 'error', 'failed', 'cancelled'];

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
		return !endedStatuses.includes(status) || isRecent(record, list);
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
 * Whether only a record still shows a live migration that this outage has interrupted, because the VM lost
 * its task before any mark was stored, or KV has lost the mark. A reset leaves the record `running`. A boot
 * sets `error`, but so do harmless failures: that counts only if we have not seen the VM while its host was down.
 */
function hasLostItsTask(vm: Vm, { records }: MovingVm, { list, vms }: Evidence): boolean {
	const move = records.find((record) => !isEvacuation(record));
	if (move?.type !== 'live-migration' || move.from !== list.name || !move.to) return false;
	const hasArrived = move === records[0] && vm.host === move.to;
	if (hasArrived || vm.task === 'migrating' || !isRecent(move, list)) return false;
	const hasBootedUnseen = awaitsListing(list) && list.back_at !== undefined;
	const isListed = vms.some(({ id }) => id === vm.id);
	return move.status === 'running' || (move.status === 'error' && hasBootedUnseen && isListed);
}

/** Returns the step that Nova shows now, if the host's failure has interrupted it. */
function stepOf(vm: Vm, { records: [record] }: MovingVm, evidence: Evidence): MigrationStep | null {
	const { list, vms, reading, recovery } = evidence;
	if (list.back_at !== undefined) return null;
	const harmful = vm.host === list.name && harmfulStepOf(vm, record);
	if (harmful) return harmful;
	if (!record || isEvacuation(record) || !wasRunning(vm)) return null;
	// A host whose nova-compute still works may complete the move.
	if (vm.host !== list.name)
		return reading.service.isUp ? null : stuckStepOf(vm, record, list.name);
	// A VM that has come earlier is among the host's VMs, and is evacuated with them.
	const isUnlisted = !vms.some((listed) => listed.id === vm.id && isDown(listed));
	return record.to === list.name && recovery !== 'none' && isUnlisted ? 'arrived' : null;
}

/** Whether Nova itself has completed a harmful step, or has undone it. A reset or a boot does neither for a live migration. */
function isHarmOver({ step }: MarkedVm, vm: Vm, [newest]: readonly Migration[], list: VmList) {
	if (!newest || isEvacuation(newest) || harmfulStepOf(vm, newest)) return false;
	if (vm.host !== list.name) return true;
	// When nova-compute starts, it gives the disk its name back.
	if (step === 'copy-from') return list.back_at !== undefined && vm.status !== 'ERROR';
	return step === 'live-from' && isRolledBack(newest);
}

/** Whether a VM that was stuck has a guest. A reset alone makes it `ACTIVE`, and starts none. */
function hasGuestAgain({ since }: MarkedVm, vm: Vm, { records: [newest], log = [] }: MovingVm) {
	if (isStartedSince(log, since) || (vm.arrivedAt ?? 0) >= since) return true;
	if (newest?.type !== 'live-migration') return false;
	return vm.host === newest.to || isRolledBack(newest) || newest.status === 'error';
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
		const goesOn = vm.host === list.name && harmfulStepOf(vm, moving.records[0]) !== null;
		return goesOn ? mark : { ...mark, needs_operator: true };
	}
	if (vms.some((listed) => listed.id === vm.id && isDown(listed))) return null;
	const condition = vmConditionOf(vm);
	const isAtRest = !vm.task && (vm.host !== list.name || list.back_at !== undefined);
	if (isAtRest && condition === 'running' && hasGuestAgain(mark, vm, moving))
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
		if (step) return withDelay({ ...kept, ...facts, step }, evidence);
		return withoutStep({ ...kept, status, ...(on && { on }) }, vm, moving, evidence);
	}
	if (step)
		return withDelay({ ...facts, step, since: interruptedAt(step, vm, evidence) }, evidence);
	return hasLostItsTask(vm, moving, evidence)
		? ({ ...facts, step: 'live-from', since: list.at, needs_operator: true } as const)
		: null;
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
	// Until Nova has the host down, it accepts new moves. An owner can revert a resize at any time.
	const mayGoOn = ({ vm }: MovingVm) =>
		!!vm && (isInMigration(vm) || vm.status === 'VERIFY_RESIZE');
	const mayBegin = reading.service.isUp || byId.values().some(mayGoOn);
	const isOpen = !isComplete || (list.back_at === undefined && mayBegin);
	return { ...(marks.length > 0 && { migrations: marks }), ...(isOpen && { may_migrate: true }) };
}
