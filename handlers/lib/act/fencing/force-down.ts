/**
 * Sets `forced_down` on a host's compute service in Nova. The host's VMs can then be evacuated
 * without waiting for Nova to detect the failure. Nova evacuates such a host even if it runs, so
 * this is done only with a proof that its VMs cannot write, which usually means that the host is
 * off (I10).
 *
 * `startForceDown` commits the force-down to KV under the lock, and sends it from the cycle. If
 * Nova is too slow for that, `runForceDownJob` repeats it in a separate process.
 */

import type { EpochMs, UptimeSeconds } from '../../base/time.ts';
import { type Context, withLongNovaTimeout } from '../../context.ts';
import {
	awaitsForceDown,
	type ForceDownOutcome,
	forceDownObjection,
	needsForceDown,
	withForceDownBegun,
	withForceDownOutcome,
} from '../../decide/fencing/compute-service.ts';
import { proofOf } from '../../decide/fencing/proof.ts';
import { contextOf, type Plan } from '../../decide/plan.ts';
import type { StepOf } from '../../decide/steps.ts';
import type { Lock } from '../../kv/lock.ts';
import { readStored, updateIncident } from '../../kv/store.ts';
import { journalTexts } from '../../messages/journal.ts';
import { reasons } from '../../messages/reasons.ts';
import type { ForceDownJob } from '../../model/fencing-job.ts';
import { type Incident, proofSourceOf } from '../../model/incident.ts';
import { timersMs } from '../../model/timers.ts';
import type { World } from '../../model/world.ts';
import { refreshHeartbeats } from '../../observe/observe.ts';
import {
	allHosts,
	alreadyExpired,
	commitIntent,
	furtherSteps,
	newAttemptStart,
	revalidate,
} from '../commit.ts';
import { notStartedResult, recheckProof, type StartResult } from './fence.ts';
import { makeRequestGuard, whileLeased } from './fencing-round.ts';
import { recordWrongBmc } from './record-bmc.ts';

const notYet = (error: string) => ({ kind: 'not-yet', error }) as const;

/** The outcome after a failed request to Nova. The force-down is tried again later. */
const afterError = ({ error, isSlow }: { readonly error: string; readonly isSlow?: true }) => ({
	...notYet(error),
	...(isSlow && { isSlow }),
});

/**
 * Forces the service down, unless its heartbeats forbid that (`forceDownObjection`). Normally the
 * host must have missed a heartbeat first, but a host that is blocked in Ceph may go on sending
 * them.
 *
 * `observed` has Nova's services and the heartbeats. Reading them can take longer than the commit
 * is valid, so `isStillAllowed` is asked last, right before the request.
 */
async function requestForceDown(
	{ host }: ForceDownJob,
	incident: Incident,
	observed: Pick<World, 'services' | 'heartbeats'>,
	{ nova }: Context,
	isStillAllowed: () => Promise<boolean>,
): Promise<ForceDownOutcome> {
	const { services } = observed;
	if (nova === null || services === null)
		return notYet("Nova's endpoint is unknown, because Keystone is not configured");
	if (!services.ok)
		return { ...notYet(services.error), ...(services.reason === 'slow' && { isSlow: true }) };
	const service = services.byHost.get(host);
	if (!service) return notYet(`Nova has no nova-compute service on ${incident.name}`);
	if (service.isForcedDown) return { kind: 'down' };
	const objection = forceDownObjection(host, incident, observed);
	if (objection) return objection;
	if (!(await isStillAllowed())) return notYet(reasons.requestWithdrawn);
	const forced = await nova.forceDown(service);
	// A failed request does no harm if Nova already has the service down, because Nova then allows
	// the evacuation anyway.
	return forced.ok || !service.isUp ? { kind: 'down' } : afterError(forced);
}

async function recordOutcome(
	context: Context,
	host: string,
	openedAt: EpochMs,
	outcome: ForceDownOutcome,
): Promise<void> {
	const { clock, uninterruptibleKv, log } = context;
	const incident = await updateIncident(uninterruptibleKv, host, (current) =>
		current.opened_at === openedAt ? withForceDownOutcome(current, outcome, clock.now()) : current,
	);
	// A `recover` ends the incident's doubt, and the heartbeats may stop while the host runs on.
	if (outcome.kind === 'contradiction' && incident && proofSourceOf(incident) === 'bmc')
		await recordWrongBmc(context, host, { kind: 'false-off' });
	if (outcome.kind === 'down') log('info', journalTexts.forcedDown, { host });
	else log('warn', journalTexts.notForcedDown, { host, reason: outcome.error });
}

/**
 * Moves the incident's `next_try` ahead while the force-down is pending, so that no other run
 * begins a step for this host.
 */
const renewLease = ({ uninterruptibleKv, clock }: Context, { host, openedAt }: ForceDownJob) =>
	updateIncident(uninterruptibleKv, host, (current) =>
		awaitsForceDown(current, openedAt)
			? { ...current, next_try: clock.now() + timersMs.fencingLease }
			: current,
	);

/**
 * Whether a new plan still allows the force-down: the host is failed, its proof is still valid, and
 * no gate (safety rule) holds it.
 */
async function isStillProven(job: ForceDownJob, current: Plan, context: Context): Promise<boolean> {
	const { hosts, holds, world } = current;
	const host = hosts.get(job.host);
	if (host?.verdict !== 'recovery' || !awaitsForceDown(host.incident, job.openedAt)) return false;
	const proof = proofOf(host, contextOf(current));
	if (proof === null || holds.get(job.host)?.length !== 0) return false;
	// `recheckProof` ends its reading of the BMC before `requestStartDeadline`. In the separate
	// process, which sends no notification, that time is always in the past, so the deadline for
	// fencing takes its place.
	const contextForReading = { ...context, requestStartDeadline: context.fenceEndDeadline };
	return (
		(await recheckProof({ kind: 'force-down', host, proof }, world, contextForReading)) === 'stands'
	);
}

const guardOf = (job: ForceDownJob, context: Context) =>
	makeRequestGuard(context, job, (current) => isStillProven(job, current, context));

/**
 * Repeats a force-down in a separate process, which can wait for a busy Nova. The commit has
 * expired by then. So the process reads Nova's services, then observes everything again, and only
 * then sends the request.
 */
export async function runForceDownJob(job: ForceDownJob, context: Context): Promise<void> {
	const incident = (await readStored(context)).incidents[job.host]?.value;
	if (!incident || !awaitsForceDown(incident, job.openedAt)) return;

	const patientContext = withLongNovaTimeout(context);
	const call = refreshHeartbeats(context).then((observed) =>
		requestForceDown(job, incident, observed, patientContext, guardOf(job, context)),
	);
	const outcome = await whileLeased(context, () => renewLease(context, job), call);
	await recordOutcome(context, job.host, job.openedAt, outcome);
}

/**
 * Sends the committed force-down, and stores the result. This goes on after the lock has been
 * released.
 *
 * If Nova is too slow, a separate process tries again with a longer timeout. After
 * `timers.forceDownTimeout`, Masakari is notified even without `forced_down`. So that process is
 * not started if its wait for Nova could last beyond that time, and delay the notification.
 */
async function forceDownAndRecord(
	context: Context,
	host: string,
	incident: Incident,
	world: World,
	commitExpiresAt: UptimeSeconds,
) {
	const { clock, settings } = context;
	const { opened_at: openedAt } = incident;
	const job: ForceDownJob = { kind: 'force-down', host, openedAt, commitExpiresAt };
	const outcome = await requestForceDown(job, incident, world, context, guardOf(job, context));
	await recordOutcome(context, host, openedAt, outcome);
	if (outcome.kind === 'down' || !outcome.isSlow || settings.fencing.mode === 'none') return;
	if (!needsForceDown(incident, settings.fencing, clock.now() + timersMs.busyNovaResponse)) return;
	await renewLease(context, job);
	await context.startFencingProcess({ ...job, commitExpiresAt: alreadyExpired }, 0);
}

/**
 * Commits and starts a force-down, if a new observation confirms the step and the BMC does not
 * contradict the proof. If the host were alive, its VMs would run twice. The caller must have the
 * lock.
 */
export async function startForceDown(
	plannedStep: StepOf<'force-down'>,
	previous: World,
	lock: Lock,
	context: Context,
): Promise<StartResult> {
	if (
		context.settings.fencing.mode === 'none' ||
		context.clock.uptime() > context.requestStartDeadline
	)
		return notStartedResult(null);
	const revalidated = await revalidate(plannedStep, previous, context);
	if (revalidated.step === null) return notStartedResult(revalidated.failure);
	const { step, world } = revalidated;
	const start = (one: StepOf<'force-down'>) =>
		commitAndSend(one, world, lock, context, { needsAnswer: one !== step });
	const results = await allHosts([step, ...furtherSteps(plannedStep, revalidated)].map(start));
	const completions = results.flatMap(({ completion }) => completion ?? []);
	return {
		completion: completions.length > 0 ? allHosts(completions).then(() => {}) : null,
		failure: results.find(({ failure }) => failure !== null)?.failure ?? null,
	};
}

async function commitAndSend(
	step: StepOf<'force-down'>,
	world: World,
	lock: Lock,
	context: Context,
	options: { readonly needsAnswer: boolean },
): Promise<StartResult> {
	const { host, name } = step.host;
	const proof = await recheckProof(step, world, context, options);
	if (proof === 'unanswered') return notStartedResult(null);
	if (proof === 'contradicted')
		return notStartedResult(`${name}: its BMC reports that the power is on`);
	const incident = withForceDownBegun(step, world, newAttemptStart(world, context));
	const committed = await commitIntent(incident, { step, world }, lock, context);
	if ('failure' in committed) return notStartedResult(committed.failure);
	const completion = forceDownAndRecord(context, host, incident, world, committed.commitExpiresAt);
	// The caller awaits it only after the other hosts' commits. An error before then must not end the
	// process as an unhandled rejection.
	completion.catch(() => {});
	return { completion, failure: null };
}
