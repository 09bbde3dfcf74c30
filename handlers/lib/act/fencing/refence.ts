/**
 * Handles an early return: a host that was proven off, and runs again while its VMs are still being
 * evacuated. Those VMs could then run twice. Once `record-return.ts` has stored that, this file refences
 * the host: it powers the host off again, or blocks it in Ceph (I12). The rules are in
 * `decide/refence.ts` and `decide/fencing/early-return.ts`.
 *
 * A refence proceeds in rounds. Each round reads the BMC, powers the host off, or blocks it.
 * `startRefenceRound` observes again and commits the round to KV under the lock, in the host's
 * annotation `early-return`. `runRefenceRound` then runs it in a separate process. If Nova is too
 * slow to answer under the lock, that process waits for Nova's answer before it powers the host
 * off.
 */

import { messageOf } from '../../base/errors.ts';
import { type Context, withLongNovaTimeout } from '../../context.ts';
import {
	needsServiceForPowerOff,
	powerOffObjection,
	withBlockResult,
	withoutSignsOfReturn,
	withRefenceBegun,
	withRefenceObjection,
	withRefenceReading,
	withRefenceResult,
} from '../../decide/fencing/early-return.ts';
import { withNonPowerProof } from '../../decide/fencing/proof.ts';
import { countOldCopies, currentEvacuations } from '../../decide/incident/evacuations.ts';
import { type Plan, plan } from '../../decide/plan.ts';
import {
	addressOfEarlyReturn,
	mayThisControllerRefence,
	reasonNotToRefence,
} from '../../decide/refence.ts';
import { type StepOf, stepsOf } from '../../decide/steps.ts';
import type { Lock } from '../../kv/lock.ts';
import { putAnnotation, readStored, updateAnnotation, updateIncident } from '../../kv/store.ts';
import { journalTexts } from '../../messages/journal.ts';
import { reasons } from '../../messages/reasons.ts';
import type { EarlyReturn } from '../../model/annotations.ts';
import type { RefenceJob } from '../../model/fencing-job.ts';
import type { Incident } from '../../model/incident.ts';
import type { ComputeService } from '../../model/openstack.ts';
import type { PowerReading } from '../../model/power.ts';
import { vmListOf } from '../../model/stored-vm-lists.ts';
import { timersMs } from '../../model/timers.ts';
import type { World } from '../../model/world.ts';
import { observe } from '../../observe/observe.ts';
import { alreadyExpired, commitIntent } from '../commit.ts';
import { blockAddress, observeAfterCeph } from './block.ts';
import { notStartedResult, type StartResult, startInSeparateProcess } from './fence.ts';
import { makeRequestGuard, sendPowerOff, whileLeased } from './fencing-round.ts';
import { readStatus } from './record-return.ts';

const isSameRound = (earlyReturn: EarlyReturn | null | undefined, job: RefenceJob) =>
	earlyReturn?.opened_at === job.openedAt && earlyReturn.round === job.round;

/**
 * Whether a new plan and Masakari's latest answer still allow a power-off whose commit has expired.
 * `service` is the host's compute service as Nova has just shown it, or null if that is unknown.
 * This controller must also be another host, be able to read the hub (the Consul cluster with our
 * KV), and have the majority's configuration (`mayThisControllerRefence`).
 *
 * `offs` is the number of power-offs before this one. It replaces the stored number, which may
 * already include this power-off, so that the last allowed power-off does not forbid itself.
 */
async function isStillNeeded(
	job: RefenceJob,
	{ hosts, world }: Plan,
	{ service, offs }: { readonly service: ComputeService | null; readonly offs: number },
	context: Context,
) {
	const facts = hosts.get(job.host);
	const earlyReturn = world.stored.annotations['early-return'][job.host]?.value;
	if (!facts?.incident || !earlyReturn || !isSameRound(earlyReturn, job)) return false;
	if (reasonNotToRefence(facts, facts.incident, { ...earlyReturn, offs }, world) !== null)
		return false;
	return (
		mayThisControllerRefence(job.host, world) &&
		powerOffObjection(facts.incident, await readStatus(facts.incident, context), service) === null
	);
}

/**
 * Blocks the host, if new answers of Masakari, Nova and Ceph and a new observation still allow it.
 * Returns null once Ceph lists the block, and otherwise the reason why it does not.
 */
async function blockReturnedHost(job: RefenceJob, committed: Incident, context: Context) {
	const { host } = job;
	// Wait for a busy Nova only if the block would be forbidden without Nova's answer.
	const { nova } = needsServiceForPowerOff(committed) ? withLongNovaTimeout(context) : context;
	const service = await nova?.readService(committed.name);
	const status = await readStatus(committed, context);
	const objection = powerOffObjection(committed, status, service?.ok ? service.value : null);
	if (objection !== null) return objection;
	const observed = await observeAfterCeph(context);
	const { hosts, world } = observed.current;
	const facts = hosts.get(host);
	const incident = facts?.incident;
	const earlyReturn = world.stored.annotations['early-return'][host]?.value;
	if (!facts || incident?.opened_at !== job.openedAt) return reasons.blockWithdrawn;
	if (!earlyReturn || !isSameRound(earlyReturn, job)) return reasons.blockWithdrawn;
	const address = addressOfEarlyReturn(facts, incident, earlyReturn, world);
	if (address === null || !mayThisControllerRefence(host, world)) return reasons.blockWithdrawn;
	return blockAddress({ host, address, incident }, observed, context);
}

/**
 * Records in the incident that the block in Ceph is now the proof that the host's VMs cannot write.
 * Unlike a power-off, a block stays valid while the host runs. The time of the first proof is kept:
 * only signs of life after that time count, so a later time would hide that the host is running.
 */
const recordBlockAsProof = (job: RefenceJob, { uninterruptibleKv, self, clock }: Context) =>
	updateIncident(uninterruptibleKv, job.host, (incident) => {
		if (incident.opened_at !== job.openedAt) return incident;
		const start = { controller: self, now: incident.fencing?.proven_at ?? clock.now() };
		// A host is fenced again only by the rules of `power-off`, also after an operator's order.
		return withNonPowerProof(incident, 'block', start, 'power-off');
	});

/**
 * Whether the early return was harmless: the BMC reports that the host is off again, and Nova,
 * asked after that, has not begun to evacuate any of its VMs. No VM can then have run twice.
 *
 * It would not be enough that the host has sent no heartbeat, because nova-compute resumes its
 * guests before its first heartbeat.
 */
async function isOffBeforeAnyMove(host: string, context: Context): Promise<boolean> {
	const { nova, fence } = withLongNovaTimeout(context);
	const list = vmListOf(host, await readStored(context));
	if (!nova || !list || (await fence.readPower(host)).kind !== 'off') return false;
	// If the host's cell is down, Nova lists no evacuations and reports no error. It then lists no
	// service either, so the service is read to show that an empty list can be trusted.
	const [service, records] = await Promise.all([
		nova.readService(list.name),
		nova.readEvacuations(list.name),
	]);
	if (!service.ok || !service.value || !records.ok) return false;
	return countOldCopies(records.value) + currentEvacuations(records.value, list).length === 0;
}

/**
 * Runs a committed round: a reading of the BMC, a block in Ceph, or a power-off. Stores the result
 * in the annotation `early-return`, unless another round has begun meanwhile. A reading may have begun
 * before its round was committed.
 */
export async function runRefenceRound(
	job: RefenceJob,
	context: Context,
	begunReading?: Promise<PowerReading>,
): Promise<void> {
	const { clock, fence, log, uninterruptibleKv: kv } = context;
	const { host } = job;
	const { annotations, incidents } = await readStored(context);
	const committed = annotations['early-return'][host]?.value;
	if (!committed || !isSameRound(committed, job)) return;
	const incident = incidents[host]?.value;
	const name = incident?.name ?? host;
	const record = (update: (current: EarlyReturn) => EarlyReturn | null) =>
		updateAnnotation(kv, 'early-return', host, (current) =>
			current && isSameRound(current, job) ? update(current) : current,
		);
	// `next_try` is this round's lease: no controller begins another round before that time.
	const renew = () =>
		record((current) => ({ ...current, next_try: clock.now() + timersMs.fencingLease }));
	if (job.action === 'read') {
		const reading = await whileLeased(context, renew, begunReading ?? fence.readPower(host));
		log('info', journalTexts.powerRead(reading.kind), { host });
		// Only gossip has shown this return, and the BMC refutes it, though late.
		const isRefuted = begunReading && reading.kind === 'off' && job.round === 1;
		await record((current) =>
			isRefuted ? null : withRefenceReading(current, reading, clock.now()),
		);
		return;
	}
	if (job.action === 'block') {
		if (!incident) return;
		const attempt = blockReturnedHost(job, incident, context).catch(messageOf);
		const error = await whileLeased(context, renew, attempt);
		if (error === null) await recordBlockAsProof(job, context);
		await record((current) => withBlockResult(current, error, clock.now()));
		if (error === null) log('info', journalTexts.blocked, { host });
		else log('warn', journalTexts.notBlocked, { host, reason: error });
		return;
	}
	// The remaining action is the power-off.
	log('warn', journalTexts.poweringOffAgain(name), { host, decision: 'off' });
	// Wait for a busy Nova only if the power-off would be forbidden without Nova's answer.
	const { nova } =
		incident && needsServiceForPowerOff(incident) ? withLongNovaTimeout(context) : context;
	const { offs } = committed;
	// Only if the commit has expired does the guard read the host's service into this variable, and
	// then decide again with it.
	let service: ComputeService | null = null;
	const isAllowed = makeRequestGuard(
		context,
		job,
		(current) => isStillNeeded(job, current, { service, offs }, context),
		async () => {
			const found = await nova?.readService(name);
			service = found?.ok ? found.value : null;
		},
	);
	const countPowerOff = async () =>
		isSameRound(await record((current) => ({ ...current, offs: offs + 1 })), job);
	const call = sendPowerOff(context, host, isAllowed, countPowerOff);
	const { result, isSent } = await whileLeased(context, renew, call);
	// A host is refenced by at most three power-offs. The count was raised before the sending, so it
	// is taken back if nothing was sent. Otherwise a busy device or a slow Nova could use up all
	// three.
	const sent = { offs: offs + Number(isSent) };
	await record((current) => withRefenceResult({ ...current, ...sent }, result, clock.now()));
	if (!result.ok) log('warn', journalTexts.powerOffFailed(name), { host, reason: result.error });
	else if (await isOffBeforeAnyMove(host, context))
		await record((current) => ({ ...current, unmoved_at: clock.now() }));
}

/**
 * Asks Masakari and Nova before a power-off or a block is committed. Returns as `objection` why
 * their answers forbid it, or null.
 *
 * If the only obstacle is that Nova was too slow, `objection` is null and `awaitsNova` is true. The
 * round is then committed, and its process asks Nova again, with a longer timeout, before it acts.
 */
async function readObjection({ incident, earlyReturn }: StepOf<'refence'>, context: Context) {
	const [status, service] = await Promise.all([
		readStatus(incident, context),
		context.nova?.readService(incident.name),
	]);
	// `wasLeftOn`: an earlier objection has left the host running, so Nova may have given it VMs
	// since.
	const [found, wasLeftOn] = [service?.ok ? service.value : null, !!earlyReturn.objection];
	const objection = powerOffObjection(incident, status, found, wasLeftOn);
	const isSlow = service?.ok === false && service.isSlow === true;
	// The round's process does not know of an earlier objection, and could power off a host that the
	// objection has left running. So the decision is left to that process only if there was no
	// objection, or if we have forced the host down. In that case only `forced_down` counts anyway.
	const mayWait = !wasLeftOn || (incident.nova?.down_at !== undefined && !incident.nova.up_at);
	const awaitsNova = isSlow && mayWait && objection === reasons.serviceUnknown;
	return { objection: awaitsNova ? null : objection, awaitsNova };
}

/**
 * Commits and starts one round, if a new observation confirms the step. A power-off or a block also
 * needs the consent of Masakari and Nova; if they object, the objection is stored instead. The
 * caller must have the lock.
 */
export async function startRefenceRound(
	planned: StepOf<'refence'>,
	previous: World,
	lock: Lock,
	context: Context,
): Promise<StartResult> {
	const { clock } = context;
	if (clock.uptime() > context.fenceEndDeadline) return notStartedResult(null);
	const { host, action } = planned;
	const [observed, { objection, awaitsNova }] = await Promise.all([
		observe(context, previous),
		action === 'read' ? { objection: null, awaitsNova: false } : readObjection(planned, context),
	]);
	const { world, steps } = plan(observed);
	const step = stepsOf(steps, 'refence').find((other) => other.host === host);
	if (step?.action !== action || step.incident.opened_at !== planned.incident.opened_at)
		return notStartedResult(null);
	if (objection !== null) {
		const refused = withRefenceObjection(step.earlyReturn, objection, clock.now());
		await putAnnotation(context, world.stored, 'early-return', host, refused);
		return notStartedResult(null);
	}
	const { name } = step.incident;
	const earlyReturn = withRefenceBegun(
		step.earlyReturn,
		action,
		clock.now(),
		timersMs.fencingLease,
	);
	// Remove the recorded outage and heartbeats from the incident. Otherwise our power-off would
	// count as a second failure, and the heartbeats before it as a sign that the host still runs.
	const incident = action === 'power-off' ? withoutSignsOfReturn(step.incident) : step.incident;
	const target = { step: { host: { host, name } }, world };
	const committed = await commitIntent(incident, target, lock, context, earlyReturn);
	if ('failure' in committed) return notStartedResult(committed.failure);
	// An expired commit makes the round's process ask Nova and observe again before the power-off.
	const commitExpiresAt = awaitsNova ? alreadyExpired : committed.commitExpiresAt;
	const round = { openedAt: earlyReturn.opened_at, round: earlyReturn.round, commitExpiresAt };
	return startInSeparateProcess({ kind: 'refence', host, action, ...round }, context);
}
