/**
 * Gives each alarm one all-clear, as soon as its hosts are well, unless other good news has ended it.
 * An alarm leaves the queue ten minutes after its trigger has ended, so that the same trouble can alert
 * again. But a maintenance, a pause or an acknowledgement ends the trigger too, and the repair may come
 * days later. So such an alarm leaves a record in the queue, which is never sent.
 */

import { mayStopMovedVm } from '#core/model/vm-list.ts';
import { eventMessages } from '../../messages/events.ts';
import type { CycleStamp, EventQueue, QueuedEvent } from '../../model/event.ts';
import { isAboutOldCopies } from '../../model/finding-traits.ts';
import { isAboutArrivals } from './arrival-triggers.ts';
import { mayFlap } from './flapping-links.ts';
import { allClearOfHost } from './good-news.ts';
import { groupAllClear, hostsOfTrigger } from './group-events.ts';
import { type EventObservation, hostsToJudge, progressOf } from './observation.ts';
import type { EventTrigger } from './trigger.ts';

const recordKind = 'lapsed-alarm';

/** The newest records are kept, for as long as Alertmanager keeps an alert without an all-clear. */
const [maxRecords, recordLifetimeMs] = [100, 30 * 86_400_000];

export const isLapsedAlarm = ({ kind }: QueuedEvent): boolean => kind === recordKind;

/** A group's `host-waits`, and the alarms that follow it, get their all-clear from `group-events.ts`. */
const needsAllClear = ({ kind, level, state, host, group }: QueuedEvent): boolean =>
	level !== 'info' &&
	state === 'sent' &&
	(group ? kind !== 'host-waits' && !group.follows : host !== null);

/** One host has one record, because its all-clear ends all its alarms. A group's keeps its event's id. */
function recordOf({ parts, announced, recovers_at, ...alarm }: QueuedEvent): QueuedEvent {
	const { id, host, group } = alarm;
	return {
		...alarm,
		id: `${recordKind}:${host ?? id}`,
		ongoing: null,
		kind: recordKind,
		fix: null,
		...(group && {
			group: { ...group, hosts: [...group.hosts, ...group.ended], ended: [], ends: id },
		}),
	};
}

function allClearOf(
	record: QueuedEvent,
	hasLapsed: boolean,
	observation: EventObservation,
	now: number,
): EventTrigger | null {
	const { host, group, code, at } = record;
	const observed = hostsToJudge(record, observation);
	const hosts = group?.hosts ?? [host ?? ''];
	const hasAlarm = observation.triggers.some(
		(trigger) => trigger.level !== 'info' && hostsOfTrigger(trigger).some((h) => hosts.includes(h)),
	);
	if (!observed || hasAlarm || mayFlap(record, now)) return null;
	if (host === null) return groupAllClear(group?.ends ?? record.id, code, hosts, observed);
	const [summary, progress] = [observed.summaryOf(host), progressOf(host, code, observed)];
	const back = allClearOfHost(host, at, code, observed);
	if (progress === 'removed') return { ...back, ...eventMessages.hostRemoved(host) };
	if (isAboutArrivals(record) && summary.isInMaintenance) return null;
	// No `host-recovered` has followed: it came before the alarm, or the VMs were deleted or migrated. A host
	// with old copies may only be cut off again.
	const hasNoVms =
		summary.isFailed && summary.isEmpty && !summary.hasAlarm && !mayStopMovedVm(summary.vms, now);
	const isOver = progress === 'evacuated' || (hasNoVms && record.level === 'critical');
	if (hasLapsed && isOver && !isAboutOldCopies(code))
		return { ...back, kind: 'host-recovered', ...eventMessages.hostIsEmpty(host) };
	if (!summary.isHealthy || summary.hasAlarm || progress === 'unsettled') return null;
	return isAboutArrivals(record) ? { ...back, ...eventMessages.maintenanceEnded(host) } : back;
}

/**
 * Returns the records that stay, and the all-clears that are due. `before` and `after` are the other
 * events about hosts, before and after this cycle.
 */
export function decideAllClears(
	stored: EventQueue,
	[before, after]: readonly [EventQueue, EventQueue],
	observation: EventObservation,
	{ now }: CycleStamp,
): { readonly records: QueuedEvent[]; readonly allClears: EventTrigger[] } {
	const queued = new Set(after.map(({ id }) => id));
	const lapsed = before.filter((event) => needsAllClear(event) && !queued.has(event.id));
	// An all-clear that was not sent yet may still be withdrawn.
	const goodNews = [...before, ...after].filter(({ level }) => level === 'info');
	const newsAbout = ({ host, group, at }: QueuedEvent) =>
		goodNews.filter((news) =>
			group ? news.group?.ends === group.ends : news.host === host && news.at >= at,
		);
	const newest = (some: EventQueue) => [
		...new Map(some.toSorted((a, b) => a.at - b.at).map((one) => [one.id, one])).values(),
	];
	const records = newest([...stored, ...lapsed.map(recordOf)])
		.filter((record) =>
			newsAbout(record).every(({ state }) => state === 'young' || state === 'due'),
		)
		.filter(({ seen_at }) => Math.abs(now - seen_at) < recordLifetimeMs)
		.slice(-maxRecords);
	const allClears = newest([...records, ...after.filter(needsAllClear).map(recordOf)])
		.filter((record) => newsAbout(record).length === 0)
		.flatMap((record) => allClearOf(record, records.includes(record), observation, now) ?? []);
	return { records, allClears };
}
