/**
 * The event queue: decides which events are sent, by which controller and when. An event is stored
 * before its program starts, and counts as sent only after the program has succeeded. So it is
 * delivered at least once, even if a controller dies. No recovery depends on any of this.
 */

import { shortenMessage } from '../messages/text.ts';
import { type QueuedEvent, queuedEventShape } from '../model/event.ts';
import type { Finding } from '../model/finding.ts';
import * as shape from '../shape.ts';
import { type EventObservation, type EventTrigger, hostBackTrigger } from './event-triggers.ts';
import { finding } from './findings.ts';

/**
 * The stored queue, in KV at `events/` and in `events.json` in `cache_dir`. The stored key
 * `letters` holds the list of queued events.
 */
export type Outbox = shape.TypeOf<typeof outboxShape>;
export const outboxShape = shape.kvValue({ letters: shape.listOf(queuedEventShape) });

/** The queued events, which are stored under the key `letters`. */
type EventQueue = Outbox['letters'];

/** The controller that runs this cycle, and its wall time in ms. */
export interface CycleStamp {
	readonly self: string;
	readonly now: number;
}

export const eventLimits = {
	/** The event program is killed after this time. */
	programTimeoutMs: 20_000,
	/** After this time the sender counts as dead, and its event is sent again. */
	leaseMs: 60_000,
	/** The controller whose turn it is may send this much earlier than the others. */
	headStartMs: 20_000,
	maxTries: 20,
	/** The delay between two tries doubles from `firstRetryMs` up to `maxRetryMs`. */
	firstRetryMs: 5000,
	maxRetryMs: 600_000,
	/** A trigger that recurs within this time causes no second event. */
	dedupWindowMs: 600_000,
	/** The check reports a lost event for this long. */
	lostRetentionMs: 86_400_000,
	/** The queue is limited, because it has to fit into one KV value. */
	maxEventsPerKind: 100,
};

const keyOfTrigger = ({ kind, about }: EventTrigger) => [kind, ...about].join(':');

/**
 * Creates the queued event for a new trigger. Its state is `young`, in which it is not sent, until
 * the trigger has lasted `minDurationMs`. Then it is `due`.
 */
export function queuedEventOf(trigger: EventTrigger, { self, now }: CycleStamp): QueuedEvent {
	const { kind, host, level, code, fix, minDurationMs, actor = self } = trigger;
	const key = keyOfTrigger(trigger);
	return {
		// `host-waits` and `controller-fails` (hostmonitor itself is impaired) can recur with the same
		// key, so their ids include the time. The other keys are already unique to their outage.
		id: kind === 'host-waits' || kind === 'controller-fails' ? `${key}:${now}` : key,
		key,
		kind,
		host,
		level,
		code,
		text: shortenMessage(trigger, kind === 'recovery-failed' ? 800 : 560),
		fix,
		state: minDurationMs ? 'young' : 'due',
		at: now,
		seen_at: now,
		seen_by: self,
		sender: actor,
		tries: 0,
		next_try: now,
		error: null,
	};
}

/**
 * Updates an event whose trigger is still active. `seen_at` is when the trigger was last observed.
 * To save writes, it is renewed only after a fifth of the deduplication window.
 */
function refreshEvent(event: QueuedEvent, trigger: EventTrigger, stamp: CycleStamp): QueuedEvent {
	const { self, now } = stamp;
	if (event.state === 'young' && now - event.at >= (trigger.minDurationMs ?? 0)) {
		return { ...queuedEventOf(trigger, stamp), state: 'due' };
	}
	const isFresh = Math.abs(now - event.seen_at) < eventLimits.dedupWindowMs / 5;
	return isFresh ? event : { ...event, seen_at: now, seen_by: self };
}

/** Whether an event stays in the queue although this controller does not observe its trigger. */
function staysQueued(
	{ state, kind, seen_at, seen_by, next_try }: QueuedEvent,
	{ self, now }: CycleStamp,
): boolean {
	// The trigger has ended before `minDurationMs`, while the event was still `young`.
	if (state === 'young' && seen_by === self) return false;
	if (state === 'due' && kind !== 'test') return true;
	if (state === 'lost' && kind !== 'test')
		return Math.abs(now - next_try) < eventLimits.lostRetentionMs;
	return Math.abs(now - seen_at) < eventLimits.dedupWindowMs;
}

/** Returns the queue after one cycle. */
export function decideQueue(
	before: EventQueue,
	observation: EventObservation,
	stamp: CycleStamp,
): EventQueue {
	const newTriggers = new Map(
		observation.triggers.map((trigger) => [keyOfTrigger(trigger), trigger]),
	);
	const returnedHosts = new Map<string, number>();
	const queue = before.flatMap((event): QueuedEvent[] => {
		const { id, key, kind, host, state, seen_at, seen_by, at } = event;
		const trigger = newTriggers.get(key);
		newTriggers.delete(key);
		if (trigger) return [refreshEvent(event, trigger, stamp)];
		// `key !== id` means that the outage is still current: its end replaces the key by the id.
		const isCurrentHostAlert = kind === 'host-waits' && state !== 'young' && key !== id;
		const isBack = isCurrentHostAlert && host !== null && observation.isBack(host, seen_by);
		if (isBack) returnedHosts.set(host, at);
		if (!staysQueued(event, stamp)) return [];
		// Replace the key, so that this event does not suppress the one for the next outage.
		return isBack || stamp.now - seen_at >= eventLimits.dedupWindowMs
			? [{ ...event, key: id }]
			: [event];
	});
	const add = (trigger: EventTrigger) => {
		const count = queue.filter(({ kind }) => kind === trigger.kind).length;
		if (count < eventLimits.maxEventsPerKind) queue.push(queuedEventOf(trigger, stamp));
	};
	for (const trigger of newTriggers.values()) add(trigger);
	for (const [host, since] of returnedHosts) {
		const isQueued = queue.some(
			(event) => event.kind === 'host-back' && event.host === host && event.at > since,
		);
		if (!isQueued) add(hostBackTrigger(host, since));
	}
	return queue;
}

/**
 * Whether this controller may send the event now. The controller that acted tries first. After a
 * failure the others go first, because their delivery path may work.
 */
function maySend(
	{ state, kind, sender, tries, next_try }: QueuedEvent,
	{ self, now }: CycleStamp,
): boolean {
	if (state !== 'due') return false;
	if (kind === 'test') return sender === self && tries === 0;
	const hasTurn = (sender === self) === (tries === 0);
	const isFromWrongClock = next_try - now > 2 * eventLimits.maxRetryMs;
	return isFromWrongClock || now >= next_try + (hasTurn ? 0 : eventLimits.headStartMs);
}

/**
 * Returns the event that this controller sends next, in the form to store before sending. Events
 * with fewer tries go first, so that a failing one does not block the others.
 */
export function nextEventWithLease(queue: EventQueue, stamp: CycleStamp): QueuedEvent | null {
	const [next] = queue.filter((event) => maySend(event, stamp)).sort((a, b) => a.tries - b.tries);
	if (!next) return null;
	return {
		...next,
		sender: stamp.self,
		tries: next.tries + 1,
		next_try: stamp.now + eventLimits.leaseMs,
	};
}

/** Returns the event after its program has ended. `error` is null if it succeeded. */
export function eventAfterTry(event: QueuedEvent, error: string | null, now: number): QueuedEvent {
	if (error === null) return { ...event, state: 'sent', text: '', fix: null, error };
	const { maxTries, firstRetryMs, maxRetryMs } = eventLimits;
	const state = event.tries >= maxTries || event.kind === 'test' ? 'lost' : 'due';
	const delayMs = Math.min(maxRetryMs, firstRetryMs * 2 ** (event.tries - 1));
	return { ...event, state, error, next_try: now + delayMs };
}

/** Reports events whose delivery failed. For a test event, the command itself shows the error. */
export const unsentEventFindings = (queue: EventQueue): Finding[] =>
	queue.flatMap(({ id, kind, sender: controller, error, state }) =>
		error === null || kind === 'test'
			? []
			: [finding('event-unsent', 1, { id, controller, error, lost: state === 'lost' })],
	);
