/** What `status` and `hosts` read, so that the two agree. */

import {
	unmonitoredFindings,
	wrongNameFindings,
} from '#checks/report/findings/protection/coverage.ts';
import { inModeOfCloud } from '#checks/report/status/what-if.ts';
import {
	checkWarningFindings,
	criticalCheckFindings,
	partialBmcFindings,
} from '../cli/controller-checks.ts';
import { masakariFindings, type OperatorContext, observeAsCommand } from '../cli/operator.ts';

/**
 * Observes the world, and collects the findings that the plan does not contain: about Masakari,
 * Nova's hosts and the controllers' checks.
 */
export async function observeWithFindings(operator: OperatorContext) {
	const [{ world, nova, checks }, events = []] = await Promise.all([
		observeAsCommand(operator),
		operator.diagnostics?.findMissingEventsCheck(),
	]);
	const findings = [...masakariFindings(world, operator), ...events];
	// If Masakari is unreadable, Nova most likely fails with the same error, so it is not repeated.
	if (world.masakari.ok) {
		findings.push(
			...wrongNameFindings(world.stored),
			...unmonitoredFindings(world, world.masakari, nova.services),
			...nova.findings,
		);
	}
	const ofChecks = [
		...criticalCheckFindings(checks, findings),
		...checkWarningFindings(checks, findings),
		...partialBmcFindings(world),
	];
	return { world: inModeOfCloud(world), checks, findings: [...findings, ...ofChecks] };
}
