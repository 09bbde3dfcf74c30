/**
 * The mark of a VM that Nova was migrating or resizing to or from a host when that host failed (I26).
 * Fencing one host proves nothing about the other, so nothing resets, evacuates or starts a marked VM
 * unasked. The marks are stored in the host's list of VMs, and `vms/decide/migrations.ts` updates them.
 */

import * as shape from '../base/shape.ts';
import { commandRecordShape } from './incident.ts';
import type { Migration, Vm } from './openstack.ts';
import { mayHaveLocalDisk } from './vm-condition.ts';

/**
 * The steps in which an evacuation or a start of a VM on the failed host can do harm. They hold that host.
 *
 * - `live-from`: the guest may run on the destination already. Nova records the new host only later.
 * - `copy-from`: the source has renamed the VM's disk, and is writing a copy under the old name.
 * - `revert-from`: the resize's source may be about to start the guest, and to take the VM back.
 */
const harmfulSteps = ['live-from', 'copy-from', 'revert-from'] as const;

/**
 * The steps in which a VM waits for the failed host, and has no guest. No evacuation of that host helps it.
 *
 * - `live-to`: the guest has switched to the failed host, and Nova still has the VM on its source.
 * - `copy-to`: the source has stopped the guest, and is copying its disk for the failed host.
 * - `copied-from`: Nova has the VM on the destination, which the failed source has not told to start it.
 * - `revert-to`: the destination has removed the guest, and the failed source has yet to start it.
 * - `arrived`: Nova has put the VM on the failed host after Masakari has listed that host's VMs.
 */
const stuckSteps = ['live-to', 'copy-to', 'copied-from', 'revert-to', 'arrived'] as const;

export type MigrationStep = (typeof harmfulSteps)[number] | (typeof stuckSteps)[number];

export type MarkedVm = shape.TypeOf<typeof markedVmShape>;

export const markedVmShape = shape.object({
	id: shape.name,
	name: shape.text,
	project: shape.optional(shape.text),
	step: shape.oneOf(...harmfulSteps, ...stuckSteps),
	/** The other host, and the id of Nova's record of the migration. Absent if that could not be read. */
	other: shape.optional(shape.name),
	record: shape.optional(shape.integer),
	/** Nova's status of the VM, and its host if that is not the failed one. */
	status: shape.text,
	on: shape.optional(shape.name),
	/** It has a disk that is no volume, which may now be on the failed host alone. */
	has_own_disk: shape.optional(shape.boolean),
	/** When the step was interrupted. */
	since: shape.epochMs,
	/**
	 * Waiting no longer helps. A stuck VM has stayed so for minutes. Any other has lost its task or was
	 * evacuated, so that Nova no longer shows the danger.
	 */
	needs_operator: shape.optional(shape.boolean),
	/** A stuck VM runs again, or is deleted. It is kept for the history. */
	ended_as: shape.optional(shape.oneOf('running', 'deleted')),
	/** An operator has looked at the other host. */
	acknowledged: shape.optional(commandRecordShape),
});

export const isHarmful = ({ step }: Pick<MarkedVm, 'step'>): boolean =>
	harmfulSteps.some((one) => one === step);

export const isOpenMark = ({ ended_as, acknowledged }: MarkedVm): boolean =>
	!ended_as && !acknowledged;

/** Whether a mark is about this migration of this VM. A migration without a known record may be any. */
export const isMarkOf = (
	mark: MarkedVm,
	{ id, record }: Pick<MarkedVm, 'id' | 'record'>,
): boolean => mark.id === id && (mark.record ?? record) === (record ?? mark.record);

/**
 * A source stores `running` before it sends any memory, so until then the guest cannot have switched.
 * No later status proves anything: a VM without a guest can have `completed`, and a healthy one `running`.
 */
export const hasNotBegun = (record: Migration | undefined): boolean =>
	['accepted', 'queued', 'preparing'].includes(record?.status ?? '');

/**
 * Returns the step of a VM that Nova has on the failed host, if its evacuation could do harm. `record` is
 * the VM's newest. Nova shows a guest whose memory is still being copied exactly as one that has switched.
 */
export function harmfulStepOf(vm: Vm, record: Migration | undefined): MigrationStep | null {
	if (vm.task === 'migrating') return hasNotBegun(record) ? null : 'live-from';
	// Volumes are not copied.
	if (vm.task === 'resize_migrating') return mayHaveLocalDisk(vm) ? 'copy-from' : null;
	// Once the source has taken the VM back, no other host works on it.
	const isBackOnSource = record !== undefined && record.from === vm.host;
	return vm.task === 'resize_reverting' && !isBackOnSource ? 'revert-from' : null;
}

/**
 * Returns the step in which a VM on another host waits for the failed `host`. In `resize_prep` and
 * `resize_confirming` its guest runs, and `resize_finish` no longer needs the source.
 */
export function stuckStepOf({ task }: Vm, record: Migration, host: string): MigrationStep | null {
	if (record.to === host && task === 'migrating') return hasNotBegun(record) ? null : 'live-to';
	if (record.to === host) return task === 'resize_migrating' ? 'copy-to' : null;
	if (record.from !== host) return null;
	if (task === 'resize_migrated') return 'copied-from';
	return task === 'resize_reverting' ? 'revert-to' : null;
}

/** Returns the facts of a mark that Nova shows. `host` is the failed one. */
export function markFactsOf(vm: Vm, record: Migration | undefined, host: string) {
	const { id, name, project, status, host: on = host } = vm;
	const other = [record?.from, record?.to].find((one) => one && one !== host);
	return {
		...{ id, name, status },
		...(project && { project }),
		...(mayHaveLocalDisk(vm) && { has_own_disk: true }),
		...(other && { other }),
		...(record && { record: record.id }),
		...(on !== host && { on }),
	};
}

/** A VM in a harmful step, with or without a stored mark. */
export type MigratingVm = Pick<
	MarkedVm,
	'id' | 'name' | 'step' | 'other' | 'record' | 'on' | 'has_own_disk' | 'needs_operator'
>;

// What the status of a record in Nova says.

/** The source has removed the guest from the destination. */
export const isRolledBack = ({ status }: Migration): boolean =>
	['failed', 'cancelled'].includes(status);

export const hasMoveFailed = (record: Migration): boolean =>
	record.status === 'error' || isRolledBack(record);

/** The VM is on its destination. A resize may still be reverted. */
export const hasArrived = ({ status }: Migration): boolean =>
	['completed', 'done', 'finished', 'confirmed'].includes(status);

/** Whether Nova does no more for this migration. A resize that is `finished` still awaits its confirmation. */
export const hasMoveEnded = (record: Migration): boolean =>
	['completed', 'reverted'].includes(record.status) || hasMoveFailed(record);
