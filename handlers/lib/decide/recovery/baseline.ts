/**
 * The baseline is what Nova reported of a failed host before its recovery: which VMs were running,
 * and whether an operator had disabled the host. Masakari overwrites both, so they are saved first,
 * in the annotation `before`.
 */

import type { Baseline } from '../../model/annotations.ts';
import type { Incident } from '../../model/incident.ts';
import { type ComputeService, resizeStatuses, type Vm } from '../../model/openstack.ts';
import { timersMs } from '../../model/timers.ts';
import type { Stored, World } from '../../model/world.ts';

/** The reason with which Masakari disables a host (`[host_failure] service_disable_reason`). */
const masakariReasonPattern = /^Masakari /;
/**
 * The default of that option. Before a recovery only this text is attributed to an earlier
 * recovery, because an operator's own reason may begin with "Masakari" too.
 */
const defaultReasonPattern = /^Masakari detected host fail/;

/**
 * nova-compute disables itself with such a reason when it loses libvirt, often just before its host
 * fails. It would enable itself again, but not once Masakari has overwritten the reason.
 */
const isNovasOwnReason = (reason: string | null): boolean => reason?.startsWith('AUTO: ') === true;

/** Nova's statuses of a VM that was running when its host failed. */
const runningStatuses = ['ACTIVE', 'REBOOT', 'HARD_REBOOT', 'REBUILD', 'MIGRATING', 'PASSWORD'];

/**
 * Whether a VM on a failed host was running, and so has to run again. Masakari stops all other VMs,
 * or leaves them in ERROR.
 */
export const wasRunning = ({
	status,
	isStoppedInResize,
}: Pick<Vm, 'status' | 'isStoppedInResize'>): boolean =>
	runningStatuses.includes(status) || (resizeStatuses.includes(status) && !isStoppedInResize);

/**
 * Returns `{ reason }` if an operator has disabled the host, or else undefined. If Masakari has
 * overwritten the reason, it is taken from the baseline.
 */
export function disabledByOperator(
	{ isEnabled, disabledReason: reason }: ComputeService,
	baseline: Baseline | undefined,
): Baseline['disabled'] {
	if (isEnabled) return undefined;
	const disabled = masakariReasonPattern.test(reason ?? '') ? baseline?.disabled : { reason };
	return disabled && isNovasOwnReason(disabled.reason) ? undefined : disabled;
}

/**
 * Whether the baseline has to be read from Nova now. Never after the first POST, because Masakari
 * may have changed the host and its VMs by then.
 */
export function isBaselineReadDue(host: string, { stored, now }: World): boolean {
	const at = stored.annotations.before[host]?.value.at ?? 0;
	return (
		!stored.incidents[host]?.value.attempt.number && Math.abs(now - at) >= timersMs.baselineRefresh
	);
}

/**
 * Builds a baseline from Nova's answers. `previous` is the baseline that it replaces. The `watched`
 * VMs were running before an earlier outage, so they have to run again, wherever they are now.
 */
export function decideBaseline(
	service: ComputeService,
	vms: readonly Vm[] | null,
	previous: Baseline | undefined,
	at: number,
	watched: readonly string[] = [],
): Baseline {
	const { isEnabled, disabledReason: reason } = service;
	const isDisabledByOperator =
		!isEnabled && !defaultReasonPattern.test(reason ?? '') && !isNovasOwnReason(reason);
	const disabled = isDisabledByOperator ? { reason } : disabledByOperator(service, previous);
	const running = vms && [...new Set([...vms.filter(wasRunning).map(({ id }) => id), ...watched])];
	return { version: 1, at, ...(disabled && { disabled }), ...(running && { running }) };
}

/**
 * Returns the baseline of this incident, or undefined if there is none or it belongs to an earlier
 * outage.
 */
export function baselineOf(
	host: string,
	{ opened_at }: Incident,
	{ annotations }: Stored,
): Baseline | undefined {
	const baseline = annotations.before[host]?.value;
	return baseline && opened_at - baseline.at < 2 * timersMs.baselineRefresh ? baseline : undefined;
}

/** Returns the ids of the VMs that were running before this incident, or undefined if unknown. */
export const vmsRunningBefore = (
	host: string,
	incident: Incident,
	stored: Stored,
): Baseline['running'] => baselineOf(host, incident, stored)?.running;
