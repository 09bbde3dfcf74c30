/**
 * Fences several hosts side by side that failed together (a storm), and whose hold has ended
 * because `storm.recover_after` has passed (I20), or for which an operator has run `recover`.
 *
 * A mistake here would power off a whole rack. So, unlike for a single host, the commit in KV alone
 * allows no power-off. Right before an outlet is switched, Ceph is asked whether the host still
 * uses its disks, and everything is observed again. Hosts whose devices are ready at about the same
 * moment share those readings.
 */

import type { UptimeSeconds } from '../../base/time.ts';
import type { Context } from '../../context.ts';
import { hasRecoverOverride } from '../../decide/host/recover-override.ts';
import { plan } from '../../decide/plan.ts';
import type { FenceJob } from '../../model/fencing-job.ts';
import { timers } from '../../model/timers.ts';
import type { World } from '../../model/world.ts';
import { observe } from '../../observe/observe.ts';
import { allHosts } from '../commit.ts';
import { isStillFailed, jobsOfRound, runFencingRound } from './fencing-round.ts';
import { readCephObjection, readIdleObjection } from './storm-survey.ts';

/**
 * Asks Ceph, and then observes and plans. An observation that took too long to act on is repeated
 * once. Returns null if the second observation took too long as well.
 */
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
	let [conditions, expiresAt]: [ReturnType<typeof readConditions> | null, UptimeSeconds] = [
		null,
		0,
	];
	const currentConditions = () => {
		if (clock.uptime() > expiresAt) {
			// While this reading is under way, the other hosts wait for it and start no reading of their
			// own. Its result is then valid for `timers.commitLifetime`.
			expiresAt = Infinity;
			conditions = readConditions(context)
				.catch(() => null)
				.finally(() => {
					expiresAt = clock.uptime() + timers.commitLifetime;
				});
		}
		return conditions;
	};
	const mayPowerOff = async (job: FenceJob) => {
		const before = (await currentConditions())?.current;
		// Ceph and Nova are asked only in place of an operator, and so do not overrule one.
		if (before && hasRecoverOverride(before.world, job.host)) return isStillFailed(job, before);
		const facts = before?.hosts.get(job.host);
		if (!before || !facts || (await readIdleObjection(facts, before.world, context)) !== null)
			return false;
		// Nova may have been slow, so the conditions are taken again.
		const found = await currentConditions();
		if (!found || found.cephObjection(job.host, found.current.world) !== null) return false;
		return isStillFailed(job, found.current);
	};
	const runs = jobsOfRound(round).map((job) =>
		runFencingRound(job, context, () => mayPowerOff(job)),
	);
	await allHosts(runs);
}
