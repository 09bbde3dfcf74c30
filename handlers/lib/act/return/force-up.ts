/**
 * Clears the `forced_down` of a fenced host that runs again, and that we cannot stop (I12). Nova then
 * refuses to evacuate the host as soon as it has a heartbeat from it. The evacuation fails, and each VM
 * that has not moved keeps its one guest. `needsForceUp` in `decide/refence.ts` has the rule.
 */

import type { Context } from '../../context.ts';
import type { StepOf } from '../../decide/steps.ts';
import { updateIncident } from '../../kv/store.ts';
import { journalTexts } from '../../messages/journal.ts';
import type { World } from '../../model/world.ts';

/**
 * This needs no lock, because it can be repeated, and only makes Nova more careful. The next cycle tries
 * again after a failure. Nova refuses while the host has the old copy of a VM that has moved, which its
 * nova-compute removes when it starts.
 */
export async function forceUp(
	{ host, incident }: StepOf<'force-up'>,
	{ services }: World,
	{ nova, kv, clock, log }: Context,
): Promise<void> {
	const service = services?.ok ? services.byHost.get(host) : undefined;
	if (!nova || !service) return;
	const cleared = await nova.forceUp(service);
	if (!cleared.ok) {
		log('warn', journalTexts.notForcedUp, { host, reason: cleared.error });
		return;
	}
	await updateIncident(kv, host, (current) => {
		const { nova: forced, ...unforced } = current;
		if (current.opened_at !== incident.opened_at || !forced) return current;
		// A host that fails again before its notification must be forced down anew.
		if (current.state !== 'notified') return unforced;
		return { ...current, nova: { up_at: clock.now(), ...forced } };
	});
	log('info', journalTexts.forcedUp, { host });
}
