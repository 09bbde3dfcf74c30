/**
 * Gives each alarm one all-clear, as soon as its hosts are well, unless other good news has ended it. A
 * maintenance, a pause or an acknowledgement lets an alarm lapse, and the repair may come days later. So an
 * alarm stays in the queue until its all-clear has been sent.
 */

import { mayStopMovedVm } from '#core/model/vm-list.ts';
import { eventMessages } from '../../messages/events.ts';
import { groupEndMessage, groupEndSubject } from '../../messages/groups.ts';
import { withReturnStep } from '../../messages/rack-news.ts';
import type { CycleStamp, EventQueue, QueuedEvent } from '../../model/event.ts';
import { isAboutOldCopies } from '../../model/finding-traits.ts';
import { isAboutArrivals } from './arrival-triggers.ts';
import { mayFlap } from './flapping-links.ts';
import { allClearOfHost } from './good-news.ts';
import type { HostProgress } from './host-summary.ts';
import {
	type EventObservation,
	hostsToJudge,
	type ObservedHosts,
	progressOf,
	returnFactsOf,
} from './observation.ts';
import { eventLimits } from './outbox-limits.ts';
import { staysQueued } from './queued-event.ts';
import { hostsOfEvent, isAllClearOf, isHostAlarm, outageIdOf } from './told.ts';
import { type EventTrigger, hostsOfTrigger } from './trigger.ts';

/** The newest old alarms are kept, for as long as Alertmanager keeps an alert without an all-clear. */
const [maxOldAlarms, oldAlarmLifetimeMs] = [100, 30 * 86_400_000];

const byAge = (alarms: EventQueue): QueuedEvent[] => alarms.toSorted((a, b) => a.at - b.at);

/** Returns the alarms that were sent, and for which no good news is queued. The last comes last. */
const withoutAllClear = (alarms: EventQueue, goodNews: EventQueue): QueuedEvent[] =>
	byAge(alarms).filter(
		(alarm) => alarm.state === 'sent' && !goodNews.some((news) => isAllClearOf(news, alarm)),
	);

const hostsThatAreAmong =
	(hosts: readonly string[], code: string | null, observed: ObservedHosts) =>
	(...wanted: HostProgress[]) =>
		hosts.filter((host) => wanted.includes(progressOf(host, code, observed)));

const unfinished: readonly HostProgress[] = ['failed', 'returning', 'unsettled'];

/** Returns the all-clear of the group's event that has this id and code, or null if it is not due. */
function groupAllClear(
	id: string,
	code: string | null,
	hosts: readonly string[],
	observed: ObservedHosts,
): EventTrigger | null {
	const hostsThatAre = hostsThatAreAmong(hosts, code, observed);
	if (hostsThatAre(...unfinished).length > 0) return null;
	const [back, evacuated] = [hostsThatAre('back'), hostsThatAre('evacuated')];
	const ending = { back, evacuated, excluded: hostsThatAre('excluded', 'removed') };
	return {
		kind: back.length === 0 && evacuated.length > 0 ? 'host-recovered' : 'host-back',
		about: [id],
		level: 'info',
		code: null,
		host: null,
		...withReturnStep(
			groupEndMessage(ending, code).text,
			returnFactsOf([...back, ...evacuated], observed),
		),
		subject: groupEndSubject(ending, code),
		group: { hosts, ends: id },
	};
}

/** Returns the all-clears of groups that are due: one for all alarms about an outage. */
export function groupAllClears(
	alarms: EventQueue,
	goodNews: EventQueue,
	observation: EventObservation,
	now: number,
): EventTrigger[] {
	const open = withoutAllClear(alarms, goodNews).filter(({ group }) => group);
	return [...Map.groupBy(open, outageIdOf)].flatMap(([id, ofOutage]) => {
		const last = ofOutage.findLast(({ kind }) => kind === 'host-waits') ?? ofOutage.at(-1);
		const observed = last && hostsToJudge(last, observation);
		if (!observed || mayFlap(last, now)) return [];
		const hosts = new Set(ofOutage.flatMap(hostsOfEvent));
		// A host can count as up while the cause of its alarm lasts, as with `agent-dead`. One that an
		// operator has taken over does not keep the alarm of its rack open.
		const lasts = (host: string) =>
			hosts.has(host) && progressOf(host, last.code, observed) !== 'excluded';
		const hasAlarm = observation.triggers.some(
			(trigger) =>
				isHostAlarm(trigger) && trigger.code === last.code && hostsOfTrigger(trigger).some(lasts),
		);
		return hasAlarm ? [] : (groupAllClear(id, last.code, [...hosts], observed) ?? []);
	});
}

function hostAllClear(
	alarm: QueuedEvent,
	host: string,
	observed: ObservedHosts,
	now: number,
): EventTrigger | null {
	const { code, level, at, seen_at } = alarm;
	const [summary, progress] = [observed.summaryOf(host), progressOf(host, code, observed)];
	const back = allClearOfHost(host, at, code, observed);
	if (progress === 'removed') return { ...back, ...eventMessages.hostRemoved(host) };
	if (isAboutArrivals(alarm) && summary.isInMaintenance) return null;
	if (code === 'left-alone' && level === 'critical' && summary.isUp && progress === 'excluded')
		return { ...back, kind: 'host-recovered', ...eventMessages.hostIsDrained(host) };
	// No `host-recovered` has followed: it came before the alarm, or the VMs were deleted or migrated. A host
	// with old copies may only be cut off again.
	const hasNoVms =
		summary.isFailed && summary.isEmpty && !summary.hasAlarm && !mayStopMovedVm(summary.vms, now);
	const isOver = progress === 'evacuated' || (hasNoVms && level === 'critical');
	const isOld = Math.abs(now - seen_at) >= eventLimits.dedupWindowMs;
	if (isOld && isOver && !isAboutOldCopies(code))
		return { ...back, kind: 'host-recovered', ...eventMessages.hostIsEmpty(host) };
	if (!summary.isHealthy || summary.hasAlarm || progress === 'unsettled') return null;
	return isAboutArrivals(alarm) ? { ...back, ...eventMessages.maintenanceEnded(host) } : back;
}

/** Returns the all-clears of single hosts that are due. One ends all alarms about its host. */
export function hostAllClears(
	alarms: EventQueue,
	goodNews: EventQueue,
	observation: EventObservation,
	now: number,
): EventTrigger[] {
	const alarmed = new Set(observation.triggers.filter(isHostAlarm).flatMap(hostsOfTrigger));
	const lastAlarms = new Map(withoutAllClear(alarms, goodNews).map((alarm) => [alarm.host, alarm]));
	return [...lastAlarms].flatMap(([host, alarm]) => {
		const observed = hostsToJudge(alarm, observation);
		if (host === null || !observed || alarmed.has(host) || mayFlap(alarm, now)) return [];
		return hostAllClear(alarm, host, observed, now) ?? [];
	});
}

/** Drops the alarms that have had their all-clear, and those that no all-clear needs any more. */
export function withoutFinishedAlarms(
	alarms: EventQueue,
	goodNews: EventQueue,
	stamp: CycleStamp,
): QueuedEvent[] {
	// An all-clear that was not sent yet may still be withdrawn.
	const sent = goodNews.filter(({ state }) => state === 'sent' || state === 'lost');
	const open = new Set(withoutAllClear(alarms, sent));
	const isRecent = (alarm: QueuedEvent) =>
		alarm.state === 'sent'
			? !alarm.is_lapsed || (open.has(alarm) && staysQueued(alarm, stamp))
			: alarm.state === 'young' || staysQueued(alarm, stamp);
	const old = [...open].filter(
		(alarm) => !isRecent(alarm) && Math.abs(stamp.now - alarm.seen_at) < oldAlarmLifetimeMs,
	);
	// The all-clear of one host needs only its last alarm.
	const needed = new Map(old.map((alarm) => [alarm.host ?? alarm.id, alarm]));
	const kept = new Set(byAge([...needed.values()]).slice(-maxOldAlarms));
	return alarms.filter((alarm) => isRecent(alarm) || kept.has(alarm));
}
