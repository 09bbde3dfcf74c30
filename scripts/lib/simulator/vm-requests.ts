/**
 * Simulates the requests that change one VM. Nova's API sets a task and logs the action at once. The
 * VM's nova-compute ends that task, so a host that is down leaves it there.
 */

import type { VirtualNova } from './virtual-nova.ts';
import type { VirtualVm, VmState } from './virtual-vm.ts';

const workSeconds = 5;

interface Rule {
	/** The states in which Nova accepts it. Default: all, and despite any task. */
	readonly from?: readonly VmState[];
	/** Absent if the API does it alone. */
	readonly task?: string;
	readonly carryOut: (nova: VirtualNova, vm: VirtualVm) => void;
}

function start(nova: VirtualNova, vm: VirtualVm): void {
	if (nova.canWrite(vm.host)) nova.startVm(vm);
	else nova.failAction(vm, vm.state === 'stopped' ? vm.state : 'error', 'Cannot access storage.');
}

const rules = {
	start: { from: ['stopped'], task: 'powering-on', carryOut: start },
	reboot: {
		from: ['active', 'stopped', 'error', 'paused', 'suspended'],
		task: 'rebooting_hard',
		carryOut: start,
	},
	stop: {
		from: ['active', 'error'],
		task: 'powering-off',
		carryOut: (nova, vm) => nova.powerOff(vm),
	},
	suspend: {
		from: ['active'],
		task: 'suspending',
		carryOut: (nova, vm) => nova.powerOff(vm, 'suspended'),
	},
	pause: {
		from: ['active'],
		task: 'pausing',
		carryOut: (nova, vm) => nova.update(vm, { state: 'paused', power: 'paused' }),
	},
	rescue: {
		from: ['active'],
		task: 'rescuing',
		carryOut: (nova, vm) => nova.update(vm, { state: 'rescued' }),
	},
	resize: {
		from: ['active'],
		task: 'resize_prep',
		carryOut: (nova, vm) => nova.update(vm, { state: 'resized' }),
	},
	confirmResize: {
		from: ['resized'],
		carryOut: (nova, vm) =>
			nova.update(vm, { state: vm.power === 'running' ? 'active' : 'stopped' }),
	},
	delete: { task: 'deleting', carryOut: (nova, vm) => nova.deleteVm(vm) },
	lock: { carryOut: (nova, vm) => nova.update(vm, { isLocked: true }) },
	unlock: { carryOut: (nova, vm) => nova.update(vm, { isLocked: false }) },
	resetState: { carryOut: (nova, vm) => nova.update(vm, { state: 'error', task: null }) },
} satisfies Record<string, Rule>;

export type VmRequest = keyof typeof rules;

/** Returns false if Nova refuses. All users but `owner` are administrators, whom no lock stops. */
export function requestOnVm(
	nova: VirtualNova,
	vm: VirtualVm,
	name: VmRequest,
	user: string,
): boolean {
	const { from, task, carryOut }: Rule = rules[name];
	const isBusy = vm.task !== null && !(name === 'reboot' && vm.task === task);
	if (vm.state === 'deleted' || (vm.isLocked && user === 'owner')) return false;
	if (from && (isBusy || !from.includes(vm.state))) return false;
	nova.logAction(vm, name, user);
	if (user === 'owner' && task)
		vm.stopper = name === 'reboot' || name === 'start' || name === 'resize' ? null : 'user';
	// Nova deletes a VM without its host once that counts as down.
	if (!task || (name === 'delete' && !nova.isUp(vm.host))) {
		carryOut(nova, vm);
		return true;
	}
	const deliver = () => {
		if (vm.task !== task) return;
		if (!nova.sendsHeartbeats(vm.host)) return nova.cloud.time.after(workSeconds, deliver);
		nova.update(vm, { task: null });
		carryOut(nova, vm);
	};
	nova.update(vm, { task });
	nova.cloud.time.after(workSeconds, deliver);
	return true;
}
