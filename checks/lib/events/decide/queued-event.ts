/** What holds for every event in the queue: how it is made, renewed, withdrawn and dropped. */

import { shorten, shortenMessage } from '#core/messages/text.ts';
import { maxGroupMessageLength, maxMessageLength } from '../../messages/groups.ts';
import { lineOf, withoutCutSentence } from '../../messages/parts.ts';
import type { CycleStamp, QueuedEvent } from '../../model/event.ts';
import { announcementFieldsOf } from './announcements.ts';
import type { EventObservation } from './observation.ts';
import { eventLimits } from './outbox-limits.ts';
import { type EventTrigger, hostsOfTrigger, keyOfTrigger } from './trigger.ts';

/**
 * Creates the queued event for a new trigger. Its state is `young`, in which it is not sent, until
 * the trigger has lasted `minDurationMs`. Then it is `due`.
 */
export function queuedEventOf(trigger: EventTrigger, { self, now }: CycleStamp): QueuedEvent {
	const { kind, host, level, code, fix, minDurationMs, actor = self, group, parts } = trigger;
	const key = keyOfTrigger(trigger);
	// `ends` is the id of the event that an all-clear closes.
	const isGrowing = group !== undefined && group.ends === undefined;
	const maxLength = group ? maxGroupMessageLength : maxMessageLength;
	// These kinds and groups can recur with the same key, so their ids include the time. The other
	// keys are unique to their outage.
	const canRecur = ['controller-fails', 'link-degraded'].includes(kind) || isGrowing;
	return {
		id: canRecur ? `${key}:${now}` : key,
		ongoing: canRecur ? key : null,
		kind,
		host,
		level,
		code,
		text: parts ? lineOf(parts, maxLength) : shortenMessage(trigger, maxLength),
		fix,
		...(parts && {
			parts: { ...parts, evidence: withoutCutSentence(shorten(parts.evidence, maxLength)) },
		}),
		state: minDurationMs || isGrowing ? 'young' : 'due',
		at: now,
		seen_at: now,
		seen_by: self,
		sender: actor,
		tries: 0,
		next_try: now,
		error: null,
		...(host !== null && trigger.isUnreachable && { unreachable: true }),
		...(trigger.wasPoweredOff !== undefined && { powered_off: trigger.wasPoweredOff }),
		...(trigger.failedAtMs !== undefined && { failed_at: Math.round(trigger.failedAtMs) }),
		...announcementFieldsOf(trigger, now),
		...(trigger.link && { link: trigger.link }),
		...(trigger.subject && { subject: trigger.subject }),
		...(group && {
			group: {
				hosts: group.hosts,
				ended: [],
				count: group.hosts.length,
				unreachable: trigger.isUnreachable === true,
				grown_at: now,
				...(group.isIncomplete && { is_cut: true }),
				...(group.ends !== undefined && { ends: group.ends }),
			},
		}),
	};
}

/**
 * Records that this controller observes the event's cause. To save writes, that is renewed only
 * after a fifth of the deduplication window.
 */
export function withLastSeen(event: QueuedEvent, { self, now }: CycleStamp): QueuedEvent {
	const isFresh = Math.abs(now - event.seen_at) < eventLimits.dedupWindowMs / 5;
	return isFresh ? event : { ...event, seen_at: now, seen_by: self };
}

/** Whether an event stays in the queue although this controller does not observe its trigger. */
export function staysQueued(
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

/**
 * Returns a test for milder events about a host that has an alarm, or is no longer back (I19). Such
 * a one is neither queued nor sent. It follows when the alarm is over, if its own trigger lasts.
 */
export function outdatedTestOf({ triggers, hosts }: EventObservation) {
	// Hosts that come back regain their networks one by one, so `left-alone` often holds for seconds.
	// That must not cost them their all-clear.
	const alarms = triggers.filter(
		({ level, code }) => level === 'critical' && code !== 'left-alone',
	);
	const alarmed = new Set(alarms.flatMap(hostsOfTrigger));
	return ({ kind, level, host }: Pick<QueuedEvent, 'kind' | 'level' | 'host'>): boolean => {
		if (level === 'critical' || host === null) return false;
		const { hasAlarm = false, isFailed = false } = hosts?.summaryOf(host) ?? {};
		return alarmed.has(host) || hasAlarm || (kind === 'host-back' && isFailed);
	};
}
