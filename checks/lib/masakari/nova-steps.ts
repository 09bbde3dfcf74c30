/**
 * The steps of `checks/masakari` that need Nova's answer. They lift blocks, start VMs and delete queues. The
 * cycles take some of them too, but do not wait for a busy Nova.
 */

import { liftBlock } from '#core/act/fencing/block.ts';
import { readListedBlocks } from '#core/act/fencing/read-blocklist.ts';
import { waitAtMost } from '#core/base/wait.ts';
import { type Context, withLongNovaTimeout } from '#core/context.ts';
import type { Plan } from '#core/decide/plan.ts';
import { stepsOf } from '#core/decide/steps.ts';
import { reasons } from '#core/messages/reasons.ts';
import { checkLimits } from '#core/model/time-limits.ts';
import { hostsInMaintenance, type World } from '#core/model/world.ts';
import { refreshHeartbeats } from '#core/observe/observe.ts';
import type { QueueFacts, QueueTrouble } from '#core/vms/decide/dead-queues.ts';
import { keepQueuesDeleted } from '#core/vms/track/delete-queues.ts';
import { findOldCopies, recordCleanUps } from '#core/vms/track/find-old-copies.ts';
import { noteVmsInMaintenance } from '#core/vms/track/note-maintenances.ts';
import { sweepForStoppedVms } from '#core/vms/track/sweep-vms.ts';
import { trackVms } from '#core/vms/track/track-vms.ts';
import { forgetUnseenHosts } from '../publish-findings.ts';
import { publishedUnseenHosts, queueFindings } from '../report/findings/vms/queue-findings.ts';

/**
 * Lifts the blocks that the cycles could not because Nova is slow, updates all lists of VMs, and starts VMs for
 * `start_vms`. Returns why Nova keeps the search for stopped VMs from its end, if it does.
 */
async function liftBlocksAndStartVms(current: Plan, patient: Context): Promise<string | null> {
	const { world, steps } = current;
	const { vmRequestStartSeconds, novaStepsSeconds } = checkLimits.masakari;
	const forVms = {
		...patient,
		requestStartDeadline: patient.clock.uptime() + vmRequestStartSeconds,
	};
	let sweepError: string | null = null;
	const work = [
		...stepsOf(steps, 'unblock').map(({ host }) => liftBlock(host, world.stored, patient)),
		// The check `fencing` would notice a lost block only within five minutes.
		readListedBlocks(world.stored.annotations.blocked, patient),
		trackVms(current, forVms, 'all'),
		sweepForStoppedVms(world, forVms).then((error) => {
			sweepError = error;
		}),
	];
	await waitAtMost(novaStepsSeconds * 1000, Promise.allSettled(work), patient.clock);
	return sweepError;
}

/**
 * Keeps dead hosts without a queue in RabbitMQ. One that hangs must not make the check miss its deadline.
 * `isComplete` is false if a queue may be left that this run knows nothing of.
 */
async function deleteDeadQueues(facts: QueueFacts, limitMs: number, context: Context) {
	const { rabbitmq, log, clock, self } = context;
	if (!rabbitmq) return { findings: [], isComplete: true };
	const unseenBefore = publishedUnseenHosts(facts.stored, [self]);
	const timedOut = { listError: reasons.rabbitmqIsSlow, unseen: null, undeleted: new Map() };
	let trouble: QueueTrouble = timedOut;
	const work = keepQueuesDeleted(facts, unseenBefore, { rabbitmq, log, clock }).then((found) => {
		trouble = found;
		return forgetUnseenHosts(context, facts.stored, found.deleted);
	});
	await waitAtMost(limitMs, work, clock);
	return {
		findings: queueFindings(trouble, unseenBefore),
		isComplete: trouble !== timedOut && facts.services?.ok !== false,
	};
}

/** Deletes the queues of dead hosts, and records old copies and their end. Returns the services that it has read. */
async function deleteQueuesAndRecordOldCopies(
	world: World,
	giveUpAt: number,
	patient: Context,
	context: Context,
) {
	const { now, masakari } = world;
	const [refreshed, evacuated] = await Promise.all([
		refreshHeartbeats(context),
		patient.nova?.readEvacuatedHosts(),
	]);
	const observed = { ...refreshed, now, masakari };
	const ordered = hostsInMaintenance(world);
	const inMaintenance = refreshed.services?.ok
		? [...refreshed.services.byHost].filter(([host]) => ordered.has(host))
		: [];
	// A Ceph that hangs must not make the check miss its deadline.
	const leftMs = Math.max(1, giveUpAt - context.clock.uptime()) * 1000;
	const [queues] = await Promise.all([
		deleteDeadQueues({ ...refreshed, settings: context.settings }, leftMs, context),
		findOldCopies(observed, patient, evacuated),
		waitAtMost(
			leftMs,
			noteVmsInMaintenance(inMaintenance, refreshed.stored, patient),
			context.clock,
		),
		waitAtMost(leftMs, recordCleanUps(observed, patient), context.clock),
	]);
	return { ...observed, queues };
}

export async function takeNovaSteps(current: Plan, context: Context) {
	const patient = {
		...withLongNovaTimeout(context),
		requestStartDeadline: context.clock.uptime() + 1,
	};
	const giveUpAt = context.clock.uptime() + checkLimits.masakari.novaStepsSeconds;
	const [observed, sweepError] = await Promise.all([
		deleteQueuesAndRecordOldCopies(current.world, giveUpAt, patient, context),
		liftBlocksAndStartVms(current, patient),
	]);
	return { ...observed, sweepError };
}
