/**
 * Decides whether the readings of a BMC prove that its host is off. They are taken on three
 * occasions, and `provesPowerOff` judges all of them. The callers add that nothing may contradict
 * the BMC: a host that is up on any network is never proven off.
 */

import type { EpochMs, Seconds, UptimeSeconds } from '../../base/time.ts';
import { type Fencing, lastReadingAt } from '../../model/incident.ts';
import { timers } from '../../model/timers.ts';
import type { HostState, PowerSeries } from '../../model/view.ts';
import { isHeldByStormGates } from './state.ts';

/** Consecutive readings of `off`. Durations are in seconds. */
interface OffReadings {
	readonly count: number;
	/** From the first reading to the last. */
	readonly length: Seconds;
	readonly ageOfFirst: Seconds;
	readonly ageOfLast: Seconds;
}

/** What a proof needs on each occasion, besides the required number of readings. */
const requirements = {
	/** In rounds of fencing: after our power-off, or in mode `verify`. */
	round: { minLength: 0, maxAgeOfFirst: Infinity, maxAgeOfLast: timers.fencingProofLifetime },
	/** In the grace period. Nothing keeps the host off, so the whole series must be recent. */
	early: { minLength: 0, maxAgeOfFirst: timers.powerLossProofLifetime, maxAgeOfLast: Infinity },
	/**
	 * In a storm, where the power may return and hosts are switched on one by one. Each controller
	 * has its own series on its own clock, and expires it itself in `keptPowerSeries`.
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
 * Returns the readings of a series in a view. It does not count them, so the count is that of early
 * readings, which begin `timers.powerReadingInterval` apart. The 50 ms allow for the uptime's steps
 * of 10 ms.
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

/** Returns the readings of an incident's rounds. It dates only the last, in wall ms like `now`. */
export function offReadingsInRounds(
	fencing: Fencing | undefined,
	now: EpochMs,
): OffReadings | null {
	const lastAt = lastReadingAt(fencing);
	if (fencing === undefined || lastAt === undefined) return null;
	const ageOfLast = Math.abs(now - lastAt) / 1000;
	return { count: fencing.readings, length: 0, ageOfFirst: Infinity, ageOfLast };
}

/** Whether one controller's series is long enough for a proof in a storm. */
export const hasLongBeenOff = (series: PowerSeries | null): boolean =>
	provesPowerOff('storm', offReadingsInView(series, series?.lastAt ?? 0), 1);

/** Returns the host's series, or null if there is none or its last reading has expired. */
export function unexpiredPowerSeries(last: HostState | undefined, uptime: UptimeSeconds) {
	const series = last?.power ?? null;
	return series && uptime - series.lastAt <= timers.powerReadingLifetime ? series : null;
}

/**
 * Returns the series that the host's next state keeps. In a storm an expired one stays, because a
 * slow BMC or PDU may still continue it. It is shortened to less than `timers.stormPowerOffProof`,
 * so only a new reading makes it a proof.
 */
export function keptPowerSeries(
	last: HostState | undefined,
	uptime: UptimeSeconds,
): PowerSeries | null {
	const unexpired = unexpiredPowerSeries(last, uptime);
	if (unexpired || !last?.power) return unexpired;
	const { answer, firstAt, lastAt } = last.power;
	const isInStorm = isHeldByStormGates(last) || hasLongBeenOff(last.power);
	if (!isInStorm || answer === 'nothing' || uptime - lastAt > timers.maxPowerReadingGap)
		return null;
	return { answer, firstAt: Math.max(firstAt, lastAt - timers.stormPowerOffProof + 1), lastAt };
}
