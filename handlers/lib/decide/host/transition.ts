/**
 * Computes a controller's next state of a host from its last state and the matrix's verdict:
 *
 * - `none`: it is `alive`, or in `cooldown` if it is back from an unplanned failure.
 * - `recovery`: it is `failed`. A new outage starts the grace period.
 * - `undecided`: it keeps its last status.
 *
 * Times are seconds since this controller booted, except `now`, `previousObservationAt`, those of an
 * incident, and names that end in `Ms`. These are wall ms.
 */

import { isUpNowhere } from '../../model/health.ts';
import { closedIncidentsOf, isPowerOffCommitted } from '../../model/incident.ts';
import { verdictIfUp } from '../../model/matrix.ts';
import { timers } from '../../model/timers.ts';
import type { Failed, HostState } from '../../model/view.ts';
import { type HostFacts, type World, zeroIfFarAhead } from '../../model/world.ts';
import { hasVanished } from '../network/snapshot.ts';
import { hasRecentHeartbeat } from './heartbeats.ts';
import { observationGapsOn } from './observation-gaps.ts';
import { evacuatedHosts, isOutOfService } from './out-of-service.ts';
import {
	isNewOutage,
	markAllRegained,
	outageIndexes,
	wasReachableSinceLastCycle,
	withMissingIndexesMarked,
} from './outage.ts';
import { keptPowerSeries } from './power.ts';
import { isPlannedOutage, provesAlive } from './probes.ts';
import { maskedSince } from './reach-checks.ts';
import { isRecoverActive } from './recover-override.ts';
import {
	awaitsNotification,
	emptyState,
	hasLongRunWithoutNetwork,
	isFailedOrCoolingDown,
	isHeldBy,
	isSeenAlive,
	lastFailure,
	outageStartsOf,
	returnedAt,
} from './state.ts';
import { otherViews, vectorWithUpFromPeers } from './vote.ts';

/**
 * Returns the host's next state, or null if it is healthy and nothing about it has to be stored.
 * The plan fills in `holds` afterwards, because the gates need the states of all hosts.
 */
export function nextState(facts: HostFacts, world: World): HostState | null {
	const state: HostState = {
		...stateForVerdict(facts, world),
		power: keptPowerSeries(facts.last, world.uptime),
		runsWithout: lostNetworksSince(facts, world),
	};
	return mustBeStored(state, facts, world) ? state : null;
}

function stateForVerdict(facts: HostFacts, world: World): HostState {
	if (facts.verdict === 'none') return aliveState(facts, world);
	if (facts.verdict === 'recovery') return failedState(facts, world);
	return unknownState(facts, world);
}

function mustBeStored(state: HostState, facts: HostFacts, world: World): boolean {
	const { host, upDespiteConsul, incident } = facts;
	// The other controllers need this one's vote, to recover the host or to close its incident.
	const isVoteNeeded = incident !== undefined || awaitsNotification(world, host);
	const hasLostAgentOrNetwork =
		upDespiteConsul.length > 0 || Object.keys(state.runsWithout).length > 0;
	// A `recover` override ends when the host returns, and only this state records the return.
	const hasOverride = isRecoverActive(world.stored.recover[host]?.value, world.now);
	const isHealthy = state.undecidedSince === null && !isFailedOrCoolingDown(state, world.uptime);
	return isVoteNeeded || hasLostAgentOrNetwork || hasOverride || !isHealthy;
}

// The verdict `none`

function aliveState(facts: HostFacts, world: World): HostState {
	const { host, last, upDespiteConsul, incident } = facts;
	const probes = upDespiteConsul.map((network) => world.probes[network]?.get(host));
	// Gossip loses a crashing host one network at a time. A single observation in between must not
	// count as having seen the host alive.
	const mayBeCrashing =
		!last && !probes.some(provesAlive) && !incident && !awaitsNotification(world, host);
	const state = { ...emptyState, answersProbe: probes.includes('answered') };
	if (mayBeCrashing) return state;
	const since = backSince(facts, world);
	// Only a failure that counts in the storm gate is followed by a cooldown.
	const isPlanned = last?.isPlanned === true;
	const failure = isPlanned && !evacuatedHosts(world.stored).has(host) ? null : lastFailure(last);
	if (failure === null) return { ...state, status: { kind: 'alive', since } };
	const outages = recentlyLostNetworks(facts, world);
	return { ...state, status: { kind: 'cooldown', since, failure }, outages, isPlanned };
}

/**
 * Returns since when the host has been back without interruption. The time restarts if the host
 * may have been down while this controller could not observe it, or ran no cycle.
 */
function backSince({ host, last, incident }: HostFacts, world: World): number {
	const { probesEndedAt, uptime, now } = world;
	const backAt = returnedAt(last);
	if (!last || backAt === null || !isSeenAlive(last) || last.undecidedSince !== null)
		return probesEndedAt;
	// A cooldown goes on, so that a gap does not extend the holds of other hosts (I18).
	if (world.hubOutage && last.status.kind === 'alive') return probesEndedAt;

	// A later attempt to notify shows that another controller has seen the host failed meanwhile.
	const backAtMs = now - (uptime - backAt) * 1000;
	const lastAttemptAtMs = zeroIfFarAhead(incident?.attempt.committed_at ?? 0, now);
	if (backAtMs < lastAttemptAtMs) return probesEndedAt;

	// On a network that the host has just regained, its reach checks may still show results from
	// before the outage. Those must not close its incident.
	const maskedAt = incident ? maskedSince(host, last, world) : null;
	if (maskedAt === null) return backAt;
	const checksTrustedAt = Math.min(probesEndedAt, maskedAt + timers.reachCheckTrustedAfter);
	return Math.max(backAt, checksTrustedAt);
}

// The verdict `recovery`

type WallTimes = Pick<Failed, 'failedAtMs' | 'lastSeenAtMs'>;

function failedState(facts: HostFacts, world: World): HostState {
	const { last } = facts;
	const vector = vectorWithUpFromPeers(facts, world);
	const indexes = outageIndexes(facts, world, last?.outages);
	const isSameOutage = last && !isNewOutage(facts, indexes, last.outages, world);
	const ongoing = isSameOutage && last.status.kind === 'failed' ? last.status : null;
	const state = {
		...emptyState,
		// A maintenance or a force-leave after the failure does not make the outage planned. Its
		// cause may still be a switch.
		isPlanned:
			(!ongoing || last?.isPlanned === true) &&
			(isPlannedOutage(facts) || isOutOfService(facts.host, world)),
		outages: {
			...recentlyLostNetworks(facts, world),
			...withMissingIndexesMarked(indexes, vector),
		},
	};

	if (last && ongoing?.starts) {
		const since = restartsGracePeriod({ ...facts, vector, last }, state.outages, world)
			? world.uptime
			: ongoing.since;
		// It has run for as long as it sent heartbeats, so for the storm gates it fails only now.
		const hasFallenSilent = isHeldBy(last, 'heartbeat') && !hasRecentHeartbeat(facts.host, world);
		// That is no evidence against a storm in which it already takes part.
		const first = isHeldBy(last, 'together') ? ongoing.starts.first : world.uptime;
		const starts = hasFallenSilent ? { first, latest: world.uptime } : ongoing.starts;
		return { ...state, status: { ...ongoing, since, starts } };
	}

	// The outage is new, or this controller has rebooted. The grace period starts in both cases.
	const recorded =
		ongoing ??
		startOfNotifiedOutage(facts, indexes, world) ??
		startSeenByPeers(facts, indexes, world);
	const dates = dateOutage(facts, recorded, world);
	const previousReturn = returnedAt(last);
	return { ...state, status: { kind: 'failed', since: world.uptime, ...dates, previousReturn } };
}

/** Whether an incident of a failed host has been closed since its grace period began. */
const wasClosedSinceFailure = (host: string, { status }: HostState, world: World): boolean =>
	closedIncidentsOf(host, world.stored.history).some(([, { closed_at }]) => {
		const closedAt = world.uptime - (world.now - closed_at) / 1000;
		return status.kind === 'failed' && status.since < closedAt && closedAt <= world.uptime;
	});

/** Whether a host that stays failed gets another grace period. */
function restartsGracePeriod(
	{ host, vector, left, last, incident }: HostFacts & { readonly last: HostState },
	outages: HostState['outages'],
	world: World,
): boolean {
	// An incident that heartbeats have ended leaves the host failed, with its grace period used up.
	if (wasClosedSinceFailure(host, last, world)) return true;
	// Otherwise the last of several switches to fail would look like a confirmed crash.
	if (isUpNowhere(vector))
		return wasReachableSinceLastCycle(outages, last) && !isPowerOffCommitted(incident);
	// A host that has rebooted, or was held for its heartbeats, gets time for its other networks.
	return (isHeldBy(last, 'leaving') && left.length === 0) || isHeldBy(last, 'heartbeat');
}

/**
 * Returns the incident's times if Masakari was already notified of this same outage, else null.
 * Such an outage is not new, however long its networks have been unreadable since.
 */
function startOfNotifiedOutage(
	facts: HostFacts,
	indexes: HostState['outages'],
	world: World,
): WallTimes | null {
	const { incident } = facts;
	if (incident?.state !== 'notified') return null;
	const { outages = indexes, opened_at, failed_at = opened_at, last_seen_at = null } = incident;
	// Probes can show a return that is too short for gossip. Our own power-off drops `outages`.
	const wasBack = incident.outages !== undefined && facts.last?.status.kind === 'cooldown';
	if (wasBack || isNewOutage(facts, indexes, outages, world)) return null;
	return { failedAtMs: failed_at, lastSeenAtMs: last_seen_at };
}

/**
 * Returns the times of another controller that has judged this outage while this one could not.
 * Otherwise all hosts that failed while a network was unreadable here would seem to fail together.
 */
function startSeenByPeers(
	facts: HostFacts,
	indexes: HostState['outages'],
	world: World,
): WallTimes | null {
	const undecidedSince = facts.last?.undecidedSince ?? world.uptime;
	// No cycle runs while the hub cannot be read.
	const gap = observationGapsOn(world.settings.hub, world).find(
		({ ended }) => (ended ?? Infinity) + timers.checkInterval >= undecidedSince,
	);
	const undecidedSeconds = world.uptime - Math.min(undecidedSince, gap?.began ?? Infinity);
	if (undecidedSeconds <= timers.detectionSkew) return null;
	// If it has been undecided since this controller's boot, it may have failed at any time before.
	const isSinceBoot = world.uptime - undecidedSeconds < timers.stormWindow;
	const earliestMs = isSinceBoot ? 1 : world.now - (undecidedSeconds + timers.detectionSkew) * 1000;
	const failures = otherViews(world).flatMap(([, { hosts }]) => {
		const { status, outages } = hosts.get(facts.host) ?? emptyState;
		return status.kind === 'failed' && !isNewOutage(facts, indexes, outages, world) ? [status] : [];
	});
	// A time outside this span is from a wrong clock.
	const isPlausible = ({ failedAtMs }: WallTimes) =>
		(failedAtMs ?? 0) >= earliestMs && (failedAtMs ?? 0) <= world.now;
	return failures.find(isPlausible) ?? null;
}

/** Dates the outage for the storm gate. `recorded` is null unless the outage was dated before. */
function dateOutage(
	{ host, last }: HostFacts,
	recorded: WallTimes | null,
	world: World,
): WallTimes & Pick<Failed, 'starts'> {
	const { now, uptime, previousObservationAt } = world;
	const failedAtMs = recorded?.failedAtMs ?? now;
	const lastSeenAtMs = recorded ? recorded.lastSeenAtMs : previousObservationAt;
	const recordedStart = uptime - (now - failedAtMs) / 1000;

	// Reach checks pass for some seconds after their link has failed. The outage then began when
	// Consul detected it, which is also how the outages of the host's neighbours are dated.
	const maskedAt = (last && maskedSince(host, last, world)) ?? uptime;
	// A gap may have hidden the end of those seconds.
	const gapAt = last?.undecidedSince ?? 0;
	const wasStale = (gapAt > maskedAt ? gapAt : uptime) - maskedAt < timers.reachCheckTrustedAfter;
	const latest = Math.min(wasStale ? maskedAt : uptime, recordedStart);

	// A host that flaps for ever must not hold others for ever. Its previous outage always counts.
	const earlier = last && isFailedOrCoolingDown(last, uptime) ? outageStartsOf(last) : null;
	const limit = Math.min(earlier?.latest ?? latest, latest - timers.stormCooldown);
	const first = Math.max(earlier?.first ?? latest, limit);
	return { starts: { first, latest }, failedAtMs, lastSeenAtMs };
}

// The verdict `undecided`

function unknownState({ host, last = emptyState, incident }: HostFacts, world: World): HostState {
	// A reported host keeps its dates for the storm gate, until its incident is closed. One that is
	// gone from Consul does not, or it would be reported again.
	const isReported = incident?.state === 'notified';
	const hasLeft = Object.values(world.snapshots).some(({ left }) => host in left);
	const isGone = hasLeft || hasVanished(host, world) || incident?.forgotten;
	const isOver = isReported ? isGone : !incident && wasClosedSinceFailure(host, last, world);
	const lastKnown = isOver ? emptyState : { ...last, holds: isReported ? [] : last.holds };
	const undecidedSince = last.undecidedSince ?? world.uptime;
	// An old answer to a probe must not close the `alive` gate of the other controllers.
	return { ...lastKnown, undecidedSince, answersProbe: false };
}

// Lost networks

/**
 * Returns the networks of the host's recent outages, marked as regained. The ports of a switch come
 * back one by one, and the storm gate must not conclude that the host never lost them.
 */
const recentlyLostNetworks = ({ last }: HostFacts, { uptime }: World): HostState['outages'] =>
	last && isFailedOrCoolingDown(last, uptime) ? markAllRegained(last.outages) : {};

/**
 * Returns for each network that the host left or lost since when it has been up on another, or has
 * run only a kernel. An entry that has lasted `timers.longRunWithoutNetwork` stays even if the host
 * then goes down.
 */
function lostNetworksSince(facts: HostFacts, world: World) {
	const { host, vector, upDespiteConsul, onlyKernelOn, last } = facts;
	const { settings, snapshots, probes, reads, uptime } = world;
	const networks = Object.keys(vector);
	const left = networks.filter((n) => snapshots[n]?.left[host] !== undefined);
	// A network that cannot be read stays lost.
	const staysLost = (n: string) => vector[n] === 'unknown' && !reads[n]?.ok && last?.runsWithout[n];
	const down = networks.filter((n) => vector[n] === 'down' || staysLost(n));
	const masked = upDespiteConsul.filter((n) => !provesAlive(probes[n]?.get(host)));

	const hasLiveAgent = networks.some((n) => vector[n] === 'up' && !upDespiteConsul.includes(n));
	// If the networks that are down would fail the host by themselves, it may be halfway through a
	// shutdown. It then does not count as running, so no new entry begins.
	const isRunning = hasLiveAgent && verdictIfUp(settings.matrix, vector, left) !== 'recovery';
	const lost = [...left, ...down, ...masked].filter(
		(network) => isRunning || hasLongRunWithoutNetwork(last, network, uptime),
	);
	// A host that has rejoined is not shutting down, so a leave that remains is an old one at once.
	const hasRejoined = isRunning && facts.verdict === 'none' && last && isHeldBy(last, 'leaving');
	const sinceOn = (network: string) =>
		hasRejoined && left.includes(network)
			? Math.max(0, uptime - timers.longRunWithoutNetwork)
			: (last?.runsWithout[network] ?? uptime);
	return Object.fromEntries([...lost, ...onlyKernelOn].map((n) => [n, sinceOn(n)]));
}
