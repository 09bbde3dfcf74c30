/**
 * Keeps the event of a group of hosts open, so that they cause no further events while their outage
 * lasts, however often they come and go. When it is over, one all-clear follows.
 *
 * An open event "covers" the hosts in `group.hosts`. A host moves to `group.ended` once it has been
 * back for `timers.stormCooldown`, or is evacuated. Its next failure is then a new one.
 */

import { timersMs } from '#core/model/timers.ts';
import { groupEndMessage, groupEndSubject } from '../../messages/groups.ts';
import { withReturnStep } from '../../messages/rack-news.ts';
import type { EventGroup, EventQueue, QueuedEvent } from '../../model/event.ts';
import { mayFlap } from './flapping-links.ts';
import type { HostProgress } from './host-summary.ts';
import {
	type EventObservation,
	hostsToJudge,
	type ObservedHosts,
	progressOf,
	returnFactsOf,
} from './observation.ts';
import { type EventTrigger, followUpDelayMs, joinWindowMs } from './trigger.ts';

type GroupEvent = QueuedEvent & { readonly group: EventGroup };

/** Whether this is a group's event that is due or sent, and whose outage is not over. */
export const isOpenGroupEvent = (event: QueuedEvent): event is GroupEvent =>
	event.group !== undefined && event.state !== 'young' && event.ongoing !== null;

export const hostsOfTrigger = ({ host, group }: EventTrigger): readonly string[] =>
	group?.hosts ?? (host === null ? [] : [host]);

export const hostsOfEvent = ({ host, group }: QueuedEvent): readonly string[] =>
	group ? [...group.hosts, ...group.ended] : host === null ? [] : [host];

/** Returns the id that all alarms about one outage of a group share with their all-clear. */
export const outageIdOf = ({ id, group }: QueuedEvent): string => group?.follows ?? id;

export const isOpenOutage = (event: QueuedEvent): boolean =>
	isOpenGroupEvent(event) && event.kind === 'host-waits';

/** Returns the open `host-waits` events of the outage that has this id. */
const openAlarmsOf = (outageId: string, queue: EventQueue): EventQueue =>
	queue.filter((event) => isOpenOutage(event) && outageIdOf(event) === outageId);

/**
 * Ties each new alarm of a group to the open outage of its hosts, so that one all-clear ends both. In
 * Alertmanager an alarm of another kind replaces the `host-waits`, so it has to name the same hosts.
 */
export function withAlarmsTiedToOutages(queue: EventQueue): EventQueue {
	const outages = queue.filter(isOpenOutage);
	return queue.map((event) => {
		const { kind, level, code, state, tries, group, at } = event;
		if (!group || group.follows || level === 'info' || state !== 'due' || tries > 0) return event;
		const earlier = outages.find((other) => {
			if (other.at >= at || (other.code === 'left-alone') !== (code === 'left-alone')) return false;
			const named = new Set(hostsOfEvent(other));
			const shared = group.hosts.filter((host) => named.has(host)).length;
			return kind === 'host-waits'
				? shared > 0
				: shared === Math.max(named.size, group.hosts.length);
		});
		return earlier ? { ...event, group: { ...group, follows: outageIdOf(earlier) } } : event;
	});
}

/**
 * Whether the event already says what the trigger would say about the same hosts. An event about
 * running hosts does not say that one of them is unreachable. Nor does one about another hold say
 * that their disks need a decision, because Nova is asked about those only once that hold has ended.
 */
function wasAlreadyAnnounced(
	{ kind, level, code, group, is_about_moved_vms }: GroupEvent,
	trigger: EventTrigger,
): boolean {
	if (kind !== trigger.kind || (code === 'left-alone' && trigger.code !== code)) return false;
	if (trigger.isAboutMovedVms && code !== null && !is_about_moved_vms) return false;
	// An event without a code replaces all those of its kind for which the queue had no space.
	if (kind !== 'host-waits')
		return level === trigger.level && (code === null || code === trigger.code);
	if (trigger.code === 'held-by-disks' && code !== null && code !== trigger.code) return false;
	const isAsSevere = level === 'critical' || level === trigger.level;
	return isAsSevere && (group.unreachable || !trigger.isUnreachable);
}

export function coversAny(event: GroupEvent, trigger: EventTrigger): boolean {
	const hosts = new Set(hostsOfTrigger(trigger));
	return wasAlreadyAnnounced(event, trigger) && event.group.hosts.some((host) => hosts.has(host));
}

/**
 * Adds the hosts that have failed together with covered ones. A host that is unreachable, or whose outage
 * is older, joins only if the event has named it before, because no later event would name it.
 */
export function withJoinedHosts(
	event: GroupEvent,
	{ triggers, hosts: observed }: EventObservation,
	now: number,
): GroupEvent {
	if (event.kind !== 'host-waits') return event;
	const [hosts, ended] = [new Set(event.group.hosts), new Set(event.group.ended)];
	const isOlder = (host: string) =>
		event.at - (observed?.summaryOf(host).vms?.at ?? now) > timersMs.stormWindow;
	for (const trigger of triggers.filter((each) => each.group && coversAny(event, each))) {
		const admitsAll = !trigger.isUnreachable && now - event.at < joinWindowMs;
		for (const host of hostsOfTrigger(trigger)) {
			if (ended.delete(host) || (admitsAll && !event.group.is_cut && !isOlder(host)))
				hosts.add(host);
		}
	}
	return { ...event, group: { ...event.group, hosts: [...hosts], ended: [...ended] } };
}

/** Returns the triggers without the hosts that open events cover. */
export function uncoveredTriggers(
	triggers: readonly EventTrigger[],
	queue: readonly QueuedEvent[],
): EventTrigger[] {
	const open = queue.filter(isOpenGroupEvent).map((event) => {
		return { event, hosts: new Set(event.group.hosts), ended: new Set(event.group.ended) };
	});
	return triggers.flatMap((trigger) => {
		const hosts = hostsOfTrigger(trigger);
		const related = open.filter(
			(each) =>
				(each.event.code !== 'left-alone' || trigger.code === 'left-alone') &&
				hosts.some((h) => each.hosts.has(h) || each.ended.has(h)),
		);
		if (related.length === 0) return [trigger];
		const matchingEvents = related.filter(({ event }) => wasAlreadyAnnounced(event, trigger));
		const uncovered = hosts.filter(
			(host) =>
				!matchingEvents.some(
					(each) => each.hosts.has(host) || (each.event.group.is_cut && !each.ended.has(host)),
				),
		);
		if (uncovered.length === 0) return [];
		const rest = uncovered.length < hosts.length ? trigger.group?.narrowTo?.(uncovered) : [trigger];
		// A partly reachable host of a group has become unreachable. That event is not delayed. Hosts
		// reach the gate `disks` one by one, and are to share an event.
		const isNewlyUnreachable =
			trigger.isUnreachable && matchingEvents.length === 0 && trigger.code !== 'held-by-disks';
		const mustWait =
			trigger.kind !== 'recovery-failed' && related.some((one) => isOpenOutage(one.event));
		if (isNewlyUnreachable || trigger.level === 'info' || !mustWait) return rest ?? [];
		return (rest ?? []).map((each) => ({
			...each,
			minDurationMs: Math.max(each.minDurationMs ?? 0, followUpDelayMs),
		}));
	});
}

/** An event after its hosts were observed, and its all-clear if that is due. */
interface Progress {
	readonly event: QueuedEvent;
	readonly allClear: EventTrigger | null;
}

/**
 * Moves the hosts whose outage is over to `ended`, and closes the event after the last one. Returns
 * null if that is up to another controller, or if the event simply expires without its trigger.
 */
export function progressOfGroup(
	event: GroupEvent,
	queue: EventQueue,
	observation: EventObservation,
	now: number,
): Progress | null {
	const { triggers, hosts } = observation;
	const { kind, code, group } = event;
	if (kind !== 'host-waits') {
		// Blocked hosts are to be rebooted. Their event outlasts that, as that of a single host does.
		if (!hosts || code === 'host-blocked') return null;
		// Such an event covers its hosts while they have their trigger, while Masakari retries them, or while
		// they are back with VMs down. `all-clears.ts` ends it.
		const current = new Set(
			triggers.filter((t) => wasAlreadyAnnounced(event, t)).flatMap(hostsOfTrigger),
		);
		const hasEnded = (host: string) => {
			const { isBackWithVmsDown, isEvacuating } = hosts.summaryOf(host);
			return (
				!current.has(host) && !isBackWithVmsDown && !(code === 'recovery-failed' && isEvacuating)
			);
		};
		return { event: withEnded(event, hasEnded, { mayClose: true }), allClear: null };
	}
	const observed = hostsToJudge(event, observation);
	if (!observed) return null;
	if (mayFlap(event, now)) return { event, allClear: null };
	const named = [...group.hosts, ...group.ended];
	const hostsThatAre = hostsThatAreAmong(named, code, observed);
	const back = hostsThatAre('back');
	// A host can count as up while the cause of its alarm lasts, as with `agent-dead`.
	const own = triggers.filter((one) => one.kind === kind && one.code === code);
	const alarmed = new Set(own.flatMap(hostsOfTrigger));
	const repaired = new Set(back.filter((host) => !alarmed.has(host)));
	if (repaired.size < back.length)
		return { event: withEnded(event, (h) => repaired.has(h), { mayClose: false }), allClear: null };
	// If the others are back for good, the hosts that are still down have faults of their own.
	const isCauseRepaired = 2 * back.length >= named.length && hostsThatAre('returning').length === 0;
	const down = new Set(isCauseRepaired ? [] : hostsThatAre('failed', 'returning'));
	const id = outageIdOf(event);
	const ofOutage = new Set([...named, ...openAlarmsOf(id, queue).flatMap(hostsOfEvent)]);
	const allClear = groupAllClear(id, code, [...ofOutage], observed);
	return {
		event: withEnded(event, (host) => !down.has(host), { mayClose: allClear !== null }),
		allClear,
	};
}

const hostsThatAreAmong =
	(hosts: readonly string[], code: string | null, observed: ObservedHosts) =>
	(...wanted: HostProgress[]) =>
		hosts.filter((host) => wanted.includes(progressOf(host, code, observed)));

const unfinished: readonly HostProgress[] = ['failed', 'returning', 'unsettled'];

/** Returns the all-clear of the group's event that has this id and code, or null if it is not due. */
export function groupAllClear(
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

/** Moves hosts to `ended`. With `mayClose`, an event that covers no host any more is closed. */
export function withEnded(
	event: GroupEvent,
	hasEnded: (host: string) => boolean,
	{ mayClose }: { readonly mayClose: boolean },
) {
	const hosts = event.group.hosts.filter((host) => !hasEnded(host));
	const ended = [...event.group.ended, ...event.group.hosts.filter(hasEnded)];
	const ongoing = mayClose && hosts.length === 0 ? null : event.ongoing;
	return { ...event, ongoing, group: { ...event.group, hosts, ended } };
}
