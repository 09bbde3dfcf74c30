/** What became of a dead host's VMs, by Nova's word: Masakari calls a recovery finished all the same. */

import { reasons } from '../words/reasons.ts';
import { shorten } from '../words/text.ts';
import { finalStatuses, type Incident, type VmCount } from './incident.ts';
import { type Evacuation, isListened, type Vm } from './nova.ts';

/** How long VMs are counted after Masakari was told, ms. */
const longestMs = 7_200_000;
/** How many VMs are named that failed. */
const mostNamed = 5;

/** Whether Masakari or Nova may still have news of a recovery. */
export function isFollowed(incident: Incident, now: number): boolean {
	const { masakari_status: status, notified_at = now, vms } = incident;
	if (status === undefined || !finalStatuses.includes(status)) return true;
	if (isListened(incident, now)) return true;
	// People move those that failed.
	const isOpen = vms !== undefined && vms.running < vms.total;
	return isOpen && now - notified_at < longestMs;
}

/**
 * The count as it is now. `here` are VMs that Nova still has on the dead host, `there` all on the hosts that took some.
 * VMs that were shut off before need not run.
 */
export function countVms(
	before: VmCount | undefined,
	evacuations: readonly Evacuation[],
	here: readonly Vm[],
	there: readonly Vm[],
	now: number,
): VmCount {
	const moved = new Set(evacuations.flatMap(({ vm, status }) => (status === 'done' ? [vm] : [])));
	const arrived = there.filter(({ id }) => moved.has(id));
	const all = [...here, ...arrived].filter(({ status }) => status !== 'SHUTOFF');
	// Once the host is back, its nova-compute ends the records of what was moved.
	if (before && all.length < before.total) return before;
	const running = arrived.filter(({ status }) => status === 'ACTIVE').length;
	const failed = all.filter(({ status }) => status === 'ERROR');
	const isNews = running > (before?.running ?? 0);
	const firstAt = before?.first_at ?? (running > 0 ? now : undefined);
	const lastAt = isNews ? now : before?.last_at;
	return {
		total: all.length,
		running,
		failed: failed.length,
		why: failed
			.slice(0, mostNamed)
			.map(({ name, fault }) => shorten(reasons.vmFailed(name, fault), 200)),
		...(firstAt !== undefined && { first_at: firstAt }),
		...(lastAt !== undefined && { last_at: lastAt }),
	};
}

/** Whether somebody has to move VMs by hand: Masakari has ended, and does not try again. */
export function isLeftToPeople({ masakari_status: status, vms }: Incident): boolean {
	if (status === 'failed' || status === 'ignored') return true;
	return status === 'finished' && vms !== undefined && vms.failed > 0;
}

/** VMs may take this long to move and to start: that is no wait of Masakari's, ms. */
const longestMoveMs = 90_000;

/** How long Masakari needs to wait; null unless its wait took most of the time between the death and the first VM. */
export function enoughWaitSeconds({
	fell_at,
	opened_at,
	notified_at,
	vms,
	nova,
}: Incident): number | null {
	const firstAt = vms?.first_at;
	if (firstAt === undefined || notified_at === undefined) return null;
	const waited = firstAt - notified_at;
	if (waited < longestMoveMs || waited < notified_at - (fell_at ?? opened_at)) return null;
	// Without forced_down Masakari must not be faster than Nova's own service_down_time.
	return nova?.down_at === undefined ? 60 : 5;
}
