/** Ends alarms that no longer say what is true, so that the same trigger causes a new one. */

import type { EventQueue, QueuedEvent } from '../../model/event.ts';
import { isOpenGroupEvent, withEnded } from './group-events.ts';

/**
 * Ends the alarms about hosts of which a milder event has been sent since. If such a host is in
 * trouble again, its last event must not remain that milder one (I19).
 */
export function withSupersededAlarmsEnded(queue: EventQueue): EventQueue {
	const lastAt = new Map<string, number>();
	for (const { level, state, host, group, at } of queue)
		for (const name of state === 'young' ? [] : (group?.hosts ?? [host ?? '']))
			lastAt.set(`${level} ${name}`, Math.max(at, lastAt.get(`${level} ${name}`) ?? 0));
	return queue.flatMap((event): QueuedEvent[] => {
		const { kind, level, state, host, at, ongoing } = event;
		const milder = level === 'critical' ? ['info', 'warning'] : ['info'];
		const isSuperseded = (name: string) =>
			milder.some((one) => (lastAt.get(`${one} ${name}`) ?? 0) > at);
		if ((level !== 'critical' && kind !== 'host-waits') || state !== 'sent') return [event];
		if (isOpenGroupEvent(event)) return [withEnded(event, isSuperseded, { mayClose: false })];
		// A page about the host's next outage has replaced the step that starts its VMs.
		const isNextOutage = (other: QueuedEvent) =>
			other.kind === 'host-waits' &&
			other.host === host &&
			other.unreachable &&
			other.state === 'sent' &&
			other.at > at;
		if (kind === 'host-back' && queue.some(isNextOutage)) return [];
		if (host === null || !isSuperseded(host)) return [event];
		return ongoing === null ? [] : [{ ...event, ongoing: null }];
	});
}
