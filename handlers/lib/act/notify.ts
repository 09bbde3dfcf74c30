/**
 * Tells Masakari of a dead host: connects, looks again, commits, POSTs once, records the answer. The request is
 * `POST /notifications`, with the type `COMPUTE_HOST`, the host's name, a `generated_time` and the event `STOPPED`.
 */

import type { Context } from '../context.ts';
import { outageOf } from '../decide/host/outage.ts';
import { emptyState } from '../decide/host/state.ts';
import { type AttemptOutcome, beginAttempt, decideOutcome } from '../decide/recovery/attempts.ts';
import { foundOff, withDeclaredOff } from '../decide/recovery/fencing.ts';
import { decideNotification, type PostAnswer } from '../decide/recovery/notification.ts';
import type { StepOf } from '../decide/steps.ts';
import { reasonToYield } from '../decide/view.ts';
import type { Connected, LookedUp } from '../io/openstack/masakari-client.ts';
import type { Lock } from '../lock.ts';
import type { Incident } from '../model/incident.ts';
import type { World } from '../model/world.ts';
import { putYield, recordOutcome, yieldToPeers } from '../store.ts';
import { beginNow, commit, revalidate } from './commit.ts';
import { isOnAgain } from './fence.ts';

type NotifyStep = StepOf<'notify'>;
type Connection = Extract<Connected, { ok: true }>;

/** How it ended. `failure`: what was not sent, and why; the next cycle tries again. */
interface Notified {
	readonly isAccepted: boolean;
	readonly failure: string | null;
}

const unsent = (failure: string | null): Notified => ({ isAccepted: false, failure });

const isTooLate = ({ clock, postUntil }: Context): boolean => clock.uptime() > postUntil;
const noTime = (name: string) => `${name}: no time is left in this run for a POST`;

/** The incident that is committed before the POST: everything that any other controller has to know of it. */
function openAttempt(
	{ host: facts, isFoundOff }: NotifyStep,
	world: World,
	context: Context,
): Incident {
	const { stored, settings } = world;
	const { fencing } = settings;
	const before = facts.incident;
	const word = stored.recover[facts.host]?.value;
	const begin = beginNow(world, context);
	const incident = beginAttempt(before, facts, begin);
	const { fell_at, seen_at } = facts.last ?? emptyState;
	return {
		...(fell_at !== null && { fell_at }),
		...(seen_at !== null && { seen_at }),
		...withDeclaredOff(incident, facts, world),
		outages: outageOf(facts, world),
		...(word && { recover: { who: word.who, why: word.why, at: word.at } }),
		...(isFoundOff && fencing.mode !== 'none' && { fencing: foundOff(fencing, begin) }),
	};
}

/** POSTs the committed attempt. One write at once: nobody waits between the commit and the write. */
async function post(
	{ name, attempt }: Incident,
	connection: Connection,
	until: number,
	{ clock, postUntil }: Context,
): Promise<PostAnswer> {
	if (clock.uptime() > Math.min(until, postUntil)) {
		connection.close();
		return { kind: 'unsent', error: 'stopped between the commit and the write' };
	}
	return connection.post(decideNotification(name, 'STOPPED', attempt.generated_time));
}

/** Rows in Masakari that may be ours. It is asked by the host's uuid: rows name no host, and times may be equal. */
export function findRows(
	host: string,
	{ generated_times: [since], attempt }: Incident,
	{ masakari: facts }: World,
	{ masakari }: Context,
): Promise<LookedUp> {
	const uuid = facts?.ok ? facts.hosts.get(host)?.uuid : undefined;
	return masakari.lookUp(uuid, since ?? attempt.generated_time);
}

/** What the answer comes to. A refusal is looked up: an earlier POST of ours may stand behind it. */
async function judgeAnswer(
	answer: PostAnswer,
	host: string,
	incident: Incident,
	world: World,
	context: Context,
): Promise<AttemptOutcome> {
	const isAsked = answer.kind === 'conflict' || answer.kind === 'refused';
	const found = isAsked ? await findRows(host, incident, world, context) : null;
	return decideOutcome(answer, found?.ok ? found.rows : null, incident, context.clock.random());
}

async function commitAndPost(
	again: { readonly step: NotifyStep; readonly world: World },
	connection: Connection,
	lock: Lock,
	context: Context,
): Promise<Notified> {
	const { step, world } = again;
	const { host, name } = step.host;
	if (await isOnAgain(step, world, context)) return unsent(`${name}: its BMC says on`);
	const incident = openAttempt(step, world, context);
	if (isTooLate(context)) return unsent(noTime(name));
	const committed = await commit(incident, again, lock, context);
	if ('failure' in committed) return unsent(committed.failure);
	const answer = await post(incident, connection, committed.until, context);
	const outcome = await judgeAnswer(answer, host, incident, world, context);
	await recordOutcome(host, incident, outcome, world, context);
	const isAccepted = outcome.kind === 'accepted';
	const reason = isAccepted ? null : reasonToYield(answer, host, world);
	if (reason) await putYield(context, reason);
	return { isAccepted, failure: reason?.reason ?? null };
}

/**
 * Tells Masakari of one host, under the lock. It connects first, then looks at everything once more, and goes on only
 * if the plan still says so. A controller that cannot connect, or that cannot see the host any more, leaves it to others.
 */
export async function notify(
	asked: NotifyStep,
	earlier: World,
	lock: Lock,
	context: Context,
): Promise<Notified> {
	if (isTooLate(context)) return unsent(noTime(asked.host.name));
	const connection = await context.masakari.connect();
	if (!connection.ok) {
		await yieldToPeers(context, earlier, connection.error);
		return unsent(connection.error);
	}
	try {
		const again = await revalidate(asked, earlier, context);
		if (again.step === null) return unsent(again.failure);
		return await commitAndPost(again, connection, lock, context);
	} finally {
		connection.close();
	}
}
