/**
 * Counts the failures of a flapping host, which fails again and again. Each return restarts its
 * grace period, so it may never be recovered, and operators have to be told. Only findings and
 * events use the count.
 *
 * The cooldown is the time of `timers.stormCooldown` after a host has come back. A series of
 * failures begins when the host fails again during its cooldown, and ends when a cooldown passes
 * without a failure. Each controller stores its series in its view, which is its state in KV.
 */

import { maxNameLength } from '../../base/limits.ts';
import { storedBytesOfFlaps } from '../../codecs/view.ts';
import { recentOutagesOf } from '../../model/ledger.ts';
import type { FlapSeries, View } from '../../model/view.ts';
import type { PlanContext } from '../../model/world.ts';
import { isFailedOrCoolingDown, ownView } from './state.ts';

/** The space for all series: half of what the hosts' states (`statesThatFit`) leave in a view. */
const maxBytes = 16 * 1024;

/** Whether the space for series is so full that those of further hosts may have been left out. */
export function mayOmitFlappingHosts({ flaps }: View): boolean {
	const sizes = [...flaps].map(([host, series]) => storedBytesOfFlaps(host, series) ?? 0);
	// An entry takes less than `2 * maxNameLength` bytes. With that much free, none was left out.
	return sizes.reduce((sum, size) => sum + size, 0) > maxBytes - 2 * maxNameLength;
}

/** Returns the number of failures in the host's current series, or 0 if it has none. */
export const failuresInSeries = (host: string, { flaps }: View): number =>
	flaps.get(host)?.failures ?? 0;

/** Returns the series of all flapping hosts that fit into a view, the longest first. */
export function nextFlaps(context: PlanContext): View['flaps'] {
	const { states, ledger, stored, uptime } = context;
	const previous = ownView(context)?.flaps;
	const all = [...states].flatMap(([host, state]): [string, FlapSeries][] => {
		const outages = recentOutagesOf(ledger.get(host));
		// The ledger, this controller's record of recent outages, can have several dates for one
		// outage. They all have the same end, so this finds the first date of the latest outage.
		const latest = outages.find(({ end }) => end === outages.at(-1)?.end);
		// A single outage is no series, and an outage from before this controller's boot is not
		// counted.
		if (latest === undefined || latest === outages[0] || latest.start <= 0) return [];
		const isNotified = stored.incidents[host]?.value.state === 'notified';
		if (state.isPlanned || isNotified || !isFailedOrCoolingDown(state, uptime)) return [];
		const { failures, lastStart } = previous?.get(host) ?? { failures: 1, lastStart: null };
		const isNew = latest.start !== lastStart;
		return [[host, { failures: isNew ? failures + 1 : failures, lastStart: latest.start }]];
	});
	let bytes = 0;
	return new Map(
		all
			.sort(([, a], [, b]) => b.failures - a.failures)
			.filter(([host, series]) => {
				// The size is null if the host's name is too long to be stored.
				const size = storedBytesOfFlaps(host, series);
				bytes += size ?? 0;
				return size !== null && bytes <= maxBytes;
			}),
	);
}
