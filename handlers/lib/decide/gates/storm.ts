/**
 * The three gates against mass evacuations (I6). To Consul a dead switch looks like several dead
 * hosts, and evacuating them would restart VMs that still run. So a failed host is held by:
 *
 * - `together`, the storm gate, if at least `storm.at_once` other hosts failed at about the same
 *   time (`witnesses.ts`). That is called a storm. The hold ends once the other hosts have been
 *   back for `timers.stormCooldown`, once the host's BMC proves it off (`isProvenOffInStorm`), or
 *   after a time that the operator has configured (`storm-hold-end.ts`).
 * - `gap`, if the host failed in or near an observation gap: a period in which this controller
 *   could not observe whether other hosts failed, too. The hold ends `timers.stormCooldown` after
 *   the gap.
 * - `hourly-limit`, if `storm.per_hour` other hosts were recovered within the last hour.
 *
 * The last two gates do not apply in a storm, so that a rack without power is recovered as a whole.
 */

import type { EpochMs } from '../../base/time.ts';
import { isUpNowhere } from '../../model/health.ts';
import { hostOfRecord } from '../../model/history.ts';
import type { Cause } from '../../model/hold.ts';
import {
	failureTimeMs,
	type Incident,
	isFencedInStorm,
	lastReadingAt,
	nonPowerProofOf,
} from '../../model/incident.ts';
import { timers, timersMs } from '../../model/timers.ts';
import { type BmcAnswer, includesBoot } from '../../model/view.ts';
import type { HostFacts, PlanContext, World } from '../../model/world.ts';
import { hasConfirmedBlock } from '../fencing/block.ts';
import { isProvenOffInStorm } from '../fencing/power-loss.ts';
import { bootEndOf } from '../host/boot.ts';
import { observationGapsOn } from '../host/observation-gaps.ts';
import { graceStartOf, isHeldBy } from '../host/state.ts';
import { otherViews } from '../host/vote.ts';
import { correlatedHosts, isInStorm, outagesOfFailedHost } from './witnesses.ts';

/** A hold names up to this many hosts of the storm, even if fewer are enough to close the gate. */
export const namedHostCount = 4;

// The gate `together`

/**
 * Keeps a host of a storm held for as long as it may be booting. Its neighbours may have
 * booted much faster, and it would then be powered off as a single failure.
 */
export function holdDuringBoot(facts: HostFacts, context: PlanContext): Cause | null {
	const wasHeld = isHeldBy(facts.last, 'together');
	return wasHeld && context.uptime < bootEndOf(facts, context) ? { kind: 'may-be-booting' } : null;
}

export function stormHold(facts: HostFacts, context: PlanContext): Cause | null {
	const { host } = facts;
	const { atOnce } = context.settings.storm;
	const others = correlatedHosts(host, Math.max(atOnce, namedHostCount), context);
	if (others.length < atOnce) return holdDuringBoot(facts, context);
	// A host that is proven off runs no VMs.
	if (isProvenOffInStorm(host, context)) return null;
	return { kind: 'fell-together', others, power: lastBmcAnswer(host, context) };
}

/**
 * Returns what the message about a held host says of its BMC. The controllers take turns at a
 * shared device, so one controller's reading can fail, or expire before its next turn. Another's
 * then stands in, so that the message does not keep changing. Behind a dead PDU all readings can
 * expire, so a BMC of which no controller has a reading counts as silent, too.
 */
function lastBmcAnswer(host: string, context: PlanContext): BmcAnswer | null {
	const { states, settings, uptime } = context;
	const own = states.get(host);
	const ofPeers = otherViews(context).map(([, { hosts }]) => hosts.get(host));
	const answers = [own, ...ofPeers].flatMap((state) => state?.power?.answer ?? []);
	const isPolled = settings.fencing.mode !== 'none' && settings.mode === 'act';
	const isOverdue =
		isPolled && uptime - (graceStartOf(own) ?? uptime) > timers.powerReadingLifetime;
	return answers.find((one) => one !== 'nothing') ?? answers[0] ?? (isOverdue ? 'nothing' : null);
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
	const failedAt = { first: Math.min(...starts), latest: Math.max(...starts) };
	// A gap that began well after the host's failure has hidden nothing, because the other hosts'
	// failures would have been detected by then (I18). For a host that is still up on some network,
	// that takes longer: the other hosts' reach checks go on passing for a while, and hide their
	// failures. A gap that includes this controller's boot has no known start, so it always counts as
	// early enough.
	const skew = isUpNowhere(vector) ? timers.detectionSkew : timers.reachCheckTrustedAfter;
	const isLostInGap = (network: string) =>
		observationGapsOn(network, context).some(
			(gap) =>
				(includesBoot(gap) || gap.began <= failedAt.latest + skew) &&
				failedAt.first - (gap.ended ?? context.uptime) <= timers.stormWindow,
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

/**
 * Returns the hosts that count towards `storm.per_hour`. A host that was fenced at the timed end of
 * a storm's hold (`isFencedInStorm`) does not count.
 */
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

/** Whether the incident's notification, block or power-off was within the last hour. */
function isInRatePeriod({ notified_at, fencing }: Incident, isBlocked: boolean, now: EpochMs) {
	// A power-off counts from the moment in which it is committed to KV. If fencing has failed since,
	// the power-off counts only if the BMC reports off, if the host was blocked instead, or if the
	// BMC was contradicted (`doubt`), because we may then have cut another host's power.
	const hasPowerOffFailed =
		fencing && fencing.failures > 0 && fencing.power !== 'off' && !fencing.doubt && !isBlocked;
	// A power-off that is not sent yet has no `off_at`. The end of its lease stands in for that time.
	const isUnderWay = fencing?.offs && (isBlocked || fencing.last_result === undefined);
	const offAt = fencing?.off_at ?? (isUnderWay ? fencing.next_try : undefined);
	const at = notified_at ?? (hasPowerOffFailed ? undefined : offAt);
	// The absolute value drops a record from the far future, dated before the clock was set back.
	return at !== undefined && Math.abs(now - at) < timersMs.rateLimitPeriod;
}

/**
 * Whether an incident is exempt from `storm.per_hour` because we found its host off, and did not
 * have to power it off.
 *
 * - Hosts that lost their power together are exempt. Otherwise a power outage would use up the
 *   limit, and the next host to crash would not be recovered.
 * - A single host is not exempt, because a VM may be switching off every host that it is moved to.
 *   A host counts as single if no other host has an incident from that time, or if its proof was
 *   read within `stormWindow` of its failure. In a storm, a proof takes longer than that
 *   (`stormPowerOffProof`).
 * - In fencing mode `verify` these two cases are not told apart, and every host that is proven off
 *   is exempt.
 * - A host that runs its crash kernel is never exempt, because a VM may be crashing one host after
 *   the other.
 * - A host that is blocked in Ceph is exempt only if no power-off was tried first, as with
 *   `fencing.block_after`.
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
