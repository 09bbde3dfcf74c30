/** Ends incidents, and tells Masakari that a host is back. */

import type { Context } from '../context.ts';
import { endedShutdown } from '../decide/host/shutdown.ts';
import { outdatedAnnotations } from '../decide/recovery/annotations.ts';
import { closedIncident, outdated, recordStarted } from '../decide/recovery/closing.ts';
import { decideNotification, generatedTimeAt } from '../decide/recovery/notification.ts';
import type { StepOf } from '../decide/steps.ts';
import type { Lock } from '../lock.ts';
import type { ClosedIncident } from '../model/incident.ts';
import { keyOf } from '../model/names.ts';
import type { MasakariFacts } from '../model/openstack.ts';
import { isClockInSync, keyIn, type World, wallTime } from '../model/world.ts';
import { journal } from '../report/journal.ts';
import { incidentKey, updateClosed } from '../store.ts';
import { addHeldOutage, deleteUnchanged, moveToHistory } from '../transactions.ts';

/** Keys of the history sort by time: `20261122T120000Z-n1`. */
const historyKey = (now: number, host: string) =>
	`${generatedTimeAt(now).replace(/[-:]/g, '')}-${keyOf(host)}`;

/** Ends an incident in one transaction; false if it has moved on meanwhile. */
export async function closeIncident(
	{ host, reason }: StepOf<'close'>,
	lock: Lock,
	{ stored, masakari }: World,
	{ clock, kv, log }: Context,
): Promise<boolean> {
	const entry = stored.incidents[host];
	if (entry === undefined) return false;
	const now = wallTime(clock.now(), masakari);
	const key = `history/${historyKey(now, host)}`;
	const closed = closedIncident(entry.value, reason, now);
	const open = keyIn(stored, incidentKey(host));
	const committed = await moveToHistory(kv, open, entry.index, key, closed, lock);
	if (committed.ok) log('info', journal.closed(reason), { host });
	return committed.ok;
}

/** Adds to the history that gates held a host until it came back. */
export async function recordHeldOutage(
	{ host, outage }: StepOf<'record-held'>,
	lock: Lock,
	{ kv, log }: Context,
): Promise<void> {
	const key = `history/${historyKey(outage.closed_at, host)}`;
	const committed = await addHeldOutage(kv, key, outage, lock);
	if (committed.ok) log('info', journal.wasHeld(Object.keys(outage.held)), { host });
}

/** Deletes history and notes that nothing needs any more, whoever holds the lock: a key that is gone stands against nobody. */
export async function trimHistory(world: World, { kv }: Context): Promise<void> {
	const { stored, now } = world;
	const records = outdated(stored, now).map((key) => {
		const { index } = stored.history[key] ?? stored.held[key] ?? { index: 0 };
		return { key: `history/${key}`, index };
	});
	const entries = [...records, ...outdatedAnnotations(world), ...endedShutdown(world)];
	if (entries.length > 0) await deleteUnchanged(kv, entries);
}

/** Counts a try of STARTED, the first of which dates it; null if another controller has tried meanwhile. */
async function claimTry(
	{ key, tries }: StepOf<'notify-up'>,
	time: string,
	{ kv }: Context,
): Promise<ClosedIncident | null> {
	let isClaimed = false;
	const claimed = await updateClosed(kv, key, (closed) => {
		const { started } = closed;
		isClaimed = started?.state === 'pending' && started.tries === tries;
		if (!started || !isClaimed) return closed;
		const generated_time = tries === 0 ? time : started.generated_time;
		return { ...closed, started: { ...started, generated_time, tries: tries + 1 } };
	});
	return isClaimed ? claimed : null;
}

/**
 * Tells Masakari that a recovered host is back: best effort, one sender a try. A try counts when it is about to be
 * written, so a Masakari that cannot be reached uses none up. A controller with a wrong clock leaves it to another.
 */
export async function sendStarted(
	step: StepOf<'notify-up'>,
	facts: MasakariFacts | null,
	context: Context,
): Promise<void> {
	const { clock, postUntil, finalKv, masakari, log } = context;
	if (clock.uptime() > postUntil || !facts?.ok || !isClockInSync(facts)) return;
	const connection = await masakari.connect();
	if (!connection.ok) return;
	try {
		const time = generatedTimeAt(Math.min(clock.now(), facts.date));
		const closed = clock.uptime() > postUntil ? null : await claimTry(step, time, context);
		// What took the claim so long may have taken the rest of the time.
		if (!closed?.started || clock.uptime() > postUntil) return;
		const { name, started } = closed;
		const answer = await connection.post(
			decideNotification(name, 'STARTED', started.generated_time),
		);
		await updateClosed(finalKv, step.key, (last) => recordStarted(last, answer));
		log('info', journal.started(answer.kind), {
			host: name,
			...(answer.kind === 'accepted'
				? { notification: answer.uuid, request: answer.requestId }
				: { reason: answer.error }),
		});
	} finally {
		connection.close();
	}
}
