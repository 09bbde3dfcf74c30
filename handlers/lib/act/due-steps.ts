/** Takes one recovery step after the other, without a full cycle between them. */

import type { Context } from '../context.ts';
import { plan } from '../decide/plan.ts';
import { recoveryStepIn } from '../decide/steps.ts';
import type { World } from '../model/world.ts';
import { observe } from '../observe.ts';
import { takeRecoveryStep } from './act.ts';

/**
 * Takes the recovery steps that are due one after the other, until one fails or notifies Masakari.
 * Each step probes the host itself, under the lock. A full cycle before each step would wait for
 * the same probes to time out twice. Returns whether it has fenced or forced down any host.
 */
export async function takeDueSteps(context: Context, { probes }: World): Promise<boolean> {
	for (let hasActed = false; ; hasActed = true) {
		const { steps, world } = plan(await observe(context, undefined, probes));
		const step = recoveryStepIn(steps);
		if (step === undefined) return hasActed;
		const mayContinue = await takeRecoveryStep(step, world, context);
		if (!mayContinue) return hasActed;
	}
}
