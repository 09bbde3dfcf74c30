/** Tells whether any controller can use a host's BMC, from what their fencing checks have stored. */

import { wrongBmcOf } from '../../decide/host/bmc-trust.ts';
import { liveViews } from '../../decide/host/state.ts';
import { reasons } from '../../messages/reasons.ts';
import type { BmcFault } from '../../model/kv.ts';
import type { World } from '../../model/world.ts';

/**
 * Returns the fault of a host's BMC if every controller that has polled it found one. Returns null
 * if any of them can power the host off. A wrong BMC is used by none, whichever has found it.
 * A missing entry needs no poll, which may be minutes away.
 */
export function bmcFault(host: string, world: World): BmcFault | null {
	const { settings, stored } = world;
	if (settings.fencing.mode === 'none') return null;
	if (world.readiness?.hostsWithoutBmc.has(host))
		return { kind: 'unusable', error: reasons.noBmcEntry };
	const wrong = wrongBmcOf(host, stored);
	if (wrong) return wrong;
	const reports = liveViews(world).flatMap(([name]) => {
		const report = stored.bmcs[name]?.value;
		return report && (report.faults[host] || hasReadBmc(name, host, world) !== false) ? report : [];
	});
	const found = reports.flatMap(({ faults }) => faults[host] ?? []);
	return found.length === reports.length ? (found[0] ?? null) : null;
}

/** Whether a controller has ever read all outlets of the host; undefined if it has not said. */
const hasReadBmc = (controller: string, host: string, { stored }: World): boolean | undefined =>
	stored.annotations['bmcs-read'][controller]?.value.read[host];

/** Whether the checks have tried to read the host's outlets, and none has had the time. */
export function isBmcUnread(host: string, world: World): boolean {
	if (world.settings.fencing.mode === 'none') return false;
	const results = liveViews(world).map(([name]) => hasReadBmc(name, host, world));
	return results.includes(false) && !results.includes(true);
}
