/**
 * What a VM is doing, by Nova's task, status and power state. The tables have all values of Nova's
 * `task_states.py` and `_STATE_MAP`. Any other value gives `unknown`.
 *
 * Nova keeps what a failed host last reported, and does not say here who has stopped a VM.
 * `vms/decide/states.ts` adds that.
 */

import type { PowerState, Vm } from './openstack.ts';

/**
 * - `stopping`, `stopped`: its owner, its guest, Masakari or a boot of its host may be the cause.
 * - `broken`: it is in `ERROR`, or its hypervisor has lost it.
 * - `paused`: it is paused or in rescue. It has a guest, which does not serve.
 * - `suspended`: it is suspended or shelved, which only a user can have asked for.
 */
export type VmCondition =
	| 'running'
	| 'starting'
	| 'moving'
	| 'stopping'
	| 'stopped'
	| 'broken'
	| 'paused'
	| 'suspended'
	| 'deleted'
	| 'unknown';

function tableOf<Meaning>(rows: readonly (readonly [Meaning, string])[]): Map<string, Meaning> {
	return new Map(
		rows.flatMap(([meaning, values]) => values.split(' ').map((value) => [value, meaning])),
	);
}

/** In a `migration` the status decides too, but a second host may have a guest of the VM. */
const byTask = tableOf<VmCondition | 'by-status' | 'migration'>([
	['moving', 'rebuilding rebuild_block_device_mapping rebuild_spawning'],
	['starting', 'scheduling block_device_mapping networking spawning'],
	['starting', 'powering-on unpausing resuming unrescuing restoring unshelving'],
	['starting', 'rebooting reboot_pending reboot_started'],
	['starting', 'rebooting_hard reboot_pending_hard reboot_started_hard'],
	['stopping', 'powering-off'],
	['paused', 'pausing rescuing'],
	['suspended', 'suspending shelving shelving_offloading'],
	['suspended', 'shelving_image_pending_upload shelving_image_uploading'],
	['deleted', 'deleting soft-deleting'],
	['migration', 'migrating resize_prep resize_migrating resize_migrated resize_finish'],
	['migration', 'resize_reverting resize_confirming'],
	['by-status', 'image_snapshot image_snapshot_pending image_pending_upload image_uploading'],
	['by-status', 'image_backup updating_password'],
]);

const byStatus = tableOf<VmCondition | 'by-power'>([
	['by-power', 'ACTIVE PASSWORD MIGRATING RESIZE VERIFY_RESIZE REVERT_RESIZE'],
	['starting', 'BUILD REBOOT HARD_REBOOT'],
	['moving', 'REBUILD'],
	['stopped', 'SHUTOFF'],
	['broken', 'ERROR'],
	['paused', 'PAUSED RESCUE'],
	['suspended', 'SUSPENDED SHELVED SHELVED_OFFLOADED'],
	['deleted', 'DELETED SOFT_DELETED'],
	// Nova shows that of the VMs in a cell that it cannot reach.
	['unknown', 'UNKNOWN'],
]);

const byPower: Readonly<Record<PowerState, VmCondition>> = {
	running: 'running',
	'shut-down': 'stopped',
	'no-guest': 'broken',
	// libvirt pauses a guest for a snapshot, and also after an I/O error.
	paused: 'unknown',
	unknown: 'unknown',
};

type ShownVm = Pick<Vm, 'status' | 'task' | 'power'>;

export function vmConditionOf({ status, task, power = 'running' }: ShownVm): VmCondition {
	const [ofTask, ofStatus] = [task ? byTask.get(task) : 'by-status', byStatus.get(status)];
	if (ofTask === undefined || ofStatus === undefined) return 'unknown';
	if (ofTask === 'stopping' && power === 'shut-down') return 'stopped';
	if (ofTask !== 'by-status' && ofTask !== 'migration') return ofTask;
	return ofStatus === 'by-power' ? byPower[power] : ofStatus;
}

/** Whether Nova is still creating the VM. Its guest may begin at any moment. */
export const isBeingCreated = ({ status }: ShownVm): boolean => status === 'BUILD';

export const isInMigration = ({ task = '' }: ShownVm): boolean => byTask.get(task) === 'migration';

export const isStoppedOrBroken = (vm: ShownVm): boolean =>
	['stopping', 'stopped', 'broken'].includes(vmConditionOf(vm));

/**
 * Whether a VM on a failed host was running, and so has to run again. Its power state shows that whatever
 * its status is: a failed migration or rebuild leaves a guest that serves in `ERROR`. Only a VM that is
 * paused, in rescue or deleted does not count. A task says nothing, because that host has not carried it out.
 */
export function wasRunning({ status, power }: ShownVm): boolean {
	const meaning = byStatus.get(status);
	if (power === 'running') return meaning !== 'paused' && meaning !== 'deleted';
	// A stopped VM can be resized too.
	if (meaning === 'by-power') return status === 'ACTIVE' || power !== 'shut-down';
	return meaning === 'moving' || (meaning === 'starting' && status !== 'BUILD');
}

export const runsInError = ({ status, power }: ShownVm): boolean =>
	status === 'ERROR' && power === 'running';

/** Whether a VM has a guest that does not serve, because it is paused or in rescue. */
export function hasIdleGuest({ status, power }: ShownVm): boolean {
	if (byStatus.get(status) === 'paused') return power !== 'shut-down' && power !== 'no-guest';
	return status === 'ERROR' && power === 'paused';
}

/** Whether a VM has a disk that is no volume, or Nova has not shown the VM. A swap disk holds no data. */
export const mayHaveLocalDisk = (vm: Vm | undefined): boolean =>
	!vm?.bootsFromVolume || !!vm.mayHaveEphemeralDisk;

/** Whether Nova has accepted a start or a reboot of a stopped VM, which its host has yet to carry out. */
export const awaitsStart = (vm: ShownVm): boolean =>
	vm.status === 'SHUTOFF' && vmConditionOf(vm) === 'starting';

/** Whether Masakari is set to evacuate only VMs with this key in their metadata, and the VM lacks it. */
export const isUnmarked = (vm: Vm, requiredHaKey: string | undefined): boolean =>
	requiredHaKey !== undefined && !vm.trueMetadataKeys?.includes(requiredHaKey);

/** Whether a VM would be evacuated from a host whose local disks are kept. */
export const isMovableWithoutLoss = (vm: Vm, requiredHaKey: string | undefined): boolean =>
	wasRunning(vm) && !mayHaveLocalDisk(vm) && !isUnmarked(vm, requiredHaKey);
