/**
 * Ends the hold of hosts that failed together, after a time that the operator has chosen (I20). Silence
 * cannot tell a rack without power from one behind a dead switch, but fencing makes both safe to
 * evacuate. So the gates against mass evacuations open, unless there is a sign that a host still serves,
 * or that its VMs could not run elsewhere.
 *
 * `storm.recover_after` powers a host off, or blocks it in Ceph if its BMC is silent.
 * `fencing.block_after` only blocks. What needs Ceph or the forecast is stored by `act/storm-survey.ts`.
 *
 * Times are seconds since boot.
 */

import { reasons } from '../../messages/reasons.ts';
import { isUpNowhere } from '../../model/health.ts';
import { isFencedInStorm, wasPowerOffSent } from '../../model/incident.ts';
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
import { hasRecentHeartbeat, isLongSilent } from '../host/heartbeats.ts';
import { graceStartOf, isLastKnownFailed, lastOutageStart, liveViews } from '../host/state.ts';
import { addressObjection, isDownForBlock } from '../recovery/block-address.ts';
import { isFailedDestination, nameInNova } from '../recovery/destinations.ts';
import { isInStorm } from './witnesses.ts';

export const surveyKeyOf = ({ settings }: World): string => settings.fencing.block ?? settings.hub;

export const surveyOf = (world: World) =>
	world.stored.annotations['dark-hosts'][surveyKeyOf(world)]?.value;

// When the hold ends

type Schedule = Omit<StormHoldEnd, 'objection'>;

/** Returns the last answers of the host's BMC, one for each controller that has read it lately. */
const bmcAnswers = (host: string, world: World) =>
	liveViews(world).flatMap(([, { hosts }]) => hosts.get(host)?.power?.answer ?? []);

export const hasAnsweringBmc = (host: string, world: World): boolean =>
	bmcAnswers(host, world).some((answer) => answer !== 'nothing');

function bmcAnsweredAt(host: string, world: World): number {
	const answeredAtMs = zeroIfFarAhead(surveyOf(world)?.answered_at?.[host] ?? 0, world.now);
	return world.uptime - (world.now - answeredAtMs) / 1000;
}

/** Returns when and how a host would be fenced, or null if neither setting applies to it. */
function scheduleOf(facts: HostFacts, context: PlanContext): Schedule | null {
	const { host, verdict, vector, incident } = facts;
	const { fencing, storm } = context.settings;
	const state = context.states.get(host);
	if (verdict !== 'recovery' || !state || !isLastKnownFailed(state) || state.isPlanned) return null;
	// A host that we have tried to power off as a single one is recovered as that.
	if (incident?.state === 'notified' || (incident?.fencing?.offs && !isFencedInStorm(incident)))
		return null;
	const since = Math.max(graceStartOf(state) ?? 0, lastOutageStart(state) ?? 0);
	// The hourly limit stays for single hosts, because a VM may be crashing one after the other.
	const recoverAfterMs =
		storm.recoverAfterMs && isInStorm(host, context) ? storm.recoverAfterMs : Infinity;

	const { block, blockAfterMs = Infinity } = fencing;
	const isDark = !!block && isDownForBlock(facts, context) && !hasAnsweringBmc(host, context);
	const holdMs = Math.min(recoverAfterMs, isDark ? blockAfterMs : Infinity);
	if (holdMs === Infinity) return null;
	const setting = holdMs === recoverAfterMs ? 'storm.recover_after' : 'fencing.block_after';
	if (isDark) {
		const silentSince = Math.max(since, bmcAnsweredAt(host, context));
		return { setting, action: 'block', at: silentSince + holdMs / 1000 };
	}
	// Its power may return at any moment, and it may then boot. If not, its readings become a proof.
	const isUntouched = !wasPowerOffSent(incident);
	if (isUntouched && bmcAnswers(host, context).includes('off')) return null;
	const mayBoot = isUpNowhere(vector) && isUntouched && state.power?.answer === 'on';
	const bootEnd = mayBoot ? state.power.firstAt + timers.stormBoot : 0;
	return { setting, action: 'power-off', at: Math.max(since + holdMs / 1000, bootEnd) };
}

// Why a host stays held

/** If more hosts are down, the controllers may be the ones that are cut off. */
export function tooManyHostsDown({ settings, snapshots }: World): string | null {
	const { up = {}, down, left, vanished, unknown } = snapshots[settings.hub] ?? {};
	const withCeph = snapshots[settings.fencing.block ?? settings.hub]?.up ?? {};
	const total = Object.keys({ ...up, ...down, ...left, ...vanished, ...unknown }).length;
	const downCount = total - Object.keys(up).filter((host) => host in withCeph).length;
	return 3 * downCount > total ? reasons.tooManyHostsDown(downCount, total) : null;
}

/** Returns the objections that can be known before the time has ended. */
function earlyObjection(facts: HostFacts, { action }: Schedule, world: SharedWorld): string | null {
	const { host, vector } = facts;
	const { block } = world.settings.fencing;
	const tooMany = world.shared.tooManyHostsDown();
	if (tooMany !== null) return tooMany;
	const mayHaveDisks = block === undefined ? !isUpNowhere(vector) : vector[block] !== 'down';
	if (mayHaveDisks) return reasons.mayReachItsDisks;
	if (action === 'power-off' && bmcAnswers(host, world).length > 0 && !hasAnsweringBmc(host, world))
		return reasons.bmcSilent;
	// The loss of a session means something only if Ceph has seen the host at this address.
	return block === undefined ? null : addressObjection(host, world);
}

/** Nova must work, and have the host down, unless Consul shows that it runs. */
function novaObjection({ host, vector }: HostFacts, world: SharedWorld): string | null {
	const { services, heartbeats, shared, self } = world;
	const mustBeSilent = isUpNowhere(vector);
	if (!services?.ok) {
		// The readers that wait for a slow Nova store what they have found.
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

function surveyObjection(host: string, world: World): string | null {
	const survey = surveyOf(world);
	const isFresh = survey && Math.abs(world.now - survey.at) <= timersMs.stormSurveyLifetime;
	const objection = isFresh ? survey.objections[host] : undefined;
	return objection === undefined ? reasons.cephNotQueried : objection;
}

/** Returns those that only count once the time has ended. */
const finalObjection = (facts: HostFacts, world: SharedWorld): string | null =>
	novaObjection(facts, world) ??
	surveyObjection(facts.host, world) ??
	(bmcAnswers(facts.host, world).length === 0 ? reasons.bmcNotRead : null);

/** Whether a host has just returned from an outage that was as long as that of a switch. */
const arePortsReturning = ({ ledger, uptime }: PlanContext): boolean =>
	[...ledger.values()].some(({ outages }) =>
		outages.some(
			({ kind, start, end = -Infinity }) =>
				kind === 'failure' && end - start > timers.stormWindow && uptime - end < timers.portsReturn,
		),
	);

// All hosts together

/** Hosts that failed at the same moment get the same time, so that they are fenced together. */
function releasesOf(hosts: readonly HostFacts[], context: PlanContext): Map<string, StormHoldEnd> {
	const scheduled = hosts.flatMap((facts) => {
		const schedule = scheduleOf(facts, context);
		return schedule ? [{ facts, schedule }] : [];
	});
	const times = scheduled.map(({ schedule }) => schedule.at).sort((a, b) => a - b);
	const returning = arePortsReturning(context) ? reasons.portsReturning : null;
	return new Map(
		scheduled.map(({ facts, schedule }) => {
			const latest = schedule.at + timers.detectionSkew;
			const at = times[countBefore(times, (time) => time > latest) - 1] ?? schedule.at;
			const objection =
				earlyObjection(facts, schedule, context) ??
				(at <= context.uptime ? (returning ?? finalObjection(facts, context)) : null);
			return [facts.host, { ...schedule, at, objection }];
		}),
	);
}

/** Returns when this rule begins to take a host out of Nova's choice, as far as the last cycle has shown. */
function leavesAt({ last, incident }: HostFacts, release: StormHoldEnd | undefined): number {
	if (last?.holds.some(({ gate }) => gate !== 'together' && gate !== 'outvoted')) return Infinity;
	if (wasPowerOffSent(incident)) return incident?.fencing?.failures === 0 ? 0 : Infinity;
	return release?.objection === null ? release.at : Infinity;
}

/** No host is fenced while its VMs could be sent to a failed host that stays in Nova's choice. */
export function decideStormHoldEnds(
	allHosts: ReadonlyMap<string, HostFacts>,
	context: PlanContext,
): StormHoldEnds {
	if (longestStormHoldMs(context.settings) === 0) return noStormHoldEnds;
	const hosts = [...allHosts.values()];
	const byHost = releasesOf(hosts, context);
	const destinations = hosts
		.filter((facts) => isFailedDestination(facts, context))
		.map((facts) => ({
			name: nameInNova(facts, context),
			at: leavesAt(facts, byHost.get(facts.host)),
		}));
	const namesThatLeave = (when: (at: number) => boolean) =>
		destinations.flatMap(({ name, at }) => (when(at) ? [name] : []));
	// A cycle without Nova's list cannot see that they are disabled. The notification still waits for that.
	const never = context.services?.ok ? namesThatLeave((at) => at === Infinity) : [];
	const obstacle = never.length > 0 ? reasons.failedDestinations(never) : null;
	const lastLeavesAt = Math.max(0, ...destinations.map(({ at }) => at).filter(Number.isFinite));
	for (const [host, release] of byHost) {
		// A fencing that has begun goes on, or two hosts whose power-offs failed would hold each other.
		if (isFencedInStorm(allHosts.get(host)?.incident)) continue;
		const at = Math.max(release.at, lastLeavesAt);
		byHost.set(host, { ...release, at, objection: release.objection ?? obstacle });
	}
	const leaving = namesThatLeave((at) => at <= context.uptime);
	const staying = namesThatLeave((at) => at > context.uptime);
	return { byHost, failedDestinations: { leaving, staying } };
}
