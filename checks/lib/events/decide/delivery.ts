/**
 * Decides which controller sends a queued event, and when. An event is stored before its program starts,
 * and counts as sent only after the program has succeeded. So it is delivered at least once, even if a
 * controller dies.
 */

import type { CycleStamp, EventQueue, QueuedEvent } from '../../model/event.ts';
import { eventLimits, severityRank } from './outbox-limits.ts';
import { isAllClearOf, isHostAlarm } from './told.ts';

/**
 * Whether nobody needs an undelivered event any more. That is never so while its cause lasts, however long
 * the receiver is away. The limit for the others keeps the queue from growing for ever.
 */
const isObsolete = (event: QueuedEvent, now: number): boolean =>
	(!isHostAlarm(event) || !!event.is_lapsed) && now - event.seen_at >= eventLimits.obsoleteAfterMs;

/** A stored event may be `lost` after a number of tries, although it is still needed. */
const isPending = (event: QueuedEvent, now: number): boolean =>
	event.state === 'due' || (event.state === 'lost' && !isObsolete(event, now));

/** If good news overtook the alarm that it ends, the receiver would keep that alarm open for ever. */
const awaitsItsAlarm = (news: QueuedEvent, queue: EventQueue, now: number): boolean =>
	news.level === 'info' &&
	queue.some(
		(alarm) =>
			alarm.level !== 'info' &&
			alarm.kind !== 'test' &&
			isPending(alarm, now) &&
			isAllClearOf(news, alarm) &&
			(isHostAlarm(alarm) || alarm.code === news.code),
	);

/**
 * If a controller's alarm overtook the all-clear of its last one, good news would be the last word. The alarm waits
 * for only one try, because a receiver may refuse all good news.
 */
const awaitsLastAllClear = (alarm: QueuedEvent, queue: EventQueue, now: number): boolean =>
	alarm.kind === 'controller-fails' &&
	queue.some(
		(news) =>
			news.kind === 'controller-back' &&
			news.code === alarm.code &&
			news.at < alarm.at &&
			news.tries === 0 &&
			isPending(news, now),
	);

/**
 * Whether this controller may send the event now. The controller that acted tries first. After a
 * failure the others go first, because their delivery path may work.
 */
function maySend(event: QueuedEvent, { self, now }: CycleStamp): boolean {
	const { kind, sender, tries, next_try } = event;
	if (!isPending(event, now)) return false;
	if (kind === 'test') return sender === self && tries === 0;
	const hasTurn = (sender === self) === (tries === 0);
	const isFromWrongClock = next_try - now > 2 * eventLimits.maxRetryMs;
	return isFromWrongClock || now >= next_try + (hasTurn ? 0 : eventLimits.headStartMs);
}

/**
 * Returns the event that this controller sends next, in the form to store before sending. Events
 * with fewer tries go first, so that a failing one does not block the others. Then the worst go first.
 */
export function nextEventWithLease(queue: EventQueue, stamp: CycleStamp): QueuedEvent | null {
	const [next] = queue
		.filter((event) => maySend(event, stamp) && !awaitsItsAlarm(event, queue, stamp.now))
		.filter((event) => !awaitsLastAllClear(event, queue, stamp.now))
		.sort((a, b) => a.tries - b.tries || severityRank(a) - severityRank(b));
	if (!next) return null;
	return {
		...next,
		state: 'due',
		sender: stamp.self,
		tries: next.tries + 1,
		next_try: stamp.now + eventLimits.leaseMs,
	};
}

/** Returns the event after its program has ended. `error` is null if it succeeded. */
export function eventAfterTry(event: QueuedEvent, error: string | null, now: number): QueuedEvent {
	const { parts, ...withoutParts } = event;
	if (error === null) return { ...withoutParts, state: 'sent', text: '', fix: null, error };
	const { firstRetryMs, maxRetryMs } = eventLimits;
	const state = isObsolete(event, now) || event.kind === 'test' ? 'lost' : 'due';
	const delayMs = Math.min(maxRetryMs, firstRetryMs * 2 ** (event.tries - 1));
	return { ...event, state, error, next_try: now + delayMs };
}
