/**
 * Simulates live migrations and resizes in the steps of nova-compute's manager. Each step runs on one of
 * the two hosts, and is lost if that host dies. A request for the next step waits in its host's queue.
 */

import type { VirtualNova } from './virtual-nova.ts';
import {
	migrationSteps,
	type SimulatedStep,
	type VirtualMigration,
	type VirtualVm,
} from './virtual-vm.ts';

/** A short step, the interval at which a step looks at its hosts, and Nova's `rpc_response_timeout`. */
const [stepSeconds, pollSeconds, rpcTimeoutSeconds] = [2, 1, 60];

interface Move {
	readonly nova: VirtualNova;
	readonly record: VirtualMigration;
}

function begin(nova: VirtualNova, vm: VirtualVm, type: string, to: string, status: string): Move {
	const dates = { createdAt: nova.clockSeconds, updatedAt: nova.clockSeconds };
	const record = {
		id: ++nova.recordCount,
		vm,
		type,
		from: vm.host,
		to,
		status,
		steps: [],
		...dates,
	};
	nova.migrations.push(record);
	nova.logAction(vm, type, 'admin');
	return { nova, record };
}

const setStatus = ({ nova, record }: Move, status: string) =>
	Object.assign(record, { status, updatedAt: nova.clockSeconds });

function end(move: Move, status: string, outcome: 'finished' | 'failed'): void {
	const [{ journal }, { from, to }] = [move.nova.cloud, setStatus(move, status)];
	for (const host of [from, to]) journal.emit('change', host);
	journal.emit('happening', `migration-${outcome}`, from);
}

function enter({ nova, record }: Move, step: SimulatedStep): void {
	record.steps.push(step);
	for (const host of [record.from, record.to]) nova.cloud.journal.emit('change', host);
	nova.cloud.journal.emit('happening', `step-${step}`, record.from);
}

/**
 * Calls `next` at the end of a step, which waits until its host can tell Nova. `host` is the one whose
 * nova-compute then goes on. `isCutShort` ends the step before its time.
 */
function take(
	move: Move,
	step: SimulatedStep,
	next: () => void,
	{
		seconds = stepSeconds,
		isCutShort = (): boolean => false,
		host = move.record[migrationSteps[step]],
	} = {},
): void {
	const [{ nova, record }, { time }] = [move, move.nova.cloud];
	const [{ starts }, endsAt] = [nova.serviceOf(host), time.seconds + seconds];
	const poll = (): void => {
		const service = nova.serviceOf(host);
		record.isInWork =
			service.isStarted && service.starts === starts && record.vm.state !== 'deleted';
		if (!record.isInWork) return;
		const isOver = isCutShort() || time.seconds >= endsAt;
		const isHeld = nova.heldSteps.has(`${record.vm.id} ${step}`);
		record.isInWork = !isOver || isHeld || !nova.sendsHeartbeats(host);
		if (record.isInWork) time.after(pollSeconds, poll);
		else next();
	};
	record.isInWork = true;
	enter(move, step);
	time.after(pollSeconds, poll);
}

/** Sends a host the request for a step. */
function send(move: Move, step: SimulatedStep, next: () => void, options?: { seconds: number }) {
	const [{ nova }, host] = [move, move.record[migrationSteps[step]]];
	const deliver = () => take(move, step, next, options);
	if (nova.sendsHeartbeats(host)) deliver();
	else nova.broker.enqueue(host, deliver);
}

function mayMove(nova: VirtualNova, vm: VirtualVm, to: string): boolean {
	const isReady = nova.canStartVms(vm.host) && nova.canStartVms(to) && nova.isSchedulable(to);
	const runs = vm.status === 'ACTIVE' && !vm.task && vm.copies.get(vm.host)?.isBroken === false;
	return runs && isReady && nova.isUp(vm.host);
}

/** Returns false if Nova would refuse. Copying the memory takes `seconds`. */
export function migrateLive(
	nova: VirtualNova,
	vm: VirtualVm,
	to: string,
	seconds: number,
): boolean {
	if (!mayMove(nova, vm, to)) return false;
	const [from, move] = [vm.host, begin(nova, vm, 'live-migration', to, 'preparing')];
	const works = (host: string) =>
		nova.cloud.networks.on(nova.network).isOnline(host) && nova.canWrite(host);
	let isBroken = false;
	const isCutShort = () => {
		isBroken ||= !works(from) || !works(to) || vm.copies.get(from)?.isBroken !== false;
		return isBroken;
	};
	const rollBack = (status: string) => {
		if (vm.task === 'migrating') nova.update(vm, { task: null });
		end(move, status, 'failed');
	};
	// Only the destination stores the new host. If it does not answer, the source still ends the record.
	const finish = () => {
		if (!nova.sendsHeartbeats(to) || !vm.copies.has(to) || vm.task !== 'migrating')
			return nova.cloud.time.after(rpcTimeoutSeconds, () => end(move, 'completed', 'failed'));
		nova.update(vm, { host: to, task: null });
		end(move, 'completed', 'finished');
	};
	const switchGuest = () => {
		if (isBroken || vm.task !== 'migrating' || !nova.canStartVms(to)) return rollBack('failed');
		setStatus(move, 'running');
		vm.copies.delete(from);
		vm.copies.set(to, { isBroken: false });
		take(move, 'switched', finish);
	};
	const copyMemory = () => {
		if (isBroken) return rollBack('error');
		setStatus(move, 'running');
		take(move, 'copy-memory', switchGuest, { seconds, isCutShort });
	};
	nova.update(vm, { task: 'migrating' });
	take(move, 'pre-live', copyMemory, { isCutShort, host: from });
	return true;
}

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
	if (!mayMove(nova, vm, to)) return false;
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
