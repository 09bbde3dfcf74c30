/**
 * Decides whether the readings of a BMC prove that its host is off. A BMC is read on three
 * occasions, which `requirements` lists, and `provesPowerOff` judges the readings of each. The
 * callers also demand that nothing contradicts the BMC: a host that is up on any network is never
 * proven off.
 *
 * A "series" is one controller's consecutive readings of one BMC that all gave the same answer. A
 * "storm" is the failure of several hosts at about the same time, as when a rack loses its power.
 */

import type { EpochMs, Seconds, UptimeSeconds } from '../../base/time.ts';
import { type Fencing, lastReadingAt } from '../../model/incident.ts';
import { timers } from '../../model/timers.ts';
import type { HostState, PowerSeries } from '../../model/view.ts';
import type { World } from '../../model/world.ts';
import { isHeldByStormGates, liveViews } from './state.ts';

/** Consecutive readings of `off`. */
interface OffReadings {
	readonly count: number;
	/** From the first reading to the last. */
	readonly length: Seconds;
	readonly ageOfFirst: Seconds;
	readonly ageOfLast: Seconds;
}

/** What a proof needs on each occasion, besides the required number of readings. */
const requirements = {
	/** Readings during fencing: after our power-off, or in the mode `verify`, which only reads. */
	round: { minLength: 0, maxAgeOfFirst: Infinity, maxAgeOfLast: timers.fencingProofLifetime },
	/**
	 * Readings during the grace period, of a host that has lost its power by itself. Nothing keeps
	 * such a host off, so the whole series must be recent.
	 */
	early: { minLength: 0, maxAgeOfFirst: timers.powerLossProofLifetime, maxAgeOfLast: Infinity },
	/**
	 * Readings in a storm. The power may return, and hosts are then switched on one by one, so the
	 * series must be long. Its age is not limited here, because another controller's series is dated
	 * by that controller's uptime. Each controller expires its own in `keptPowerSeries`.
	 */
	storm: { minLength: timers.stormPowerOffProof, maxAgeOfFirst: Infinity, maxAgeOfLast: Infinity },
};

export function provesPowerOff(
	occasion: keyof typeof requirements,
	readings: OffReadings | null,
	requiredCount: number,
): boolean {
	if (readings === null || readings.count < requiredCount) return false;
	const { minLength, maxAgeOfFirst, maxAgeOfLast } = requirements[occasion];
	const { length, ageOfFirst, ageOfLast } = readings;
	return length >= minLength && ageOfFirst <= maxAgeOfFirst && ageOfLast <= maxAgeOfLast;
}

/**
 * Returns the readings of a series, or null unless they are "off". A series stores only its first
 * and last time, so the count is derived from its length. That assumes readings that begin
 * `timers.powerReadingInterval` apart, as those in the grace period do. The added 50 ms make a
 * series of exactly n intervals count as n + 1 readings, even if it was measured a little short:
 * the uptime advances in steps of 10 ms.
 */
export function offReadingsInView(
	series: PowerSeries | null,
	uptime: UptimeSeconds,
): OffReadings | null {
	if (series?.answer !== 'off') return null;
	const length = Math.max(0, series.lastAt - series.firstAt);
	const count = Math.ceil((length + 0.05) / timers.powerReadingInterval);
	return { count, length, ageOfFirst: uptime - series.firstAt, ageOfLast: uptime - series.lastAt };
}

/**
 * Returns the readings that were taken during fencing, from the host's incident. The incident dates
 * only the last reading, so the length of the series and the age of its first are unknown.
 */
export function offReadingsInRounds(
	fencing: Fencing | undefined,
	now: EpochMs,
): OffReadings | null {
	const lastAt = lastReadingAt(fencing);
	if (fencing === undefined || lastAt === undefined) return null;
	// A reading that is dated far in the future, by a wrong clock, must not count as recent.
	const ageOfLast = Math.abs(now - lastAt) / 1000;
	return { count: fencing.readings, length: 0, ageOfFirst: Infinity, ageOfLast };
}

/**
 * Whether one controller's series is long enough for a proof in a storm. Its age does not matter,
 * so the time of its last reading stands in for the current uptime.
 */
export const hasLongBeenOff = (series: PowerSeries | null): boolean =>
	provesPowerOff('storm', offReadingsInView(series, series?.lastAt ?? 0), 1);

/**
 * Returns the series in `last`, which is the host's state from the previous cycle. Returns null if
 * there is none, or if its last reading has expired.
 */
export function unexpiredPowerSeries(last: HostState | undefined, uptime: UptimeSeconds) {
	const series = last?.power ?? null;
	return series && uptime - series.lastAt <= timers.powerReadingLifetime ? series : null;
}

/**
 * Returns the series that the host's updated state keeps. In a storm, an expired series stays for
 * up to `timers.maxPowerReadingGap`, because a slow BMC or PDU may still continue it. A series of
 * `off` is then shortened to just below `timers.stormPowerOffProof`, so that it is no proof until a new
 * reading extends it. A series in which the BMC did not answer (`nothing`) is not kept that way.
 *
 * The host counts as in a storm if a gate against mass evacuations held it in the previous cycle,
 * or if its series is already long enough for a proof. With `storm.recover_after`, a long series of
 * `on` outlasts the hold, too. While the first power-offs keep a rack's PDU busy, the last hosts
 * cannot be read, and a new series would begin their wait for a boot anew.
 */
export function keptPowerSeries(
	last: HostState | undefined,
	{ uptime, settings }: Pick<World, 'uptime' | 'settings'>,
): PowerSeries | null {
	const unexpired = unexpiredPowerSeries(last, uptime);
	if (unexpired || !last?.power) return unexpired;
	const { answer, firstAt, lastAt } = last.power;
	const awaitsPowerOff =
		!!settings.storm.recoverAfterMs && answer === 'on' && lastAt - firstAt >= timers.stormWindow;
	const isInStorm = isHeldByStormGates(last) || hasLongBeenOff(last.power) || awaitsPowerOff;
	if (!isInStorm || answer === 'nothing' || uptime - lastAt > timers.maxPowerReadingGap)
		return null;
	if (answer === 'on') return last.power;
	return { ...last.power, firstAt: Math.max(firstAt, lastAt - timers.stormPowerOffProof + 1) };
}

/** Returns the series of all live controllers for a host. */
export const powerSeriesOf = (host: string, world: World): PowerSeries[] =>
	liveViews(world).flatMap(([, { hosts }]) => hosts.get(host)?.power ?? []);
