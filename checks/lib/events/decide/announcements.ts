/**
 * Keeps the last event about hosts that failed together in line with what will happen to them. If
 * their hold ends by time, an event must announce that, and another must follow if it does not come
 * true. `handlers/lib/decide/gates/storm-notice.ts` makes the fencing wait for those events.
 */

import type { Announcement } from '#core/decide/gates/storm-notice.ts';
import { timersMs } from '#core/model/timers.ts';
import type { QueuedEvent } from '../../model/event.ts';
import { stormRecoveryMs } from '../../report/findings/hosts/host-levels.ts';
import type { EventObservation } from './observation.ts';
import { type EventLog, hostsOfEvent, isOverflow } from './told.ts';
import type { EventTrigger } from './trigger.ts';

/** A receiver that fails puts the fencing off for at most this long: it may run on those very hosts. */
const maxDeliveryWaitMs = 300_000;

/** Returns the fields with which an event records the announcement of its trigger. */
export function announcementFieldsOf({ announced }: EventTrigger, now: number) {
	if (!announced?.size) return {};
	const latest = Math.max(...announced.values());
	return { announced: [...announced.keys()], ...(latest > now && { recovers_at: latest }) };
}

/** Whether a later event would put the fencing off. */
export const isAnnouncementUrgent = ({ announced }: EventTrigger, now: number): boolean =>
	!!announced
		?.values()
		.some((at) => now < at && at - now < timersMs.stormNotice + timersMs.voteSkew);

/**
 * Whether the last alarm about the host's failure is outdated, whatever its step was. That is so if
 *
 * - the host's fencing is announced, and the alarm did not say so, or named a much earlier time;
 * - the alarm has announced the fencing, which is called off, or has not led to a recovery in time.
 */
export function changesAnnouncement(
	{ kind, level, announced }: EventTrigger,
	host: string,
	log: EventLog,
	{ hosts }: EventObservation,
	now: number,
): boolean {
	// The `next_try` of an event that was sent is the end of the lease for its last try.
	const orderOf = ({ state, next_try }: QueuedEvent) =>
		state === 'due' ? Number.MAX_SAFE_INTEGER : next_try;
	const [last] = log(host)
		.filter((event) => event.kind === 'host-waits')
		.sort((a, b) => orderOf(b) - orderOf(a));
	if (kind !== 'host-waits' || last?.state !== 'sent' || isOverflow(last)) return false;
	const at = announced?.get(host);
	if (!last.announced?.includes(host)) return at !== undefined;
	if (at !== undefined && at > (last.recovers_at ?? last.at) + stormRecoveryMs) return true;
	if (level !== 'critical') return false;
	const isOverdue = now >= (last.recovers_at ?? Infinity) + stormRecoveryMs;
	return isOverdue || !!hosts?.summaryOf(host).isFencingCalledOff;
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
	const isAboutFailure =
		event.kind.startsWith('host-') && (event.level === 'info' || !isOverflow(event));
	const others = hostsOfEvent(event).filter((host) => !announced.includes(host));
	return { announced, takenBack: isAboutFailure ? others : [], isDelivered };
}
