/** Turns news about hosts into an alarm. That waits in the state `young` until the news has lasted. */

import type { CycleStamp, EventQueue, QueuedEvent } from '../../model/event.ts';
import { eventLimits } from './outbox-limits.ts';
import { queuedEventOf, withLastSeen } from './queued-event.ts';
import { hostsOfEvent, isAboutFailure, isAllClearOf, outageIdOf } from './told.ts';
import { type EventTrigger, hostsOfTrigger, keyOfTrigger } from './trigger.ts';

const deadlineKey = 'recovery-failed:overdue';

export const isDeadlineWait = ({ ongoing }: QueuedEvent): boolean => ongoing === deadlineKey;

/** The hosts of a group change while its alarm waits, so that key names none. Nor does that of the deadline. */
function waitKeyOf(trigger: EventTrigger): string {
	const { kind, level, step, group, isOverdue, isUnreachable = false } = trigger;
	if (isOverdue) return deadlineKey;
	if (!group) return keyOfTrigger(trigger);
	return [kind, 'group', level, isAboutFailure(trigger) ? isUnreachable : step].join(':');
}

export function isWaitOf(trigger: EventTrigger, wait: QueuedEvent): boolean {
	if ((wait.ongoing ?? wait.id) !== waitKeyOf(trigger)) return false;
	return !new Set(hostsOfTrigger(trigger)).isDisjointFrom(new Set(hostsOfEvent(wait)));
}

/** The same step can be news again, so the id of an alarm has its time. */
function alarmOf(trigger: EventTrigger, stamp: CycleStamp): QueuedEvent {
	const { kind, level, step, code, group } = trigger;
	const key = group
		? [kind, 'group', group.hosts[0], code, level].join(':')
		: keyOfTrigger(trigger);
	const event = queuedEventOf(trigger, stamp);
	return { ...event, id: `${key}:${stamp.now}`, ongoing: key, ...(step && { step }) };
}

/**
 * Returns the alarm while it has to wait, and null once it is due. `wait` is that of the last cycle. A
 * group also waits until no further host has joined it for a moment.
 */
export function waitingAlarmOf(
	trigger: EventTrigger,
	wait: QueuedEvent | undefined,
	delayMs: number,
	stamp: CycleStamp,
): QueuedEvent | null {
	const [{ now }, hosts] = [stamp, hostsOfTrigger(trigger)];
	if (!wait) {
		if (delayMs === 0 && !trigger.group) return null;
		const alarm = alarmOf(trigger, stamp);
		return { ...alarm, id: `${alarm.id}:wait`, ongoing: waitKeyOf(trigger), state: 'young' };
	}
	const { group, at } = wait;
	if (group && !trigger.isOverdue && now - at < eventLimits.maxSettleMs) {
		if (hosts.length > group.count)
			return { ...wait, group: { ...group, hosts, count: hosts.length, grown_at: now } };
		if (now - group.grown_at < eventLimits.settleMs) return withLastSeen(wait, stamp);
	}
	return Math.abs(now - at) < delayMs ? withLastSeen(wait, stamp) : null;
}

/**
 * Returns the alarm that is to be sent. That of a group is tied to the open outage of its hosts, so that one
 * all-clear ends both. In Alertmanager an alarm of another kind replaces the `host-waits`, so it has to name
 * the same hosts.
 */
export function dueAlarmOf(
	trigger: EventTrigger,
	queue: EventQueue,
	stamp: CycleStamp,
): QueuedEvent {
	const alarm: QueuedEvent = { ...alarmOf(trigger, stamp), state: 'due' };
	const { kind, code, group } = alarm;
	if (!group) return alarm;
	const isSameOutage = (other: QueuedEvent) => {
		if (other.kind !== 'host-waits' || !other.group) return false;
		if ((other.code === 'left-alone') !== (code === 'left-alone')) return false;
		if (queue.some((news) => isAllClearOf(news, other))) return false;
		const named = new Set(hostsOfEvent(other));
		const shared = group.hosts.filter((host) => named.has(host)).length;
		return kind === 'host-waits' ? shared > 0 : shared === Math.max(named.size, group.hosts.length);
	};
	const earlier = queue.find(isSameOutage);
	return earlier ? { ...alarm, group: { ...group, follows: outageIdOf(earlier) } } : alarm;
}
