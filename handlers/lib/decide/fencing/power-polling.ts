/**
 * Decides when the BMCs of failed hosts are read. `power-loss.ts` decides what the readings prove.
 *
 * Each controller keeps a "series" for each such host: its consecutive readings with the same
 * answer. Hosts that failed together (a "storm") are polled, because a series of `off` that lasts
 * for `timers.stormPowerOffProof` proves that a host has lost its power. A host that failed alone
 * is read only briefly, during its grace period.
 */

import type { Seconds } from '../../base/time.ts';
import { isUpNowhere } from '../../model/health.ts';
import { isPowerOffCommitted } from '../../model/incident.ts';
import { longestStormHoldMs } from '../../model/settings.ts';
import { timers } from '../../model/timers.ts';
import type { HostState, PowerSeries, View } from '../../model/view.ts';
import type { HostFacts, Stored, World } from '../../model/world.ts';
import { isKnownOnlyByBmc } from '../host/evaluate.ts';
import { gracePeriodMs } from '../host/outage.ts';
import { hasLongBeenOff } from '../host/power.ts';
import { hasRecoverOverride } from '../host/recover-override.ts';
import { isUpInCatalog } from '../host/signs-of-life.ts';
import {
	awaitsNotification,
	emptyState,
	graceStartOf,
	isHeldBy,
	isHeldByStormGates,
	lastOutageStart,
} from '../host/state.ts';
import { otherViews } from '../host/vote.ts';
import { hasVanished } from '../network/snapshot.ts';
import { hasConfirmedBlock } from './block.ts';
import { isFailedOrUnknown } from './power-loss.ts';

/**
 * Whether the host's verdict waits for its BMC, or rests on it, because Consul has forgotten the host
 * or a cluster cannot be read. The readings end with the notification, or with our own power-off.
 */
function needsBmcForVerdict(host: string, state: HostState | undefined, world: World): boolean {
	const incident = world.stored.incidents[host]?.value;
	if (incident?.state === 'notified' || isPowerOffCommitted(incident)) return false;
	// A dead BMC slows the cycles, which must first date the failures of the host's neighbours (I6).
	const delay = hasVanished(host, world) ? 0 : timers.powerOffDetection;
	const isUndecided = world.uptime - (state?.undecidedSince ?? Infinity) >= delay;
	const dependsOnBmc = isUndecided || hasLongBeenOff(state?.power ?? null);
	return dependsOnBmc && !world.stored.maintenance[host] && isKnownOnlyByBmc(host, world);
}

const decisionGates = ['disks', 'nova', 'migration'] as const;

/**
 * Returns the hosts whose BMCs are polled: those that a gate against mass evacuations holds, or
 * held until they were proven off, and those on which Consul gives no verdict.
 *
 * Hosts whose series of `off` is due for another reading come first, because a gap in the series
 * restarts the wait for `timers.stormPowerOffProof`. The other hosts follow, oldest reading first.
 * Each controller starts at a different position in the list, so that all hosts on one PDU are read
 * soon.
 */
export function bmcsToReadInStorm({ hosts }: Pick<View, 'hosts'>, world: World): readonly string[] {
	const { fencing, mode } = world.settings;
	if (fencing.mode === 'none' || mode === 'observe') return [];
	const polled = [...hosts].filter(([host, state]) => {
		// Polling must go on after the readings have opened the storm gate, or the proof would expire.
		// Nothing records that the gate held this host, so that is inferred: a reading that is still
		// stored so long after the failure cannot be from the grace period.
		const hasStormReading =
			state.power !== null &&
			world.uptime - (lastOutageStart(state) ?? 0) > 2 * timers.powerReadingLifetime;
		// With `verify`, the alert about a host that waits for an operator's decision has its BMC's answer.
		const awaitsDecision =
			fencing.mode === 'verify' && decisionGates.some((gate) => isHeldBy(state, gate));
		const needsReading = isHeldByStormGates(state) || hasStormReading || awaitsDecision;
		// Skip a host with a `recover` override if it is declared off, or can be blocked in Ceph. Its
		// dead BMC would delay every check while a rack is being recovered. So would a BMC that we have
		// switched off, and that the host's own steps read.
		const incident = world.stored.incidents[host]?.value;
		const needsNoBmc = world.stored.annotations['said-off'][host] || fencing.block !== undefined;
		if ((needsNoBmc || isPowerOffCommitted(incident)) && hasRecoverOverride(world, host))
			return false;
		if (!isFailedOrUnknown(state) || hasConfirmedBlock({ host, incident }, world.stored))
			return false;
		return (
			needsBmcForVerdict(host, state, world) || (needsReading && awaitsNotification(world, host))
		);
	});
	const lastReadAt = ({ power }: HostState) => power?.lastAt ?? 0;
	const peers = otherViews(world);
	const rank = peers.filter(([name]) => name < world.self).length;
	const start = Math.floor((polled.length * rank) / (peers.length + 1));
	const rotated = [...polled.slice(start), ...polled.slice(0, start)];
	const offSeriesPriority = ({ power }: HostState) =>
		Number(
			power?.answer === 'off' && world.uptime - power.lastAt >= timers.sharedDeviceReadingInterval,
		);
	return rotated
		.sort(
			([, a], [, b]) =>
				offSeriesPriority(b) - offSeriesPriority(a) || lastReadAt(a) - lastReadAt(b),
		)
		.map(([host]) => host);
}

/**
 * Whether an unreachable host's BMC may be read less often, because another reading with the same
 * answer would change nothing. A series of `off` is settled once it is a proof, and the host is
 * held by a gate that the proof does not open. Any other series is settled after
 * `timers.stormWindow`.
 */
function isSettled(power: PowerSeries, state: HostState, { settings }: World): boolean {
	if (power.answer === 'off') {
		const isHeldOtherwise = state.holds.some(({ gate }) => gate !== 'outvoted');
		return hasLongBeenOff(power) && isHeldOtherwise && !isHeldByStormGates(state);
	}
	// If the storm's hold has a time limit (0 means none), a BMC that does not answer may lead to a
	// block in Ceph. That needs a recent reading that has failed, which is the answer `nothing`.
	if (power.answer === 'nothing' && longestStormHoldMs(settings) > 0) return false;
	return power.lastAt - power.firstAt >= timers.stormWindow;
}

/**
 * Whether a held host's BMC has been read recently enough that the next reading can wait. Each
 * reading costs a login and several writes to Consul. Readings that lead to a proof are never put
 * off.
 */
export function isReadingPutOff(
	host: string,
	{ hosts }: Pick<View, 'hosts'>,
	world: World,
): boolean {
	const state = hosts.get(host);
	if (!state?.power) return false;
	const { power } = state;
	const ageSeconds = world.uptime - power.lastAt;
	// A host that is up on some network is read rarely: if it lost its power, that network would show
	// it, and the readings would resume at once. With `storm.recover_after` it is read more often,
	// because the power-off needs a reading that has not expired.
	const runningHostIntervalSeconds = world.settings.storm.recoverAfterMs
		? timers.settledReadingInterval
		: timers.runningHostReadingInterval;
	if (power.answer !== 'off' && isUpInCatalog(host, world))
		return ageSeconds < runningHostIntervalSeconds;
	return ageSeconds < timers.settledReadingInterval && isSettled(power, state, world);
}

/** For how long a controller has read the host as off, or -1 if its last reading is not `off`. */
const secondsOff = (power: PowerSeries | null | undefined): Seconds =>
	power?.answer === 'off' ? Math.max(0, power.lastAt - power.firstAt) : -1;

/**
 * Whether this controller leaves out a reading of a host in a storm, to keep the host's device (its
 * BMC or PDU) free. The device takes one login at a time, and a series breaks if its readings are
 * too far apart.
 *
 * - If other failed hosts share the device, only the controller with the longest series of `off`
 *   goes on reading. The other controllers read once, when that series is 60 to 120 s long, and
 *   continue only if they read `on`.
 * - If the device is not shared, this controller stops reading only if the BMC does not answer it,
 *   and another controller has read the host as off. Each unanswered try would occupy the BMC until
 *   the timeout.
 */
export function skipsStormReading(
	host: string,
	isDeviceShared: boolean,
	{ hosts }: Pick<View, 'hosts'>,
	world: World,
): boolean {
	const ownSeries = hosts.get(host)?.power ?? null;
	// For its verdict, each controller needs a proof of its own.
	if (ownSeries?.answer === 'on' || needsBmcForVerdict(host, hosts.get(host), world)) return false;
	const longerSeries = otherViews(world).flatMap(([, view]) => {
		const seconds = secondsOff(view.hosts.get(host)?.power);
		return seconds > secondsOff(ownSeries) ? [seconds] : [];
	});
	if (!isDeviceShared) return longerSeries.length > 0 && ownSeries?.answer === 'nothing';
	if (longerSeries.length > 0) {
		// Confirm in the middle of the series. Earlier the device is busy with each host's first
		// reading, and later with the readings that complete the proofs.
		const longestSeconds = Math.max(...longerSeries);
		const isTimeToConfirm = longestSeconds >= 60 && longestSeconds < 120;
		return ownSeries !== null || !isTimeToConfirm;
	}
	if (ownSeries?.answer !== 'off') return false;
	// Until the proof is due, readings only have to keep the series from breaking.
	const completesProof =
		!hasLongBeenOff(ownSeries) && world.uptime - ownSeries.firstAt >= timers.stormPowerOffProof;
	return !completesProof && world.uptime - ownSeries.lastAt < timers.sharedDeviceReadingInterval;
}

/**
 * Returns the hosts that have just become unreachable, and that no gate holds except the vote.
 * Each of their BMCs gets one series of readings, during the grace period. That includes a host which
 * was being fenced and read as off, and whose grace period has begun anew because gossip had it alive.
 */
export function bmcsToReadEarly(
	hosts: ReadonlyMap<string, HostFacts>,
	view: View,
	world: World,
): readonly string[] {
	const { settings, uptime } = world;
	if (settings.fencing.mode === 'none') return [];
	return [...hosts.values()].flatMap(({ host, vector, verdict, incident }) => {
		const { power, holds } = view.hosts.get(host) ?? emptyState;
		const failedSince = graceStartOf(view.hosts.get(host));
		if (verdict !== 'recovery' || !isUpNowhere(vector) || failedSince === null) return [];
		const failedAt = world.now - (uptime - failedSince) * 1000;
		const hasFailedAnew = incident?.fencing?.power === 'off' && incident.opened_at < failedAt;
		if (incident && !(hasFailedAnew && awaitsNotification(world, host))) return [];
		// A new series would replace the one that has just proven the host off.
		if (hasLongBeenOff(power)) return [];
		const isHeldAtMostByVote = holds.every(({ gate }) => gate === 'outvoted');
		// A proof shortens the grace period to `timers.powerLossGrace`. No series begins once less
		// than that is left of the full grace period.
		const isEarly =
			uptime - failedSince < gracePeriodMs(vector, settings) / 1000 - timers.powerLossGrace;
		return isHeldAtMostByVote && isEarly && (power === null || power.lastAt < failedSince)
			? [host]
			: [];
	});
}

/**
 * Decides whether a process reads a BMC after it has waited for another process to read it.
 *
 * - `is-off`: no, because this controller has read the host as off since it failed.
 * - `needless`: no, because this controller has got another answer since the failure, its view has
 *   no current or recent failure of the host, or Masakari is already notified.
 * - `now`: yes, so that this controller can take over if the other controller cannot notify.
 */
export function decideReadingAfterWait(
	host: string,
	stored: Stored,
	self: string,
): 'now' | 'is-off' | 'needless' {
	const state = stored.views[self]?.value.hosts.get(host);
	const failedSince = graceStartOf(state);
	if (failedSince === null || stored.incidents[host]?.value.state === 'notified') return 'needless';
	if (state?.power && state.power.lastAt >= failedSince)
		return state.power.answer === 'off' ? 'is-off' : 'needless';
	return 'now';
}
