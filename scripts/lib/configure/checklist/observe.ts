/** Observes the cloud for the checklist, as `status` does. */

import { plan } from '#core/decide/plan.ts';
import { inModeAct } from '#core/decide/what-if.ts';
import { notifierFaults } from '#core/report/checks/masakari-check.ts';
import { decideProtection } from '#core/report/status/protection.ts';
import { masakariFindings, type OperatorContext, observeAsCommand } from '../../cli/operator.ts';
import type { ObservedCloud } from './point.ts';

/** The hosts are judged as if all controllers acted, and nothing were paused. */
export async function observeCloud(operator: OperatorContext): Promise<ObservedCloud> {
	const { world, nova, checks } = await observeAsCommand(operator);
	const acting = inModeAct({ ...world, stored: { ...world.stored, paused: null } });
	const protection = decideProtection(
		plan(acting),
		notifierFaults(masakariFindings(world, operator)),
	);
	return { world, protection, services: nova.services, checks };
}
