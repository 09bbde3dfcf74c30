/**
 * Carries out the plan for one host, for `restart-vms` and for `evacuate_vms: auto`. The plan may
 * be as old as an operator took to read it, so each batch is decided again on new readings. Nothing
 * is stored here: what Nova shows is enough for another run to go on after an interruption.
 */

import type { VmLock } from '../../kv/device-lock.ts';
import { isDown, type ListedVm } from '../../model/vm-list.ts';
import { observe } from '../../observe/observe.ts';
import { downVmsIn, storedHostVms } from '../decide/host-vms.ts';
import { readSurroundings } from '../track/read-surroundings.ts';
import { withFreshReadings } from './fresh-readings.ts';
import { type HostPlan, isAction, planHost, type RestartContext, type Step } from './plan.ts';
import { failedInNova, type Outcome, readLastObjection, request, stillDown } from './request.ts';

/** VMs that all boot at once would overload their host and its storage. */
export const batchSize = 5;
/** How often a VM is planned again because something has changed at the last moment. */
const maxReplans = 2;
export const readingLimitSeconds = 3600;

/** Who carries out a plan: an operator's command, or the process of `evacuate_vms: auto`. */
export interface Mover {
	readonly signal: AbortSignal;
	/** Its plan was made a moment ago, so the first batch needs no other. */
	readonly hasFreshPlan?: true;
	/** Called right before a request to Nova. False stops the request. */
	mayRequest(step: Step, batch: HostPlan): boolean | Promise<boolean>;
	/** Called once more for an evacuation, after all that may delay its request. */
	isProofFresh?(batch: HostPlan): boolean;
	onOutcome(step: Step, outcome: Outcome): void;
}

/** A mover that has the lock of the host's VMs. */
type LockingMover = Mover & { readonly lock: VmLock };

/** Returns a new plan for some VMs of a host, or their outcome if there is none. */
async function planAgain(planned: HostPlan, vms: readonly ListedVm[], context: RestartContext) {
	const { facts, list } = planned.of;
	const world = await observe(context);
	const [current] = storedHostVms(world, [facts.host]);
	const isSameOutage =
		current?.facts.incident?.opened_at === facts.incident?.opened_at &&
		(current?.list.back_at === undefined) === (list.back_at === undefined);
	if (!current || !isSameOutage || (current.isAcknowledged && !context.takesAcknowledged))
		return stillDown({ kind: 'host-changed' });
	const surroundings = await readSurroundings(world, context);
	if (!surroundings.ok) return failedInNova(surroundings);
	const batch = { ...current, isAcknowledged: false, list: { ...list, vms } };
	const [of = batch] = await withFreshReadings([batch], world, context, readingLimitSeconds);
	const down = downVmsIn([of]).filter(({ vm }) => vms.some(({ id }) => id === vm.id));
	return planHost(of, down, surroundings.value, context);
}

/** Takes a step of the first plan, if the batch's own plan still has it. */
async function take(
	{ vm, decision: agreed }: Step,
	batch: HostPlan,
	context: RestartContext,
	mover: LockingMover,
) {
	const step = batch.steps.find((one) => one.vm.id === vm.id);
	if (step === undefined) {
		const now = batch.of.list.vms?.find(({ id }) => id === vm.id);
		if (!now || isDown(now)) return stillDown({ kind: 'not-shown' });
		const host = now.on ?? batch.of.list.name;
		return now.state === 'running'
			? ({ kind: 'running', host } as const)
			: ({ kind: 'gone' } as const);
	}
	const { decision } = step;
	if (decision.kind === 'leave')
		return stillDown({ kind: 'obstacle', obstacle: decision.obstacle, step, plan: batch });
	if (decision.kind === 'evacuate' && agreed.kind !== 'evacuate')
		return stillDown({ kind: 'host-failed' });
	const objection = await readLastObjection(step, batch, context);
	if (objection !== null) return objection;
	// A process that was suspended, or cut off from Consul, has lost its lock.
	if (!(await mover.lock.isHeld())) return stillDown({ kind: 'locked' });
	mover.signal.throwIfAborted();
	if (!(await mover.mayRequest(step, batch))) return stillDown({ kind: 'vetoed' });
	return request(step, context, mover.signal, () => mover.isProofFresh?.(batch) ?? true);
}

/** Takes the plan's steps in their order. */
export async function runBatches(planned: HostPlan, context: RestartContext, mover: LockingMover) {
	const waiting = planned.steps.filter(isAction).map((step) => ({ step, replans: 0 }));
	for (let [last, isFresh] = [planned, !!mover.hasFreshPlan]; waiting.length > 0; isFresh = false) {
		const next = waiting.splice(0, batchSize);
		const vms = next.map(({ step }) => step.vm);
		const batch = isFresh ? planned : await planAgain(last, vms, context);
		mover.signal.throwIfAborted();
		// Its list has the records that are known not to be Masakari's.
		if ('steps' in batch) last = batch;
		const work = async ({ step, replans }: (typeof next)[number]) => {
			const result = 'steps' in batch ? await take(step, batch, context, mover) : batch;
			if (result === 'arrived-stopped')
				waiting.unshift({ step: { ...step, decision: { kind: 'start' } }, replans });
			else if (result !== 'changed') mover.onOutcome(step, result);
			else if (replans < maxReplans) waiting.unshift({ step, replans: replans + 1 });
			else mover.onOutcome(step, stillDown({ kind: 'other-mover' }));
		};
		await Promise.all(next.map(work));
	}
}
