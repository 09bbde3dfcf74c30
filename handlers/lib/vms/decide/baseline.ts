/**
 * The baseline is what Nova reported of a failed host before its recovery, above all whether an
 * operator had disabled its compute service, and why. Masakari disables the service and overwrites
 * that reason. So the baseline is saved first, in the KV key `before/<host>/`, and the host's
 * return to service can respect the operator's decision.
 */

import type { EpochMs } from '../../base/time.ts';
import { disabledByOperator, isSetByNovaCompute } from '../../decide/host/disabled.ts';
import type { Baseline } from '../../model/annotations.ts';
import type { ComputeService, SegmentHost } from '../../model/openstack.ts';
import { timersMs } from '../../model/timers.ts';
import { awaitsListing, mustRun, type VmList } from '../../model/vm-list.ts';
import type { World } from '../../model/world.ts';

/**
 * The default text of Masakari's `service_disable_reason`. When a baseline is taken, only this text
 * is attributed to an earlier recovery, because an operator's reason may begin with "Masakari" too.
 */
const defaultReasonPattern = /^Masakari detected host fail/;

/**
 * Whether the baseline has to be read from Nova now. Never after the first POST of a notification,
 * because Masakari may have changed the host and its VMs by then. `attempt.number` counts those
 * POSTs, and is 0 while the host is being fenced.
 */
export function isBaselineReadDue(host: string, { stored, now }: World): boolean {
	const at = stored.annotations.before[host]?.value.at ?? 0;
	return (
		!stored.incidents[host]?.value.attempt.number && Math.abs(now - at) >= timersMs.baselineRefresh
	);
}

/** Builds a baseline from Nova's answer. `previous` is the baseline that it replaces. */
export function decideBaseline(
	service: ComputeService,
	list: VmList | undefined,
	previous: Baseline | undefined,
	at: EpochMs,
	inMasakari?: SegmentHost,
): Baseline {
	const { isEnabled, disabledReason: reason } = service;
	const isDisabledByOperator =
		!isEnabled && !defaultReasonPattern.test(reason ?? '') && !isSetByNovaCompute(reason);
	const disabled = isDisabledByOperator ? { reason } : disabledByOperator(service, previous);
	// The baseline outlasts the list of VMs, and so can show which VM ran on several failed hosts. These
	// are all VMs that must run, including those that are down now.
	const running = list && !awaitsListing(list) && list.vms?.filter(mustRun).map(({ id }) => id);
	return {
		version: 1,
		at,
		...(disabled && { disabled }),
		// One that is enabled despite its flag has been running VMs, and must get them again.
		...(inMasakari?.reserved && !isEnabled && { was_reserved: true }),
		...(running && { running, is_copy: true }),
	};
}
