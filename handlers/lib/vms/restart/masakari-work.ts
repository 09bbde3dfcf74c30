/**
 * Decides whether Masakari may still move the VMs of a failed host (I23). Nova accepts a second
 * evacuation of a VM that is being evacuated, so nobody else may move one until the answer is no.
 *
 * The status of our notification is not enough. Somebody else may have notified Masakari too. An expired
 * notification is `failed`, and yet its engine goes on. And if several engines retry, one of them can
 * take a notification up again that another has ended.
 */

import type { EpochMs } from '../../base/time.ts';
import { finalStatuses, type NotificationStatus } from '../../model/incident.ts';
import {
	lostAtOf,
	masakariWaitMsOf,
	maxFirstMoveMs,
	maxMoveMs,
} from '../../model/lost-recovery.ts';
import type { NotificationRow } from '../../model/openstack.ts';
import type { World } from '../../model/world.ts';
import type { HostVms } from '../decide/host-vms.ts';
import type { MasakariProgress } from '../decide/restart.ts';

/** Why Masakari may still move a VM. At `until` it counts as stalled, unless it makes progress before. */
export type MasakariWork =
	/** A notification of the host is `new`, or in `error` and waiting for its retry. */
	| { readonly kind: 'waiting' }
	/** Our notification is `running`. */
	| { readonly kind: 'running'; readonly until: EpochMs }
	/** This notification of the host is `running`, and we do not know since when. */
	| { readonly kind: 'undated'; readonly uuid: string }
	/** The notification has ended, but an engine has locked a VM, or may still be in its first wait. */
	| { readonly kind: 'unstopped'; readonly until: EpochMs }
	/** Several engines may retry, and one works on this notification. Ours may be next on its outdated list. */
	| { readonly kind: 'may-repeat'; readonly uuid: string }
	/** Masakari does not answer, or Nova's clock is too far behind to date its moves. */
	| { readonly kind: 'unconfirmed' };

/** What a command has just read. Without it, the decision rests on KV alone. */
export interface MasakariEvidence {
	/** The status of our notification. */
	readonly status?: NotificationStatus;
	/** The host's other notifications that are unfinished. */
	readonly others?: readonly NotificationRow[];
	/** When Masakari set the newest of its locks that a VM of the host still has. */
	readonly lockedAt?: EpochMs;
	/** If several engines may retry: another host's notification on which one of them is working. */
	readonly busyWith?: string;
	readonly isUnreadable?: boolean;
	readonly isNovasClockBehind?: boolean;
}

export interface MasakariState {
	readonly progress: MasakariProgress;
	/** Present if `progress` is `working`. */
	readonly work?: MasakariWork;
}

type Outage = Pick<HostVms, 'facts' | 'list' | 'reading'>;

/** Returns the work of an engine whose notification has a final status, but that has not stopped. */
function workAfterEnd(
	{ facts: { incident }, reading }: Outage,
	{ settings, now }: World,
	{ status, lockedAt = -Infinity, busyWith, isNovasClockBehind }: MasakariEvidence,
): MasakariWork | null {
	// A notification can expire while its engine waits before the first move, and has locked nothing yet.
	const mayBeWaiting =
		status === 'failed' && reading?.evacuations.length === 0 && reading.onHost.length > 0;
	const firstMoveBy = (incident?.notified_at ?? 0) + masakariWaitMsOf(settings) + maxFirstMoveMs;
	const until = Math.max(lockedAt + maxMoveMs, mayBeWaiting ? firstMoveBy : -Infinity);
	if (now < until) return { kind: 'unstopped', until };
	if (lockedAt > -Infinity && isNovasClockBehind) return { kind: 'unconfirmed' };
	return busyWith ? { kind: 'may-repeat', uuid: busyWith } : null;
}

export function masakariStateOf(
	outage: Outage,
	world: World,
	evidence: MasakariEvidence = {},
): MasakariState {
	const [{ incident }, { list }, { settings, now }] = [outage.facts, outage, world];
	if (incident?.state !== 'notified') return { progress: 'not-notified' };
	const working = (work: MasakariWork) => ({ progress: 'working', work }) as const;
	const { status = incident.ended_as ?? incident.masakari_status ?? 'new', others = [] } = evidence;
	const isOursOver = finalStatuses.includes(status);
	if (others.some((row) => row.status !== 'running') || status === 'new' || status === 'error')
		return working({ kind: 'waiting' });
	// Only a run that the cycles have dated can count as stalled. They date neither another sender's
	// notification, nor always one of ours that had ended and runs again.
	const lostAt = incident.ended_as ? Infinity : lostAtOf(incident, list, settings);
	const undated =
		others[0]?.uuid ?? (!isOursOver && lostAt === Infinity ? incident.uuid : undefined);
	if (undated !== undefined) return working({ kind: 'undated', uuid: undated });
	if (!isOursOver && now < lostAt) return working({ kind: 'running', until: lostAt });
	const isLost = !isOursOver;
	// A Masakari that does not answer may have begun a retry, or may have another notification.
	if (evidence.isUnreadable || (isLost && evidence.isNovasClockBehind))
		return working({ kind: 'unconfirmed' });
	const work = workAfterEnd(outage, world, { ...evidence, status });
	if (work) return working(work);
	if (isLost) return { progress: 'lost' };
	return { progress: status === 'finished' ? status : 'given-up' };
}

/**
 * Masakari's API cannot end a notification, so only its expiry can. With the short interval, any other
 * engine could expire a notification that is about to be retried, which then looks given up.
 */
export const expiryAdvice =
	"To end it sooner, first make sure that only one engine retries, or a VM can be evacuated twice. Then lower notifications_expired_interval in that engine's masakari.conf below the notification's age, and restart that engine while it evacuates nothing. The engine looks for expired notifications after check_expired_notifications_interval, 10 min by default. Afterwards restore the old value and restart the engine again, or later evacuations expire while they run.";
