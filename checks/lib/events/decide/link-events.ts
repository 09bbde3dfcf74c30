/**
 * The events about degraded links: one `link-degraded`, a second only if it becomes critical, and one
 * `link-back`. They share the queue with the others, but neither end nor replace an alarm about a host.
 */

import type { Plan } from '#core/decide/plan.ts';
import { hostIdOf } from '#core/model/names.ts';
import { linkRepairedMessage } from '../../messages/links.ts';
import type { QueuedEvent } from '../../model/event.ts';
import type { Finding } from '../../model/finding.ts';
import { groupedLinkFindings, isLinkFinding } from '../../report/findings/hosts/link-findings.ts';
import { isRepaired } from '../../report/links/blame.ts';
import { reportsOn } from '../../report/links/reports.ts';
import { type EventTrigger, followUpDelayMs, joinWindowMs, triggerOf } from './trigger.ts';

type Subject = NonNullable<QueuedEvent['link']>;
type LinkTrigger = EventTrigger & { readonly link: Subject };

/** What one cycle knows about links. */
export interface LinkObservation {
	readonly triggers: readonly LinkTrigger[];
	/** The hosts that have a degraded link. */
	readonly hosts: ReadonlySet<string>;
	/** `measured`: it is not repaired, or not yet for long enough. `unknown`: no controller reports it. */
	readonly stateOf: (subject: Subject) => 'repaired' | 'measured' | 'unknown';
}

/** Whether an alert about `outer` says what one about `inner` would. That of a network has no owner. */
const includes = (outer: Subject, inner: Subject): boolean =>
	outer.network === inner.network && (outer.owner ?? inner.owner) === inner.owner;

export function observeLinks(findings: readonly Finding[], { world }: Plan): LinkObservation {
	const all = findings.filter(isLinkFinding);
	const ownerOf = ({ why }: (typeof all)[number]) =>
		'name' in why ? hostIdOf(why.name) : why.controller;
	const unplanned = all.filter(({ why }) => !('planned' in why));
	const triggers = groupedLinkFindings(unplanned).map((found): LinkTrigger => {
		const { network } = found.why;
		const link = { network, ...(!found.group && { owner: ownerOf(found) }) };
		// Links that have gone bad together are confirmed one after the other.
		const mayBeJoined = reportsOn(network, world).some(({ links }) =>
			Object.entries(links).some(([host, { last }]) => last === 'bad' && host !== found.host),
		);
		return {
			...triggerOf('link-degraded', [network, link.owner ?? '*', found.level], found),
			link,
			...(found.host !== null && mayBeJoined && { minDurationMs: followUpDelayMs }),
			...(found.group && {
				group: {
					hosts: found.group.names.map(hostIdOf),
					isIncomplete: found.group.incomplete === true,
				},
			}),
		};
	});
	const stateOf: LinkObservation['stateOf'] = (subject) => {
		const { network, owner } = subject;
		const isBad = all.some((one) =>
			includes(subject, { network: one.why.network, owner: ownerOf(one) }),
		);
		if (!isBad && isRepaired(network, owner, world)) return 'repaired';
		return reportsOn(network, world).length > 0 ? 'measured' : 'unknown';
	};
	return { triggers, hosts: new Set(all.flatMap(({ host }) => host ?? [])), stateOf };
}

/** What `outbox.ts` does for every kind of event. */
export interface QueueRules {
	readonly now: number;
	readonly create: (trigger: EventTrigger) => QueuedEvent;
	/** Records that the event's cause is still observed. */
	readonly renew: (event: QueuedEvent) => QueuedEvent;
	/** Whether the event stays without that. */
	readonly stays: (event: QueuedEvent) => boolean;
	/** Whether the event has to wait, because its host has an alarm or has failed (I19). */
	readonly mustWait: (event: Pick<QueuedEvent, 'kind' | 'level' | 'host'>) => boolean;
}

type LinkEvent = QueuedEvent & { readonly link: Subject };

export const isLinkEvent = (event: QueuedEvent): event is LinkEvent => event.link !== undefined;

const isOpen = ({ state, ongoing }: QueuedEvent): boolean => state !== 'young' && ongoing !== null;

const ownersOf = ({ link, group }: LinkEvent | LinkTrigger): readonly string[] =>
	group?.hosts ?? [link.owner ?? ''];

const isAsSevere = (event: LinkEvent, { link, level }: LinkTrigger): boolean =>
	isOpen(event) && event.link.network === link.network && [level, 'critical'].includes(event.level);

/** Adds the hosts whose links have gone bad soon after those of an event about several. */
function withJoinedHosts(event: LinkEvent, triggers: readonly LinkTrigger[], now: number) {
	const { group, at } = event;
	if (!group || now - at >= joinWindowMs) return event;
	const joined = triggers.filter((one) => isAsSevere(event, one)).flatMap(ownersOf);
	return { ...event, group: { ...group, hosts: [...new Set([...group.hosts, ...joined])] } };
}

function allClearOf({ id, host, code, link, group }: LinkEvent): LinkTrigger {
	return {
		kind: 'link-back',
		about: [id],
		level: 'info',
		code: code === 'link-degraded' ? code : null,
		host,
		link,
		...linkRepairedMessage(link.network, link.owner),
		...(group && { group: { hosts: group.hosts, ends: id } }),
	};
}

/** Returns the next events about links. Without an observation, they only age. */
export function decideLinkEvents(
	stored: readonly LinkEvent[],
	observation: LinkObservation | undefined,
	{ now, create, renew, stays, mustWait }: QueueRules,
): QueuedEvent[] {
	if (!observation) return stored.filter(stays);
	const queue = stored.map((event) => withJoinedHosts(event, observation.triggers, now));
	const isAnnounced = (trigger: LinkTrigger) =>
		ownersOf(trigger).every((owner) =>
			queue.some(
				(event) =>
					isAsSevere(event, trigger) && (event.group?.is_cut || ownersOf(event).includes(owner)),
			),
		);
	const added = observation.triggers.flatMap((trigger): QueuedEvent[] => {
		if (isAnnounced(trigger) || mustWait(trigger)) return [];
		const created = create(trigger);
		const young = queue.find((one) => one.state === 'young' && one.ongoing === created.ongoing);
		const isDue = now - (young?.at ?? now) >= (trigger.minDurationMs ?? 0);
		return [isDue ? { ...created, state: 'due' } : (young ?? created)];
	});
	// By subject, so that a warning and the alarm that has followed it share one all-clear.
	const allClears = new Map<string, QueuedEvent>();
	const kept = queue.flatMap((event): QueuedEvent[] => {
		if (event.state === 'young') {
			// Another controller may see its trigger a moment before this one.
			const isReplaced = added.some(({ link }) => link && includes(link, event.link));
			return !isReplaced && stays(event) ? [event] : [];
		}
		const state = isOpen(event) ? observation.stateOf(event.link) : 'unknown';
		if (state === 'unknown') return stays(event) ? [event] : [];
		const allClear = allClearOf(event);
		if (state === 'measured' || mustWait(allClear)) return [renew(event)];
		allClears.set(`${event.link.network}/${event.link.owner}`, create(allClear));
		return [{ ...event, ongoing: null }];
	});
	return [...kept, ...added, ...allClears.values()];
}
