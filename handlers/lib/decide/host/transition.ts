/**
 * Computes a controller's next state of a host from its last state and the matrix's verdict:
 *
 * - `none`: it is `alive`, or in `cooldown` if it is back from an unplanned failure.
 * - `recovery`: it is `failed`. A new outage starts the grace period.
 * - `undecided`: it keeps its last status.
 *
 * The dates of its outages are copies from the ledger (`ledger.ts`). Times are seconds since this
 * controller booted, except `now`, those of an incident, and names that end in `Ms`. These are wall ms.
 */

import type { UptimeSeconds } from '../../base/time.ts';
import { isUpNowhere } from '../../model/health.ts';
import { closedIncidentsOf, isPowerOffCommitted } from '../../model/incident.ts';
import { currentOutagesOf, type LedgerEntry, recentOutagesOf } from '../../model/ledger.ts';
import { verdictIfUp } from '../../model/matrix.ts';
import { timers } from '../../model/timers.ts';
import type { HostState } from '../../model/view.ts';
import { type HostFacts, type World, zeroIfFarAhead } from '../../model/world.ts';
import { hasVanished } from '../network/snapshot.ts';
import { wallTimeMs } from './ledger-sources.ts';
import { isEvacuated } from './out-of-service.ts';
import { isNewOutage, outageIndexes, wasReachableSinceLastCycle } from './outage.ts';
import { keptPowerSeries } from './power.ts';
import { provesAlive } from './probes.ts';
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
	returnedAt,
} from './state.ts';
import { vectorWithUpFromPeers } from './vote.ts';

/**
 * Returns the host's next state, or null if it is healthy and nothing about it has to be stored.
 * The plan fills in `holds` afterwards, because the gates need the states of all hosts.
 */
export function nextState(facts: HostFacts, entry: LedgerEntry, world: World): HostState | null {
	const state: HostState = {
		...stateForVerdict(facts, entry, world),
		power: keptPowerSeries(facts.last, world.uptime),
		runsWithout: lostNetworksSince(facts, world),
	};
	return mustBeStored(state, facts, world) ? state : null;
}

function stateForVerdict(facts: HostFacts, entry: LedgerEntry, world: World): HostState {
	if (facts.verdict === 'none') return aliveState(facts, entry, world);
	if (facts.verdict === 'recovery') return failedState(facts, entry, world);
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

function aliveState(facts: HostFacts, { lost }: LedgerEntry, world: World): HostState {
	const { host, last, upDespiteConsul, incident } = facts;
	const probes = upDespiteConsul.map((network) => world.probes[network]?.get(host));
	// Gossip loses a crashing host one network at a time. A single observation in between must not
	// count as having seen the host alive.
	const mayBeCrashing =
		!last && !probes.some(provesAlive) && !incident && !awaitsNotification(world, host);
	const state = { ...emptyState, answersProbe: probes.includes('answered') };
	if (mayBeCrashing) return state;
	const since = backSince(facts, world);
	// A host that is back from planned work does not count as flapping.
	const isPlanned = last?.isPlanned === true;
	const failure = isPlanned && !isEvacuated(host, world.stored) ? null : lastFailure(last);
	if (failure === null) return { ...state, status: { kind: 'alive', since } };
	return { ...state, status: { kind: 'cooldown', since, failure }, outages: lost, isPlanned };
}

/**
 * Returns since when the host has been back without interruption. The time restarts if the host
 * may have been down while this controller could not observe it, or ran no cycle.
 */
function backSince({ host, last, incident }: HostFacts, world: World): UptimeSeconds {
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

function failedState(facts: HostFacts, entry: LedgerEntry, world: World): HostState {
	const { last } = facts;
	const [current, recent] = [currentOutagesOf(entry), recentOutagesOf(entry)];
	const { start = world.uptime, seen_at = null } = current[0] ?? {};
	const dates = recent.map((outage) => outage.start);
	const starts = { first: Math.min(start, ...dates), latest: Math.max(start, ...dates) };
	const isPlanned = current.every(({ kind }) => kind !== 'failure');
	const state = { ...emptyState, isPlanned, outages: entry.lost };

	const indexes = outageIndexes(facts, world, last?.outages);
	const isSameOutage = last && !isNewOutage(facts, indexes, last.outages, world);
	if (isSameOutage && last.status.kind === 'failed' && last.status.starts) {
		const vector = vectorWithUpFromPeers(facts, world);
		const isRestarted = restartsGracePeriod({ ...facts, vector, last }, state.outages, world);
		const since = isRestarted ? world.uptime : last.status.since;
		return { ...state, status: { ...last.status, since, starts } };
	}

	// The outage is new, or this controller has lost its state. The grace period starts in both cases.
	const status = {
		kind: 'failed',
		since: world.uptime,
		starts,
		failedAtMs: wallTimeMs(start, world),
		lastSeenAtMs: seen_at,
		previousReturn: returnedAt(last),
	} as const;
	return { ...state, status };
}

/** Whether an incident of a failed host has been closed since its grace period began. */
const wasClosedSinceFailure = (host: string, { status }: HostState, world: World): boolean =>
	closedIncidentsOf(host, world.stored).some(([, { closed_at }]) => {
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

// The verdict `undecided`

function unknownState({ host, last = emptyState, incident }: HostFacts, world: World): HostState {
	// A reported host stays failed until its incident is closed. One that is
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
