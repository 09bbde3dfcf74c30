/**
 * A cycle stops reading Nova's services when an evacuation has ended. But if that has left VMs down,
 * the step of its alert depends on whether any host is enabled. Events and `status` must agree on that step.
 */

import type { Context } from '#core/context.ts';
import type { Plan } from '#core/decide/plan.ts';
import { withSharedFacts } from '#core/decide/shared-facts.ts';
import { downVmsOn } from '#core/model/stored-vm-lists.ts';
import { readServices } from '#core/observe/nova.ts';

/** If Nova does not answer, the alert goes out with its general step. */
export async function withServicesForAlerts(plan: Plan, { nova }: Context): Promise<Plan> {
	const { world } = plan;
	const hasDownVms = (host: string) => downVmsOn(host, world.stored).length > 0;
	if (!nova || world.services || !Object.keys(world.stored.incidents).some(hasDownVms)) return plan;
	const services = await readServices(nova, world);
	return services.ok ? { ...plan, world: withSharedFacts({ ...world, services }) } : plan;
}
