/** Starts the return to service of hosts that are back, and reports the returns that do not end. */

import { recordInService, storedBaseline, undoRecovery } from '#core/act/return/return-host.ts';
import { mayAutoReturn, mayBePartlyReturned } from '#core/act/return/return-steps.ts';
import type { Context } from '#core/context.ts';
import { disabledByOperator } from '#core/decide/host/disabled.ts';
import { reasons } from '#core/messages/reasons.ts';
import type { SegmentHost } from '#core/model/openstack.ts';
import type { Stored } from '#core/model/world.ts';
import { type Finding, levels } from '../model/finding.ts';
import { finding } from '../report/findings/findings.ts';

/**
 * Returns to service the hosts that have been back without a failure for `timers.autoReturnDelay`.
 * Returns a finding for each host whose return is blocked.
 */
export async function autoReturnHosts(
	hosts: readonly SegmentHost[],
	stored: Stored,
	context: Context,
): Promise<Finding[]> {
	const findings: Finding[] = [];
	for (const host of hosts) {
		const { name } = host;
		if (!mayAutoReturn(name.toLowerCase(), stored, context.clock.now())) continue;
		const logProgress = (text: string) => context.log('info', text, { host: name });
		const next = await undoRecovery(host, stored, context, logProgress, 'itself');
		if (next.kind === 'done') continue;
		findings.push(finding('return-waits', levels.warning, { name, error: next.why }));
	}
	return findings;
}

/**
 * Returns a finding for each recovered host that Masakari has in service and Nova does not, unless
 * an operator has disabled it. If both have it in service, that is recorded.
 */
export async function checkPartlyReturnedHosts(
	hosts: readonly SegmentHost[],
	stored: Stored,
	context: Context,
): Promise<Finding[]> {
	const findings: Finding[] = [];
	for (const host of hosts.filter((candidate) => mayBePartlyReturned(candidate, stored))) {
		const { name } = host;
		const found = await context.nova?.readService(name);
		// Each further request to a failing Nova would use up more of the check's time.
		if (!found?.ok) break;
		const service = found.value;
		if (service && (service.isEnabled || host.reserved) && !service.isForcedDown)
			await recordInService(host, stored, context);
		else if (service && !disabledByOperator(service, storedBaseline(host, stored)))
			findings.push(
				finding('return-waits', levels.warning, { name, error: reasons.partlyReturned }),
			);
	}
	return findings;
}
