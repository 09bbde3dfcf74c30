/** Ends alarms that no longer say what is true, so that the same trigger causes a new one. */

import type { EventQueue, QueuedEvent } from '../../model/event.ts';
import { saysThatVmsRun } from '../../model/finding-traits.ts';
import { isOpenGroupEvent, withEnded } from './group-events.ts';

/** From the mildest to the worst. `running` is a critical alarm which says that the VMs still run. */
const severities = ['info', 'warning', 'running', 'critical'];

const severityOf = ({ level, code }: QueuedEvent): string =>
	level === 'critical' && saysThatVmsRun(code) ? 'running' : level;

/**
 * Ends the alarms about hosts of which a milder event has been sent since. If such a host is in
 * trouble again, its last event must not remain that milder one (I19).
 */
export function withSupersededAlarmsEnded(queue: EventQueue): EventQueue {
	const lastAt = new Map<string, number>();
	for (const event of queue)
		for (const name of event.state === 'young' ? [] : (event.group?.hosts ?? [event.host ?? ''])) {
			const key = `${severityOf(event)} ${name}`;
			lastAt.set(key, Math.max(event.at, lastAt.get(key) ?? 0));
		}
	return queue.flatMap((event): QueuedEvent[] => {
		const { kind, level, state, host, at, ongoing } = event;
		const milder = severities.slice(0, severities.indexOf(severityOf(event)));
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
