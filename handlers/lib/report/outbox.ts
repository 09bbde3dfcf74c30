import type { QueuedEvent } from '../model/event.ts';
import { queuedEventShape } from '../model/event.ts';

/**
 * Which events are sent, by whom and when. An event is written down before its program starts, and counts as sent once
 * that has ended well: so it arrives at least once, whichever controller dies. No recovery reads any of this.
 */

import { shortenMessage } from '../messages/text.ts';
import type { Finding } from '../model/finding.ts';
import * as shape from '../shape.ts';
import { type EventTrigger, hostBackTrigger, type Sight } from './event-triggers.ts';
import { finding } from './findings.ts';

/** KV `events/`, and `events.json` in `cache_dir`. */
export type Outbox = shape.TypeOf<typeof outboxShape>;
export const outboxShape = shape.kvValue({ letters: shape.listOf(queuedEventShape) });

type Letters = Outbox['letters'];

/** Which controller looks, and when (wall ms). */
export interface Moment {
	readonly self: string;
	readonly now: number;
}

export const eventLimits = {
	/** A program that runs longer is killed. */
	programMs: 20_000,
	/** After this time a sender counts as dead, and its event is sent again. */
	leaseMs: 60_000,
	/** The controller whose turn it is has this head start. */
	turnMs: 20_000,
	tries: 20,
	/** Between two tries; it doubles from the first to the longest. */
	firstPauseMs: 5000,
	longestPauseMs: 600_000,
	/** An occasion that returns within this time is the same one. */
	sameMs: 600_000,
	/** The check names a lost event for this long. */
	lostMs: 86_400_000,
	/** Of each kind, since the outbox has to fit into one value of KV. */
	letters: 100,
};

const keyOfOccasion = ({ kind, about }: EventTrigger) => [kind, ...about].join(':');

/** The letter for an occasion that is new. */
export function queuedEventOf(occasion: EventTrigger, { self, now }: Moment): QueuedEvent {
	const { kind, host, level, code, fix, patienceMs, actor = self } = occasion;
	const key = keyOfOccasion(occasion);
	return {
		// The keys of the other kinds name their outage.
		id: kind === 'host-waits' || kind === 'controller-fails' ? `${key}:${now}` : key,
		key,
		kind,
		host,
		level,
		code,
		text: shortenMessage(occasion, 400),
		fix,
		state: patienceMs ? 'young' : 'due',
		at: now,
		seen_at: now,
		seen_by: self,
		sender: actor,
		tries: 0,
		next_try: now,
		error: null,
	};
}

/** A letter whose occasion still stands. That is not written down at every look. */
function seenAgain(letter: QueuedEvent, occasion: EventTrigger, moment: Moment): QueuedEvent {
	const { self, now } = moment;
	if (letter.state === 'young' && now - letter.at >= (occasion.patienceMs ?? 0)) {
		return { ...queuedEventOf(occasion, moment), state: 'due' };
	}
	const isFresh = Math.abs(now - letter.seen_at) < eventLimits.sameMs / 5;
	return isFresh ? letter : { ...letter, seen_at: now, seen_by: self };
}

/** Whether a letter stays although this controller does not see its occasion. */
function isKept(
	{ state, kind, seen_at, seen_by, next_try }: QueuedEvent,
	{ self, now }: Moment,
): boolean {
	if (state === 'young' && seen_by === self) return false;
	if (state === 'due' && kind !== 'test') return true;
	if (state === 'lost' && kind !== 'test') return Math.abs(now - next_try) < eventLimits.lostMs;
	return Math.abs(now - seen_at) < eventLimits.sameMs;
}

/** The letters after one look. */
export function decideQueue(before: Letters, sight: Sight, moment: Moment): Letters {
	const fresh = new Map(sight.occasions.map((one) => [keyOfOccasion(one), one]));
	const returned = new Map<string, number>();
	const letters = before.flatMap((letter): QueuedEvent[] => {
		const { id, key, kind, host, state, seen_at, seen_by, at } = letter;
		const occasion = fresh.get(key);
		fresh.delete(key);
		if (occasion) return [seenAgain(letter, occasion, moment)];
		const isWaiting = kind === 'host-waits' && state !== 'young' && key !== id;
		const isBack = isWaiting && host !== null && sight.isBack(host, seen_by);
		if (isBack) returned.set(host, at);
		if (!isKept(letter, moment)) return [];
		// Without its key, the letter does not stand for the next outage.
		return isBack || moment.now - seen_at >= eventLimits.sameMs
			? [{ ...letter, key: id }]
			: [letter];
	});
	const add = (occasion: EventTrigger) => {
		const count = letters.filter(({ kind }) => kind === occasion.kind).length;
		if (count < eventLimits.letters) letters.push(queuedEventOf(occasion, moment));
	};
	for (const occasion of fresh.values()) add(occasion);
	for (const [host, since] of returned) {
		const isTold = letters.some(
			(one) => one.kind === 'host-back' && one.host === host && one.at > since,
		);
		if (!isTold) add(hostBackTrigger(host, since));
	}
	return letters;
}

/** The controller that has acted tries first. After a failure the others do: their way out may work. */
function maySend(
	{ state, kind, sender, tries, next_try }: QueuedEvent,
	{ self, now }: Moment,
): boolean {
	if (state !== 'due') return false;
	if (kind === 'test') return sender === self && tries === 0;
	const hasTurn = (sender === self) === (tries === 0);
	const isOfWrongClock = next_try - now > 2 * eventLimits.longestPauseMs;
	return isOfWrongClock || now >= next_try + (hasTurn ? 0 : eventLimits.turnMs);
}

/** The letter that this controller sends next, as it is written down first. One that fails keeps no other waiting. */
export function nextQueuedEvent(letters: Letters, moment: Moment): QueuedEvent | null {
	const [next] = letters.filter((one) => maySend(one, moment)).sort((a, b) => a.tries - b.tries);
	if (!next) return null;
	return {
		...next,
		sender: moment.self,
		tries: next.tries + 1,
		next_try: moment.now + eventLimits.leaseMs,
	};
}

/** A letter after its program has ended: with this error, or with null. */
export function afterTry(letter: QueuedEvent, error: string | null, now: number): QueuedEvent {
	if (error === null) return { ...letter, state: 'sent', text: '', fix: null, error };
	const { tries, firstPauseMs, longestPauseMs } = eventLimits;
	const state = letter.tries >= tries || letter.kind === 'test' ? 'lost' : 'due';
	const pauseMs = Math.min(longestPauseMs, firstPauseMs * 2 ** (letter.tries - 1));
	return { ...letter, state, error, next_try: now + pauseMs };
}

/** Events that have not arrived. Whoever sends a test is told by the command. */
export const findUnsent = (letters: Letters): Finding[] =>
	letters.flatMap(({ id, kind, sender: controller, error, state }) =>
		error === null || kind === 'test'
			? []
			: [finding('event-unsent', 1, { id, controller, error, lost: state === 'lost' })],
	);
