/** The end of a drain: `maintenance --clear` enables the hosts that `drain` has disabled in Nova. */

import { HostmonitorError } from '#core/base/errors.ts';
import type { OperatorContext } from '../../cli/operator.ts';
import { isDisabledByDrain, whyStaysDisabled } from './decide/obstacles.ts';
import { readComputeHosts } from './read-hosts.ts';

/** The monitor's own credentials may enable a service. A host that anybody else has disabled stays so. */
export async function enableDrainedHosts(
	hosts: readonly string[],
	operator: OperatorContext,
	{ isDryRun }: { readonly isDryRun: boolean },
): Promise<{ readonly lines: string[]; readonly isComplete: boolean }> {
	const nova = operator.patientNova ?? operator.nova;
	const lines: string[] = [];
	if (!nova) return { lines, isComplete: true };
	const all = await readComputeHosts(operator, nova).catch((error: unknown) => {
		if (error instanceof HostmonitorError) return error;
		throw error;
	});
	// The maintenance has ended, and most maintenances have not begun with a drain.
	if (all instanceof HostmonitorError)
		return { lines: [`A host that was drained stays disabled: ${all.message}`], isComplete: true };
	let isComplete = true;
	for (const [name, host] of all.byHost) {
		if (!hosts.includes(name) || !isDisabledByDrain(host.service)) continue;
		const obstacle = whyStaysDisabled(host);
		const answer = obstacle || isDryRun ? null : await nova.enable(host.service);
		const why = obstacle ?? (answer?.ok === false ? answer.error : null);
		lines.push(why ? `${name} stays disabled in Nova: ${why}` : `Enabled in Nova: ${name}.`);
		isComplete &&= !why;
	}
	return { lines, isComplete };
}
