/**
 * Runs a round of fencing that a cycle has already committed to KV. The round powers the host off,
 * and then reads its BMC to prove that it is off (I10). Some rounds only read. The rules are in
 * `decide/fencing/fencing.ts`.
 *
 * A round runs in a separate process and without the lock, so that a slow BMC or PDU delays nothing
 * else. In place of the lock it has a lease: a time in the host's incident before which no
 * controller begins another round. The round's results are stored even while its process is being
 * aborted.
 */

import type { UptimeSeconds } from '../../base/time.ts';
import type { Context } from '../../context.ts';
import {
	isCurrentRound,
	type RoundProgress,
	withBmcReading,
	withPowerOffUnderWay,
	withPowerOffUnsent,
	withRenewedLease,
	withRoundResult,
	withUnansweredBmc,
} from '../../decide/fencing/fencing.ts';
import { evaluateGates } from '../../decide/gates/gates.ts';
import { verdictOn } from '../../decide/host/evaluate.ts';
import { mayPowerOff } from '../../decide/host/power-off-order.ts';
import { hasRecoverOverride } from '../../decide/host/recover-override.ts';
import { graceStartOf } from '../../decide/host/state.ts';
import { contextOf, type Plan, plan } from '../../decide/plan.ts';
import { readStored, updateIncident } from '../../kv/store.ts';
import { journalTexts } from '../../messages/journal.ts';
import type { Committed, FenceJob, RoundId } from '../../model/fencing-job.ts';
import { isUpNowhere } from '../../model/health.ts';
import type { Incident } from '../../model/incident.ts';
import type { PowerReading } from '../../model/power.ts';
import { timers, timersMs } from '../../model/timers.ts';
import type { World } from '../../model/world.ts';
import { observe } from '../../observe/observe.ts';
import { isAgentAnswering, recordWrongBmc } from './record-bmc.ts';

/** Splits a job into one job for each host: the first host, and then those in `alongWith`. */
export const jobsOfRound = (job: FenceJob): FenceJob[] =>
	[{}, ...(job.alongWith ?? [])].map((round) => ({ ...job, ...round }));

/** Sleeps until the next reading of a BMC may begin. `readAt` is when the last reading began. */
export const sleepUntilNextReading = ({ clock }: Context, readAt: UptimeSeconds): Promise<void> =>
	clock.sleep(Math.max(0, timersMs.powerReadingInterval - (clock.uptime() - readAt) * 1000));

/**
 * Applies `update` to the host's incident in KV, unless the host has a different incident by now.
 * Returns the incident as it is stored afterwards, or null if the host has none.
 *
 * With `continues: true`, the update also renews the round's lease. With `false` it ends the lease,
 * so that any controller may begin the next round.
 */
export function recordInRound(
	{ uninterruptibleKv, clock }: Context,
	{ host, openedAt, round }: RoundId,
	{ continues }: Pick<RoundProgress, 'continues'>,
	update: (incident: Incident, progress: RoundProgress) => Incident,
): Promise<Incident | null> {
	const progress = { round, continues, now: clock.now(), random: clock.random() };
	return updateIncident(uninterruptibleKv, host, (current) =>
		current.opened_at === openedAt ? update(current, progress) : current,
	);
}

/**
 * Waits for `call`, and meanwhile renews the lease at intervals, so that no other controller begins
 * a round. A renewal that fails is ignored, and does not stop `call`.
 */
export async function whileLeased<T>(
	{ clock }: Context,
	renew: () => Promise<unknown>,
	call: Promise<T>,
): Promise<T> {
	let renewal: Promise<unknown> = Promise.resolve();
	const stop = clock.every(timersMs.fencingLeaseRenewal, () => {
		renewal = renewal.then(renew).catch(() => {});
	});
	const result = await call.finally(stop);
	// Wait for a renewal that is still under way. Otherwise it could overwrite the result that the
	// caller stores next.
	await renewal;
	return result;
}

export const renewLease = (context: Context, round: RoundId) =>
	recordInRound(context, round, { continues: true }, withRenewedLease);

/**
 * Returns the check that runs right before a host is powered off or forced down. The check resolves
 * to true if the request may be sent.
 *
 * Until `job.commitExpiresAt`, the commit itself allows the request. If the BMC or Nova was slow,
 * the commit has expired, and the host may be back or in maintenance by now (I1, I4). The check
 * then observes everything again, and `allows` decides on the new plan. If it agrees, requests are
 * allowed for another `timers.commitLifetime`. An observation that fails or takes too long forbids
 * the request.
 *
 * `readFirst` runs before the new observation. It is for a request to Nova that can take so long
 * that the observation would be too old afterwards.
 */
export function makeRequestGuard(
	context: Context,
	job: Committed,
	allows: (current: Plan) => boolean | Promise<boolean>,
	readFirst?: () => Promise<void>,
): () => Promise<boolean> {
	const { clock } = context;
	let { commitExpiresAt } = job;
	const isStillPlanned = async (previous?: World): Promise<boolean> => {
		const world = await observe(context, previous);
		if (!(await allows(plan(world)))) return false;
		if (clock.uptime() - world.readsBeganAt <= timers.observationLifetime) return true;
		// The observation took too long to act on, so try once more. The second observation is faster:
		// it reuses the lists of Masakari, and waits less for a Consul agent that did not answer.
		return previous === undefined && isStillPlanned(world);
	};
	return async () => {
		if (clock.uptime() <= commitExpiresAt) return true;
		await readFirst?.();
		if (!(await isStillPlanned().catch(() => false))) return false;
		commitExpiresAt = clock.uptime() + timers.commitLifetime;
		return true;
	};
}

/**
 * Whether a new plan still allows this round's power-off: the host has been failed ever since the
 * commit, and no gate (safety rule) holds it.
 *
 * The rest of the plan treats a host whose power-off is committed as if it were off already. Such a
 * host counts as failed as long as it is up on no network (I5), and some gates no longer hold it,
 * such as those for storms and for the quorum (I6, I11). Here the power has not been cut yet, so
 * the host is judged without those exceptions. Only the gate `gap`, for failures that this
 * controller could not observe, cannot stop the power-off: it holds no host that has an incident.
 */
export function isStillFailed(job: FenceJob, current: Plan): boolean {
	const { hosts, view, world } = current;
	const facts = hosts.get(job.host);
	if (facts?.verdict !== 'recovery' || !isCurrentRound(facts.incident, job)) return false;
	// An operator's order may have ended since the commit (I27).
	if (!mayPowerOff(job.host, world)) return false;
	// `facts.verdict` can be `recovery` just because of our commit. So the matrix itself must give
	// that verdict too, unless an operator has run `recover`.
	if (verdictOn(facts, world) !== 'recovery' && !hasRecoverOverride(world, job.host)) return false;
	// If the grace period has begun anew since the commit expired, the host was seen alive in
	// between. The job has only that time, which is `timers.commitLifetime` after the commit.
	if ((graceStartOf(view.hosts.get(job.host)) ?? Infinity) > job.commitExpiresAt) return false;
	return evaluateGates(facts, contextOf(current), { hasCommittedPowerOff: false }).length === 0;
}

/**
 * Powers a host off. This is the only place where a recovery cuts power. The following happens for
 * each of the host's outlets (its BMC, or an outlet of a PDU):
 *
 * 1. The device is read. If it does not answer, this outlet is not switched.
 * 2. `isAllowed` is asked, and `store` records the power-off in KV. Once that has succeeded,
 *    further outlets skip this step. The record comes first because this process may die before it
 *    stores the result, and a power-off must never be forgotten (I16, I19).
 * 3. `isAllowed` is asked again, and only then is the outlet switched.
 *
 * `hasAnswered` tells whether any device answered its reading. `isSent` tells whether any outlet
 * was told to switch off, even if that command then failed.
 */
export async function sendPowerOff(
	{ fence }: Context,
	host: string,
	isAllowed: () => Promise<boolean>,
	store: () => Promise<boolean>,
) {
	let [hasAnswered, isStored, isSent] = [false, false, false];
	const result = await fence.powerOff(host, async () => {
		hasAnswered = true;
		if (!isStored) isStored = (await isAllowed()) && (await store().catch(() => false));
		// Ask again, because the write to KV may have been slow, and the host may be back by now.
		const maySend = isStored && (await isAllowed());
		isSent ||= maySend;
		return maySend;
	});
	return { result, hasAnswered, isSent };
}

/**
 * Powers the host off, and stores the result in its incident. `committed` is that incident as it
 * was before this power-off. Returns whether this round goes on to read the BMC.
 */
async function powerOff(
	context: Context,
	job: FenceJob,
	committed: Incident,
	isAllowed: () => Promise<boolean>,
): Promise<boolean> {
	const { log } = context;
	const { name, fencing } = committed;
	const { host, vector } = job;
	log('warn', journalTexts.poweringOff(name), { host, decision: 'off' });
	// True once KV has this round's power-off, so that the fence agent may be switching.
	let isSwitching = false;
	const recordPowerOff = () =>
		recordInRound(context, job, { continues: true }, withPowerOffUnderWay);
	// The power can drop at any moment while the fence agent is switching. So each renewal also moves
	// the time of the power-off, and only heartbeats after that time show that the host still runs.
	const renew = () => (isSwitching ? recordPowerOff() : renewLease(context, job));
	const call = sendPowerOff(context, host, isAllowed, async () => {
		isSwitching = isCurrentRound((await recordPowerOff()) ?? undefined, job);
		return isSwitching;
	});
	const { result, hasAnswered, isSent } = await whileLeased(context, renew, call);
	// A reading of `off` is no proof while any network has the host up. If the host was still up on
	// some network at the commit, this round ends here. A later round reads the BMC, once Consul's
	// gossip has detected the power-off.
	const continues = result.ok && isUpNowhere(vector);
	await recordInRound(context, job, { continues }, (incident, progress) => {
		// If no power-off was sent after all, restore the time of the previous power-off, if there was
		// one.
		const withOffAt = isSent ? incident : withPowerOffUnsent(incident, fencing?.off_at, progress);
		const updated = withRoundResult(withOffAt, result, progress);
		if (result.ok || hasAnswered) return updated;
		// No device has answered. With `fencing.block`, that is recorded so that a block in Ceph may
		// follow.
		return withUnansweredBmc(updated, progress, context.settings.fencing);
	});
	if (!result.ok) log('warn', journalTexts.powerOffFailed(name), { host, reason: result.error });
	return continues;
}

function logReading({ log }: Context, host: string, reading: PowerReading): void {
	const isReadError = reading.kind === 'error';
	log(isReadError ? 'warn' : 'info', journalTexts.powerRead(reading.kind), {
		host,
		...(isReadError && { reason: reading.error }),
	});
}

/**
 * Runs one round for one host. It powers the host off if that is the job's action. Then it reads
 * the BMC until the host is proven off, a reading is not `off`, or the time is up. It does nothing
 * if a later round has been committed meanwhile.
 *
 * Every result is stored in the incident. A failure of the BMC is such a result, so only a failure
 * of KV makes this function throw.
 */
export async function runFencingRound(
	job: FenceJob,
	context: Context,
	isAllowed = makeRequestGuard(context, job, (current) => isStillFailed(job, current)),
): Promise<void> {
	const { clock, fence, fenceEndDeadline } = context;
	const fencingSettings = context.settings.fencing;
	const stored = await readStored(context);
	const incident = stored.incidents[job.host]?.value;
	if (fencingSettings.mode === 'none' || !incident || !isCurrentRound(incident, job)) return;
	if (job.action === 'power-off' && !(await powerOff(context, job, incident, isAllowed))) return;
	// `readings` numbers the reading that is about to be made, and includes the consecutive readings
	// of `off` from earlier rounds. `fencingSettings.readings` of them are a proof.
	for (let readings = (incident.fencing?.readings ?? 0) + 1; ; readings++) {
		const readAt = clock.uptime();
		const renew = () => renewLease(context, job);
		const reading = await whileLeased(context, renew, fence.readPower(job.host));
		// The host may lose its last network, too. Nothing would then contradict this BMC any more.
		const mayBeFalse = reading.kind === 'off' && !isUpNowhere(job.vector);
		if (mayBeFalse && (await isAgentAnswering(job.host, stored, context)))
			await recordWrongBmc(context, job.host, { kind: 'false-off' });
		// This process reads no BMC after `fenceEndDeadline`, so a further reading must fit before it.
		const hasTime = clock.uptime() + fencingSettings.timeoutMs / 1000 < fenceEndDeadline;
		const continues = reading.kind === 'off' && readings < fencingSettings.readings && hasTime;
		await recordInRound(context, job, { continues }, (current, progress) =>
			withBmcReading(current, reading, job, progress, fencingSettings),
		);
		logReading(context, job.host, reading);
		if (!continues) return;
		await sleepUntilNextReading(context, readAt);
	}
}
