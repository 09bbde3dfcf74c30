/**
 * Gives hosts that failed together one event for their evacuation, and one for their return. Each
 * host's own event waits in the queue for the others. Once a common event has replaced it, it stays
 * there as `sent`, so that its trigger causes no other.
 */

import { timersMs } from '#core/model/timers.ts';
import { rackBackMessage, rackEvacuatedMessage } from '../../messages/rack-news.ts';
import type { EventQueue, QueuedEvent } from '../../model/event.ts';
import { eventAfterTry } from './delivery.ts';
import type { HostProgress } from './host-summary.ts';
import { type ObservedHosts, returnFactsOf } from './observation.ts';
import { hostsOfEvent } from './told.ts';
import {
	type EventTrigger,
	followUpDelayMs,
	keyOfTrigger,
	maxHostsWithOwnVmEvents,
} from './trigger.ts';

/** The hosts whose good news of one kind share an event. */
interface Rack {
	readonly id: string;
	readonly hosts: readonly string[];
	/** They share an open alarm. */
	readonly hasAlarm: boolean;
	/** The all-clear of their alarm has just said the same. */
	readonly hasAllClear: boolean;
}

/**
 * Returns the rack whose common event replaces that of this trigger, or null if it needs its own.
 * Without a common event, one alarm about a rack would be followed by two events for each of its
 * hosts: one for the evacuation, and one for the return.
 */
export function rackOf(trigger: EventTrigger, queue: EventQueue, now: number): Rack | null {
	const { kind, host, level, failedWith } = trigger;
	if (!failedWith || host === null || level !== 'info') return null;
	const { state = 'young', at = now } = queue.find(({ id }) => id === keyOfTrigger(trigger)) ?? {};
	const events = queue
		.filter(
			(event) =>
				event.state !== 'young' && (event.group?.is_cut || hostsOfEvent(event).includes(host)),
		)
		.sort((a, b) => b.at - a.at);
	// Receivers end the alarm about one host only on an event about that host.
	const hasOwnAlarm = events.some((event) => event.host === host && event.level !== 'info');
	const hosts = state === 'young' && !hasOwnAlarm ? failedWith() : [];
	if (hosts.length <= 1) return null;
	const last = events.find(
		({ level, code, group }) => group && code !== 'left-alone' && (level !== 'info' || group.ends),
	);
	// An all-clear may count a host as evacuated just before its own news does, but never as back.
	const toldSince = kind === 'host-recovered' ? at - followUpDelayMs : at;
	const hasAllClear = last?.level === 'info' && last.at >= toldSince;
	const hasAlarm = !!last && last.level !== 'info';
	// Two hosts keep their own events, unless the all-clear of their alarm tells of their evacuation.
	const sharesAllClear = kind === 'host-recovered' && (hasAlarm || hasAllClear);
	if (hosts.length <= maxHostsWithOwnVmEvents && !sharesAllClear) return null;
	// Hosts that the all-clear has not named form a rack of their own, so that their news is still sent.
	return { id: `${kind}:${hosts[0]}:${hasAllClear}`, hosts, hasAlarm, hasAllClear };
}

/** A host's event that waits for the rest of its rack. */
interface Waiting {
	readonly event: QueuedEvent;
	readonly trigger: EventTrigger;
}

/** Whether no further host of the rack is expected soon. No event waits for longer than a boot. */
function isComplete(
	{ hosts, hasAlarm }: Rack,
	waiting: readonly Waiting[],
	observed: ObservedHosts,
	now: number,
): boolean {
	const agesMs = waiting.map(({ event }) => Math.abs(now - event.at));
	if (Math.max(...agesMs) >= timersMs.boot) return true;
	const missing = hosts.filter((host) => !waiting.some(({ event }) => event.host === host));
	const progress = missing.map((host) => observed.summaryOf(host).progress);
	// The all-clear of their alarm will say the same, unless a host that waits for an operator holds it up.
	if (hasAlarm && !progress.includes('failed')) return false;
	// A host that is still down may be booting. But its evacuation may wait for an operator.
	const awaited: readonly HostProgress[] =
		waiting[0]?.event.kind === 'host-back'
			? ['unsettled', 'returning', 'evacuated', 'failed']
			: ['unsettled', 'returning'];
	const isExpected = awaited.some((one) => progress.includes(one));
	// This leaves time for a `return` that is running.
	return !isExpected && Math.min(...agesMs) >= followUpDelayMs;
}

/** Replaces the waiting events of each complete rack by one. `create` makes the event of a trigger. */
export function withRackNewsMerged(
	queue: EventQueue,
	alarms: EventQueue,
	triggers: readonly EventTrigger[],
	observed: ObservedHosts,
	now: number,
	create: (trigger: EventTrigger) => QueuedEvent,
): EventQueue {
	const young = new Map(
		queue.flatMap((event) => (event.state === 'young' ? [[event.id, event]] : [])),
	);
	const known = [...alarms, ...queue];
	const racks = new Map<string, { rack: Rack; waiting: Waiting[] }>();
	for (const trigger of triggers) {
		const event = young.get(keyOfTrigger(trigger));
		const isReady = event && Math.abs(now - event.at) >= (trigger.minDurationMs ?? 0);
		const rack = isReady && rackOf(trigger, known, now);
		if (rack) racks.getOrInsert(rack.id, { rack, waiting: [] }).waiting.push({ event, trigger });
	}
	const replaced = new Map<QueuedEvent, QueuedEvent>();
	const added: QueuedEvent[] = [];
	for (const { rack, waiting } of racks.values()) {
		if (!rack.hasAllClear && !isComplete(rack, waiting, observed, now)) continue;
		const isAlone = waiting.length === 1 && !rack.hasAllClear;
		for (const { event, trigger } of waiting)
			replaced.set(
				event,
				isAlone ? { ...create(trigger), state: 'due' } : eventAfterTry(event, null, now),
			);
		if (!isAlone && !rack.hasAllClear)
			added.push({ ...create(commonTrigger(waiting, observed)), state: 'due', ongoing: null });
	}
	return [...queue.map((event) => replaced.get(event) ?? event), ...added];
}

function commonTrigger(waiting: readonly Waiting[], observed: ObservedHosts): EventTrigger {
	const hosts = waiting.flatMap(({ event }) => event.host ?? []).sort();
	const kind = waiting[0]?.trigger.kind ?? 'host-back';
	const messageOf = kind === 'host-back' ? rackBackMessage : rackEvacuatedMessage;
	return {
		kind,
		about: ['group', hosts[0] ?? ''],
		level: 'info',
		code: null,
		host: null,
		...messageOf(hosts, returnFactsOf(hosts, observed)),
		group: { hosts },
	};
}
