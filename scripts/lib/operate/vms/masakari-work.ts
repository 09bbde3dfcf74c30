/**
 * Decides whether Masakari may still move the VMs of a failed host (I23). Nova accepts a second
 * evacuation of a VM that is being evacuated, so nobody else may move one until the answer is no.
 *
 * The status of our notification is not enough. Somebody else may have notified Masakari too. An expired
 * notification is `failed`, and yet its engine goes on. And if several engines retry, one of them can
 * take a notification up again that another has ended.
 */

import type { EpochMs } from '#core/base/time.ts';
import {
	lostAtOf,
	masakariWaitMsOf,
	maxFirstMoveMs,
	maxMoveMs,
} from '#core/decide/vms/masakari-activity.ts';
import type { NotificationStatus } from '#core/model/incident.ts';
import { finalStatuses, hostOfRecord } from '#core/model/incident.ts';
import type { NotificationRow } from '#core/model/openstack.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import type { World } from '#core/model/world.ts';
import type { HostVms } from './down-vms.ts';

/** Why Masakari may still move a VM. At `until` it counts as stalled, unless it makes progress before. */
export type MasakariWork =
	/** A notification of the host is `new`, or in `error` and waiting for its retry. */
	| { readonly kind: 'waiting' }
	/** A notification of the host is `running`. */
	| { readonly kind: 'running'; readonly until: EpochMs }
	/** The notification has ended, but an engine has locked a VM, or may still be in its first wait. */
	| { readonly kind: 'unstopped'; readonly until: EpochMs }
	/** Several engines retry, and one is busy. Our notification may be next on its outdated list. */
	| { readonly kind: 'may-repeat' }
	/** Masakari does not answer, or Nova's clock is too far behind to date its moves. */
	| { readonly kind: 'unconfirmed' };

/** `lost`: an engine has dropped the recovery, as it does when it is restarted. */
export type MasakariProgress = 'not-notified' | 'working' | 'finished' | 'given-up' | 'lost';

/** What a command has just read. Without it, the decision rests on KV alone. */
export interface MasakariEvidence {
	/** The status of our notification. */
	readonly status?: NotificationStatus;
	/** The host's other notifications that are unfinished. */
	readonly others?: readonly NotificationRow[];
	/** When Masakari set the newest of its locks that a VM of the host still has. */
	readonly lockedAt?: EpochMs;
	readonly mayRepeat?: boolean;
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
	{ status, lockedAt = -Infinity, mayRepeat, isNovasClockBehind }: MasakariEvidence,
): MasakariWork | null {
	// A notification can expire while its engine waits before the first move, and has locked nothing yet.
	const mayBeWaiting =
		status === 'failed' && reading?.evacuations.length === 0 && reading.onHost.length > 0;
	const firstMoveBy = (incident?.notified_at ?? 0) + masakariWaitMsOf(settings) + maxFirstMoveMs;
	const until = Math.max(lockedAt + maxMoveMs, mayBeWaiting ? firstMoveBy : -Infinity);
	if (now < until) return { kind: 'unstopped', until };
	if (lockedAt > -Infinity && isNovasClockBehind) return { kind: 'unconfirmed' };
	return mayRepeat ? { kind: 'may-repeat' } : null;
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
	// If we have stored an end, and the notification runs again, nothing dates that run yet.
	const oursLostAt = incident.ended_as ? Infinity : lostAtOf(incident, list, settings);
	const unfinished = [
		...(finalStatuses.includes(status) ? [] : [{ status, lostAt: oursLostAt }]),
		...others.map(({ status, generated_time }) => {
			const run = { masakari_status: status, status_at: Date.parse(generated_time) };
			return { status, lostAt: lostAtOf(run, list, settings) };
		}),
	];
	if (unfinished.some((one) => one.status !== 'running')) return working({ kind: 'waiting' });
	const until = Math.max(...unfinished.map(({ lostAt }) => lostAt));
	if (now < until) return working({ kind: 'running', until });
	const isLost = unfinished.length > 0;
	// A Masakari that does not answer may have begun its retry.
	if (isLost && (evidence.isUnreadable || evidence.isNovasClockBehind))
		return working({ kind: 'unconfirmed' });
	const work = workAfterEnd(outage, world, { ...evidence, status });
	if (work) return working(work);
	if (isLost) return { progress: 'lost' };
	return { progress: status === 'finished' ? status : 'given-up' };
}

/** Whether this is a notification of ours that a restart of the engine has left `running`. */
export function isLostNotification(uuid: string, { stored, settings, now }: World): boolean {
	const records = [
		...Object.entries(stored.incidents).map(([host, { value }]) => [host, value] as const),
		...Object.entries(stored.history).map(
			([key, { value }]) => [hostOfRecord(key, value), value] as const,
		),
	];
	return records.some(
		([host, record]) =>
			record.uuid === uuid &&
			!record.ended_as &&
			now >= lostAtOf(record, vmListOf(host, stored), settings),
	);
}
