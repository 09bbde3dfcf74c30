/**
 * `fencing.block_after` (I20) is for a host that is down on all networks, and whose BMC does not
 * answer. Silence cannot tell a rack without power from one behind a dead switch, but a block in Ceph
 * makes both safe to evacuate. So once this has lasted for that long, the gates against mass
 * evacuations open for it, unless there is a sign that it still serves or that its VMs could not run
 * elsewhere. What needs Ceph or the forecast is stored by `act/survey-for-block-after.ts`.
 *
 * Times are seconds since boot.
 */

import { reasons } from '../../messages/reasons.ts';
import { countBefore } from '../../model/selection.ts';
import { timers, timersMs } from '../../model/timers.ts';
import type { HostState } from '../../model/view.ts';
import { type HostFacts, type SharedWorld, type World, zeroIfFarAhead } from '../../model/world.ts';
import { hasRecentHeartbeat, isLongSilent } from '../host/heartbeats.ts';
import {
	graceStartOf,
	isLastKnownFailed,
	lastOutageStart,
	liveViews,
	ownView,
} from '../host/state.ts';
import { addressObjection, isDownForBlock } from './block-address.ts';

export const surveyOf = ({ settings, stored }: World) =>
	stored.annotations['dark-hosts'][settings.fencing.block ?? '']?.value;

/** Returns since when neither a failed host nor its BMC has answered. */
function silentSince(host: string, state: HostState, world: World): number {
	const answeredAtMs = zeroIfFarAhead(surveyOf(world)?.answered_at?.[host] ?? 0, world.now);
	const answeredAt = world.uptime - (world.now - answeredAtMs) / 1000;
	return Math.max(graceStartOf(state) ?? 0, lastOutageStart(state) ?? 0, answeredAt);
}

/** The same for all failed hosts, in ascending order. */
export const silenceStarts = (world: World): number[] =>
	[...(ownView(world)?.hosts ?? [])]
		.filter(([, state]) => isLastKnownFailed(state))
		.map(([host, state]) => silentSince(host, state, world))
		.sort((a, b) => a - b);

/** Returns the last answers of the host's BMC, one for each controller that has read it lately. */
const bmcAnswers = (host: string, world: World) =>
	liveViews(world).flatMap(([, { hosts }]) => hosts.get(host)?.power?.answer ?? []);

export const hasAnsweringBmc = (host: string, world: World): boolean =>
	bmcAnswers(host, world).some((answer) => answer !== 'nothing');

/**
 * Returns when `block_after` ends for a host, or null if it does not apply. Hosts that failed at the
 * same moment get the same time, so that they are blocked together.
 */
export function blockAfterEnd(facts: HostFacts, world: SharedWorld): number | null {
	const { host, verdict, last, incident } = facts;
	const { blockAfterMs } = world.settings.fencing;
	if (blockAfterMs === undefined || verdict !== 'recovery' || !last || !isLastKnownFailed(last))
		return null;
	// A host that we have tried to power off was not held, and is recovered as a single one.
	if (last.isPlanned || incident?.fencing?.offs || incident?.state === 'notified') return null;
	if (!isDownForBlock(facts, world) || hasAnsweringBmc(host, world)) return null;
	const own = silentSince(host, last, world);
	const starts = world.shared.silenceStarts();
	const latest = starts[countBefore(starts, (start) => start > own + timers.detectionSkew) - 1];
	return Math.max(own, latest ?? own) + blockAfterMs / 1000;
}

/** If more hosts are down, the controllers may be the ones that are cut off. */
export function tooManyHostsDown({ settings, snapshots }: World): string | null {
	const { up = {}, down, left, vanished, unknown } = snapshots[settings.hub] ?? {};
	const withCeph = snapshots[settings.fencing.block ?? '']?.up ?? {};
	const total = Object.keys({ ...up, ...down, ...left, ...vanished, ...unknown }).length;
	const downCount = total - Object.keys(up).filter((host) => host in withCeph).length;
	return 3 * downCount > total ? reasons.tooManyHostsDown(downCount, total) : null;
}

/** Whether the readers that wait for a slow Nova have found the host silent, and other hosts up. */
function isSilentInSlowNova(host: string, world: SharedWorld): boolean {
	const { services, heartbeats, shared, self } = world;
	const beats = heartbeats.get(host);
	const isSlow = services?.ok === false && services.reason === 'slow';
	return (
		isSlow && !!beats && isLongSilent(beats) && !shared.controllersWithoutNova().includes(self)
	);
}

function novaObjection(host: string, world: SharedWorld): string | null {
	const { services } = world;
	if (!services?.ok) return isSilentInSlowNova(host, world) ? null : reasons.novaDoesNotAnswer;
	const { upHosts, receivesNoHeartbeats } = world.shared.nova();
	if (upHosts.size === 0 || receivesNoHeartbeats) return reasons.novaHasNoHost;
	const isUp = services.byHost.get(host)?.isUp !== false || hasRecentHeartbeat(host, world);
	return isUp ? reasons.notDownInNova : null;
}

function surveyObjection(host: string, world: World): string | null {
	const survey = surveyOf(world);
	const isFresh = survey && Math.abs(world.now - survey.at) <= timersMs.blockAfterSurveyLifetime;
	const objection = isFresh ? survey.objections[host] : undefined;
	return objection === undefined ? reasons.cephNotQueried : objection;
}

/** Returns the objections that can be known before `block_after` ends. */
export const earlyBlockAfterObjection = (host: string, world: SharedWorld): string | null =>
	world.shared.tooManyHostsDown() ?? addressObjection(host, world);

/** Returns why a host is not blocked although `block_after` has ended, or null if it is. */
export const blockAfterObjection = (host: string, world: SharedWorld): string | null =>
	earlyBlockAfterObjection(host, world) ??
	novaObjection(host, world) ??
	surveyObjection(host, world) ??
	(bmcAnswers(host, world).length === 0 ? reasons.bmcNotRead : null);

/** Whether the host may be blocked and reported, although it has failed with others. */
export const isReleasedByBlockAfter = (facts: HostFacts, world: SharedWorld): boolean =>
	world.uptime >= (blockAfterEnd(facts, world) ?? Infinity) &&
	blockAfterObjection(facts.host, world) === null;
