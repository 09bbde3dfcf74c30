/**
 * The steps in which nova-compute's manager takes a live migration or a resize. Each step runs on one of
 * the two hosts, and is lost if that host dies. A request for the next step waits in its host's queue.
 */

import type { VirtualNova } from './virtual-nova.ts';
import {
	migrationSteps,
	type SimulatedStep,
	type VirtualMigration,
	type VirtualVm,
} from './virtual-vm.ts';

/** A short step, and the interval at which a step looks at its hosts. */
const [stepSeconds, pollSeconds] = [2, 1];

export interface Move {
	readonly nova: VirtualNova;
	readonly record: VirtualMigration;
}

export function begin(
	nova: VirtualNova,
	vm: VirtualVm,
	type: string,
	to: string,
	status: string,
): Move {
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

export const setStatus = ({ nova, record }: Move, status: string) =>
	Object.assign(record, { status, updatedAt: nova.clockSeconds });

export function end(move: Move, status: string, outcome: 'finished' | 'failed'): void {
	const [{ journal }, { from, to }] = [move.nova.cloud, setStatus(move, status)];
	for (const host of [from, to]) journal.emit('change', host);
	journal.emit('happening', `migration-${outcome}`, from);
}

export function enter({ nova, record }: Move, step: SimulatedStep): void {
	record.steps.push(step);
	for (const host of [record.from, record.to]) nova.cloud.journal.emit('change', host);
	nova.cloud.journal.emit('happening', `step-${step}`, record.from);
}

/**
 * Calls `next` at the end of a step, which waits until its host can tell Nova. `host` is the one whose
 * nova-compute then goes on. `isCutShort` ends the step before its time.
 */
export function take(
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
export function send(
	move: Move,
	step: SimulatedStep,
	next: () => void,
	options?: { seconds: number },
) {
	const [{ nova }, host] = [move, move.record[migrationSteps[step]]];
	const deliver = () => take(move, step, next, options);
	if (nova.sendsHeartbeats(host)) deliver();
	else nova.broker.enqueue(host, deliver);
}

export const isLive = ({ status, task }: VirtualVm): boolean =>
	['ACTIVE', 'PAUSED'].includes(status) && !task;

export function mayMove(nova: VirtualNova, vm: VirtualVm, to: string): boolean {
	const isReady = nova.canStartVms(vm.host) && nova.canStartVms(to) && nova.isSchedulable(to);
	const runs = isLive(vm) && vm.copies.get(vm.host)?.isBroken === false;
	return runs && isReady && nova.isUp(vm.host);
}
