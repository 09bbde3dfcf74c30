/**
 * Forces a host's compute service down in Nova once the host is proven off (I10). Its VMs can then
 * be evacuated without waiting for Nova to detect the failure.
 */

import type { Context } from '../context.ts';
import {
	type ForceDownOutcome,
	forceDownObjection,
	withForceDownBegun,
	withForceDownOutcome,
} from '../decide/recovery/compute-service.ts';
import type { StepOf } from '../decide/steps.ts';
import type { Lock } from '../lock.ts';
import type { Incident } from '../model/incident.ts';
import type { World } from '../model/world.ts';
import { journalTexts } from '../report/journal.ts';
import { updateIncident } from '../store.ts';
import { commitIntent, newAttemptStart, revalidate } from './commit.ts';
import { notStartedResult, type StartResult, withdrawProofIfPowerIsOn } from './fence.ts';

const notYet = (error: string) => ({ kind: 'not-yet', error }) as const;

/** Forces the service down, unless Nova still receives its heartbeats. */
async function requestForceDown(
	incident: Incident,
	{ nova, clock }: Context,
): Promise<ForceDownOutcome> {
	if (nova === null)
		return notYet("Nova's endpoint is unknown, because Keystone is not configured");
	const found = await nova.readService(incident.name);
	if (!found.ok) return notYet(found.error);
	const service = found.value;
	if (service === null) return notYet(`Nova has no nova-compute service on ${incident.name}`);
	if (service.isForcedDown) return { kind: 'down' };
	const objection = forceDownObjection(service, incident, clock.now());
	if (objection) return objection;
	const forced = await nova.forceDown(service);
	return forced.ok || !service.isUp ? { kind: 'down' } : notYet(forced.error);
}

/** Sends the committed force-down, without the lock, and stores the result. */
async function forceDownAndRecord(
	context: Context,
	host: string,
	incident: Incident,
	deadline: number,
) {
	const { clock, uninterruptibleKv, log } = context;
	const isInTime = clock.uptime() <= deadline;
	const outcome = isInTime
		? await requestForceDown(incident, context)
		: notYet('the request was not sent, because this process was delayed after recording it in KV');
	await updateIncident(uninterruptibleKv, host, (current) =>
		current.opened_at === incident.opened_at
			? withForceDownOutcome(current, outcome, clock.now())
			: current,
	);
	if (outcome.kind === 'down') log('info', journalTexts.forcedDown, { host });
	else log('warn', journalTexts.notForcedDown, { host, reason: outcome.error });
}

/**
 * Commits and starts a force-down, if a new observation confirms the step. Needs the lock. The host
 * must be proven off: if it were alive, its VMs would run twice.
 */
export async function startForceDown(
	plannedStep: StepOf<'force-down'>,
	previous: World,
	lock: Lock,
	context: Context,
): Promise<StartResult> {
	const { fencing: settings } = context.settings;
	if (settings.mode === 'none' || context.clock.uptime() > context.latestRequestStart)
		return notStartedResult(null);
	const revalidated = await revalidate(plannedStep, previous, context);
	if (revalidated.step === null) return notStartedResult(revalidated.failure);
	const { step, world } = revalidated;
	const { host, name } = step.host;
	if (await withdrawProofIfPowerIsOn(step, world, context))
		return notStartedResult(`${name}: its BMC reports that the power is on`);
	const incident = withForceDownBegun(step, world, newAttemptStart(world, context));
	const committed = await commitIntent(incident, revalidated, lock, context);
	if ('failure' in committed) return notStartedResult(committed.failure);
	return {
		completion: forceDownAndRecord(context, host, incident, committed.deadline),
		failure: null,
	};
}
