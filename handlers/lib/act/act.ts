/** Carries out the steps of a plan, the urgent ones first. */

import type { Context } from '../context.ts';
import type { Plan } from '../decide/plan.ts';
import { missingRepairAnnotation } from '../decide/recovery/annotations.ts';
import type { AttemptOutcome } from '../decide/recovery/attempts.ts';
import { isOwn } from '../decide/recovery/notification.ts';
import { type Recovery, recoveryIn, type StepOf, stepsOf } from '../decide/steps.ts';
import { MasakariError, messageOf } from '../errors.ts';
import { type Lock, takeLock } from '../lock.ts';
import type { Incident } from '../model/incident.ts';
import type { World } from '../model/world.ts';
import { hasMovedOn, putAnnotation, recordOutcome } from '../store.ts';
import { closeIncident, recordHeldOutage, sendStarted, trimHistory } from './close.ts';
import { beginRound } from './fence.ts';
import { follow, recordBaseline } from './follow.ts';
import { forceDown } from './force-down.ts';
import { findRows, notify } from './notify.ts';

/** What a cycle did. */
export interface ActResult {
	readonly notified: readonly string[];
	readonly closed: readonly string[];
	/** Hosts whose fence agents ran, or that Nova was told of. */
	readonly fenced: readonly string[];
	/** Another controller holds the lock: it acts. */
	readonly elsewhere: boolean;
	/** What went wrong and is left to the next cycle. */
	readonly failures: readonly string[];
}

/** Requests at once. */
const parallel = 8;

/** Runs `each` over the items, some at a time. What throws is returned, and stops nobody else. */
async function inBatches<T>(items: readonly T[], each: (item: T) => Promise<void>) {
	const failures: string[] = [];
	for (let i = 0; i < items.length; i += parallel) {
		const ended = await Promise.allSettled(items.slice(i, i + parallel).map(each));
		for (const one of ended) if (one.status === 'rejected') failures.push(messageOf(one.reason));
	}
	return failures;
}

/** What was done under the lock, and the fencing round that runs on without it. */
interface Locked {
	readonly notified: readonly string[];
	readonly closed: readonly string[];
	readonly fenced: readonly string[];
	readonly failures: readonly string[];
	/** What goes wrong in it. */
	readonly round: Promise<readonly string[]>;
}

/** Everything that only the lock's holder may do. One host is reported, or fenced, in a cycle. */
async function actLocked(
	{ steps, world }: Pick<Plan, 'steps' | 'world'>,
	lock: Lock,
	context: Context,
): Promise<Locked> {
	const next = recoveryIn(steps);
	const sent = next?.kind === 'notify' ? await notify(next, world, lock, context) : null;
	const begun =
		next?.kind === 'fence'
			? await beginRound(next, world, lock, context)
			: next?.kind === 'force-down'
				? await forceDown(next, world, lock, context)
				: null;
	const hosts = next ? [next.host.host] : [];
	// Listened to from now on: a promise that fails without a listener ends the process.
	const round = inBatches(begun?.round ? [begun.round] : [], (ended) => ended);
	const closed: string[] = [];
	const failures = await inBatches(stepsOf(steps, 'close'), async (step) => {
		if (await closeIncident(step, lock, world, context)) closed.push(step.host);
	});
	const unrecorded = await inBatches(stepsOf(steps, 'record-held'), (step) =>
		recordHeldOutage(step, lock, context),
	);
	return {
		notified: sent?.isAccepted ? hosts : [],
		closed,
		fenced: begun?.round ? hosts : [],
		failures: [sent?.failure, begun?.failure, ...failures, ...unrecorded].filter(
			(one) => one != null,
		),
		round,
	};
}

const idle: Locked = {
	notified: [],
	closed: [],
	fenced: [],
	failures: [],
	round: Promise.resolve([]),
};

/**
 * Takes one step towards a recovery, and nothing else. Returns whether a fence agent ran or Nova was told: the next step
 * may be due at once. What goes wrong is met again by the next cycle.
 */
export async function takeStep(step: Recovery, world: World, context: Context): Promise<boolean> {
	const asking = inBatches([step], (one) => recordBaseline(one, world, context));
	const lock = await takeLock(context);
	const { round, fenced } = lock
		? await actLocked({ steps: [step], world }, lock, context).finally(lock.release)
		: idle;
	const [failures] = await Promise.all([round, asking]);
	return fenced.length > 0 && failures.length === 0;
}

/**
 * Does what the plan allows; whatever is left over belongs to the next cycle. What decides about a POST comes first.
 * What only tells somebody comes last, and needs no lock.
 */
export async function act(planned: Plan, context: Context): Promise<ActResult> {
	const { steps, world } = planned;
	// It runs beside the recovery, which never waits for it.
	const asking = inBatches(stepsOf(steps, 'fence', 'force-down', 'notify'), (step) =>
		recordBaseline(step, world, context),
	);
	const learnt = await inBatches(stepsOf(steps, 'adopt', 'look-up'), (step) =>
		learn(step, world, context),
	);
	const next = recoveryIn(steps);
	const needsLock = next !== undefined || stepsOf(steps, 'close', 'record-held').length > 0;
	// If another run has taken that step during this look, it needs the lock for the next one.
	const isTaken = next && (await hasMovedOn(context.kv, world.stored, next.host.host));
	const lock = needsLock && !isTaken ? await takeLock(context) : null;
	const locked = lock ? await actLocked(planned, lock, context).finally(lock.release) : idle;
	const told = await inBatches(stepsOf(steps, 'notify-up'), (step) =>
		sendStarted(step, world.masakari, context),
	);
	const followed = await inBatches(stepsOf(steps, 'follow'), (step) =>
		follow(step, world, context),
	);
	const noted = await inBatches([...planned.hosts.values()], async (facts) => {
		const note = missingRepairAnnotation(facts, planned.view.hosts[facts.host], world);
		if (note) await putAnnotation(context, world.stored, 'in-repair', facts.host, note);
	});
	const trimmed = await inBatches([world], (seen) => trimHistory(seen, context));
	const rounds = [...(await locked.round), ...(await asking)];
	const { notified, closed, fenced, failures } = locked;
	return {
		notified,
		closed,
		fenced,
		elsewhere: needsLock && lock === null,
		failures: [...learnt, ...failures, ...told, ...followed, ...noted, ...trimmed, ...rounds],
	};
}

/** Looks whether Masakari has a row of ours. */
async function lookUp(
	host: string,
	incident: Incident,
	world: World,
	context: Context,
): Promise<AttemptOutcome> {
	const observedAt = context.clock.now();
	const found = await findRows(host, incident, world, context);
	if (!found.ok) throw new MasakariError(`${host}: look-up failed: ${found.error}`);
	const own = found.rows.find((row) => isOwn(row, incident));
	return own
		? { kind: 'accepted', uuid: own.uuid, status: own.status }
		: { kind: 'nothing-there', observedAt };
}

/** Writes down what became of an attempt. */
async function learn(
	step: StepOf<'adopt' | 'look-up'>,
	world: World,
	context: Context,
): Promise<void> {
	const { host } = step;
	const incident = world.stored.incidents[host]?.value;
	if (incident === undefined) return;
	const outcome: AttemptOutcome =
		step.kind === 'adopt'
			? { kind: 'accepted', uuid: step.row.uuid, status: step.row.status }
			: await lookUp(host, incident, world, context);
	await recordOutcome(host, incident, outcome, world, context);
}
