/**
 * The loop of the watch handler `aggregate-hosts`. Consul starts the handler when a snapshot (the
 * stored health of all hosts on one network) changes. The handler then repeats cycles of observing,
 * planning and acting for as long as a recovery is pending.
 */

import type { Seconds, UptimeSeconds } from '../base/time.ts';
import type { Context } from '../context.ts';
import { isFencingInProgress } from '../decide/fencing/fencing.ts';
import { mayNeedRecovery } from '../decide/needs.ts';
import { recoveryStepIn, stepsOf } from '../decide/steps.ts';
import { countFailedAndHeld } from '../decide/view.ts';
import { latestSnapshotIndex } from '../decide/watches.ts';
import { readStored } from '../kv/store.ts';
import { cycleText } from '../messages/journal.ts';
import { timers } from '../model/timers.ts';
import { type Cycle, runCycle, takeDueSteps } from './cycle.ts';

/**
 * Returns when the handler runs its next cycle. Returns null if nothing can happen without an
 * external change, so that the handler can end.
 */
function nextCycleAt(
	{ plan: cyclePlan, result, hasDetectedPowerLoss }: Cycle,
	uptime: UptimeSeconds,
): UptimeSeconds | null {
	// After a recovery step, the next step or the next host may be due at once.
	if (result.notified.length + result.attemptedFenceOrForceDown.length > 0 || hasDetectedPowerLoss)
		return uptime;
	// A recovery step was due and did not succeed, for example because another run has the lock.
	if (recoveryStepIn(cyclePlan.steps)) return uptime + timers.cycleRetry;
	const fencingPollAt = isFencingInProgress(cyclePlan.world.stored)
		? uptime + timers.cycleRetry
		: Infinity;
	const dueAt = Math.min(cyclePlan.nextCycleAt ?? Infinity, fencingPollAt);
	if (dueAt === Infinity) return null;
	// An action is taken on time. A cycle that only evaluates again may be delayed, to limit their
	// rate.
	return cyclePlan.isActionScheduled ? dueAt : Math.max(dueAt, uptime + timers.minCycleInterval);
}

/**
 * Returns the KV folder in which a change ends the handler's wait. That is usually the folder of
 * the snapshots. During fencing it is all of KV (the empty string), so that this handler takes the
 * next step as soon as another process has stored a result. That other process may be a check whose
 * next cycle is 10 s away.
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
	maxSeconds: Seconds,
): Promise<HandlerSummary> {
	const { clock, kv, settings } = context;
	const endsAt = clock.uptime() + maxSeconds;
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
		if (dueAt === null || uptime >= endsAt) {
			return {
				message: cycleText(countFailedAndHeld(cycle.plan), cycle.result),
				snapshotIndex: latestSnapshotIndex(stored),
			};
		}
		const waitMs = (Math.min(dueAt, endsAt) - uptime) * 1000;
		if (waitMs > 0 && (await kv.waitForChange(folderToWatch(cycle), stored.index, waitMs))) {
			// Limit the rate of cycles, because KV may change continuously.
			const pauseSeconds = Math.min(startedAt + timers.minCycleInterval, dueAt) - clock.uptime();
			if (pauseSeconds > 0) await clock.sleep(pauseSeconds * 1000);
			if (clock.uptime() < dueAt) continue;
		}
		// If a recovery step is probably due now, take it before the next full cycle. That cycle would
		// first wait for the probes of the failed host to time out, although the step probes the host
		// itself.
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
