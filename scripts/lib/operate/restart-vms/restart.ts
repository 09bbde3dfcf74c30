/**
 * Carries out the plan of `restart-vms` for one host. The plan may be as old as the operator took to
 * read it, so each batch is decided again on new readings. It stores nothing: what Nova shows is
 * enough for another run to go on after an interruption.
 */

import type { NovaFailure } from '#core/io/openstack/nova-client.ts';
import { openDeviceLocks } from '#core/kv/device-lock.ts';
import { escapeForKey } from '#core/model/names.ts';
import type { Vm } from '#core/model/openstack.ts';
import { isDown, type ListedVm } from '#core/model/vm-list.ts';
import { observe } from '#core/observe/observe.ts';
import { downVmsIn, storedHostVms, withFreshReadings } from '../vms/down-vms.ts';
import { printable, vmName } from '../vms/vm-texts.ts';
import {
	type HostPlan,
	planHost,
	type RestartContext,
	readSurroundings,
	type Step,
} from './plan.ts';
import { isAction, obstacleText } from './texts.ts';

/** VMs that all boot at once would overload their host and its storage. */
const batchSize = 5;
const pollIntervalMs = 3000;
/** How long Nova may work on a VM, and how long it may show no sign of an accepted request. */
const [maxWorkSeconds, maxIdleSeconds] = [600, 30];
export const readingLimitSeconds = 3600;

/** `gone`: it was deleted, or stopped by its owner. */
export type Outcome =
	| { readonly kind: 'running'; readonly host: string }
	| { readonly kind: 'gone' }
	| { readonly kind: 'down'; readonly why: string };

export interface Progress {
	readonly signal: AbortSignal;
	/** Called right before a request to Nova. */
	onRequest(step: Step): void;
	onOutcome(vm: ListedVm, outcome: Outcome): void;
}

const stillDown = (why: string): Outcome => ({ kind: 'down', why });

export const failureText = ({ status, error }: NovaFailure): string =>
	status === 401 || status === 403
		? `your OpenStack credentials lack the right, which by default takes the role admin (${printable(error)})`
		: printable(error);

/** Returns what has become of a request, or null while that is open. */
function outcomeOf(vm: Vm | null, step: Step, seconds: number): Outcome | 'arrived-stopped' | null {
	if (vm === null) return seconds < maxIdleSeconds ? null : stillDown('Nova no longer lists it');
	const { status, task, fault, host = step.of.list.name } = vm;
	if (task || status === 'REBUILD' || status === 'HARD_REBOOT') return null;
	const isEvacuation = step.decision.kind === 'evacuate';
	// Nova shows a VM as ACTIVE for as long as its host is down.
	const isOnFailedHost = isEvacuation && host === step.of.list.name;
	if (status === 'ACTIVE' && !isOnFailedHost) return { kind: 'running', host };
	if (status === 'SHUTOFF' && isEvacuation && !isOnFailedHost) return 'arrived-stopped';
	if (status === step.inNova?.status && seconds < maxIdleSeconds) return null;
	const unchanged = isOnFailedHost ? 'Nova has not moved it' : `Nova shows it as ${status}`;
	return stillDown(
		status === 'ERROR' && fault
			? printable(fault)
			: `${printable(unchanged)}. To see why, run: openstack server event list ${vm.id}`,
	);
}

/** Asks Nova to start or evacuate a VM, and waits for the result. */
async function perform(step: Step, { nova, clock }: RestartContext, progress: Progress) {
	const { id, status } = step.vm;
	progress.onRequest(step);
	const isEvacuation = step.decision.kind === 'evacuate';
	const answer = await (isEvacuation ? nova.evacuateVm(id) : nova.startVm({ id, status }));
	if (!answer.ok) return stillDown(failureText(answer));
	for (const askedAt = clock.uptime(); ; ) {
		await clock.sleep(pollIntervalMs, progress.signal);
		const [read, seconds] = [await nova.readVm(id), clock.uptime() - askedAt];
		const outcome = read.ok ? outcomeOf(read.value, step, seconds) : null;
		if (outcome) return outcome;
		if (seconds >= maxWorkSeconds)
			return stillDown(read.ok ? 'Nova is still working on it after 10 min' : failureText(read));
	}
}

/** Returns a new plan for some VMs of a host, or why there is none. */
async function planAgain(planned: HostPlan, vms: readonly ListedVm[], context: RestartContext) {
	const { facts, list } = planned.of;
	const world = await observe(context);
	const [current] = storedHostVms(world, [facts.host]);
	const isSameOutage =
		current?.facts.incident?.opened_at === facts.incident?.opened_at &&
		(current?.list.back_at === undefined) === (list.back_at === undefined);
	if (!current || !isSameOutage || current.isAcknowledged)
		return `the state of ${list.name} has changed. Run the command again.`;
	const surroundings = await readSurroundings(world, context);
	if (!surroundings.ok) return failureText(surroundings);
	const batch = { ...current, list: { ...list, vms } };
	const [of = batch] = await withFreshReadings([batch], world, context, readingLimitSeconds);
	const down = downVmsIn([of]).filter(({ vm }) => vms.some(({ id }) => id === vm.id));
	// Our own evacuations make the recovery look alive again, so Masakari's part is not judged anew.
	return planHost(of, down, planned.masakari, surroundings.value, context);
}

/** Returns the VMs that were evacuated, and have yet to be started. */
async function runBatch(
	planned: HostPlan,
	batch: readonly Step[],
	context: RestartContext,
	progress: Progress,
): Promise<Step[]> {
	const vms = batch.map(({ vm }) => vm);
	const current = await planAgain(planned, vms, context);
	progress.signal.throwIfAborted();
	const settle = async ({ vm, decision: agreed }: Step) => {
		if (typeof current === 'string') return stillDown(current);
		const step = current.steps.find((one) => one.vm.id === vm.id);
		if (step === undefined) {
			const now = current.of.list.vms?.find(({ id }) => id === vm.id);
			if (!now || isDown(now)) return stillDown('Nova does not show it');
			const host = now.on ?? current.of.list.name;
			return now.state === 'running'
				? ({ kind: 'running', host } as const)
				: ({ kind: 'gone' } as const);
		}
		const { decision } = step;
		if (decision.kind === 'leave') return stillDown(obstacleText(decision.obstacle, step, current));
		if (decision.kind === 'evacuate' && agreed.kind !== 'evacuate')
			return stillDown(`${vmName(vm)} was to be started, but its host has failed.`);
		return perform(step, context, progress);
	};
	const toStart: Step[] = [];
	const work = async (step: Step) => {
		const outcome = await settle(step);
		if (outcome === 'arrived-stopped') toStart.push({ ...step, decision: { kind: 'start' } });
		else progress.onOutcome(step.vm, outcome);
	};
	await Promise.all(batch.map(work));
	return toStart;
}

/**
 * Nova refuses a second start or evacuation of a VM, but not a second hard reboot. So one run at a
 * time works on a host. Its lock ends with its session in Consul, also if it is killed.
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
		while (waiting.length > 0)
			waiting.unshift(
				...(await runBatch(planned, waiting.splice(0, batchSize), context, progress)),
			);
	} finally {
		await release();
	}
}
