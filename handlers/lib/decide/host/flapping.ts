/**
 * Counts the failures of a host that fails again and again. Each return restarts its grace period,
 * so it may never be recovered. Only findings and events use the count.
 *
 * A series begins when a host fails during its cooldown, and ends with a complete cooldown.
 */

import { maxNameLength } from '../../limits.ts';
import type { HostState, View } from '../../model/kv.ts';
import type { World } from '../../model/world.ts';
import { firstOutageStart, isFailedOrCoolingDown, lastOutageStart } from './state.ts';

/**
 * Compat 0.2.0: a view stores each series among its `watches`, because that release refuses
 * additional keys. `saw` is the number of failures, and `changed` the start of the last one.
 */
const flapsKey = (host: string): string => `flaps ${host}`;

/** Whether this key of a view's `watches` holds a series of failures. */
export const isFlapsKey = (name: string): boolean => name.startsWith(flapsKey(''));

/** Half of the space that `statesThatFit` leaves in a view. */
const maxBytes = 16 * 1024;

const bytesOf = (entry: unknown): number => Buffer.byteLength(JSON.stringify(entry));

/** Whether the space for series is so full that those of further hosts may have been left out. */
export function mayOmitFlappingHosts({ watches }: View): boolean {
	const sizes = Object.entries(watches).flatMap((entry) =>
		isFlapsKey(entry[0]) ? [bytesOf(entry)] : [],
	);
	// An entry takes less than `2 * maxNameLength` bytes. With that much free, none was left out.
	return sizes.reduce((sum, size) => sum + size, 0) > maxBytes - 2 * maxNameLength;
}

/** Returns the number of failures in the host's current series, or 0 if it has none. */
export const failuresInSeries = (host: string, { watches }: View): number =>
	watches[flapsKey(host)]?.saw ?? 0;

/** Returns the series in the form in which a view stores them, the longest first. */
export function flapsToStore(
	states: ReadonlyMap<string, HostState>,
	{ stored, self, bootId, uptime }: World,
): View['watches'] {
	const view = stored.views[self]?.value;
	const previous = view?.boot_id === bootId ? view.watches : {};
	const series = [...states].flatMap(([host, state]) => {
		const [first, began] = [firstOutageStart(state), lastOutageStart(state)];
		if (first === null || began === null || began <= Math.max(first, 0)) return [];
		const isNotified = stored.incidents[host]?.value.state === 'notified';
		if (state.planned || isNotified || !isFailedOrCoolingDown(state, uptime)) return [];
		const key = flapsKey(host);
		const { saw, changed } = previous[key] ?? { saw: 1, changed: null };
		const failures = began === changed ? saw : saw + 1;
		return key.length > maxNameLength ? [] : [[key, { saw: failures, changed: began }] as const];
	});
	let bytes = 0;
	return Object.fromEntries(
		series
			.sort(([, a], [, b]) => b.saw - a.saw)
			.filter((entry) => {
				bytes += bytesOf(entry);
				return bytes <= maxBytes;
			}),
	);
}
