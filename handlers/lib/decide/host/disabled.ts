/** Tells who has disabled a host's compute service in Nova: an operator, Masakari or nova-compute. */

import type { Baseline } from '../../model/annotations.ts';
import type { ComputeService } from '../../model/openstack.ts';

/** The reason with which Masakari disables a host (`[host_failure] service_disable_reason`). */
const masakariReasonPattern = /^Masakari /;

/**
 * nova-compute disables itself with such a reason when it loses libvirt, often just before its host
 * fails. It would enable itself again, but not once Masakari has overwritten the reason.
 */
export const isSetByNovaCompute = (reason: string | null): boolean =>
	reason?.startsWith('AUTO: ') === true;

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
	return disabled && isSetByNovaCompute(disabled.reason) ? undefined : disabled;
}
