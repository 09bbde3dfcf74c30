/**
 * The three gates against mass evacuations (I6). To Consul a dead switch looks like several dead
 * hosts, and evacuating them would restart VMs that still run. So a failed host is held by:
 *
 * - `together`, the storm gate, if at least `storm.at_once` other hosts failed at about the same
 *   time. That is a storm. The hold ends once the others have been back for `stormCooldown`, or the
 *   host is proven off (`isProvenOffInStorm`). Its only timeout is `fencing.block_after`.
 * - `gap`, if it failed while this controller could not observe whether others did, too. The hold
 *   ends `stormCooldown` after the gap.
 * - `hourly-limit`, if `storm.per_hour` other hosts were recovered within the last hour.
 *
 * The last two do not apply in a storm, so that a rack without power is recovered as a whole.
 *
 * A "neighbour" is any other host: the gates use no topology. It is "masked" if Consul has it down,
 * and only its reach checks keep it from failing. Those are its own TCP checks of the controllers
 * (`host/reach-checks.ts`), which can still pass for some seconds after its link has failed.
 *
 * Times are seconds since this controller booted. Only `now` and those in incidents are wall ms.
 */

import { isUpNowhere } from '../../model/health.ts';
import type { Cause } from '../../model/hold.ts';
import {
	failureTimeMs,
	hostOfRecord,
	type Incident,
	lastReadingAt,
	nonPowerProofOf,
} from '../../model/incident.ts';
import { powerOffMode } from '../../model/settings.ts';
import { timers, timersMs } from '../../model/timers.ts';
import type { HostState, OutageStarts } from '../../model/view.ts';
import type { HostFacts, PlanContext } from '../../model/world.ts';
import { evaluateHost } from '../host/evaluate.ts';
import { observationGapsOn } from '../host/observation-gaps.ts';
import { evacuatedHosts } from '../host/out-of-service.ts';
import { hasCatalogOutageOn } from '../host/outage.ts';
import { isPlannedOutage } from '../host/probes.ts';
import { hasLiveAgentWithoutReachChecks, maskedSince } from '../host/reach-checks.ts';
import {
	hasLongRunWithoutNetwork,
	isFailedOrCoolingDown,
	isLastKnownFailed,
	lastOutageStart,
	outageStartsOf,
	phaseOf,
	returnedAt,
} from '../host/state.ts';
import { hasConfirmedBlock } from '../recovery/block.ts';
import { isProvenOffInStorm } from '../recovery/power-loss.ts';

/** The host whose recovery is in question. */
interface Candidate extends OutageStarts {
	/** It lost all networks, and none of them long before the others. */
	readonly hasLostAllNetworks: boolean;
	/** When a masked neighbour counts as failed. `while-stale`: for `timers.reachCheckLag`. */
	readonly maskedNeighboursCount: 'always' | 'while-stale' | 'never';
}

/** Another host, which may have failed for the same reason as the candidate. */
interface OtherHost extends OutageStarts {
	/** Its last known phase is `failed`, or it is masked and counts as failed. */
	readonly isDown: boolean;
	/** When it last came back, if ever. If `isDown`, that may be before its latest failure. */
	readonly backAt: number | null;
}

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

function isInStorm(host: string, context: PlanContext): boolean {
	const { atOnce } = context.settings.storm;
	return correlatedHosts(host, atOnce, context).length >= atOnce;
}

/**
 * Returns up to `limit` other hosts whose failures are correlated with that of `host`. Planned
 * outages do not count. An evacuated host does if it fails at the same moment: it shows a switch (I18).
 */
function correlatedHosts(host: string, limit: number, context: PlanContext): string[] {
	const candidate = candidateOf(host, context);
	const correlated: string[] = [];
	for (const [name, state] of context.states) {
		if (name === host || (state.isPlanned && !isEvacuatedWitness(name, state, candidate, context)))
			continue;
		const neighbour = otherHostOf(name, state, candidate, context);
		if (neighbour === null || !isWithinStormWindow(neighbour, candidate)) continue;
		// A fault that spared one of the neighbour's networks cannot have cut the candidate off from
		// all. The exception is a simultaneous failure: one switch may carry all networks of the
		// candidate, and only some of the neighbour's.
		const mayBeOtherFault =
			candidate.hasLostAllNetworks && !failedSimultaneously(neighbour, candidate);
		if (mayBeOtherFault && stayedUpOnSomeNetwork(name, state, context)) continue;
		correlated.push(name);
		if (correlated.length === limit) break;
	}
	return correlated;
}

const isEvacuatedWitness = (
	host: string,
	state: HostState,
	{ latest }: Candidate,
	context: PlanContext,
) =>
	isSimultaneous(lastOutageStart(state) ?? -Infinity, latest) &&
	evacuatedHosts(context.stored).has(host) &&
	!isPlannedOutage(evaluateHost(host, context));

function candidateOf(host: string, context: PlanContext): Candidate {
	const { states, settings, uptime } = context;
	const state = states.get(host);
	const hasLostAllNetworks =
		state !== undefined &&
		settings.networks.every(
			(n) => hasCatalogOutageOn(n, state) && !hasLongRunWithoutNetwork(state, n, uptime),
		);
	const candidate = { ...failureStartsOf(host, context), hasLostAllNetworks };
	// If the candidate has a live agent but no reach checks, one fault can fail it and only mask its
	// neighbours. They then count as down without a time limit.
	if (hasLiveAgentWithoutReachChecks(host, context))
		return { ...candidate, maskedNeighboursCount: 'always' };
	// After `detectionSkew`, masked neighbours no longer count. Otherwise a neighbour whose agent has a
	// new address, and so keeps failing in gossip, would delay this recovery each time.
	if (hasLostAllNetworks && uptime >= candidate.latest + timers.detectionSkew)
		return { ...candidate, maskedNeighboursCount: 'never' };
	return { ...candidate, maskedNeighboursCount: 'while-stale' };
}

/** Returns null if the host has not failed lately. */
function otherHostOf(
	host: string,
	state: HostState,
	{ maskedNeighboursCount, latest }: Candidate,
	context: PlanContext,
): OtherHost | null {
	const starts = recordedStarts(host, state, context);
	const maskedAt = maskedNeighboursCount === 'never' ? null : maskedSince(host, state, context);
	const mayBeStale = maskedAt !== null && context.uptime - maskedAt < timers.reachCheckLag;
	if (maskedAt !== null && (mayBeStale || maskedNeighboursCount === 'always'))
		return { first: starts?.first ?? maskedAt, latest: maskedAt, isDown: true, backAt: null };
	// A server that has just restarted may be unable to confirm that a running host has lost a network.
	const unknownAt = (!starts && state.undecidedSince) || -Infinity;
	const isReadable = Object.values(context.reads).every(({ ok }) => ok);
	const facts = isReadable && isSimultaneous(unknownAt, latest) && evaluateHost(host, context);
	if (facts && !isUpNowhere(facts.vector) && !isPlannedOutage(facts))
		return { first: unknownAt, latest: unknownAt, isDown: true, backAt: null };
	return starts && { ...starts, isDown: isLastKnownFailed(state), backAt: returnedAt(state) };
}

function recordedStarts(
	host: string,
	state: HostState,
	{ stored, uptime, now }: PlanContext,
): OutageStarts | null {
	const starts = isFailedOrCoolingDown(state, uptime) ? outageStartsOf(state) : null;
	if (starts) return starts;
	// Restarted Consul servers forget dead members. Then only the incident dates the failure.
	const { failed_at, forgotten } = stored.incidents[host]?.value ?? {};
	if (phaseOf(state) !== 'unknown' || failed_at === undefined || forgotten) return null;
	const began = uptime - (now - failed_at) / 1000;
	return { first: began, latest: began };
}

/**
 * Whether both latest failures were simultaneous. A flapping port can match by chance, so a
 * neighbour that is up again counts only if it was down for `minSwitchOutage`, and its first
 * failure matches too.
 */
function failedSimultaneously(neighbour: OtherHost, candidate: Candidate): boolean {
	if (!isSimultaneous(neighbour.latest, candidate.latest)) return false;
	if (neighbour.isDown) return true;
	if ((neighbour.backAt ?? Infinity) - neighbour.latest < timers.minSwitchOutage) return false;
	return [candidate.first, candidate.latest].some((at) => isSimultaneous(neighbour.first, at));
}

/** Whether some network has had the host up through all of its recent failures. */
function stayedUpOnSomeNetwork(host: string, state: HostState, { reads }: PlanContext): boolean {
	if (phaseOf(state) === 'unknown') return false;
	return Object.entries(reads).some(([network, read]) => {
		const wasLost = state.outages[network] !== undefined;
		return !wasLost && read.ok && read.nodes.get(host)?.health === 'up';
	});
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
	const own = failureStartsOf(host, context);
	// A later gap has hidden nothing (I18). The neighbours of a reachable host are masked at first.
	const skew = isUpNowhere(vector) ? timers.detectionSkew : timers.reachCheckTrustedAfter;
	const isLostInGap = (network: string) =>
		observationGapsOn(network, context).some(
			({ began, ended }) =>
				(began === 0 || began <= own.latest + skew) &&
				own.first - (ended ?? context.uptime) <= timers.stormWindow,
		);
	if (isUpNowhere(vector))
		return networks.every(isLostInGap) ? { kind: 'after-total-outage' } : null;
	const network = networks.find((name) => vector[name] === 'down' && isLostInGap(name));
	return network === undefined ? null : { kind: 'fell-in-gap', network };
}

// The gate `hourly-limit`

export function hourlyLimitHold({ host }: HostFacts, context: PlanContext): Cause | null {
	if (isInStorm(host, context)) return null;
	const others = hostsCountedInRateLimit(host, context);
	return others.length >= context.settings.storm.perHour ? { kind: 'per-hour', others } : null;
}

/** Returns the other hosts that count towards `storm.per_hour`. */
function hostsCountedInRateLimit(host: string, { stored, now }: PlanContext): string[] {
	const closed = Object.entries(stored.history).map(
		([key, entry]) => [hostOfRecord(key, entry.value), entry] as const,
	);
	const all = [...Object.entries(stored.incidents), ...closed];
	const records = all.map(([, { value }]) => value);
	const counted = all.filter(([name, { value }]) => {
		const isBlocked = hasConfirmedBlock({ host: name, incident: value }, stored);
		return (
			name !== host && isInRatePeriod(value, isBlocked, now) && !isExemptPowerLoss(value, records)
		);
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
		fencing.mode !== powerOffMode ||
		(readAfterMs >= timersMs.stormWindow && records.some(isCompanion))
	);
}

// Comparing times

/** A failure that is not dated yet began now. */
function failureStartsOf(host: string, { states, uptime }: PlanContext): OutageStarts {
	return outageStartsOf(states.get(host)) ?? { first: uptime, latest: uptime };
}

const isSimultaneous = (a: number, b: number): boolean => Math.abs(a - b) <= timers.detectionSkew;

/** Whether two spans overlap, or are at most `stormWindow` apart. */
const isWithinStormWindow = (a: OutageStarts, b: OutageStarts): boolean =>
	Math.max(a.first - b.latest, b.first - a.latest) <= timers.stormWindow;
