/**
 * The three gates against mass evacuations (I6). To Consul a dead switch looks like several dead
 * hosts, and evacuating them would restart VMs that still run. So a failed host is held by:
 *
 * - `together`, the storm gate, if at least `storm.at_once` other hosts failed at about the same
 *   time (`witnesses.ts`). That is a storm. The hold ends once the others have been back for
 *   `stormCooldown`, the host is proven off (`isProvenOffInStorm`), or its time is over
 *   (`gates/storm-hold-end.ts`).
 * - `gap`, if it failed while this controller could not observe whether others did, too. The hold
 *   ends `stormCooldown` after the gap.
 * - `hourly-limit`, if `storm.per_hour` other hosts were recovered within the last hour.
 *
 * The last two do not apply in a storm, so that a rack without power is recovered as a whole.
 *
 * Times are seconds since this controller booted. Only `now` and those in incidents are wall ms.
 */

import { isUpNowhere } from '../../model/health.ts';
import type { Cause } from '../../model/hold.ts';
import {
	failureTimeMs,
	hostOfRecord,
	type Incident,
	isFencedInStorm,
	lastReadingAt,
	nonPowerProofOf,
} from '../../model/incident.ts';
import { timers, timersMs } from '../../model/timers.ts';
import { includesBoot } from '../../model/view.ts';
import type { HostFacts, PlanContext, World } from '../../model/world.ts';
import { observationGapsOn } from '../host/observation-gaps.ts';
import { hasConfirmedBlock } from '../recovery/block.ts';
import { isProvenOffInStorm } from '../recovery/power-loss.ts';
import { correlatedHosts, isInStorm, outagesOfFailedHost } from './witnesses.ts';

/** Up to this many correlated hosts are named in a hold, also if fewer would close the gate. */
const namedHostCount = 4;

// The gate `together`

export function stormHold({ host }: HostFacts, context: PlanContext): Cause | null {
	const { atOnce } = context.settings.storm;
	const others = correlatedHosts(host, Math.max(atOnce, namedHostCount), context);
	// A host that is proven off runs no VMs.
	if (others.length < atOnce || isProvenOffInStorm(host, context)) return null;
	return { kind: 'fell-together', others, power: context.states.get(host)?.power?.answer ?? null };
}

// The gate `gap`

/**
 * Holds a host that lost a network during or near an observation gap. All other hosts may have
 * lost it too and come back unobserved, so this one may only be the last port of a repaired switch,
 * or the last host to boot. Only a gap on all networks can explain an unreachable host.
 */
export function gapHold(facts: HostFacts, context: PlanContext): Cause | null {
	const { host, vector, incident } = facts;
	// The recovery began before the gap, when the other hosts could be observed.
	if (incident || isInStorm(host, context)) return null;
	const { networks } = context.settings;
	const starts = outagesOfFailedHost(host, context).map(({ start }) => start);
	const own = { first: Math.min(...starts), latest: Math.max(...starts) };
	// A later gap has hidden nothing (I18). The neighbours of a reachable host are masked at first.
	const skew = isUpNowhere(vector) ? timers.detectionSkew : timers.reachCheckTrustedAfter;
	const isLostInGap = (network: string) =>
		observationGapsOn(network, context).some(
			(gap) =>
				(includesBoot(gap) || gap.began <= own.latest + skew) &&
				own.first - (gap.ended ?? context.uptime) <= timers.stormWindow,
		);
	if (isUpNowhere(vector))
		return networks.every(isLostInGap) ? { kind: 'after-total-outage' } : null;
	const network = networks.find((name) => vector[name] === 'down' && isLostInGap(name));
	return network === undefined ? null : { kind: 'fell-in-gap', network };
}

// The gate `hourly-limit`

export function hourlyLimitHold({ host }: HostFacts, context: PlanContext): Cause | null {
	if (isInStorm(host, context)) return null;
	const counted = context.shared.rateLimitedHosts();
	const others = counted.includes(host) ? counted.filter((other) => other !== host) : counted;
	return others.length >= context.settings.storm.perHour ? { kind: 'per-hour', others } : null;
}

/** Returns the hosts that count towards `storm.per_hour`. */
export function hostsCountedInRateLimit({ stored, now }: World): string[] {
	const closed = Object.entries(stored.history).map(
		([key, entry]) => [hostOfRecord(key, entry.value), entry] as const,
	);
	const all = [...Object.entries(stored.incidents), ...closed];
	const records = all.map(([, { value }]) => value);
	const counted = all.filter(([name, { value }]) => {
		const isBlocked = hasConfirmedBlock({ host: name, incident: value }, stored);
		if (!isInRatePeriod(value, isBlocked, now)) return false;
		return !isFencedInStorm(value) && !isExemptPowerLoss(value, records);
	});
	return [...new Set(counted.map(([name]) => name))];
}

/** Whether the notification, the block or the power-off was within the period. Times are wall ms. */
function isInRatePeriod({ notified_at, fencing }: Incident, isBlocked: boolean, now: number) {
	// A power-off counts from its commit. After a failure of fencing it counts only once the BMC
	// reports off, or if it was contradicted (`doubt`): it may then have cut another host's power.
	const hasPowerOffFailed =
		fencing && fencing.failures > 0 && fencing.power !== 'off' && !fencing.doubt && !isBlocked;
	const isUnderWay = fencing?.offs && (isBlocked || fencing.last_result === undefined);
	const offAt = fencing?.off_at ?? (isUnderWay ? fencing.next_try : undefined);
	const at = notified_at ?? (hasPowerOffFailed ? undefined : offAt);
	// The absolute value drops a record from the far future, dated before the clock was set back.
	return at !== undefined && Math.abs(now - at) < timersMs.rateLimitPeriod;
}

/**
 * Whether a host that was found off is exempt from the rate limit.
 *
 * - Hosts that lost their power together are exempt. Otherwise a power outage would use up the
 *   limit, and the next host to crash would not be recovered.
 * - A single host is not, because a VM may be switching off every host that it is moved to. A
 *   host counts as single if no other has an incident from that time, or if it was read as off
 *   within `stormWindow` of its failure. A proof in a storm takes longer (`stormPowerOffProof`).
 * - In fencing mode `verify` the two are not told apart, and every proven host is exempt.
 * - A host that runs its crash kernel is never exempt: a VM may be crashing one host after the
 *   other. Neither is a blocked host, except by `block_after`, which tries no power-off first.
 */
function isExemptPowerLoss(incident: Incident, records: readonly Incident[]): boolean {
	const { fencing, failed_at = -Infinity } = incident;
	const proof = nonPowerProofOf(incident);
	if (proof !== null) return proof === 'block' && fencing?.offs === 0;
	if (fencing?.proven_at === undefined) return false;
	if (fencing.offs > 0) return false;
	const readAfterMs = (lastReadingAt(fencing) ?? Infinity) - failed_at;
	const isCompanion = (other: Incident) =>
		other !== incident &&
		Math.abs(failureTimeMs(other) - failureTimeMs(incident)) <= timersMs.stormWindow;
	return (
		fencing.mode !== 'power-off' ||
		(readAfterMs >= timersMs.stormWindow && records.some(isCompanion))
	);
}
