/**
 * Ends the outages of hosts. It moves a host's incident (the record of its outage in KV) to the
 * history, and sends Masakari the event `STARTED` for a host that is back.
 */

import type { Context } from '../../context.ts';
import { closedIncident, withStartedAnswer } from '../../decide/closing.ts';
import type { StepOf } from '../../decide/steps.ts';
import type { Lock } from '../../kv/lock.ts';
import { updateClosedIncident } from '../../kv/store.ts';
import { addHeldOutage, moveToHistory } from '../../kv/transactions.ts';
import { journalTexts } from '../../messages/journal.ts';
import type { ClosedIncident } from '../../model/incident.ts';
import { generatedTimeAt, type MasakariFacts } from '../../model/openstack.ts';
import { correctedWallTime, isClockInSync, type World } from '../../model/world.ts';
import { buildNotification } from '../../protocol/masakari.ts';

/**
 * Moves an incident to the history in one transaction. Returns false if the incident has changed
 * meanwhile or the lock was lost.
 */
export async function closeIncident(
	{ host, reason }: StepOf<'close'>,
	lock: Lock,
	{ stored, masakari }: World,
	{ clock, kv, log }: Context,
): Promise<boolean> {
	const entry = stored.incidents[host];
	if (entry === undefined) return false;
	const now = correctedWallTime(clock.now(), masakari);
	const closed = closedIncident(entry.value, reason, now);

	const committed = await moveToHistory(kv, stored, host, closed, lock);
	if (committed.ok) log('info', journalTexts.closed(reason), { host });
	return committed.ok;
}

/**
 * Adds a history record for a host that had failed, but that gates (safety rules) kept from being
 * reported until it came back. Such a host has no incident.
 */
export async function recordHeldOutage(
	{ host, outage }: StepOf<'record-held'>,
	lock: Lock,
	{ kv, log }: Context,
): Promise<void> {
	const committed = await addHeldOutage(kv, host, outage, lock);
	if (committed.ok) log('info', journalTexts.wasHeld(outage.holds), { host });
}

/**
 * Claims the next attempt to send `STARTED`, by raising the number of tries in the host's history
 * record. The first try sets the `generated_time`, and later tries keep it. Returns the updated
 * record, or null if another run has claimed this try or none is pending any more.
 */
async function claimStartedTry(
	{ key, tries }: StepOf<'notify-up'>,
	generatedTime: string,
	{ kv }: Context,
): Promise<ClosedIncident | null> {
	let isClaimed = false;
	const claimed = await updateClosedIncident(kv, key, (closed) => {
		const { started } = closed;
		isClaimed = started?.state === 'pending' && started.tries === tries;
		if (!started || !isClaimed) return closed;
		const generated_time = tries === 0 ? generatedTime : started.generated_time;
		return { ...closed, started: { ...started, generated_time, tries: tries + 1 } };
	});
	return isClaimed ? claimed : null;
}

/**
 * Notifies Masakari that a recovered host is back. This moves no VM, so it is best effort. Each try
 * is claimed in KV, so that only one controller sends it. The number of tries is limited, and a try
 * is claimed only after connecting, so that an unreachable Masakari uses up none of them. A
 * controller whose clock is wrong sends nothing. Neither does a run that has passed its
 * `requestStartDeadline`, because the end of the run could then interrupt the request.
 */
export async function notifyHostStarted(
	step: StepOf<'notify-up'>,
	masakariFacts: MasakariFacts | null,
	context: Context,
): Promise<void> {
	const { clock, requestStartDeadline, uninterruptibleKv, masakari, log } = context;
	if (clock.uptime() > requestStartDeadline || !masakariFacts?.ok || !isClockInSync(masakariFacts))
		return;
	const connection = await masakari.connect();
	if (!connection.ok) return;
	try {
		const generatedTime = generatedTimeAt(Math.min(clock.now(), masakariFacts.date));
		const closed =
			clock.uptime() > requestStartDeadline
				? null
				: await claimStartedTry(step, generatedTime, context);
		// A slow claim may have used up the remaining time.
		if (!closed?.started || clock.uptime() > requestStartDeadline) return;
		const { name, started } = closed;
		const answer = await connection.post(
			buildNotification(name, 'STARTED', started.generated_time),
		);
		await updateClosedIncident(uninterruptibleKv, step.key, (record) =>
			withStartedAnswer(record, answer),
		);
		log('info', journalTexts.startedNotification(answer.kind), {
			host: name,
			...(answer.kind === 'accepted'
				? { notification: answer.uuid, request: answer.requestId }
				: { reason: answer.error }),
		});
	} finally {
		connection.close();
	}
}
