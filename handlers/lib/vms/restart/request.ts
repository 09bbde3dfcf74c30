/** Asks Nova to start or evacuate one VM, after a last look at it, and waits for the result. */

import {
	currentEvacuations,
	isBeingEvacuated,
	openEvacuationsOf,
} from '../../decide/incident/evacuations.ts';
import type { NovaFailure } from '../../io/openstack/nova-result.ts';
import { reasons } from '../../messages/reasons.ts';
import type { Evacuation, Vm } from '../../model/openstack.ts';
import { vmConditionOf } from '../../model/vm-condition.ts';
import { isSameJson } from '../../model/world.ts';
import { isByOwner, stopCauseIn } from '../decide/action-log.ts';
import { withReason } from '../decide/refusals.ts';
import type { Obstacle } from '../decide/restart.ts';
import { readEventsOf } from '../track/read-vms.ts';
import type { HostPlan, RestartContext, Step } from './plan.ts';
import { readMasakariState } from './read-masakari.ts';

const [pollIntervalMs, pollsPerDestinationCheck] = [3000, 10];
/** How long Nova may work on a VM, and how long it may show no sign of that. */
export const maxWorkSeconds = 600;
const maxIdleSeconds = 30;

/** `gone`: it was deleted, or stopped by its owner. */
export type Outcome =
	| { readonly kind: 'running'; readonly host: string }
	| { readonly kind: 'gone' }
	| { readonly kind: 'down'; readonly cause: DownCause };

/** Why a VM is still down after its turn. */
export type DownCause =
	/** A new plan has left the VM alone. */
	| {
			readonly kind: 'obstacle';
			readonly obstacle: Obstacle;
			readonly step: Step;
			readonly plan: HostPlan;
	  }
	/** A request to Nova has failed. `has-task`: Nova has refused it because of the VM's task. */
	| { readonly kind: 'nova-failed' | 'has-task'; readonly failure: NovaFailure }
	/** Nova has tried, and has failed for this reason. */
	| { readonly kind: 'fault'; readonly fault: string }
	| { readonly kind: 'destination-down'; readonly host: string }
	/** Nova has accepted the request, and shows neither work nor a result. */
	| { readonly kind: 'not-moved' | 'not-started' | 'timed-out' | 'not-shown' }
	/** The host has failed or come back since the plan, or somebody else is at work. */
	| { readonly kind: 'host-changed' | 'host-failed' | 'other-mover' | 'locked' }
	/** A check of the `Mover` has stopped the request. */
	| { readonly kind: 'vetoed' };

export const stillDown = (cause: DownCause): Outcome => ({ kind: 'down', cause });
export const failedInNova = (failure: NovaFailure): Outcome =>
	stillDown({ kind: 'nova-failed', failure });

const essentialsOf = (vm: Vm | null | undefined) =>
	vm && [vm.status, vm.task, vm.host, vm.isLocked];

/**
 * Returns why a step of this batch must not be taken after all, or null. Nova refuses neither a second
 * evacuation nor one against an owner's will, and the proof of fencing may have taken a while.
 */
export async function readLastObjection(
	step: Step,
	batch: HostPlan,
	context: RestartContext,
): Promise<Outcome | 'changed' | null> {
	const { nova } = context;
	const { vm, of, inNova, decision } = step;
	const isEvacuation = decision.kind === 'evacuate';
	const masakari =
		isEvacuation && (await readMasakariState(of, batch.lockedAt, batch.world, context));
	if (masakari && masakari.progress !== batch.masakari) return 'changed';
	const [shown, log, all] = await Promise.all([
		nova.readVm(vm.id),
		nova.readActions(vm.id),
		nova.readEvacuations(of.list.name),
	]);
	if (!shown.ok) return failedInNova(shown);
	if (!shown.value || !isSameJson(essentialsOf(shown.value), essentialsOf(inNova)))
		return 'changed';
	if (!log.ok) return failedInNova(log);
	if (!all.ok) return failedInNova(all);
	const records = currentEvacuations(all.value, of.list);
	if (isByOwner(stopCauseIn(log.value, vm.since ?? of.list.at))) return { kind: 'gone' };
	const statusesOf = (all: readonly Evacuation[]) =>
		all.filter((record) => record.vm === vm.id).map(({ id, status }) => [id, status]);
	// An attempt that has begun or failed since the plan may have left a guest.
	if (!isSameJson(statusesOf(records), statusesOf(of.reading?.evacuations ?? []))) return 'changed';
	if (!isEvacuation) return isBeingEvacuated(shown.value, records) ? 'changed' : null;
	const known = new Set(of.reading?.evacuations.map(({ id }) => id));
	const isOfBatch = (id: string) => batch.steps.some((other) => other.vm.id === id);
	const hasOtherMover = records.some((record) => !known.has(record.id) && !isOfBatch(record.vm));
	return hasOtherMover ? 'changed' : null;
}

/** Returns the destination of a VM's current rebuild, if Nova has that host down. */
async function readDeadDestination({ vm, of }: Step, { nova }: RestartContext) {
	const records = await nova.readEvacuations(of.list.name);
	if (!records.ok) return null;
	const open = openEvacuationsOf(vm.id, currentEvacuations(records.value, of.list));
	const destination = open.find(({ to }) => to !== null)?.to;
	const service = destination ? await nova.readService(destination) : null;
	return service?.ok && service.value && !service.value.isUp ? service.value.host : null;
}

type Result = Outcome | 'arrived-stopped';

/** Returns what has become of a request. `idle`: Nova shows neither work nor a result. */
async function readResult(
	step: Step,
	{ nova, clock }: RestartContext,
): Promise<Result | 'working' | 'idle'> {
	const { of, decision } = step;
	const read = await nova.readVm(step.vm.id);
	if (!read.ok) return 'working';
	const vm = read.value;
	if (vm === null) return 'idle';
	const [condition, { fault, host = of.list.name }] = [vmConditionOf(vm), vm];
	if (vm.task || condition === 'moving' || condition === 'starting') return 'working';
	const isEvacuation = decision.kind === 'evacuate';
	if (isEvacuation && host === of.list.name) {
		const records = await nova.readEvacuations(host);
		if (!records.ok) return 'working';
		const current = currentEvacuations(records.value, of.list);
		if (isBeingEvacuated(vm, current)) return 'working';
		// Nova makes a record before it accepts a request, so the newest is no earlier attempt's.
		const last = current.find((record) => record.vm === vm.id);
		if (last?.to && withReason(last, await readEventsOf(last, nova), clock.now()).isRefused)
			return stillDown({ kind: 'fault', fault: reasons.vmRefused(last.to) });
	} else if (condition === 'running') return { kind: 'running', host };
	else if (condition === 'stopped' && isEvacuation) return 'arrived-stopped';
	if (vm.status !== 'ERROR' || !fault) return 'idle';
	return stillDown({ kind: 'fault', fault });
}

export async function request(
	step: Step,
	context: RestartContext,
	signal: AbortSignal,
	isProofFresh?: () => boolean,
): Promise<Result> {
	const { nova, clock } = context;
	const { id, status } = step.vm;
	const isEvacuation = step.decision.kind === 'evacuate';
	const answer = await (isEvacuation
		? nova.evacuateVm(id, isProofFresh)
		: nova.startVm({ id, status }));
	// Before Zed, Nova evacuates no VM that has a task.
	if (!answer.ok && answer.status === 409 && step.inNova?.task)
		return stillDown({ kind: 'has-task', failure: answer });
	if (!answer.ok) return failedInNova(answer);
	const askedAt = clock.uptime();
	for (let [workedAt, polls] = [askedAt, 1]; clock.uptime() - askedAt < maxWorkSeconds; polls++) {
		await clock.sleep(pollIntervalMs, signal);
		const result = await readResult(step, context);
		const isCheckDue =
			isEvacuation && result === 'working' && polls % pollsPerDestinationCheck === 0;
		const deadHost = isCheckDue && (await readDeadDestination(step, context));
		if (deadHost) return stillDown({ kind: 'destination-down', host: deadHost });
		if (result === 'working') workedAt = clock.uptime();
		else if (result !== 'idle') return result;
		else if (clock.uptime() - workedAt >= maxIdleSeconds)
			return stillDown({ kind: isEvacuation ? 'not-moved' : 'not-started' });
	}
	return stillDown({ kind: 'timed-out' });
}
