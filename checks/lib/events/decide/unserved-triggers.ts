/** Keeps `host-recovered` true when the host's VMs have moved to one that cannot serve them. */

import { unservedVmsText } from '../../messages/lost-network.ts';
import { lineOf, sentences } from '../../messages/parts.ts';
import type { UnservedVm } from '../../model/finding.ts';
import { hasUnrecoveredVms } from '../../report/findings/vms/unserved-vms.ts';
import type { EventTrigger } from './trigger.ts';

/**
 * The event waits for VMs that have not served since they moved: their destination has the alert. Later
 * trouble is only mentioned, because an event that was sent would be sent again after such a wait.
 */
export function withUnservedVms(
	trigger: EventTrigger,
	unserved: readonly UnservedVm[],
): EventTrigger[] {
	const own = unserved.filter(({ source }) => source === trigger.host);
	if (trigger.kind !== 'host-recovered' || !trigger.parts || own.length === 0) return [trigger];
	if (hasUnrecoveredVms(trigger.host ?? '', own)) return [];
	const parts = {
		...trigger.parts,
		evidence: sentences(unservedVmsText(own), trigger.parts.evidence),
	};
	return [{ ...trigger, parts, text: lineOf(parts), failedWith: undefined }];
}
