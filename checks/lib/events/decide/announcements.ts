/**
 * Keeps the last event about hosts that failed together in line with what will happen to them. If
 * their hold ends by time, an event must announce that, and another must follow if it does not come
 * true. `handlers/lib/decide/gates/storm-notice.ts` makes the fencing wait for those events.
 */

import type { Announcement } from '#core/decide/gates/storm-notice.ts';
import { timersMs } from '#core/model/timers.ts';
import type { EventQueue, QueuedEvent } from '../../model/event.ts';
import { stormRecoveryMs } from '../../report/findings/hosts/host-levels.ts';
import { hostsOfEvent, hostsOfTrigger, isOpenGroupEvent, withEnded } from './group-events.ts';
import type { EventObservation } from './observation.ts';
import type { EventTrigger } from './trigger.ts';

/** A receiver that fails puts the fencing off for at most this long: it may run on those very hosts. */
const maxDeliveryWaitMs = 300_000;

/** An event that only stands in for others, for which the queue had no space, has no code. */
const isOverflow = ({ kind, code }: QueuedEvent): boolean => kind === 'host-waits' && code === null;

/** Returns the fields with which an event records the announcement of its trigger. */
export function announcementFieldsOf({ announced }: EventTrigger, now: number) {
	if (!announced?.size) return {};
	const latest = Math.max(...announced.values());
	return { announced: [...announced.keys()], ...(latest > now && { recovers_at: latest }) };
}

/** Returns the trigger without its usual delay, if a later event would put the fencing off. */
export function withoutDelayIfUrgent(trigger: EventTrigger, now: number): EventTrigger {
	const isUrgent = [...(trigger.announced?.values() ?? [])].some(
		(at) => now < at && at - now < timersMs.stormNotice + timersMs.voteSkew,
	);
	return isUrgent && trigger.level === 'critical' ? { ...trigger, minDurationMs: 0 } : trigger;
}

/** Returns by host the last alarm that operators have got about it, or are about to get. */
function lastAlarmsIn(queue: EventQueue): Map<string, QueuedEvent> {
	// The `next_try` of an event that was sent is the end of the lease for its last try.
	const orderOf = ({ state, next_try }: QueuedEvent) =>
		state === 'due' ? Number.MAX_SAFE_INTEGER : next_try;
	const alarms = queue
		.filter(({ kind, state }) => kind === 'host-waits' && state !== 'young')
		.sort((a, b) => orderOf(a) - orderOf(b));
	return new Map(alarms.flatMap((event) => hostsOfEvent(event).map((host) => [host, event])));
}

/**
 * Ends the alarms about each host whose last alarm is outdated, so that its trigger causes a new one.
 * An alarm is outdated if
 *
 * - the host's fencing is announced, and the alarm did not say so, or named a much earlier time;
 * - the alarm has announced the fencing, which is called off, or has not led to a recovery in time.
 */
export function withOutdatedAnnouncementsEnded(
	queue: EventQueue,
	{ triggers, hosts }: EventObservation,
	now: number,
): EventQueue {
	const lastAlarms = lastAlarmsIn(queue);
	const isOutdated = (host: string, { level, announced }: EventTrigger) => {
		const last = lastAlarms.get(host);
		if (last?.state !== 'sent' || isOverflow(last)) return false;
		const at = announced?.get(host);
		if (!last.announced?.includes(host)) return at !== undefined;
		if (at !== undefined && at > (last.recovers_at ?? last.at) + stormRecoveryMs) return true;
		const isOverdue = now >= (last.recovers_at ?? Infinity) + stormRecoveryMs;
		return level === 'critical' && (isOverdue || !!hosts?.summaryOf(host).isFencingCalledOff);
	};
	const outdated = new Set(
		triggers
			.filter(({ kind }) => kind === 'host-waits')
			.flatMap((trigger) => hostsOfTrigger(trigger).filter((host) => isOutdated(host, trigger))),
	);
	if (outdated.size === 0) return queue;
	return queue.map((event) => {
		if (event.kind !== 'host-waits' || event.state !== 'sent') return event;
		if (isOpenGroupEvent(event))
			return withEnded(event, (host) => outdated.has(host), { mayClose: false });
		return outdated.has(event.host ?? '') ? { ...event, ongoing: null } : event;
	});
}

/** Returns what an attempt to deliver this event means for the notices of its hosts. */
export function announcementIn(
	event: QueuedEvent,
	{ isDelivered, now }: { readonly isDelivered: boolean; readonly now: number },
): Announcement {
	const { announced = [] } = event;
	if (!isDelivered) {
		const isAwaited = now - event.at < maxDeliveryWaitMs;
		return { announced: isAwaited ? announced : [], takenBack: [], isDelivered };
	}
	const isAboutFailure = event.kind.startsWith('host-') && !isOverflow(event);
	const others = hostsOfEvent(event).filter((host) => !announced.includes(host));
	return { announced, takenBack: isAboutFailure ? others : [], isDelivered };
}
