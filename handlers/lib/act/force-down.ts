/** Tells Nova that a host is down, once it is proven off: its VMs need not wait until Nova notices by itself. */

import type { Context } from '../context.ts';
import {
	beginForceDown,
	type ForceDownOutcome,
	forceDownObjection,
	recordForceDown,
} from '../decide/recovery/compute-service.ts';
import { withDeclaredOff } from '../decide/recovery/fencing.ts';
import type { StepOf } from '../decide/steps.ts';
import type { Lock } from '../lock.ts';
import type { Incident } from '../model/incident.ts';
import type { World } from '../model/world.ts';
import { journal } from '../report/journal.ts';
import { updateIncident } from '../store.ts';
import { beginNow, commit, revalidate } from './commit.ts';
import { type Begun, isOnAgain, notBegun } from './fence.ts';

const notYet = (error: string) => ({ kind: 'not-yet', error }) as const;

/** Tells Nova, unless it still hears from the host. */
async function tellNova(incident: Incident, { nova, clock }: Context): Promise<ForceDownOutcome> {
	if (nova === null) return notYet('nobody says where Nova is');
	const found = await nova.readService(incident.name);
	if (!found.ok) return notYet(found.error);
	const service = found.value;
	if (service === null) return notYet(`Nova knows no nova-compute of ${incident.name}`);
	if (service.isForcedDown) return { kind: 'down' };
	const heard = forceDownObjection(service, incident, clock.now());
	if (heard) return heard;
	const forced = await nova.forceDown(service);
	return forced.ok || !service.isUp ? { kind: 'down' } : notYet(forced.error);
}

/** Tells Nova what is committed, without the lock, and stores what came of it. */
async function tellAndRecord(context: Context, host: string, incident: Incident, until: number) {
	const { clock, finalKv, log } = context;
	const isInTime = clock.uptime() <= until;
	const outcome = isInTime
		? await tellNova(incident, context)
		: notYet('stopped between the commit and the request');
	await updateIncident(finalKv, host, (current) =>
		current.opened_at === incident.opened_at
			? recordForceDown(current, outcome, clock.now())
			: current,
	);
	if (outcome.kind === 'down') log('info', journal.forcedDown, { host });
	else log('warn', journal.notForcedDown, { host, reason: outcome.error });
}

/**
 * Commits to telling Nova, under the lock, if the plan still says so after another look. Never without the proof: a host
 * that lives would run its VMs a second time elsewhere.
 */
export async function forceDown(
	asked: StepOf<'force-down'>,
	earlier: World,
	lock: Lock,
	context: Context,
): Promise<Begun> {
	const { fencing: settings } = context.settings;
	if (settings.mode === 'none' || context.clock.uptime() > context.postUntil) return notBegun(null);
	const again = await revalidate(asked, earlier, context);
	if (again.step === null) return notBegun(again.failure);
	const { step, world } = again;
	const { host, name, incident: before } = step.host;
	if (await isOnAgain(step, world, context)) return notBegun(`${name}: its BMC says on`);
	const begin = beginNow(world, context);
	const begun = beginForceDown(before, step.host, step.isFoundOff, settings, begin);
	const incident = withDeclaredOff(begun, step.host, world);
	const committed = await commit(incident, again, lock, context);
	if ('failure' in committed) return notBegun(committed.failure);
	return { round: tellAndRecord(context, host, incident, committed.until), failure: null };
}
