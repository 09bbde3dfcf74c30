/**
 * Runs the rounds of fencing for hosts that `storm.recover_after` has released, side by side (I20).
 * Their commit alone allows no power-off: Ceph is asked and everything is observed again, right
 * before an outlet is switched. Hosts that are ready at the same moment share those readings.
 */

import type { Context } from '../context.ts';
import { plan } from '../decide/plan.ts';
import type { FenceJob } from '../model/fencing-job.ts';
import { timers } from '../model/timers.ts';
import type { World } from '../model/world.ts';
import { observe } from '../observe/observe.ts';
import { isStillFailed, jobsOfRound, runFencingRound } from './fencing-round.ts';
import { readCephObjection } from './storm-survey.ts';

/** Returns null if the observation was too slow to act on. */
async function readConditions(context: Context) {
	const isFresh = ({ readsBeganAt }: World) =>
		context.clock.uptime() - readsBeganAt <= timers.observationLifetime;
	const cephObjection = await readCephObjection(context);
	const first = await observe(context);
	const world = isFresh(first) ? first : await observe(context, first);
	return isFresh(world) ? { cephObjection, current: plan(world) } : null;
}

export async function runStormRound(round: FenceJob, context: Context): Promise<void> {
	const { clock } = context;
	let [conditions, expiresAt]: [ReturnType<typeof readConditions> | null, number] = [null, 0];
	const mayPowerOff = async (job: FenceJob) => {
		if (clock.uptime() > expiresAt) {
			expiresAt = Infinity;
			conditions = readConditions(context)
				.catch(() => null)
				.finally(() => {
					expiresAt = clock.uptime() + timers.commitLifetime;
				});
		}
		const found = await conditions;
		if (!found || found.cephObjection(job.host, found.current.world) !== null) return false;
		return isStillFailed(job, found.current);
	};
	const runs = jobsOfRound(round).map((job) =>
		runFencingRound(job, context, () => mayPowerOff(job)),
	);
	// An error for one host must not end the process while others are being switched.
	await Promise.allSettled(runs);
	await Promise.all(runs);
}
