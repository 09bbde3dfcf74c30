/**
 * What in Nova ends protection. The check `masakari` passes it on for events, because the check
 * `events` does not list Nova's services, and `room` does not use KV.
 */

import type { TokenFault } from '#core/model/openstack.ts';
import { hasNovaEverAnswered, type World } from '#core/model/world.ts';
import type { CapacityReport } from '../../../model/capacity.ts';
import { type Code, type Finding, levels } from '../../../model/finding.ts';
import { finding } from '../findings.ts';
import { capacityFindings } from './capacity-findings.ts';
import { unmonitoredFindings } from './coverage.ts';

export const tokenFaultFinding = (tokenFault: TokenFault, cinderType?: string) =>
	finding('nova-refuses', levels.warning, {
		request: 'POST /servers/ID/action',
		tokenFault,
		...(cinderType && { cinderType }),
	});

/**
 * `sweepError` keeps the search for stopped VMs from its end. `undecided` has the codes of which a failed
 * read tells nothing.
 */
export function decideNovaImpairments(
	world: World,
	services: World['services'],
	capacity: CapacityReport | null,
	sweepError: string | null = null,
): { readonly found: Finding[]; readonly undecided: Code[] } {
	const { masakari } = world;
	// Nova most likely fails for the same reason, which has its own event.
	if (!masakari?.ok)
		return { found: [], undecided: ['nova-unreadable', 'host-unmonitored', 'no-room'] };
	// A cloud that has never let us read Nova has chosen so, and `status` has a note about it.
	const isNeverAllowed =
		services?.ok === false && services.reason === 'refused' && !hasNovaEverAnswered(world.stored);
	const unreadable = (error: string) => finding('nova-unreadable', levels.warning, { error });
	if (services?.ok === false && !isNeverAllowed)
		return { found: [unreadable(services.error)], undecided: ['host-unmonitored', 'no-room'] };
	const ofCapacity = capacity ? capacityFindings(capacity, world.settings) : [];
	return {
		found: [
			...(sweepError === null ? [] : [unreadable(sweepError)]),
			...unmonitoredFindings(world, masakari, (services?.ok && services.all) || []),
			...ofCapacity,
		],
		undecided: capacity && !capacity.outlook && ofCapacity.length === 0 ? ['no-room'] : [],
	};
}
