/**
 * Carries out the steps of a plan, the most urgent first. A step that fails does not stop the
 * others, and the next cycle tries it again.
 *
 * One lock in KV lets only one run, of all controllers, take the steps that must not happen twice:
 * a power-off, a force-down in Nova, a notification to Masakari, and the closing of an incident
 * (the record of a host's outage). Each of these is committed under the lock, which means that it
 * is written to KV before any request is sent. A power-off or force-down then goes on after the
 * lock has been released, so that a slow BMC or Nova delays no other host.
 */

import { liftBlock } from '../act/fencing/block.ts';
import { type StartResult, startFencingRound } from '../act/fencing/fence.ts';
import { startForceDown } from '../act/fencing/force-down.ts';
import { startPendingPowerOff } from '../act/fencing/pending-power-off.ts';
import { recordEarlyReturn } from '../act/fencing/record-return.ts';
import { startRefenceRound } from '../act/fencing/refence.ts';
import { storeNotices } from '../act/fencing/storm-notice.ts';
import { closeIncident, notifyHostStarted, recordHeldOutage } from '../act/notify/close.ts';
import { lookUpNotifications, notify } from '../act/notify/notify.ts';
import { forceUp } from '../act/return/force-up.ts';
import { MasakariError, messageOf, WriteError } from '../base/errors.ts';
import type { Context } from '../context.ts';
import { missingRepairAnnotation } from '../decide/gates/in-repair.ts';
import type { AttemptOutcome } from '../decide/incident/attempts.ts';
import type { Plan } from '../decide/plan.ts';
import {
	type RecoveryStep,
	recoveryStepIn,
	type StepOf,
	stepsByHost,
	stepsOf,
} from '../decide/steps.ts';
import { type Lock, tryTakeLock } from '../kv/lock.ts';
import { hasIncidentChanged, putAnnotation, recordAttemptOutcome } from '../kv/store.ts';
import type { Incident } from '../model/incident.ts';
import { isOwnNotification } from '../model/openstack.ts';
import { mapWithLimit, maxParallelRequests } from '../model/selection.ts';
import type { World } from '../model/world.ts';
import { hasLeftItsQueueWhenReported } from '../vms/decide/dead-queues.ts';
import { followRecovery, recordBaselineAndStartVms } from '../vms/track/follow.ts';
import { deleteOutdatedKeys } from './clean-up.ts';

/** What a cycle did. */
export interface ActResult {
	/** The hosts whose notification Masakari has accepted. */
	readonly notified: readonly string[];
	/** The hosts whose incidents were closed. */
	readonly closed: readonly string[];
	/**
	 * The hosts for which a round of fencing or a force-down was started. It may have failed or still
	 * be under way, so these hosts need not be off.
	 */
	readonly attemptedFenceOrForceDown: readonly string[];
	/**
	 * True if a step needed the lock and this run did not take it, because another run has the lock
	 * or has already taken the recovery step.
	 */
	readonly isLeftToAnotherRun: boolean;
	/** The errors of steps that are left to the next cycle. */
	readonly failures: readonly string[];
}

/** Runs `each` on all items. Returns the error messages: a failure does not stop the other items. */
async function tryEach<T>(items: readonly T[], each: (item: T) => Promise<void>) {
	const errorsOf = (item: T): Promise<string | string[]> => each(item).then(() => [], messageOf);
	return (await mapWithLimit(items, maxParallelRequests, errorsOf)).flat();
}

/**
 * What was done under the lock, and the rounds of fencing or the force-down that go on after the
 * lock has been released.
 */
interface LockedResult extends Omit<ActResult, 'isLeftToAnotherRun'> {
	/**
	 * Resolves to the errors of the work that goes on, once that work has ended or this run has
	 * stopped waiting for it.
	 */
	readonly backgroundFailures: Promise<readonly string[]>;
}

/** A reported host may boot by itself within a minute, so its queue does not wait for the next check. */
async function startQueueDeletion(
	step: StepOf<'notify'>,
	accepted: readonly string[],
	world: World,
	context: Context,
) {
	const names = stepsByHost(step).flatMap(({ host: facts }) =>
		accepted.includes(facts.host) && hasLeftItsQueueWhenReported(facts, world) ? facts.name : [],
	);
	if (names.length > 0) await context.startQueueDeletion?.(names);
}

/**
 * Runs the steps that need the lock, in this order:
 *
 * 1. At most one refence. That is the fencing of a host which was already proven off, and has
 *    booted again during its evacuation.
 * 2. At most one recovery step: a round of fencing, a force-down or a notification.
 * 3. The closing of incidents, and the history records of hosts that were held until they came
 *    back.
 */
async function actLocked(
	{ steps, world }: { readonly steps: Plan['steps']; readonly world: World },
	lock: Lock,
	context: Context,
): Promise<LockedResult> {
	// Choose the host that has had the fewest rounds, so that a host whose BMC keeps failing does not
	// take every turn.
	const [refence] = stepsOf(steps, 'refence').sort(
		(a, b) => a.earlyReturn.round - b.earlyReturn.round,
	);
	const startedRefence = refence && (await startRefenceRound(refence, world, lock, context));
	// `tryEach` catches the errors of the started work at once. They are awaited only later, and an
	// unhandled rejection would end the process.
	const completionOf = (start: StartResult | null | undefined) =>
		tryEach(start?.completion ? [start.completion] : [], (promise) => promise);
	const refenceFailures = completionOf(startedRefence);
	const recovery = recoveryStepIn(steps);
	const notification =
		recovery?.kind === 'notify' ? await notify(recovery, world, lock, context) : null;
	if (recovery?.kind === 'notify')
		await startQueueDeletion(recovery, notification?.accepted ?? [], world, context);
	const started =
		recovery?.kind === 'fence'
			? await startFencingRound(recovery, world, lock, context)
			: recovery?.kind === 'force-down'
				? await startForceDown(recovery, world, lock, context)
				: null;
	const recoveryHosts = recovery ? [recovery.host.host] : [];
	const recoveryFailures = completionOf(started);
	const closed: string[] = [];
	const closeFailures = await tryEach(stepsOf(steps, 'close'), async (step) => {
		if (await closeIncident(step, lock, world, context)) closed.push(step.host);
	});
	const historyFailures = await tryEach(stepsOf(steps, 'record-held'), (step) =>
		recordHeldOutage(step, lock, context),
	);
	return {
		notified: notification?.accepted ?? [],
		closed,
		attemptedFenceOrForceDown: [
			...(started?.completion ? recoveryHosts : []),
			...(refence && startedRefence?.completion ? [refence.host] : []),
		],
		failures: [
			notification?.failure,
			started?.failure,
			startedRefence?.failure,
			...closeFailures,
			...historyFailures,
		].filter((failure) => failure != null),
		backgroundFailures: Promise.all([recoveryFailures, refenceFailures]).then((failures) =>
			failures.flat(),
		),
	};
}

/** Runs `recordBaselineAndStartVms` for each host of a recovery step, and returns the errors. */
function recordBaselinesAndStartVms(
	step: RecoveryStep | undefined,
	world: World,
	context: Context,
) {
	const steps = step?.kind === 'fence' ? [step] : step ? stepsByHost(step) : [];
	return tryEach<RecoveryStep>(steps, (one) => recordBaselineAndStartVms(one, world, context));
}

const nothingDone: LockedResult = {
	notified: [],
	closed: [],
	attemptedFenceOrForceDown: [],
	failures: [],
	backgroundFailures: Promise.resolve([]),
};

/**
 * Takes one recovery step, and no other step of its plan. Returns true if a round of fencing or a
 * force-down was started and threw no error, because the host's next step may then follow at once.
 * Returns false after a notification, even if Masakari has accepted it, and if another run has the
 * lock.
 *
 * The errors of the step are not reported here, because the next cycle will meet them again.
 */
export async function takeRecoveryStep(
	step: RecoveryStep,
	world: World,
	context: Context,
): Promise<boolean> {
	const baselines = recordBaselinesAndStartVms(step, world, context);
	const lock = await tryTakeLock(context);
	const { backgroundFailures, attemptedFenceOrForceDown } = lock
		? await actLocked({ steps: [step], world }, lock, context).finally(lock.release)
		: nothingDone;
	const [failures] = await Promise.all([backgroundFailures, baselines]);
	return attemptedFenceOrForceDown.length > 0 && failures.length === 0;
}

/**
 * Carries out a plan. It first looks in Masakari for earlier notifications whose answers were lost,
 * because a host is notified again only once it is certain that the earlier notification did not
 * arrive. Then it takes the steps that need the lock. The steps that only record, follow or tidy up
 * come last, and need no lock.
 */
export async function act(plan: Plan, context: Context): Promise<ActResult> {
	const { steps, world } = plan;
	// The baseline is the host's state in Nova before Masakari changes it. It is read in parallel
	// with the other steps, so that a slow Nova does not delay the recovery.
	const baselines = recordBaselinesAndStartVms(recoveryStepIn(steps), world, context);
	const lookUpFailures = await tryEach(stepsOf(steps, 'adopt', 'look-up'), (step) =>
		resolveAttempt(step, world, context),
	);
	const recovery = recoveryStepIn(steps);
	const needsLock =
		recovery !== undefined || stepsOf(steps, 'refence', 'close', 'record-held').length > 0;
	// If the host's incident has changed since our observation, another run has already taken this
	// step. Do not take the lock then, because that run needs it for the host's next step.
	const isStepTaken =
		recovery && (await hasIncidentChanged(context.kv, world.stored, recovery.host.host));
	const lock = needsLock && !isStepTaken ? await tryTakeLock(context) : null;
	const locked = lock ? await actLocked(plan, lock, context).finally(lock.release) : nothingDone;
	const earlyReturnFailures = await tryEach(stepsOf(steps, 'record-return'), (step) =>
		recordEarlyReturn(step, world, context),
	);
	const forceUpFailures = await tryEach(stepsOf(steps, 'force-up'), (step) =>
		forceUp(step, world, context),
	);
	const powerOffFailures = await tryEach(stepsOf(steps, 'finish-power-off'), (step) =>
		startPendingPowerOff(step, world, context),
	);
	const notifyUpFailures = await tryEach(stepsOf(steps, 'notify-up'), (step) =>
		notifyHostStarted(step, world.masakari, context),
	);
	const followFailures = await tryEach(stepsOf(steps, 'follow'), (step) =>
		followRecovery(step, world, context),
	);
	// Lift the blocks in Ceph of the hosts that are back.
	const unblockFailures = await tryEach(stepsOf(steps, 'unblock'), async ({ host }) => {
		const obstacle = await liftBlock(host, world.stored, context);
		if (obstacle) throw new WriteError(`${host}: ${obstacle.why}`);
	});
	// Record which hosts are down during their maintenance. Such a host may be under repair, so it
	// stays held when its maintenance expires.
	const annotationFailures = await tryEach([...plan.hosts.values()], async (facts) => {
		const annotation = missingRepairAnnotation(facts, plan.view.hosts.get(facts.host), world);
		if (annotation) await putAnnotation(context, world.stored, 'in-repair', facts.host, annotation);
	});
	const noticeFailures = await tryEach([plan], (current) => storeNotices(current, context));
	const cleanUpFailures = await tryEach([world], (current) => deleteOutdatedKeys(current, context));
	const backgroundFailures = [...(await locked.backgroundFailures), ...(await baselines)];
	const { notified, closed, attemptedFenceOrForceDown, failures } = locked;
	return {
		notified,
		closed,
		attemptedFenceOrForceDown,
		isLeftToAnotherRun: needsLock && lock === null,
		failures: [
			...lookUpFailures,
			...failures,
			...earlyReturnFailures,
			...forceUpFailures,
			...powerOffFailures,
			...notifyUpFailures,
			...followFailures,
			...unblockFailures,
			...annotationFailures,
			...noticeFailures,
			...cleanUpFailures,
			...backgroundFailures,
		],
	};
}

/** Searches Masakari's list for this incident's notification. */
async function lookUpOutcome(
	host: string,
	incident: Incident,
	world: World,
	context: Context,
): Promise<AttemptOutcome> {
	const observedAt = context.clock.now();
	const found = await lookUpNotifications(host, incident, world, context);
	if (!found.ok) throw new MasakariError(`${host}: cannot list notifications: ${found.error}`);
	const ourRow = found.rows.find((row) => isOwnNotification(row, incident));
	return ourRow
		? { kind: 'accepted', uuid: ourRow.uuid, status: ourRow.status }
		: { kind: 'nothing-there', observedAt };
}

/**
 * Records what became of a notification whose answer is missing. For the step `adopt`, the
 * observation has already found the notification in Masakari's list. For `look-up`, Masakari is
 * asked now.
 */
async function resolveAttempt(
	step: StepOf<'adopt' | 'look-up'>,
	world: World,
	context: Context,
): Promise<void> {
	const { host } = step;
	const incident = world.stored.incidents[host]?.value;
	if (incident === undefined) return;
	const outcome: AttemptOutcome =
		step.kind === 'adopt'
			? { kind: 'accepted', uuid: step.row.uuid, status: step.row.status }
			: await lookUpOutcome(host, incident, world, context);
	await recordAttemptOutcome(host, incident, outcome, world, context);
}
