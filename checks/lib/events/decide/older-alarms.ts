/**
 * Reads the alarms that a release up to 0.11 has queued. They have no `step`. One that has lapsed has lost
 * its key, or has become a record of the kind `lapsed-alarm`, in which `ends` is a group's first id.
 */

import type { QueuedEvent } from '../../model/event.ts';
import { includesStep, isDecisionOnDisks, type Step } from '../../model/step.ts';
import { hostsOfEvent, isAboutFailure } from './told.ts';
import { type EventTrigger, hostsOfTrigger } from './trigger.ts';

/** Returns the step if the alarm's own fields show it. */
function storedStepOf({ code, level, host, is_provisional }: QueuedEvent): Step | undefined {
	if (is_provisional && code !== 'recovery-stalled') return 'await-evacuate-vms';
	if (code === 'vms-down' && level === 'critical') return 'bring-vms-back';
	if (code === 'needs-power-off') return 'power-off-host';
	if (code === 'left-alone')
		return level === 'critical' ? 'repair-link-of-destination' : 'repair-link';
	return code === 'held-by-maintenance' && level === 'warning' && host
		? 'spare-new-vms'
		: undefined;
}

/**
 * Gives such an alarm its step: the one that its hosts need for the same trouble, because that release
 * would have sent no further alarm for it. `waits` show where it was about to send one.
 */
export function withStepOfOlderAlarm(
	alarm: QueuedEvent,
	triggers: readonly EventTrigger[],
	waits: ReadonlySet<QueuedEvent>,
): QueuedEvent {
	const { kind, code, group, ongoing } = alarm;
	if (alarm.is_lapsed) return alarm;
	if (kind === 'lapsed-alarm')
		return {
			...alarm,
			is_lapsed: true,
			...(group?.ends && { group: { ...group, follows: group.ends } }),
		};
	if (alarm.step !== undefined) return alarm;
	if (ongoing === null && (kind === 'host-waits' || group)) return { ...alarm, is_lapsed: true };
	const stored = storedStepOf(alarm);
	if (stored) return { ...alarm, step: stored };
	const hosts = new Set(hostsOfEvent(alarm));
	const hasSameHost = (others: readonly string[]) => others.some((host) => hosts.has(host));
	const isOutdated = (wait: QueuedEvent) =>
		kind !== 'host-waits' && wait.code === code && hasSameHost(hostsOfEvent(wait));
	if (waits.values().some(isOutdated)) return { ...alarm, is_lapsed: true };
	const isSameTrouble = (trigger: EventTrigger) =>
		trigger.code === code ||
		(kind === 'host-waits' &&
			isAboutFailure(trigger) &&
			!isDecisionOnDisks(trigger.step) &&
			// That release had no such holds.
			!trigger.step?.startsWith('delete-queue') &&
			trigger.code !== 'held-by-migration');
	const steps = triggers
		.filter((trigger) => isSameTrouble(trigger) && hasSameHost(hostsOfTrigger(trigger)))
		// Any alarm about a failure gives `check-host`, and a controller that has just started may know no more.
		.flatMap(({ step }) => (step === 'check-host' ? [] : (step ?? [])));
	const step = steps.find((one) => steps.every((other) => includesStep(one, other))) ?? steps[0];
	return step ? { ...alarm, step } : alarm;
}
