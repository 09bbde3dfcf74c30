/**
 * Decides whether a failed evacuation that names a destination has ended before that host could start a guest (I23).
 *
 * A destination writes its name into the record first, and then claims the VM's resources and checks
 * its server group. Evacuations that run side by side often lose those races. The destination has then
 * started no guest, and has taken no port or volume. The record looks like that of any other failure,
 * and only the events of the VM's action give the reason.
 *
 * If the caller names a host, as Masakari does with a reserved one, Nova's API writes that name at once. If
 * the scheduler then rejects the host, the record ends as `error`, and the host never gets a request. The
 * status alone does not show that, because a destination also sets `error` on a rebuild that it has begun.
 *
 * A destination that has accepted the VM takes its ports and volumes next. If Neutron or Cinder fails then, there
 * is no guest either. Their errors have any words, so only the event's traceback shows where it happened.
 */

import type { EpochMs } from '../../base/time.ts';
import { hasFailed, isReplay } from '../../decide/incident/evacuations.ts';
import type { ActionEvent, Evacuation } from '../../model/openstack.ts';
import type { VmList } from '../../model/vm-list.ts';
import type { ActionLog } from './action-log.ts';

const refusalPattern = /aborted: Insufficient compute resources|instance group policy was violated/;
/** libvirt's driver reports a lack of these in the same words, but after the ports have moved. */
const lateShortagePattern = /mdev|vGPU|Resource Provider \S+ is missing/;

/** The functions in which nova-compute moves ports and volumes. A rebuild calls them only before it starts the guest. */
const bindingFunctions = [
	'setup_networks_on_host',
	'setup_instance_network_on_host',
	'detach_block_devices',
	'_prep_block_device',
];

/** Nova's services date a record and its action at most this far apart. */
const maxLagMs = 60_000;

/** A replay needs its alert even if it was refused, because that too changes the VM's state. */
export const mayBeRefused = (record: Evacuation, list: VmList): boolean =>
	hasFailed(record) && record.to !== null && !record.isHarmless && !isReplay(record, list);

/** Returns the requests that may have caused a record. Nova does not link the two, so their times decide. */
export const requestsOf = (
	{ createdAt = -Infinity, updatedAt = Infinity }: Evacuation,
	log: ActionLog,
): string[] =>
	log.flatMap(({ name, request, at = createdAt }) =>
		name === 'evacuate' && request && at >= createdAt - maxLagMs && at <= updatedAt + maxLagMs
			? request
			: [],
	);

export const isRefusal = ({ error }: ActionEvent): boolean =>
	error !== null && refusalPattern.test(error) && !lateShortagePattern.test(error);

const hasStartedNoGuest = (event: ActionEvent): boolean =>
	isRefusal(event) || bindingFunctions.some((name) => event.failedIn?.includes(name));

/**
 * Returns the record with what the events of all those requests show. They are null if Nova has not
 * answered. A destination ends its event only after the record, so a failure that has just happened,
 * and has no reason yet, counts as a rebuild that is still under way.
 */
export function withReason(
	record: Evacuation,
	events: readonly ActionEvent[] | null,
	now: EpochMs,
): Evacuation {
	const rebuilds = events?.filter(
		({ name, host }) => name === 'compute_rebuild_instance' && host === record.to,
	);
	const isRejected =
		record.status === 'error' &&
		events?.some(({ name, error }) => name === 'rebuild_server' && error !== null);
	if (rebuilds?.length ? rebuilds.every(isRefusal) : isRejected)
		return { ...record, isHarmless: true, isRefused: true };
	if (rebuilds?.length && rebuilds.every(hasStartedNoGuest)) return { ...record, isHarmless: true };
	const mayGetReason =
		(rebuilds?.length ? rebuilds : events)?.some(({ hasEnded }) => !hasEnded) ?? true;
	const isRecent = Math.abs(now - (record.updatedAt ?? 0)) < maxLagMs;
	return mayGetReason && isRecent ? { ...record, status: 'pre-migrating' } : record;
}
