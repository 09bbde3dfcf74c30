/**
 * Hosts that failed together (a "storm") are fenced only after operators have had two minutes'
 * notice, in which they can pause recoveries (I20). KV has one notice for each such host.
 *
 * - A controller that sees no obstacle to fencing the host gives the notice, and keeps renewing it.
 * - For as long as the notice stands, the findings and events of all controllers announce the
 *   fencing, even if there is an obstacle. So nobody reads "Not evacuating" while the time runs.
 * - The notice lapses if no controller renews it. A controller that sees an obstacle does not delete
 *   it, because the obstacle may be its own, such as a broken link to Nova.
 * - A pause, a maintenance, or an event that says something else withdraws it at once.
 * - If there is a receiver of events, the time counts from the delivery of the event.
 *
 * A notice that is lost is given again, so the hosts only wait longer.
 */

import type { EpochMs, UptimeSeconds } from '../../base/time.ts';
import type { StormNotice } from '../../model/annotations.ts';
import type { StormHoldEnds } from '../../model/storm-hold-end.ts';
import { timers, timersMs } from '../../model/timers.ts';
import type { World } from '../../model/world.ts';

export type StormNotices = Readonly<Record<string, StormNotice>>;

/** The notices are stored under the name of the hub. */
export const storedNotices = ({
	stored,
	settings,
}: Pick<World, 'stored' | 'settings'>): StormNotices =>
	stored.annotations['storm-notices'][settings.hub]?.value.hosts ?? {};

const isStanding = ({ renewed_at }: StormNotice, now: EpochMs): boolean =>
	Math.abs(now - renewed_at) <= timersMs.stormNoticeLifetime;

/** Returns the host's notice, unless it has none or that has lapsed. */
export function standingNotice(host: string, world: World): StormNotice | undefined {
	const notices = storedNotices(world);
	const notice = Object.hasOwn(notices, host) ? notices[host] : undefined;
	return notice && isStanding(notice, world.now) ? notice : undefined;
}

/** Returns when operators will have had their time. Without a notice, that time has yet to begin. */
export const noticeEnd = (notice: StormNotice | undefined, { uptime, now }: World): UptimeSeconds =>
	uptime + timers.stormNotice - (notice ? (now - notice.at) / 1000 : 0);

/**
 * Returns the notices that follow from a plan. To save writes, they are returned unchanged until one
 * has to be given or withdrawn, or has used up a quarter of its lifetime.
 */
export function nextNotices(
	before: StormNotices,
	{ byHost }: StormHoldEnds,
	now: EpochMs,
): StormNotices {
	const notices = new Map(Object.entries(before).filter(([, notice]) => isStanding(notice, now)));
	let isWriteDue = false;
	for (const [host, { notice: step }] of byHost) {
		if (step === 'withdraw' && notices.delete(host)) isWriteDue = true;
		if (step !== 'give') continue;
		const last = notices.get(host);
		if (!last || now - last.renewed_at >= timersMs.stormNoticeLifetime / 4) isWriteDue = true;
		notices.set(host, { at: now, ...last, renewed_at: now });
	}
	return isWriteDue ? Object.fromEntries(notices) : before;
}

/** What an event about hosts has told operators, or has tried to. */
export interface Announcement {
	/** The hosts whose fencing it announces. */
	readonly announced: readonly string[];
	/** The hosts of which it says something else. */
	readonly takenBack: readonly string[];
	readonly isDelivered: boolean;
}

/**
 * Returns the notices after an attempt to deliver an event. The time of an announced host begins
 * anew with each attempt, until the first delivery. Later events that repeat the announcement change
 * nothing.
 */
export function withAnnouncement(
	before: StormNotices,
	{ announced, takenBack, isDelivered }: Announcement,
	now: EpochMs,
): StormNotices {
	const notices = new Map(Object.entries(before));
	for (const host of takenBack) notices.delete(host);
	for (const host of announced) {
		const last = notices.get(host);
		if (last && !last.is_alerted)
			notices.set(host, { ...last, at: now, ...(isDelivered && { is_alerted: true }) });
	}
	return Object.fromEntries(notices);
}
