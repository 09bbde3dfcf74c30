/**
 * A mail follows the operator's next step. These rules compare a trigger with the earlier events about
 * the same outage, so that a new step gets one mail, and the same step gets none.
 */

import { downVmsOf, strayGuestsOf, type VmList } from '#core/model/vm-list.ts';
import { withDiskCheck } from '../../messages/events.ts';
import type { EventQueue, QueuedEvent } from '../../model/event.ts';
import type { Code } from '../../model/finding.ts';
import { saysThatVmsRun } from '../../model/finding-traits.ts';
import { isLapsedAlarm } from './all-clears.ts';
import { hostsOfEvent, hostsOfTrigger } from './group-events.ts';
import type { ObservedHosts } from './observation.ts';
import type { EventTrigger } from './trigger.ts';

/** Returns the events that have named the host since this time, and are sent or about to be. The last comes first. */
export function eventsAbout(name: string, since: number, queue: EventQueue): QueuedEvent[] {
	const isAbout = (event: QueuedEvent) => event.group?.is_cut || hostsOfEvent(event).includes(name);
	return queue
		.filter((event) => event.state !== 'young' && event.at >= since && isAbout(event))
		.sort((a, b) => b.at - a.at);
}

export function narrowed(trigger: EventTrigger, isKept: (host: string) => boolean): EventTrigger[] {
	const all = hostsOfTrigger(trigger);
	const kept = all.filter(isKept);
	return kept.length === all.length ? [trigger] : (trigger.group?.narrowTo?.(kept) ?? []);
}

/** The step of these alarms is `restart-vms`. `vms-down` names it too, and `evacuated-twice` leads to it. */
export const restartCodes: readonly (Code | null)[] = [
	'recovery-failed',
	'recovery-stalled',
	'vms-stopped',
];

/** The attempts of one evacuation, and of Masakari's retry, follow each other within this time. */
const attemptSpreadMs = 120_000;

/** Whether the last event about a host's outage has said all that this trigger would. */
function isTold(trigger: EventTrigger, last: QueuedEvent | undefined, vms: VmList | undefined) {
	if (!last || !vms) return false;
	// An all-clear says what has become of the VMs. That of a group may be far off: `rack-news.ts` sees to that.
	if (trigger.isVmNews)
		return last.level === 'info' ? last.at >= (vms.running_at ?? 0) : !last.group;
	if (last.level !== 'critical' || !restartCodes.includes(trigger.code)) return false;
	if (last.code === 'vms-down') return !trigger.namesEngine;
	const strays = new Set(strayGuestsOf(vms).map(({ id }) => id));
	return last.code === 'evacuated-twice' && downVmsOf(vms).every(({ id }) => strays.has(id));
}

/** Returns the host's last event since the last of its VMs went down, if that is a page which says so. */
function pageAboutDownVms(name: string, vms: VmList | undefined, queue: EventQueue) {
	const downAt = downVmsOf(vms).map(({ since = vms?.at ?? 0 }) => since);
	const [last] = downAt.length > 0 ? eventsAbout(name, Math.max(...downAt), queue) : [];
	return last?.level === 'critical' && !saysThatVmsRun(last.code) ? last : undefined;
}

/**
 * Whether a page stands about the very VMs of this trigger. An operator who answers it with a maintenance,
 * and reboots the host, begins a new outage of the host, but not of those VMs.
 */
function areVmsPaged(
	{ kind, code, level }: EventTrigger,
	name: string,
	vms: VmList | undefined,
	queue: EventQueue,
): boolean {
	// While the host is down, its maintenance turns their alarm into a warning.
	if (code === 'vms-down' && level === 'warning') return !!pageAboutDownVms(name, vms, queue);
	if (code !== 'vms-stopped' || kind !== 'host-back' || level !== 'critical') return false;
	// Once it is back, they are stopped as before. While their page is queued, its key prevents another.
	const page = downVmsOf(vms).every(({ since }) => since) && pageAboutDownVms(name, vms, queue);
	return !!page && page.code === code && isLapsedAlarm(page);
}

/** Returns the triggers for those hosts of a trigger about VMs for which it is news. */
export function withoutRepeats(
	trigger: EventTrigger,
	queue: EventQueue,
	observed: ObservedHosts | null,
): EventTrigger[] {
	const { kind, host, code, group } = trigger;
	if (!observed) return [trigger];
	const vmsOf = (name: string) => observed.summaryOf(name).vms;
	const isUnpaged = (name: string) => !areVmsPaged(trigger, name, vmsOf(name), queue);
	if (kind === 'host-waits') return code === 'vms-down' ? narrowed(trigger, isUnpaged) : [trigger];
	const eventsOf = (name: string) => eventsAbout(name, vmsOf(name)?.at ?? Infinity, queue);
	// A host that has had its own alarm keeps it when other hosts join it.
	const own = new Set(
		group?.hosts.filter((name) =>
			eventsOf(name).some((one) => one.host === name && one.code === code),
		),
	);
	const isNews = (name: string) =>
		!own.has(name) && isUnpaged(name) && !isTold(trigger, eventsOf(name)[0], vmsOf(name));
	// After `evacuated-twice`, an alarm waits for further attempts, and for the operator who is at work.
	const mustWait =
		(code === 'evacuated-twice' || restartCodes.includes(code)) &&
		host !== null &&
		eventsOf(host).some((one) => one.code === 'evacuated-twice');
	return [
		...[...own].flatMap((name) => group?.narrowTo?.([name]) ?? []),
		...narrowed(mustWait ? { ...trigger, minDurationMs: attemptSpreadMs } : trigger, isNews),
	];
}

/** Lets the good news that ends an alarm about two writers say what is left to do. */
export function withRemainingStep(news: EventTrigger, queue: EventQueue): EventTrigger {
	const hadTwoWriters = ({ host, code }: QueuedEvent) =>
		host === news.host && (code === 'vms-run-twice' || code === 'evacuated-twice');
	return news.level === 'info' && queue.some(hadTwoWriters) ? withDiskCheck(news) : news;
}
