/**
 * Keeps the alarm about a lost network open until the links have been steady for five minutes, as long as
 * a failed host has to stay up. A link that flaps would otherwise cause an alarm and an all-clear each
 * time. No view records when a link has returned, so the alarm itself does.
 */

import { timersMs } from '#core/model/timers.ts';
import type { QueuedEvent } from '../../model/event.ts';
import { type EventObservation, hostsToJudge } from './observation.ts';

/** Returns the event with the number of its hosts that lack a network, and since when that is so. */
export function withLinksDated(
	event: QueuedEvent,
	observation: EventObservation,
	now: number,
): QueuedEvent {
	const { code, level, state, host, group, links } = event;
	const isAlarm = code === 'left-alone' && level !== 'info' && state !== 'young';
	const observed = isAlarm && hostsToJudge(event, observation);
	if (!observed) return event;
	const hosts = group ? [...group.hosts, ...group.ended] : [host ?? ''];
	const lacking = hosts.filter((one) => observed.summaryOf(one).lacksNetwork).length;
	return lacking === links?.lacking ? event : { ...event, links: { lacking, since: now } };
}

export const mayFlap = ({ links }: QueuedEvent, now: number): boolean =>
	links !== undefined && Math.abs(now - links.since) < timersMs.stormCooldown;
