/**
 * Computes a controller's next state of a host from its last state and the matrix's verdict:
 *
 * - `none`: the host is healthy, or in cooldown if it is back from an unplanned failure.
 * - `recovery`: the host is failed. A new outage starts the grace period.
 * - `undecided`: the phase is `unknown`, and the last state is kept.
 *
 * `state.ts` defines the phases. The fields of a state keep the names under which KV stores them:
 *
 * - `fell`: when the grace period began. `back`: when the host came back.
 * - `unsure`: when the phase became `unknown`.
 * - `began`, `first`: when the last outage began, and the first one of a host that flaps.
 * - `lives_on`: for each lost network, since when the host has been running without it.
 *
 * Times are seconds since this controller booted, except `now`, `previousObservationAt` and names
 * that end in `_at` or `Ms`, which are wall ms.
 */

import { isUpNowhere } from '../../model/health.ts';
import { isPowerOffCommitted } from '../../model/incident.ts';
import type { HostState } from '../../model/kv.ts';
import { verdictIfUp } from '../../model/matrix.ts';
import { timers } from '../../model/timers.ts';
import {
	correctedWallTime,
	type HostFacts,
	type World,
	zeroIfFarAhead,
} from '../../model/world.ts';
import { isOutOfService } from './out-of-service.ts';
import {
	isNewOutage,
	markAllRegained,
	outageIndexes,
	wasReachableSinceLastCycle,
	withUndatedOutagesMarked,
} from './outage.ts';
import { isPlannedOutage, provesAlive } from './probes.ts';
import { maskedSince } from './reach-checks.ts';
import { isRecoverActive } from './recover-override.ts';
import {
	awaitsNotification,
	emptyState,
	hasLongBeenUpElsewhere,
	isFailedOrCoolingDown,
	isLastKnownFailed,
	isSeenAlive,
	keptPowerReading,
} from './state.ts';
import { vectorWithUpFromPeers } from './vote.ts';

/**
 * Returns the host's next state, or null if it is healthy and nothing about it has to be stored.
 * The plan fills in `held` afterwards, because the gates need the states of all hosts.
 */
export function nextState(facts: HostFacts, world: World): HostState | null {
	const state: HostState = {
		...stateForVerdict(facts, world),
		power: keptPowerReading(facts.last, world.uptime),
		lives_on: lostNetworksSince(facts, world),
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
		upDespiteConsul.length > 0 || Object.keys(state.lives_on).length > 0;
	// A `recover` override ends when the host returns, and only this state records the return.
	const hasOverride = isRecoverActive(world.stored.recover[host]?.value, world.now);
	const isHealthy = state.unsure === null && !isFailedOrCoolingDown(state, world.uptime);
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
	const state = {
		...emptyState,
		back: mayBeCrashing ? null : backSince(facts, world),
		answered: probes.includes('answered'),
	};
	// Only an unplanned failure is followed by a cooldown, which needs the times of that failure.
	if (!last || last.planned) return state;
	const { fell, began, first } = last;
	return { ...state, fell, began, first, outage: recentlyLostNetworks(facts, world) };
}

/**
 * Returns since when the host has been back without interruption. The time restarts if the host
 * may have been down while this controller could not observe it, or ran no cycle.
 */
function backSince({ host, last, incident }: HostFacts, world: World): number {
	const { probesEndedAt, uptime, now, masakari } = world;
	if (last?.back == null || !isSeenAlive(last) || last.unsure !== null) return probesEndedAt;

	// A later attempt to notify shows that another controller has seen the host failed meanwhile.
	const nowMs = correctedWallTime(now, masakari);
	const backAtMs = nowMs - (uptime - last.back) * 1000;
	const lastAttemptAtMs = zeroIfFarAhead(incident?.attempt.committed_at ?? 0, nowMs);
	if (backAtMs < lastAttemptAtMs) return probesEndedAt;

	// On a network that the host has just regained, its reach checks may still show results from
	// before the outage. Those must not close its incident.
	const maskedAt = incident ? maskedSince(host, last, world) : null;
	if (maskedAt === null) return last.back;
	const checksTrustedAt = Math.min(probesEndedAt, maskedAt + timers.reachCheckTrustedAfter);
	return Math.max(last.back, checksTrustedAt);
}

// The verdict `recovery`

/**
 * When the outage began (`fell_at`), and the last observation before it (`seen_at`). As wall times
 * they survive a reboot.
 */
type WallTimes = Pick<HostState, 'fell_at' | 'seen_at'>;

function failedState(facts: HostFacts, world: World): HostState {
	const { last, incident } = facts;
	const vector = vectorWithUpFromPeers(facts, world);
	const indexes = outageIndexes(facts, world, last?.outage);
	const isSameOutage =
		last && isLastKnownFailed(last) && !isNewOutage(facts, indexes, last.outage, world);
	const state = {
		...emptyState,
		back: last?.back ?? null,
		// A maintenance or a force-leave after the failure does not make the outage planned. Its
		// cause may still be a switch.
		planned:
			(!isSameOutage || last.planned) &&
			(isPlannedOutage(facts) || isOutOfService(facts.host, world)),
		outage: { ...recentlyLostNetworks(facts, world), ...withUndatedOutagesMarked(indexes, vector) },
	};

	// After a reboot `fell` is 0, and the grace period starts again as for a new outage.
	if (isSameOutage && last.fell) {
		const { began, first, fell_at, seen_at } = last;
		// The grace period restarts when the host loses its last network, unless we powered it off.
		// Otherwise the last of several switches to fail would look like a confirmed crash.
		const hasBecomeUnreachable =
			isUpNowhere(vector) &&
			wasReachableSinceLastCycle(state.outage, last) &&
			!isPowerOffCommitted(incident);
		const fell = hasBecomeUnreachable ? world.uptime : last.fell;
		return { ...state, fell, began, first, fell_at, seen_at };
	}

	const recorded = isSameOutage ? last : startOfNotifiedOutage(facts, indexes, world);
	return { ...state, fell: world.uptime, ...dateOutage(facts, recorded, world) };
}

/**
 * Returns the incident's times if Masakari was already notified of this same outage, else null.
 * Such an outage is not new, however long its networks have been unreadable since.
 */
function startOfNotifiedOutage(
	facts: HostFacts,
	indexes: HostState['outage'],
	world: World,
): WallTimes | null {
	const { incident } = facts;
	if (incident?.state !== 'notified') return null;
	const { outages = indexes, opened_at, fell_at = opened_at, seen_at = null } = incident;
	return isNewOutage(facts, indexes, outages, world) ? null : { fell_at, seen_at };
}

/** Dates the outage for the storm gate. `recorded` is null unless the outage was dated before. */
function dateOutage(
	{ host, last }: HostFacts,
	recorded: WallTimes | null,
	world: World,
): WallTimes & Pick<HostState, 'began' | 'first'> {
	const { now, uptime, previousObservationAt } = world;
	const { fell_at, seen_at } = recorded ?? { fell_at: null, seen_at: previousObservationAt };
	const recordedStart = uptime - (now - (fell_at ?? now)) / 1000;

	// Reach checks pass for some seconds after their link has failed. The outage then began when
	// Consul detected it, which is also how the outages of the host's neighbours are dated.
	const maskedAt = (last && maskedSince(host, last, world)) ?? uptime;
	const detectedAt = uptime - maskedAt < timers.reachCheckTrustedAfter ? maskedAt : uptime;
	const began = Math.min(detectedAt, recordedStart);

	// The limit keeps a host that flaps for ever from holding other hosts for ever.
	const firstFlap = last && isFailedOrCoolingDown(last, uptime) ? last.first : null;
	const first = Math.max(firstFlap ?? began, began - timers.stormCooldown);
	return { began, first, fell_at: fell_at ?? now, seen_at };
}

// The verdict `undecided`

function unknownState({ last, incident }: HostFacts, { uptime }: World): HostState {
	// Once Masakari is notified the host does not stay failed, so that an operator can `forget` it.
	const lastKnown = incident?.state === 'notified' ? emptyState : (last ?? emptyState);
	// An old answer to a probe must not close the `alive` gate of the other controllers.
	return { ...lastKnown, unsure: last?.unsure ?? uptime, answered: false };
}

// Lost networks

/**
 * Returns the networks of the host's recent outages, marked as regained. The ports of a switch come
 * back one by one, and the storm gate must not conclude that the host never lost them.
 */
const recentlyLostNetworks = ({ last }: HostFacts, { uptime }: World): HostState['outage'] =>
	last && isFailedOrCoolingDown(last, uptime) ? markAllRegained(last.outage) : {};

/**
 * Computes `lives_on`: for each network that the host left or lost, since when it has been up on
 * another. An entry that has lasted `timers.upElsewhereThreshold` stays even if the host then goes
 * down.
 */
function lostNetworksSince({ host, vector, upDespiteConsul, last }: HostFacts, world: World) {
	const { settings, snapshots, probes, uptime } = world;
	const networks = Object.keys(vector);
	const left = networks.filter((n) => snapshots[n]?.left[host] !== undefined);
	const down = networks.filter((n) => vector[n] === 'down');
	const masked = upDespiteConsul.filter((n) => !provesAlive(probes[n]?.get(host)));

	const hasLiveAgent = networks.some((n) => vector[n] === 'up' && !upDespiteConsul.includes(n));
	// If the networks that are down would fail the host by themselves, it may be halfway through a
	// shutdown. It then does not count as running, so no new entry begins.
	const isRunning = hasLiveAgent && verdictIfUp(settings.matrix, vector, left) !== 'recovery';
	const lost = [...left, ...down, ...masked].filter(
		(network) => isRunning || hasLongBeenUpElsewhere(last, network, uptime),
	);
	return Object.fromEntries(lost.map((network) => [network, last?.lives_on[network] ?? uptime]));
}
