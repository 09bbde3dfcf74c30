/** The two grace periods that follow from the settings, as the controllers compute them. */

import { gracePeriodMs } from '#core/decide/host/outage.ts';
import type { Settings } from '#core/model/settings.ts';

export interface GracePeriods {
	/** For a host that is down on all networks. */
	readonly unreachableSeconds: number;
	/** For a host that is still up on one network. */
	readonly partlyReachableSeconds: number;
}

export function gracePeriodsOf(settings: Settings): GracePeriods {
	const allDown = Object.fromEntries(settings.networks.map((name) => [name, 'down' as const]));
	return {
		unreachableSeconds: gracePeriodMs(allDown, settings) / 1000,
		partlyReachableSeconds: gracePeriodMs({ ...allDown, [settings.hub]: 'up' }, settings) / 1000,
	};
}
