/** Finds the hosts that Nova still has forced down, although none of our records says why (I16). */

import { servicesOf } from '#core/decide/host/heartbeats.ts';
import type { World } from '#core/model/world.ts';
import { type Finding, levels } from '../model/finding.ts';
import { finding } from '../report/findings/findings.ts';

/** Reports those of `hosts` that are forced down, and have neither an incident nor another finding. */
export const forcedDownFindings = (
	hosts: ReadonlyMap<string, unknown>,
	observed: Pick<World, 'stored' | 'services'>,
	others: readonly Finding[],
): Finding[] =>
	servicesOf(observed.services).flatMap(([host, { host: name, isForcedDown }]) => {
		const { incidents, annotations } = observed.stored;
		if (!isForcedDown || !hosts.has(host) || incidents[host] || annotations['old-copies'][host])
			return [];
		const isNamed = others.some(
			(found) => found.host === host || found.host === name.toLowerCase(),
		);
		return isNamed ? [] : [{ ...finding('forced-down', levels.warning, { name }), host }];
	});
