/** One cycle is: look, decide, store the decision, act on it. The check runs one, the watch repeats it. */

import { type ActResult, act, takeStep } from './act/act.ts';
import { readEarlyPowers, readHeldPowers } from './act/fence.ts';
import type { Context } from './context.ts';
import { currentSnapshots, emptySnapshot } from './decide/network/snapshot.ts';
import { couldAct, type Plan, plan } from './decide/plan.ts';
import { isProving } from './decide/recovery/fencing.ts';
import { recoveryIn, stepsOf } from './decide/steps.ts';
import { sawOfNetwork, sawOfSnapshots, snapshotWatch } from './decide/watches.ts';
import { ConsulError, messageOf, PartlyError } from './errors.ts';
import { timers, timersMs } from './model/timers.ts';
import type { World } from './model/world.ts';
import { observe } from './observe.ts';
import { cycleText } from './report/journal.ts';
import { countDead } from './report/pipeline-check.ts';
import { putSnapshot, putView, readStored, recordHandlerRun, renewView } from './store.ts';

/** What one cycle came to. */
export interface Cycle {
	readonly planned: Plan;
	readonly done: ActResult;
	/** A BMC has said since that a silent host is off. */
	readonly isFoundOff: boolean;
}

/** How often a cycle starts over because another process of this controller wrote its view meanwhile. */
const conflicts = 5;

/** Brings the snapshots up to these reads; what stands against that is returned. */
async function repairSnapshots(context: Context, world: World): Promise<string[]> {
	const { reads, snapshots, stored } = world;
	const failures: string[] = [];
	for (const [network, snapshot] of Object.entries(snapshots)) {
		// One that does not parse is reported, and left as it is.
		const isBroken = stored.unreadable.some(({ key }) => key === `networks/${network}`);
		if (isBroken || !reads[network]?.ok) continue;
		// If another controller wrote meanwhile, the next check compares again.
		await putSnapshot(context, network, snapshot, stored).catch((error: unknown) => {
			failures.push(messageOf(error));
		});
	}
	return failures;
}

/**
 * One cycle. The check also keeps this controller's view alive, repairs the snapshots, and reads the BMCs of hosts that
 * fell together. That comes last: nobody waits for a BMC.
 */
export async function runCycle(context: Context, { isCheck = false } = {}): Promise<Cycle> {
	for (let tries = 0; tries < conflicts; tries++) {
		const world = await observe(context);
		if (isCheck) await renewView(context, world.stored);
		const repairs = isCheck ? await repairSnapshots(context, world) : [];
		const planned = plan(world);
		if (!(await putView(context, world, planned.view))) continue;
		const done = await act(planned, context);
		const isFoundOff = await readEarlyPowers(planned, context);
		if (isCheck) await readHeldPowers(planned, context);
		return { planned, isFoundOff, done: { ...done, failures: [...done.failures, ...repairs] } };
	}
	throw new PartlyError(`controllers/${context.self}: written ${conflicts} times by others`);
}

/** Seconds since boot at which a handler looks again; null if only a change can bring anything new. */
function nextCycle({ planned, done, isFoundOff }: Cycle, uptime: number): number | null {
	// After a report the next host's turn may have come.
	if (done.notified.length + done.fenced.length > 0 || isFoundOff) return uptime;
	if (recoveryIn(planned.steps)) return uptime + timers.cycleRetry;
	const proving = isProving(planned.world.stored) ? uptime + timers.cycleRetry : Infinity;
	const next = Math.min(planned.next ?? Infinity, proving);
	if (next === Infinity) return null;
	return planned.isTurnNext ? next : Math.max(next, uptime + timers.minCycleInterval);
}

/**
 * Takes a host's steps one after the other, while one is due. Each step knocks at the host's doors itself, under the lock.
 * A whole cycle before each would wait at those silent doors a second time.
 */
async function takeDueSteps(context: Context, { probes }: World): Promise<void> {
	for (;;) {
		const { steps, world } = plan(await observe(context, undefined, probes));
		const step = recoveryIn(steps);
		if (step === undefined || !(await takeStep(step, world, context))) return;
	}
}

/**
 * The folder in KV whose change ends a handler's wait. While a host is fenced that is all of KV: the run that takes one
 * step may not take the next, as a check never does.
 */
function folderToWatch({ planned: { steps, world }, done }: Cycle): string {
	const isFencing = isProving(world.stored) || stepsOf(steps, 'fence', 'force-down').length > 0;
	return isFencing && done.failures.length === 0 ? '' : 'networks/';
}

/** What a handler's run came to in one sentence, and which snapshots it saw. */
interface Summary {
	readonly said: string;
	readonly saw: number;
}

/**
 * What aggregate-hosts does. It ends at once if KV shows nobody who could be recovered. Otherwise it repeats the cycle
 * when somebody's time comes, and when a snapshot changes, and holds no lock while it waits.
 */
export async function runUntilQuiet(context: Context, seconds: number): Promise<Summary> {
	const { clock, kv, settings } = context;
	const end = clock.uptime() + seconds;
	const first = await readStored(context);
	if (!couldAct(settings, first, clock.now())) {
		return { said: 'nothing is due', saw: sawOfSnapshots(first) };
	}
	for (;;) {
		const begun = clock.uptime();
		const cycle = await runCycle(context);
		const { stored } = cycle.planned.world;
		const uptime = clock.uptime();
		const next = nextCycle(cycle, uptime);
		if (next === null || uptime >= end) {
			return { said: cycleText(countDead(cycle.planned), cycle.done), saw: sawOfSnapshots(stored) };
		}
		const waitMs = (Math.min(next, end) - uptime) * 1000;
		if (waitMs > 0 && (await kv.waitForChange(folderToWatch(cycle), stored.index, waitMs))) {
			// KV may change again and again.
			const early = Math.min(begun + timers.minCycleInterval, next) - clock.uptime();
			if (early > 0) await clock.sleep(early * 1000);
			if (clock.uptime() < next) continue;
		}
		const { planned, isFoundOff, done } = cycle;
		if (planned.isTurnNext || isFoundOff || done.fenced.length > 0) {
			await takeDueSteps(context, planned.world);
		}
	}
}

/** What snapshot-network does: it reads one network until that is clear, and brings its snapshot up to it. */
export async function refreshSnapshot(context: Context, network: string): Promise<void> {
	const { settings, clock } = context;
	const begun = clock.uptime();
	const isOver = (seconds: number) => clock.uptime() - begun > seconds;
	for (;;) {
		const stored = await readStored(context);
		const reads = await context.readNetworks(stored, { only: [network] });
		const reading = reads[network];
		if (reading?.ok) {
			const snapshot = currentSnapshots(settings, reads, stored)[network] ?? emptySnapshot;
			const isWritten = await putSnapshot(context, network, snapshot, stored);
			const isUnclear = [...reading.nodes.values()].some(({ health }) => health === 'unknown');
			if (isWritten && (!isUnclear || isOver(timers.gossipLag))) {
				await recordHandlerRun(context, snapshotWatch(network), sawOfNetwork(snapshot));
				return;
			}
		} else if (isOver(timers.leaderElection)) {
			throw new ConsulError(`${network} cannot be read: ${reading?.error ?? 'not asked'}`);
		}
		await clock.sleep(timersMs.snapshotRetry);
	}
}
