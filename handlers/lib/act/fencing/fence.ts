/**
 * The parts of fencing that run under the lock: committing and starting a round, and the last
 * reading of the BMC before a force-down or a notification.
 *
 * A round is one attempt to get a proof that a failed host's VMs cannot write: a power-off with the
 * readings that confirm it, only readings, or a block in Ceph. `fencing-round.ts` and `block.ts`
 * run the round itself.
 */

import type { UptimeSeconds } from '../../base/time.ts';
import type { Context } from '../../context.ts';
import { withNewRound, withProofWithdrawn } from '../../decide/fencing/fencing.ts';
import { isMissedAnswer, isReadAsOn, withHostPower } from '../../decide/fencing/power-loss.ts';
import { isNonPowerProof } from '../../decide/fencing/proof.ts';
import { powerSeriesOf } from '../../decide/host/power.ts';
import { fencingOf } from '../../decide/host/power-off-order.ts';
import { hasRecoverOverride } from '../../decide/host/recover-override.ts';
import type { StepOf } from '../../decide/steps.ts';
import type { Lock } from '../../kv/lock.ts';
import { deleteAnnotation, updateView } from '../../kv/store.ts';
import type { FenceJob, FencingJob } from '../../model/fencing-job.ts';
import { lastReadingAt } from '../../model/incident.ts';
import { timers, timersMs } from '../../model/timers.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { commitIntent, newAttemptStart, revalidate } from '../commit.ts';
import { recordInRound } from './fencing-round.ts';

type FenceStep = StepOf<'fence'>;

/**
 * The result of starting a round of fencing or a force-down. `completion` is null if nothing was
 * started. Otherwise it resolves when the work has ended, or when this run has waited long enough
 * for the round's process. That may be after the lock has been released.
 */
export interface StartResult {
	readonly completion: Promise<void> | null;
	readonly failure: string | null;
}

/** The result if nothing was started. `failure` is set if the reason should be reported. */
export const notStartedResult = (failure: string | null): StartResult => ({
	completion: null,
	failure,
});

/**
 * Starts a committed round in a separate process. This run waits for that process for at most
 * `timers.fencingRoundWait`, and not beyond `fenceEndDeadline`. That deadline limits only this run,
 * so a slower round goes on by itself.
 */
export function startInSeparateProcess(job: FencingJob, context: Context): StartResult {
	const remainingMs = (context.fenceEndDeadline - context.clock.uptime()) * 1000;
	const waitMs = Math.max(0, Math.min(timersMs.fencingRoundWait, remainingMs));
	return { completion: context.startFencingProcess(job, waitMs), failure: null };
}

/**
 * Commits and starts a round, if a new observation confirms the step. The caller must have the
 * lock.
 *
 * The step is usually for one host. If several hosts failed together (a storm) and their hold has
 * ended by time or by an order, `alongWith` lists the other hosts that the same process fences.
 */
export async function startFencingRound(
	step: FenceStep,
	previous: World,
	lock: Lock,
	context: Context,
): Promise<StartResult> {
	const fencingSettings = context.settings.fencing;
	if (fencingSettings.mode === 'none' || context.clock.uptime() > context.fenceEndDeadline)
		return notStartedResult(null);
	const revalidated = await revalidate(step, previous, context);
	if (revalidated.step === null) return notStartedResult(revalidated.failure);
	const {
		world,
		step: { host, action, alongWith },
	} = revalidated;
	const commitRound = async (facts: HostFacts) => {
		const start = newAttemptStart(world, context);
		const fencing = fencingOf(facts.host, fencingSettings, world);
		const incident = withNewRound(facts.incident, facts, action, fencing, start, {
			isInStorm: alongWith !== undefined && !hasRecoverOverride(world, facts.host),
		});
		const committed = await commitIntent(incident, { step: { host: facts }, world }, lock, context);
		const round = {
			host: facts.host,
			vector: facts.vector,
			openedAt: incident.opened_at,
			round: incident.fencing?.round ?? 0,
		};
		return { committed, round };
	};
	const { committed, round } = await commitRound(host);
	if ('failure' in committed) return notStartedResult(committed.failure);
	// The lists of VMs and the migrations were read anew only for the hosts of the first plan.
	const planned = new Set(step.alongWith?.map((other) => other.host));
	const confirmed = (alongWith ?? []).filter((other) => planned.has(other.host));
	const others = await Promise.all(confirmed.map(commitRound));
	// One of the other hosts whose commit has failed is left out, and the rest are still fenced.
	const rounds = others.flatMap((other) => ('failure' in other.committed ? [] : [other.round]));
	const job: FenceJob = {
		kind: 'fence',
		action,
		...round,
		...(alongWith && { alongWith: rounds }),
		commitExpiresAt: committed.commitExpiresAt,
	};
	return startInSeparateProcess(job, context);
}

/**
 * Withdraws the proof that a host is off, after its BMC has reported `on`. The proof can rest on an
 * operator's `recover --is-off` (the annotation `said-off`), on the readings in this controller's
 * view, and on the incident, so each of these is corrected. Otherwise the old proof would count
 * again as soon as the BMC fails to answer.
 */
async function withdrawProof(
	{ host: { host, incident }, proof }: StepOf<'notify' | 'force-down'>,
	{ stored }: World,
	context: Context,
): Promise<void> {
	const declaredOff = stored.annotations['said-off'][host];
	if (declaredOff) await deleteAnnotation(context.kv, 'said-off', host, declaredOff.index);
	if (proof === 'power-loss') {
		const now = context.clock.uptime();
		await updateView(context, (view) =>
			withHostPower(view, host, { answer: 'on', firstAt: now, lastAt: now }),
		);
	}
	if (incident?.fencing) {
		const round = { host, openedAt: incident.opened_at, round: incident.fencing.round };
		await recordInRound(context, round, { continues: false }, withProofWithdrawn);
	}
}

/**
 * Reads the BMC once more, just before a notification or force-down. If the host is on again, the
 * proof is withdrawn, and so is an operator's declaration that the host is off. The BMC is not read
 * if a round has just read it as off, or if the proof does not depend on the power (a block in
 * Ceph, or a crash kernel).
 *
 * If the BMC does not answer, the proof stands: it is recent, and may come from an operator or from
 * a controller that can reach the BMC. The exception is a `power-loss` proof, which means that the
 * host was found off without our power-off. If any controller has last read that host as `on`, the
 * result is `contradicted`, but nothing is withdrawn.
 *
 * With `needsAnswer`, the result is `unanswered` instead. That is for the further hosts of a step:
 * they may share a PDU, which has no time for all of them. Such a host gets a step of its own later.
 */
export async function recheckProof(
	step: StepOf<'notify' | 'force-down'>,
	world: World,
	context: Context,
	{ needsAnswer = false } = {},
): Promise<'stands' | 'contradicted' | 'unanswered'> {
	const { settings, clock, fence, requestStartDeadline } = context;
	if (settings.fencing.mode === 'none' || isNonPowerProof(step.proof)) return 'stands';
	const { host, incident } = step.host;
	const readAt = lastReadingAt(incident?.fencing) ?? 0;
	// The annotation `said-off` is an operator's declaration that the host is off.
	const declaredOff = world.stored.annotations['said-off'][host];
	// `readings` counts the consecutive readings of `off`.
	const isJustReadOff =
		!!incident?.fencing?.readings && Math.abs(clock.now() - readAt) < timersMs.powerRecheck;
	if (!declaredOff && isJustReadOff) return 'stands';
	// The reading must end a second before the observation or this run is too old for a commit.
	// Otherwise a slow BMC would use up that time in every cycle, and no request would ever be sent.
	const endsAt: UptimeSeconds =
		Math.min(world.readsBeganAt + timers.observationLifetime, requestStartDeadline) - 1;
	const remainingMs = (endsAt - clock.uptime()) * 1000;
	// A host that an operator has declared off often has a dead BMC, so that BMC gets only a short
	// time.
	const limitMs = declaredOff ? Math.min(remainingMs, timersMs.bmcResponse) : remainingMs;
	const reading = limitMs > 0 ? await fence.readPower(host, limitMs) : null;
	const restsOnViews = !declaredOff && step.proof === 'power-loss';
	if (reading && !isMissedAnswer(reading, restsOnViews ? powerSeriesOf(host, world) : [])) {
		if (reading.kind === 'off') return 'stands';
		await withdrawProof(step, world, context);
		return 'contradicted';
	}
	if (needsAnswer) return 'unanswered';
	// The BMC has not answered this controller. Another controller that has read `on` has withdrawn
	// only the proof in its own view, so the last readings of all controllers decide.
	return restsOnViews && isReadAsOn(host, world) ? 'contradicted' : 'stands';
}
