/**
 * Decides when hosts that failed together (a "storm") stop being held, if the operator has set a
 * time limit for that hold (I20). A rack without power and a rack behind a dead switch look the
 * same from outside, but fencing makes both safe to evacuate. So after that time the gates against
 * mass evacuations open, unless there is an objection: a sign that a host still serves its VMs, or
 * that its VMs could not run elsewhere.
 *
 * - `storm.recover_after` powers a host off, or blocks it in Ceph if its BMC does not answer.
 * - `fencing.block_after` only blocks.
 *
 * Some objections need an answer from Ceph or from the capacity forecast. `act/fencing/storm-survey.ts`
 * collects those, and stores them in KV as the "survey". No hold ends before operators have had
 * notice of that (`storm-notice.ts`).
 */

import type { UptimeSeconds } from '../../base/time.ts';
import { causeText } from '../../messages/hold-causes.ts';
import { reasons } from '../../messages/reasons.ts';
import { isUpNowhere } from '../../model/health.ts';
import type { Hold } from '../../model/hold.ts';
import { isFencedInStorm, wasPowerOffSent } from '../../model/incident.ts';
import { currentOutagesOf } from '../../model/ledger.ts';
import { countBefore } from '../../model/selection.ts';
import { longestStormHoldMs } from '../../model/settings.ts';
import {
	noStormHoldEnds,
	type StormHoldEnd,
	type StormHoldEnds,
} from '../../model/storm-hold-end.ts';
import { timers, timersMs } from '../../model/timers.ts';
import {
	type HostFacts,
	type PlanContext,
	type SharedWorld,
	type World,
	zeroIfFarAhead,
} from '../../model/world.ts';
import { mayBeFenced } from '../fencing/block.ts';
import { addressObjection, isDownForBlock } from '../fencing/block-address.ts';
import { poolsObjection } from '../fencing/cinder-pools.ts';
import { bootEndOf } from '../host/boot.ts';
import { hasRecentHeartbeat, isLongSilent } from '../host/heartbeats.ts';
import { sinceBoot } from '../host/ledger-sources.ts';
import { graceStartOf, isLastKnownFailed, lastOutageStart, liveViews } from '../host/state.ts';
import { isFailedDestination, isIdleDestination, nameInNova } from './destinations.ts';
import { evaluateGates, gates } from './gates.ts';
import { holdDuringBoot } from './storm.ts';
import { noticeEnd, standingNotice } from './storm-notice.ts';
import { isInStorm, outagesOfFailedHost } from './witnesses.ts';

/** The survey is stored under the name of a network: that of Ceph, or else that of the hub. */
export const surveyKeyOf = ({ settings }: World): string => settings.fencing.block ?? settings.hub;

export const surveyOf = (world: World) =>
	world.stored.annotations['dark-hosts'][surveyKeyOf(world)]?.value;

// When the hold ends

type Schedule = Pick<StormHoldEnd, 'setting' | 'action' | 'at'>;

/**
 * Returns the last answers of the host's BMC, one for each controller that has read it lately. The
 * answer is `nothing` if that reading has failed.
 */
const bmcAnswers = (host: string, world: World) =>
	liveViews(world).flatMap(([, { hosts }]) => hosts.get(host)?.power?.answer ?? []);

export const hasAnsweringBmc = (host: string, world: World): boolean =>
	bmcAnswers(host, world).some((answer) => answer !== 'nothing');

/** Returns when the host's BMC last answered according to the survey, or else a time long ago. */
function bmcAnsweredAt(host: string, world: World): UptimeSeconds {
	const answeredAtMs = zeroIfFarAhead(surveyOf(world)?.answered_at?.[host] ?? 0, world.now);
	return world.uptime - (world.now - answeredAtMs) / 1000;
}

/** Returns when and how a host would be fenced, or null if neither setting applies to it. */
function scheduleOf(facts: HostFacts, context: PlanContext): Schedule | null {
	const { host, verdict, incident } = facts;
	const { fencing, storm } = context.settings;
	const state = context.states.get(host);
	if (verdict !== 'recovery' || !state || !isLastKnownFailed(state) || state.isPlanned) return null;
	// Neither setting applies to a host that is already reported, or whose power-off began outside a
	// storm. Such a host continues its ordinary recovery.
	if (incident?.state === 'notified' || (incident?.fencing?.offs && !isFencedInStorm(incident)))
		return null;
	const since = Math.max(graceStartOf(state) ?? 0, lastOutageStart(state) ?? 0);
	// `recover_after` applies only in a storm. It must not end the hourly limit for a host that
	// failed alone, because a VM may be crashing one host after the other.
	const hasFailedWithOthers = isInStorm(host, context) || holdDuringBoot(facts, context) !== null;
	const recoverAfterMs =
		storm.recoverAfterMs && hasFailedWithOthers ? storm.recoverAfterMs : Infinity;

	const { block, blockAfterMs = Infinity } = fencing;
	// `block` is the name of Ceph's network. A block needs a host that is up on no network, and that
	// both Ceph's network and the hub have lost (`isDownForBlock`).
	const canOnlyBeBlocked =
		!!block && isDownForBlock(facts, context) && !hasAnsweringBmc(host, context);
	const holdMs = Math.min(recoverAfterMs, canOnlyBeBlocked ? blockAfterMs : Infinity);
	if (holdMs === Infinity) return null;
	const setting = holdMs === recoverAfterMs ? 'storm.recover_after' : 'fencing.block_after';
	if (canOnlyBeBlocked) {
		const silentSince = Math.max(since, bmcAnsweredAt(host, context));
		return { setting, action: 'block', at: silentSince + holdMs / 1000 };
	}
	// The BMC says "off" although we have sent no power-off, so the host may boot as soon as the rack
	// has power again. Leave it alone: if it stays off for five minutes, that proves the failure.
	if (!wasPowerOffSent(incident) && bmcAnswers(host, context).includes('off')) return null;
	const bootEnd = bootEndOf(facts, context);
	return { setting, action: 'power-off', at: Math.max(since + holdMs / 1000, bootEnd) };
}

// Why a host stays held

/**
 * Returns an objection if more than a third of all hosts are down, because it may then be the
 * controllers that are cut off. A host counts as up only if it is up on the hub and, with
 * `fencing.block`, on Ceph's network. `held` are the hosts whose holds are to end.
 */
function tooManyHostsDown(held: readonly string[], context: PlanContext): string | null {
	const { settings, snapshots } = context;
	const { up = {}, down, left, vanished, unknown } = snapshots[settings.hub] ?? {};
	const withCeph = snapshots[settings.fencing.block ?? settings.hub]?.up ?? {};
	const listed = Object.keys({ ...up, ...down, ...left, ...vanished, ...unknown });
	const total = new Set([...listed, ...hostsDespiteForget(held, context)]).size;
	const downCount = total - Object.keys(up).filter((host) => host in withCeph).length;
	return 3 * downCount > total ? reasons.tooManyHostsDown(downCount, total) : null;
}

/**
 * Returns the hosts that count although `forget` may have removed them from the hub's snapshot, because
 * that command must end no other host's hold. They are those that were retired after a held host had
 * failed, and the failed hosts that are not retired, which `forget --network` leaves in the ledger.
 */
function hostsDespiteForget(held: readonly string[], context: PlanContext): string[] {
	const { forgotten } = context.stored.annotations;
	const outages = held.flatMap((host) => outagesOfFailedHost(host, context));
	const firstFailure = Math.min(...outages.map(({ start }) => start));
	const retired = Object.entries(forgotten).filter(
		([, { value }]) => sinceBoot(value.at, context) >= firstFailure,
	);
	const failed = [...context.ledger].filter(
		([host, entry]) => !forgotten[host] && currentOutagesOf(entry).length > 0,
	);
	return [...retired, ...failed].map(([host]) => host);
}

/** Returns an objection about this host that can be known before the hold's time is over, or null. */
function earlyObjection(facts: HostFacts, { action }: Schedule, world: PlanContext): string | null {
	const { host, vector } = facts;
	const { block } = world.settings.fencing;
	// The VMs may still work unless the host is down on Ceph's network. Without `fencing.block` we do
	// not know which network has the disks, so the host must be up on none.
	const mayHaveDisks = block === undefined ? !isUpNowhere(vector) : vector[block] !== 'down';
	if (mayHaveDisks) return reasons.mayReachItsDisks;
	// Failed readings expire, so the lack of a reading must not count as a BMC that works.
	if (action === 'power-off' && !hasAnsweringBmc(host, world)) return reasons.bmcSilent;
	const ofPools = action === 'block' && poolsObjection(world);
	if (ofPools) return ofPools;
	// Most boots end well, so the power-off is announced only when its notice has to begin.
	if (bootEndOf(facts, world) - world.uptime > timers.stormNotice) return reasons.mayBeBooting;
	// The survey takes the lack of a session in Ceph as a sign that the VMs have lost their disks.
	// That is valid only if Ceph has seen this host's VMs at this address before.
	// An idle host has no session, and no VM to protect.
	const needsSession =
		block !== undefined && !(action === 'power-off' && isIdleDestination(facts, world));
	return needsSession ? addressObjection(host, world) : null;
}

/**
 * Returns an objection unless Nova works and has hosts up. If Consul has the host up on no network,
 * Nova must have it down, too. A host that is up on some network may go on sending heartbeats.
 */
function novaObjection({ host, vector }: HostFacts, world: SharedWorld): string | null {
	const { services, heartbeats, shared, self } = world;
	const mustBeSilent = isUpNowhere(vector);
	if (!services?.ok) {
		// If Nova is only too slow for this cycle, the heartbeats in KV decide. Other processes wait
		// longer for Nova, and store them.
		const isOnlySlow =
			services?.reason === 'slow' && !shared.controllersWithoutNova().includes(self);
		const beats = heartbeats.get(host);
		const isKnown = !mustBeSilent || (!!beats && isLongSilent(beats));
		return isOnlySlow && isKnown ? null : reasons.novaDoesNotAnswer;
	}
	const { upHosts, receivesNoHeartbeats } = shared.nova();
	if (upHosts.size === 0 || receivesNoHeartbeats) return reasons.novaHasNoHost;
	const isUp = services.byHost.get(host)?.isUp !== false || hasRecentHeartbeat(host, world);
	return mustBeSilent && isUp ? reasons.notDownInNova : null;
}

/**
 * Returns the survey's objection. A survey that is outdated or lacks the host is an objection, too.
 */
function surveyObjection(host: string, world: World): string | null {
	const survey = surveyOf(world);
	const isFresh = survey && Math.abs(world.now - survey.at) <= timersMs.stormSurveyLifetime;
	const objection = isFresh ? survey.objections[host] : undefined;
	return objection === undefined ? reasons.cephNotQueried : objection;
}

/** Returns an objection that is checked only once the hold's time is over, or null. */
const finalObjection = (facts: HostFacts, world: SharedWorld): string | null =>
	novaObjection(facts, world) ??
	surveyObjection(facts.host, world) ??
	(bmcAnswers(facts.host, world).length === 0 ? reasons.bmcNotRead : null);

/**
 * Whether any host has just come back from a long failure. The ports of a repaired switch come back
 * one by one, so the hosts that are still down may be about to follow.
 */
const arePortsReturning = ({ ledger, uptime }: PlanContext): boolean =>
	[...ledger.values()].some(({ outages }) =>
		outages.some(
			({ kind, start, end = -Infinity }) =>
				kind === 'failure' && end - start > timers.stormWindow && uptime - end < timers.portsReturn,
		),
	);

// All hosts together

/** The closed gates of a host while its hold has not ended. The vote is left out: it follows from them. */
type ClosedGates = (facts: HostFacts) => readonly Hold[];

const endsByTime = ({ gate }: Hold): boolean => gates[gate].isOpenedByTime === true;

/** The end of one host's hold, before the other failed hosts and the notice are considered. */
type OwnHoldEnd = Schedule & Pick<StormHoldEnd, 'objection'> & { readonly facts: HostFacts };

/**
 * Returns the end of each host's hold, with its objection. A host's time is put off to the latest
 * time of any host that follows within `timers.detectionSkew`, so that hosts that failed at the
 * same moment are fenced together.
 */
function ownHoldEndsOf(hosts: readonly HostFacts[], context: PlanContext): Map<string, OwnHoldEnd> {
	const scheduled = hosts.flatMap((facts) => {
		const schedule = scheduleOf(facts, context);
		return schedule ? [{ facts, schedule }] : [];
	});
	if (scheduled.length === 0) return new Map();
	const held = scheduled.map(({ facts }) => facts.host);
	const tooMany = tooManyHostsDown(held, context);
	const times = scheduled.map(({ schedule }) => schedule.at).sort((a, b) => a - b);
	const returning = arePortsReturning(context) ? reasons.portsReturning : null;
	return new Map(
		scheduled.map(({ facts, schedule }) => {
			const latest = schedule.at + timers.detectionSkew;
			const at = times[countBefore(times, (time) => time > latest) - 1] ?? schedule.at;
			const objection =
				tooMany ??
				earlyObjection(facts, schedule, context) ??
				(at <= context.uptime ? (returning ?? finalObjection(facts, context)) : null);
			return [facts.host, { ...schedule, facts, at, objection }];
		}),
	);
}

/**
 * Whether we will fence a failed host, so that Nova will stop sending VMs to it. We will not if a
 * gate holds it that no time opens, if its power-off has failed, or if its hold has no end or has an
 * objection.
 */
function willBeFenced(
	facts: HostFacts,
	holdEnd: OwnHoldEnd | undefined,
	closedGatesOf: ClosedGates,
): boolean {
	const { incident } = facts;
	const isUnderWay = wasPowerOffSent(incident)
		? incident?.fencing?.failures === 0
		: holdEnd?.objection === null;
	return isUnderWay && closedGatesOf(facts).every(endsByTime);
}

/**
 * Completes the end of a host's hold with what other gates, the failed hosts `inTheWay`, and the
 * notice add to it.
 */
function withObstacleAndNotice(
	{ facts, ...own }: OwnHoldEnd,
	closedGates: readonly Hold[],
	inTheWay: readonly string[],
	context: PlanContext,
): StormHoldEnd {
	const { host } = facts;
	const otherHold = closedGates.find((hold) => !endsByTime(hold));
	const ownObstacle = own.objection ?? (otherHold ? causeText(otherHold) : null);
	const ofOtherHosts = inTheWay.length > 0 ? reasons.failedDestinations(inTheWay) : null;
	const obstacle = ownObstacle ?? ofOtherHosts;
	const holdEnd = {
		...own,
		dueAt: own.at,
		objection: own.objection ?? ofOtherHosts,
		obstacle,
		hostsInTheWay: ownObstacle === null ? inTheWay : [],
	};
	// No notice is needed for a host that is recovered anyway, or whose fencing has begun.
	if (!closedGates.some(endsByTime) || mayBeFenced(facts, context.stored))
		return { ...holdEnd, isAnnounced: false, notice: 'leave' };

	const isStopped = closedGates.some(({ gate }) => gate === 'paused' || gate === 'maintenance');
	const notice = isStopped ? undefined : standingNotice(host, context);
	// Without Masakari's lists, some gates only seem to be open.
	const isClear = obstacle === null && context.masakari !== null;
	// In the first seconds of an outage, further hosts may turn out to have failed.
	const failedFor = context.uptime - (graceStartOf(context.states.get(host)) ?? context.uptime);
	const mayGive = isClear && failedFor >= timers.voteSkew;
	return {
		...holdEnd,
		at: Math.max(own.at, noticeEnd(notice, context)),
		isAnnounced: isClear || notice !== undefined,
		notice: isStopped ? 'withdraw' : mayGive ? 'give' : 'leave',
	};
}

/**
 * Returns when and how the hold of each host ends, and which failed hosts could still get VMs. It
 * depends on no earlier result of its own, so it stays the same while the cloud does.
 *
 * A host that has lost only its storage still sends heartbeats, so Nova could evacuate VMs to it,
 * where they would end in `ERROR`. Such a host is a "failed destination". No hold ends before all
 * failed destinations can be fenced, too. One that will never be fenced is an objection for all
 * hosts.
 */
export function decideStormHoldEnds(
	allHosts: ReadonlyMap<string, HostFacts>,
	context: PlanContext,
): StormHoldEnds {
	if (longestStormHoldMs(context.settings) === 0) return noStormHoldEnds;
	const hosts = [...allHosts.values()];
	const closedGatesOf: ClosedGates = (facts) =>
		evaluateGates(facts, context).filter(({ gate }) => gate !== 'outvoted');
	const ownEnds = ownHoldEndsOf(hosts, context);
	const destinations = hosts
		.filter((facts) => isFailedDestination(facts, context))
		.map((facts) => ({
			facts,
			name: nameInNova(facts, context),
			stays: !willBeFenced(facts, ownEnds.get(facts.host), closedGatesOf),
		}));
	// A cycle without Nova's list cannot see whether an operator has disabled those hosts, so it
	// raises no objection. The notification still waits until they can get no VMs.
	const inTheWay = destinations.flatMap(({ name, stays }) =>
		stays && context.services?.ok ? name : [],
	);
	const byHost = new Map<string, StormHoldEnd>();
	// A host whose fencing has begun does not wait for failed destinations. Otherwise two hosts whose
	// power-offs have failed would hold each other for good.
	const waitsForOthers = (host: string) => !isFencedInStorm(allHosts.get(host)?.incident);
	for (const [host, own] of ownEnds) {
		const others = waitsForOthers(host) ? inTheWay : [];
		byHost.set(host, withObstacleAndNotice(own, closedGatesOf(own.facts), others, context));
	}

	const departures = destinations.map(({ facts, name, stays }) => {
		const at = wasPowerOffSent(facts.incident) ? 0 : (byHost.get(facts.host)?.at ?? Infinity);
		return { name, at: stays ? Infinity : at };
	});
	const lastDepartureAt = Math.max(0, ...departures.map(({ at }) => at).filter(Number.isFinite));
	for (const [host, holdEnd] of byHost) {
		if (waitsForOthers(host))
			byHost.set(host, { ...holdEnd, at: Math.max(holdEnd.at, lastDepartureAt) });
	}
	const leaving = departures.flatMap(({ name, at }) => (at <= context.uptime ? name : []));
	const staying = departures.flatMap(({ name, at }) => (at > context.uptime ? name : []));
	return { byHost, failedDestinations: { leaving, staying } };
}
