/**
 * Simulates the requests that change one VM. Nova's API sets a task and logs the action at once. The
 * VM's nova-compute ends that task, so a host that is down leaves it there. The request then waits in
 * that host's queue, and the host takes it when it is back, even if the VM has moved meanwhile.
 */

import type { VirtualNova } from './virtual-nova.ts';
import type { VirtualVm, VmState } from './virtual-vm.ts';

const workSeconds = 5;
/** Nova's `sync_power_state_interval`. */
const syncSeconds = 600;

/** Nova's `running_deleted_instance_poll_interval`. */
const reapSeconds = 1800;

interface Rule {
	/** The states in which Nova accepts it. Default: all, and despite any task. */
	readonly from?: readonly VmState[];
	/** Absent if the API does it alone. */
	readonly task?: string;
	readonly carryOut: (nova: VirtualNova, vm: VirtualVm) => void;
	/** What the old host does with it after the VM has moved. By default the request only fails. */
	readonly replay?: (nova: VirtualNova, vm: VirtualVm, oldHost: string) => void;
}

function start(nova: VirtualNova, vm: VirtualVm): void {
	if (nova.canWrite(vm.host)) nova.startVm(vm);
	else nova.failAction(vm, vm.state === 'stopped' ? vm.state : 'error', 'Cannot access storage.');
}

const remove = (nova: VirtualNova, vm: VirtualVm) => nova.deleteVm(vm);

/** nova-compute starts the guest first, and only then notices that the VM has lost its task. */
function replayStart(nova: VirtualNova, vm: VirtualVm, oldHost: string): void {
	if (nova.canWrite(oldHost)) vm.copies.set(oldHost, { isBroken: false });
}

/** The old host deletes the VM in Nova. The new host removes the guest only when it next looks for such guests. */
function replayDeletion(nova: VirtualNova, vm: VirtualVm): void {
	const { host, copies } = vm;
	const guest = copies.get(host);
	nova.deleteVm(vm);
	if (!guest) return;
	copies.set(host, guest);
	nova.cloud.time.after(reapSeconds, () => copies.delete(host));
}

/** The old host has no guest, and stores the VM as stopped. The new host then powers it off to match. */
function replayStop(nova: VirtualNova, vm: VirtualVm): void {
	if (vm.task) return;
	nova.update(vm, { state: 'stopped', power: 'shut-down' });
	nova.cloud.time.after(syncSeconds, () => {
		if (vm.state !== 'stopped' || vm.task || !vm.copies.has(vm.host)) return;
		nova.logAction(vm, 'stop', null);
		nova.powerOff(vm);
	});
}

const rules = {
	start: { from: ['stopped'], task: 'powering-on', carryOut: start, replay: replayStart },
	reboot: {
		from: ['active', 'stopped', 'error', 'paused', 'suspended'],
		task: 'rebooting_hard',
		carryOut: start,
	},
	stop: {
		from: ['active', 'error'],
		task: 'powering-off',
		carryOut: (nova, vm) => nova.powerOff(vm),
		replay: replayStop,
	},
	rebuild: {
		from: ['active', 'stopped', 'error'],
		task: 'rebuilding',
		carryOut: start,
		replay: (nova, vm) => nova.update(vm, { task: 'rebuilding', power: 'no-guest' }),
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
		carryOut: (nova, vm) => {
			const record = nova.migrations.findLast((one) => one.vm === vm);
			if (record?.status === 'finished') record.status = 'confirmed';
			nova.update(vm, { state: vm.power === 'running' ? 'active' : 'stopped' });
		},
	},
	delete: { task: 'deleting', carryOut: remove, replay: replayDeletion },
	lock: { carryOut: (nova, vm) => nova.update(vm, { isLocked: true }) },
	unlock: { carryOut: (nova, vm) => nova.update(vm, { isLocked: false }) },
	resetToActive: { carryOut: (nova, vm) => nova.update(vm, { state: 'active', task: null }) },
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
	const { from, task, carryOut, replay }: Rule = rules[name];
	const isBusy = vm.task !== null && !(name === 'reboot' && vm.task === task);
	if (vm.state === 'deleted' || (vm.isLocked && user === 'owner')) return false;
	if (from && (isBusy || !from.includes(vm.state))) return false;
	const request = nova.logAction(vm, name === 'resetToActive' ? 'resetState' : name, user);
	if (user === 'owner' && task)
		vm.stopper = ['reboot', 'start', 'resize', 'rebuild'].includes(name) ? null : 'user';
	// Nova deletes a VM without its host once that counts as down.
	if (!task || (name === 'delete' && !nova.isUp(vm.host))) {
		carryOut(nova, vm);
		return true;
	}
	const [{ host }, lastMove] = [vm, vm.actions.find((one) => one.name === 'evacuate')];
	const deliverLate = () => {
		if (vm.host === host || vm.state === 'deleted') return;
		nova.touchAction(vm, request, { hasFailed: name !== 'stop' });
		replay?.(nova, vm, host);
		vm.hasHadReplay = true;
		nova.cloud.journal.emit('change', host);
	};
	if (!nova.sendsHeartbeats(host)) nova.broker.enqueue(host, deliverLate);
	// When nova-compute starts, it takes up the tasks of its own VMs, also if its queue was deleted.
	const deliver = () => {
		if (vm.task !== task || vm.actions.find((one) => one.name === 'evacuate') !== lastMove) return;
		if (!nova.sendsHeartbeats(vm.host)) return nova.cloud.time.after(workSeconds, deliver);
		nova.update(vm, { task: null });
		nova.touchAction(vm, request);
		carryOut(nova, vm);
	};
	nova.update(vm, { task });
	nova.cloud.time.after(workSeconds, deliver);
	return true;
}
