/**
 * Counts the failures of a host that fails again and again. Each return restarts its grace period,
 * so it may never be recovered. Only findings and events use the count.
 *
 * A series begins when a host fails during its cooldown, and ends with a complete cooldown.
 */

import { maxNameLength } from '../../base/limits.ts';
import { storedBytesOfFlaps } from '../../codecs/view.ts';
import { recentOutagesOf } from '../../model/ledger.ts';
import type { FlapSeries, View } from '../../model/view.ts';
import type { PlanContext } from '../../model/world.ts';
import { isFailedOrCoolingDown, ownView } from './state.ts';

/** Half of the space that `statesThatFit` leaves in a view. */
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
		// The dates of one outage have the same end.
		const latest = outages.find(({ end }) => end === outages.at(-1)?.end);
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
				const size = storedBytesOfFlaps(host, series);
				bytes += size ?? 0;
				return size !== null && bytes <= maxBytes;
			}),
	);
}
