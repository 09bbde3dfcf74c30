/** Simulates a resize onto another host, and its revert. */

import { begin, end, enter, type Move, mayMove, send, setStatus, take } from './migration.ts';
import type { VirtualNova } from './virtual-nova.ts';
import type { VirtualVm } from './virtual-vm.ts';

/** Returns a step that fails if somebody has reset the VM's task meanwhile, and then leaves the VM in `ERROR`. */
const expecting = (move: Move, task: string, step: () => void) => (): void => {
	const { nova, record } = move;
	if (record.vm.task === task) step();
	else {
		nova.update(record.vm, { state: 'error', fault: 'Conflict updating instance.' });
		end(move, 'error', 'failed');
	}
};

function startGuest(move: Move, state: 'active' | 'resized'): void {
	const [{ nova }, { vm }] = [move, move.record];
	if (!nova.canWrite(vm.host))
		nova.update(vm, { state: 'error', task: null, fault: 'Cannot access storage.' });
	else {
		nova.startVm(vm);
		nova.update(vm, { state, arrivedAt: nova.clockSeconds });
	}
}

/** Resizes a VM onto another host, up to `VERIFY_RESIZE`. Returns false if Nova would refuse. */
export function migrateCold(
	nova: VirtualNova,
	vm: VirtualVm,
	to: string,
	seconds: number,
): boolean {
	if (vm.status !== 'ACTIVE' || !mayMove(nova, vm, to)) return false;
	const move = begin(nova, vm, 'resize', to, 'pre-migrating');
	const started = expecting(move, 'resize_finish', () => {
		startGuest(move, 'resized');
		end(move, vm.state === 'error' ? 'error' : 'finished', 'finished');
		enter(move, 'verify');
	});
	const finish = expecting(move, 'resize_migrated', () => {
		nova.update(vm, { task: 'resize_finish' });
		take(move, 'finish', started);
	});
	const handOver = () => (nova.sendsHeartbeats(to) ? finish() : nova.broker.enqueue(to, finish));
	const copied = expecting(move, 'resize_migrating', () => {
		vm.hasUnfinishedDisk = false;
		setStatus(move, 'post-migrating');
		nova.update(vm, { host: to, task: 'resize_migrated' });
		take(move, 'send-finish', handOver);
	});
	const copyDisk = expecting(move, 'resize_prep', () => {
		setStatus(move, 'migrating');
		vm.copies.delete(vm.host);
		vm.hasUnfinishedDisk = vm.hasLocalDisk || vm.hasDiskFile;
		nova.update(vm, { task: 'resize_migrating' });
		take(move, 'copy-disk', copied, { seconds });
	});
	nova.update(vm, { task: 'resize_prep' });
	send(move, 'prep', () => send(move, 'resize', copyDisk));
	return true;
}

/** Nova accepts a revert without looking at either host. Returns false if the VM awaits no confirmation. */
export function revertResize(nova: VirtualNova, vm: VirtualVm): boolean {
	const record = nova.migrations.findLast((one) => one.vm === vm);
	if (vm.state !== 'resized' || vm.task || record?.status !== 'finished') return false;
	const move = { nova, record };
	const started = expecting(move, 'resize_reverting', () => {
		startGuest(move, 'active');
		end(move, 'reverted', 'finished');
	});
	// The source stores itself as the host before it looks at the task.
	const takeBack = () => {
		nova.update(vm, { host: record.from });
		take(move, 'revert', started);
	};
	const removeGuest = () => {
		if (vm.task !== 'resize_reverting') return;
		vm.copies.delete(record.to);
		setStatus(move, 'reverted');
		take(move, 'send-revert', () => send(move, 'finish-revert', takeBack));
	};
	nova.logAction(vm, 'revertResize', 'owner');
	nova.update(vm, { task: 'resize_reverting' });
	setStatus(move, 'reverting');
	if (nova.sendsHeartbeats(record.to)) removeGuest();
	else nova.broker.enqueue(record.to, removeGuest);
	return true;
}
