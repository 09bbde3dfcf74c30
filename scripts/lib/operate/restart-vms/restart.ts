/**
 * Carries out the plan of `restart-vms` for one host. The plan may be as old as the operator took to
 * read it, so each batch is decided again on new readings. It stores nothing: what Nova shows is
 * enough for another run to go on after an interruption.
 */

import { openDeviceLocks } from '#core/kv/device-lock.ts';
import { escapeForKey } from '#core/model/names.ts';
import { isDown, type ListedVm } from '#core/model/vm-list.ts';
import { observe } from '#core/observe/observe.ts';
import { downVmsIn, storedHostVms, withFreshReadings } from '../vms/down-vms.ts';
import {
	type HostPlan,
	planHost,
	type RestartContext,
	readSurroundings,
	type Step,
} from './plan.ts';
import { failureText, type Outcome, readLastObjection, request, stillDown } from './request.ts';
import { isAction, obstacleText } from './texts.ts';

/** VMs that all boot at once would overload their host and its storage. */
const batchSize = 5;
/** How often a VM is planned again because something has changed at the last moment. */
const maxReplans = 2;
export const readingLimitSeconds = 3600;

export interface Progress {
	readonly signal: AbortSignal;
	/** Called right before a request to Nova. */
	onRequest(step: Step): void;
	onOutcome(vm: ListedVm, outcome: Outcome): void;
}

/** Returns a new plan for some VMs of a host, or why there is none. */
async function planAgain(planned: HostPlan, vms: readonly ListedVm[], context: RestartContext) {
	const { facts, list } = planned.of;
	const world = await observe(context);
	const [current] = storedHostVms(world, [facts.host]);
	const isSameOutage =
		current?.facts.incident?.opened_at === facts.incident?.opened_at &&
		(current?.list.back_at === undefined) === (list.back_at === undefined);
	if (!current || !isSameOutage || (current.isAcknowledged && !context.takesAcknowledged))
		return `the state of ${list.name} has changed. Run the command again.`;
	const surroundings = await readSurroundings(world, context);
	if (!surroundings.ok) return failureText(surroundings);
	const batch = { ...current, isAcknowledged: false, list: { ...list, vms } };
	const [of = batch] = await withFreshReadings([batch], world, context, readingLimitSeconds);
	const down = downVmsIn([of]).filter(({ vm }) => vms.some(({ id }) => id === vm.id));
	return planHost(of, down, surroundings.value, context);
}

/** Takes a step to which the operator has agreed, if the batch's own plan still has it. */
async function take(
	{ vm, decision: agreed }: Step,
	batch: HostPlan,
	context: RestartContext,
	progress: Progress,
) {
	const step = batch.steps.find((one) => one.vm.id === vm.id);
	if (step === undefined) {
		const now = batch.of.list.vms?.find(({ id }) => id === vm.id);
		if (!now || isDown(now)) return stillDown('Nova does not show it');
		const host = now.on ?? batch.of.list.name;
		return now.state === 'running'
			? ({ kind: 'running', host } as const)
			: ({ kind: 'gone' } as const);
	}
	const { decision } = step;
	if (decision.kind === 'leave') return stillDown(obstacleText(decision.obstacle, step, batch));
	if (decision.kind === 'evacuate' && agreed.kind !== 'evacuate')
		return stillDown('it was to be started, but its host has failed.');
	const objection = await readLastObjection(step, batch, context);
	if (objection !== null) return objection;
	progress.signal.throwIfAborted();
	progress.onRequest(step);
	return request(step, context, progress.signal);
}

async function runBatches(planned: HostPlan, context: RestartContext, progress: Progress) {
	const waiting = planned.steps.filter(isAction).map((step) => ({ step, replans: 0 }));
	for (let last = planned; waiting.length > 0; ) {
		const next = waiting.splice(0, batchSize);
		const batch = await planAgain(
			last,
			next.map(({ step }) => step.vm),
			context,
		);
		progress.signal.throwIfAborted();
		// Its list has the records that are known not to be Masakari's.
		if (typeof batch !== 'string') last = batch;
		const work = async ({ step, replans }: (typeof next)[number]) => {
			const result =
				typeof batch === 'string' ? stillDown(batch) : await take(step, batch, context, progress);
			if (result === 'arrived-stopped')
				waiting.unshift({ step: { ...step, decision: { kind: 'start' } }, replans });
			else if (result !== 'changed') progress.onOutcome(step.vm, result);
			else if (replans < maxReplans) waiting.unshift({ step, replans: replans + 1 });
			else
				progress.onOutcome(
					step.vm,
					stillDown('somebody else is working on these VMs. Try again when that has ended.'),
				);
		};
		await Promise.all(next.map(work));
	}
}

/**
 * Nova accepts a second evacuation of a VM, and a second hard reboot. So one run at a time works
 * on a host. Its lock ends with its session in Consul, also if it is killed.
 */
export async function restartHost(planned: HostPlan, context: RestartContext, progress: Progress) {
	const { facts, list } = planned.of;
	const waiting = planned.steps.filter(isAction);
	if (waiting.length === 0) return;
	const lock = `restart-vms-${escapeForKey(facts.host)}`;
	const release = await openDeviceLocks(context)(lock, { isRoutine: true, until: 0 });
	if (release === null) {
		const outcome = stillDown(`another restart-vms is working on ${list.name}.`);
		for (const { vm } of waiting) progress.onOutcome(vm, outcome);
		return;
	}
	try {
		await runBatches(planned, context, progress);
	} finally {
		await release();
	}
}
