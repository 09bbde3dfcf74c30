/**
 * The loop of the watch handler `aggregate-hosts`. Consul starts the handler when a snapshot changes,
 * and the handler then repeats cycles for as long as a recovery is pending.
 */

import type { Context } from '../context.ts';
import { mayNeedRecovery } from '../decide/needs.ts';
import { isFencingInProgress } from '../decide/recovery/fencing.ts';
import { recoveryStepIn, stepsOf } from '../decide/steps.ts';
import { countFailedAndHeld } from '../decide/view.ts';
import { latestSnapshotIndex } from '../decide/watches.ts';
import { readStored } from '../kv/store.ts';
import { cycleText } from '../messages/journal.ts';
import { timers } from '../model/timers.ts';
import type { Cycle } from './cycle.ts';
import { runCycle, takeDueSteps } from './cycle.ts';

/**
 * Returns when a handler runs its next cycle, in seconds since boot. Returns null if nothing can
 * happen without an external change.
 */
function nextCycleAt(
	{ plan: cyclePlan, result, hasDetectedPowerLoss }: Cycle,
	uptime: number,
): number | null {
	// After a recovery step, the next step or the next host may be due at once.
	if (result.notified.length + result.attemptedFenceOrForceDown.length > 0 || hasDetectedPowerLoss)
		return uptime;
	if (recoveryStepIn(cyclePlan.steps)) return uptime + timers.cycleRetry;
	const fencingPollAt = isFencingInProgress(cyclePlan.world.stored)
		? uptime + timers.cycleRetry
		: Infinity;
	const dueAt = Math.min(cyclePlan.nextCycleAt ?? Infinity, fencingPollAt);
	if (dueAt === Infinity) return null;
	return cyclePlan.isActionScheduled ? dueAt : Math.max(dueAt, uptime + timers.minCycleInterval);
}

/**
 * Returns the KV folder whose change ends a handler's wait. During fencing that is all of KV,
 * because the run that took one step may not take the next: a check's next cycle may be 10 s away.
 */
function folderToWatch({ plan: { steps, world }, result }: Cycle): string {
	const isFencing =
		isFencingInProgress(world.stored) || stepsOf(steps, 'fence', 'force-down').length > 0;
	return isFencing && result.failures.length === 0 ? '' : 'networks/';
}

/**
 * The result of a handler's run: a message for the log, and the index of the newest snapshot that
 * it read.
 */
interface HandlerSummary {
	readonly message: string;
	readonly snapshotIndex: number;
}

/**
 * The main loop of `aggregate-hosts`. It ends at once if KV shows no host that could be recovered.
 * Otherwise it runs a cycle whenever a timer expires or a snapshot changes, for up to `maxSeconds`.
 * It holds no lock while it waits.
 */
export async function runCyclesUntilIdle(
	context: Context,
	maxSeconds: number,
): Promise<HandlerSummary> {
	const { clock, kv, settings } = context;
	const end = clock.uptime() + maxSeconds;
	const initial = await readStored(context);
	if (!mayNeedRecovery(settings, initial, clock.now())) {
		return { message: 'nothing is due', snapshotIndex: latestSnapshotIndex(initial) };
	}
	for (;;) {
		const startedAt = clock.uptime();
		const cycle = await runCycle(context);
		const { stored } = cycle.plan.world;
		const uptime = clock.uptime();
		const dueAt = nextCycleAt(cycle, uptime);
		if (dueAt === null || uptime >= end) {
			return {
				message: cycleText(countFailedAndHeld(cycle.plan), cycle.result),
				snapshotIndex: latestSnapshotIndex(stored),
			};
		}
		const waitMs = (Math.min(dueAt, end) - uptime) * 1000;
		if (waitMs > 0 && (await kv.waitForChange(folderToWatch(cycle), stored.index, waitMs))) {
			// Limit the rate of cycles, because KV may change continuously.
			const restSeconds = Math.min(startedAt + timers.minCycleInterval, dueAt) - clock.uptime();
			if (restSeconds > 0) await clock.sleep(restSeconds * 1000);
			if (clock.uptime() < dueAt) continue;
		}
		const { plan: cyclePlan, hasDetectedPowerLoss, result } = cycle;
		if (
			cyclePlan.isActionScheduled ||
			hasDetectedPowerLoss ||
			result.attemptedFenceOrForceDown.length > 0
		) {
			await takeDueSteps(context, cyclePlan.world);
		}
	}
}
