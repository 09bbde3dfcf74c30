/**
 * What the operators have been told about a host, which is read from the events in the queue. An alarm
 * stands for each of its hosts until it lapses for that host (`lapses.ts`). `givesStep` is the one rule
 * against repeats, for one host and for a group alike.
 */

import { awaitsLookForStrays } from '#core/model/vm-list.ts';
import type { EventQueue, QueuedEvent } from '../../model/event.ts';
import { saysThatVmsRun } from '../../model/finding-traits.ts';
import { includesStep, isForDownVms, isForRunningHost } from '../../model/step.ts';
import type { EventObservation } from './observation.ts';
import type { EventTrigger } from './trigger.ts';

export const hostsOfEvent = ({ host, group }: QueuedEvent): readonly string[] =>
	group ? [...group.hosts, ...group.ended] : host === null ? [] : [host];

/** Returns the hosts for which this alarm stands. */
export function openHostsOf({ host, group, state, is_lapsed }: QueuedEvent): readonly string[] {
	if (is_lapsed || state === 'young') return [];
	return group?.hosts ?? (host === null ? [] : [host]);
}

/** Whether this is a warning or a page about hosts. Those about links and controllers have rules of their own. */
export const isHostAlarm = ({ level, link, host, group }: QueuedEvent | EventTrigger): boolean =>
	level !== 'info' && !link && (host !== null || group !== undefined);

/** Whether this alarm says that its hosts have failed, and are not being evacuated. */
export const isAboutFailure = ({ kind, step = '' }: QueuedEvent | EventTrigger): boolean =>
	kind === 'host-waits' && !isForRunningHost(step);

/** An event that only stands in for others, for which the queue had no space, has no code. */
export const isOverflow = ({ group, code }: QueuedEvent): boolean => !!group && code === null;

/** Returns the id that all alarms about one outage of a group share with their all-clear. */
export const outageIdOf = ({ id, group }: QueuedEvent): string => group?.follows ?? id;

/** Whether this good news ends that alarm. Receivers end the alarm about one host only on an event about that host. */
export const isAllClearOf = (news: QueuedEvent, alarm: QueuedEvent): boolean =>
	news.level === 'info' &&
	(alarm.group
		? news.group?.ends === outageIdOf(alarm)
		: news.host === alarm.host && news.at >= alarm.at);

/** Returns the events that have named a host, and are sent or about to be. The last comes first. */
export type EventLog = (host: string) => EventQueue;

export function logOf(queue: EventQueue): EventLog {
	const byHost = new Map<string, QueuedEvent[]>();
	const events = queue.filter(({ state }) => state !== 'young').sort((a, b) => b.at - a.at);
	for (const event of events)
		for (const host of hostsOfEvent(event)) byHost.getOrInsert(host, []).push(event);
	// The list of a very large group is cut, so it may have named any host.
	const cut = events.filter(({ group }) => group?.is_cut);
	return (host) => {
		const named = byHost.get(host) ?? [];
		return cut.length === 0 ? named : [...new Set([...named, ...cut])].sort((a, b) => b.at - a.at);
	};
}

/** A page which says that the VMs still run is milder than one which does not. */
export const severities = { info: 0, warning: 1, vmsRun: 2, vmsMayBeDown: 3 } as const;

export function severityOf({ level, code }: Pick<QueuedEvent, 'level' | 'code'>): number {
	if (level !== 'critical') return level === 'info' ? severities.info : severities.warning;
	return saysThatVmsRun(code) ? severities.vmsRun : severities.vmsMayBeDown;
}

/**
 * An alarm about a host that still runs is not as bad as one about a host that is down on all networks. But a host
 * that waits to be proven off is expected to lose those, because its page asks for that.
 */
export function isAsBad(told: QueuedEvent, trigger: EventTrigger): boolean {
	const isAwaited = told.code === 'not-reported-yet' && trigger.code === told.code;
	const wasUnreachable = told.unreachable || told.group?.unreachable || isAwaited;
	return severityOf(told) >= severityOf(trigger) && (wasUnreachable || !trigger.isUnreachable);
}

/** Whether that alarm has said all that this trigger would say about the host. */
export function givesStep(
	told: QueuedEvent,
	trigger: EventTrigger,
	host: string,
	{ hosts }: EventObservation,
	now: number,
): boolean {
	const [{ step: given = '' }, { step = '', kind, level }] = [told, trigger];
	// An alarm says nothing about a later outage. A date that is still ahead is from a wrong clock.
	const outageAt = trigger.outageAt?.get(host) ?? 0;
	if (told.at < outageAt && outageAt <= now) return false;
	// A pause or a maintenance turns the page about a failed host into a warning, which asks for nothing more.
	const isMilderForm = isAboutFailure(trigger) && told.level === 'critical' && level !== 'critical';
	if (!isAsBad(told, trigger)) return false;
	if (isOverflow(told)) return told.kind === kind;
	if (includesStep(given, step)) return true;
	if (isAboutFailure(told) && (isMilderForm || step === 'check-host')) return true;
	if (!isForDownVms(step) || step === 'check-engine') return false;
	const summary = hosts?.summaryOf(host);
	if (given === 'await-evacuate-vms') return kind !== 'host-back' && !summary?.hasAbandonedVms;
	return told.code === 'evacuated-twice' && awaitsLookForStrays(summary?.vms);
}
