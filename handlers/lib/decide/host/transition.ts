import { isUnreachable } from '../../model/health.ts';
import { isPoweredOff } from '../../model/incident.ts';
import type { HostState } from '../../model/kv.ts';
import { verdictIfUp } from '../../model/matrix.ts';
import { timers } from '../../model/timers.ts';
import { type HostFacts, unlessFarAhead, type World, wallTime } from '../../model/world.ts';
import { allRegained, isNewOutage, outageOf, wasReachable, withUndated } from './outage.ts';
import { isAlive } from './probes.ts';
import { maskedSince } from './reach-checks.ts';
import { isRecoverActive } from './recover-override.ts';
import {
	awaitsNotification,
	emptyState,
	isFailed,
	isFailedOrCoolingDown,
	isLongLost,
	isSeenAlive,
	lastPower,
} from './state.ts';
import { vectorWithOthers } from './vote.ts';

/** Since when a host that lives is back. Nobody knows what it did while this controller did not see it, or did not look. */
function backSince({ host, last, incident }: HostFacts, world: World): number {
	const { endedAt, uptime, now, masakari } = world;
	if (last?.back == null || !isSeenAlive(last) || last.unsure !== null) return endedAt;
	const wall = wallTime(now, masakari);
	const backAt = wall - (uptime - last.back) * 1000;
	const reportedAt = unlessFarAhead(incident?.attempt.committed_at ?? 0, wall);
	if (backAt < reportedAt) return endedAt;
	// A host that regains one network may still show its word from before the outage. That word ends no incident.
	const vouched = incident ? maskedSince(host, last, world) : null;
	if (vouched === null) return last.back;
	return Math.max(last.back, Math.min(endedAt, vouched + timers.reachCheckSettle));
}

/** What the host lost in the outages of the last minutes: a switch's ports come back one by one. */
const lostLately = ({ last }: HostFacts, { uptime }: World): HostState['outage'] =>
	last && isFailedOrCoolingDown(last, uptime) ? allRegained(last.outage) : {};

/** The opinion on a host that the matrix leaves alone. */
function opinionOnLiving(facts: HostFacts, world: World): HostState {
	const [{ last }, { probes }] = [facts, world];
	const wasOut = last && !last.planned;
	// Gossip loses a dying host network by network. One look in that moment must not count as having seen it alive.
	const isHeard = facts.agentless.some((n) => isAlive(probes[n]?.get(facts.host)));
	const isGlimpse = !last && !isHeard && !facts.incident && !awaitsNotification(world, facts.host);
	return {
		...emptyState,
		fell: wasOut ? last.fell : null,
		began: wasOut ? last.began : null,
		first: wasOut ? last.first : null,
		outage: wasOut ? lostLately(facts, world) : {},
		back: isGlimpse ? null : backSince(facts, world),
		answered: facts.agentless.some((n) => probes[n]?.get(facts.host) === 'answered'),
	};
}

/** What is known of when an outage began. */
type Beginning = Pick<HostState, 'fell_at' | 'seen_at'>;

/** When this outage began if it was reported, however long its networks could not be read since. Null if it was not. */
function reportedBeginning(
	facts: HostFacts,
	outage: HostState['outage'],
	world: World,
): Beginning | null {
	const { incident } = facts;
	if (incident?.state !== 'notified') return null;
	const { outages = outage, opened_at, fell_at = opened_at, seen_at = null } = incident;
	return isNewOutage(facts, outage, outages, world) ? null : { fell_at, seen_at };
}

/** The opinion on a host that the matrix wants recovered; what holds it is added later. */
function opinionOnDead(facts: HostFacts, world: World): HostState {
	const { now, uptime, observedAt } = world;
	const { last, incident } = facts;
	const vector = vectorWithOthers(facts, world);
	const outage = outageOf(facts, world, last?.outage);
	const isSame = last && isFailed(last) && !isNewOutage(facts, outage, last.outage, world);
	const isAsked = facts.maintenance !== null || facts.left.length > 0;
	const common = {
		...emptyState,
		back: last?.back ?? null,
		// Who tidies up a dead host has not planned its outage: it may still be a switch.
		planned: isAsked && (!isSame || last.planned),
		outage: { ...lostLately(facts, world), ...withUndated(outage, vector) },
	};
	if (isSame && last.fell) {
		const { began, first, fell_at, seen_at } = last;
		// Silence counts from its beginning, unless we caused it: the last switch that fails looks like a crash at first.
		const isNews =
			isUnreachable(vector) && wasReachable(common.outage, last) && !isPoweredOff(incident);
		return { ...common, fell: isNews ? uptime : last.fell, began, first, fell_at, seen_at };
	}
	// After a reboot the clock has to tell. What was seen before it confirms nothing.
	const known = isSame ? last : reportedBeginning(facts, outage, world);
	const { fell_at, seen_at } = known ?? { fell_at: null, seen_at: observedAt };
	// A host's word outlasts its link by some seconds. The outage began when Consul noticed, as it did for its neighbours.
	const vouched = (last && maskedSince(facts.host, last, world)) ?? uptime;
	const noticed = uptime - vouched < timers.reachCheckSettle ? vouched : uptime;
	const began = Math.min(noticed, uptime - (now - (fell_at ?? now)) / 1000);
	const first = last && isFailedOrCoolingDown(last, uptime) ? last.first : null;
	return {
		...common,
		fell: uptime,
		began,
		// One that flaps for ever must not hold for ever.
		first: Math.max(first ?? began, began - timers.stormCooldown),
		fell_at: fell_at ?? now,
		seen_at,
	};
}

function opinionOn(facts: HostFacts, world: World): HostState {
	if (facts.verdict === 'none') return opinionOnLiving(facts, world);
	if (facts.verdict === 'recovery') return opinionOnDead(facts, world);
	// Once reported it is not remembered as due: an operator may forget it.
	const known = facts.incident?.state === 'notified' ? emptyState : (facts.last ?? emptyState);
	// An old answer must not hold the host for the other controllers.
	return { ...known, unsure: facts.last?.unsure ?? world.uptime, answered: false };
}

/**
 * By network that the host left or lost, since when it has lived on elsewhere. After five minutes that no longer changes. A host
 * that would be dead even with its agent there shuts down.
 */
function livesOn({ host, vector, agentless, last }: HostFacts, world: World) {
	const { settings, snapshots, uptime } = world;
	const left = Object.keys(vector).filter((n) => snapshots[n]?.left[host] !== undefined);
	const isUp = Object.keys(vector).some((n) => vector[n] === 'up' && !agentless.includes(n));
	const isLiving = isUp && verdictIfUp(settings.matrix, vector, left) !== 'recovery';
	const down = Object.keys(vector).filter((n) => vector[n] === 'down');
	const vouched = agentless.filter((n) => !isAlive(world.probes[n]?.get(host)));
	const outlived = [...left, ...down, ...vouched].filter(
		(network) => isLiving || isLongLost(last, network, uptime),
	);
	return Object.fromEntries(outlived.map((n) => [n, last?.lives_on[n] ?? uptime]));
}

/** What this controller thinks of a host now, except what holds it. Null if it matters to nobody any more. */
export function nextState(facts: HostFacts, world: World): HostState | null {
	const { host, agentless, last, incident } = facts;
	const opinion: HostState = {
		...opinionOn(facts, world),
		power: lastPower(last, world.uptime),
		lives_on: livesOn(facts, world),
	};
	const isWanted = incident !== undefined || awaitsNotification(world, host);
	const isAgentless = agentless.length > 0 || Object.keys(opinion.lives_on).length > 0;
	// An operator's `recover` ends with the host's return, and only this opinion knows of that.
	const isSaid = isRecoverActive(world.stored.recover[host]?.value, world.now);
	const isKept = isWanted || isAgentless || isSaid || opinion.unsure !== null;
	return isKept || isFailedOrCoolingDown(opinion, world.uptime) ? opinion : null;
}
