/**
 * Detects hosts that lost their power by themselves. Their BMCs are only read, and no host is
 * powered off. There are two cases:
 *
 * 1. Hosts that fail together (a "storm") are held, because a switch may be the cause. That hold
 *    ends for a host once its BMC has reported off for `timers.stormPowerOffProof`. On the same
 *    evidence, a host that restarted Consul servers have never seen counts as down.
 * 2. A single host whose BMC reports off does not have to wait for its full grace period.
 *
 * Each controller keeps its readings in its own state of the host, as a "series": consecutive
 * readings with the same answer, of which only the first and the last time are stored.
 */

import type { UptimeSeconds } from '../../base/time.ts';
import { isUpNowhere } from '../../model/health.ts';
import type { PowerReading } from '../../model/power.ts';
import { timers } from '../../model/timers.ts';
import type { HostState, PowerSeries, View } from '../../model/view.ts';
import type { HostFacts, PlanContext, World } from '../../model/world.ts';
import { wrongBmcOf } from '../host/bmc-trust.ts';
import { suggestsPowerLoss } from '../host/boot.ts';
import { evaluateHost } from '../host/evaluate.ts';
import { acceptsConnections } from '../host/outage.ts';
import { hasLongBeenOff, offReadingsInView, powerSeriesOf, provesPowerOff } from '../host/power.ts';
import { graceStartOf, phaseOf } from '../host/state.ts';
import { otherViews } from '../host/vote.ts';

// Case 1: hosts that failed in a storm

export const isFailedOrUnknown = (state: HostState): boolean =>
	['failed', 'unknown'].includes(phaseOf(state));

/**
 * A device, such as a PDU, can serve several hosts, and a "pass" reads each of them once. Two
 * readings of a host may be this many passes apart, because other controllers use the device too,
 * and `checks/pipeline` does not read continuously.
 */
const passesPerGap = 4;

/**
 * Whether a reading says nothing about the host's power, after these series. That is so if it has
 * failed. It is also so if only the fallback has answered, with `on`, and it was the BMC that had
 * reported `off`: a PDU's outlet stays on while its host is off, so the BMC has merely been slow. If
 * any `off` may have come from the fallback, its `on` means that the power is back.
 */
export function isMissedAnswer(reading: PowerReading, series: readonly PowerSeries[]): boolean {
	if (reading.kind !== 'on' || reading.source !== 'fallback') return reading.kind === 'error';
	const off = series.filter(({ answer }) => answer === 'off');
	return off.length > 0 && off.every(({ source }) => source === 'primary');
}

/**
 * Returns the state with this reading, which was taken between `from` and `to`. A series restarts
 * after a gap of more than `timers.powerReadingLifetime`. If reading all `hostsOnDevice` in turn is
 * slow, a longer gap is allowed, up to `timers.maxPowerReadingGap`.
 *
 * Without a `reading` the BMC was not asked, for example because its device was busy, and the state
 * is unchanged. A reading that has failed gives the answer `nothing`. `mayHaveLostPower` stands in
 * for the earlier readings of a host that has none.
 */
export function withStormPowerReading(
	state: HostState,
	reading: PowerReading | null | undefined,
	{ from, to }: { readonly from: UptimeSeconds; readonly to: UptimeSeconds },
	hostsOnDevice = 1,
	{ mayHaveLostPower = false } = {},
): HostState {
	const passSeconds = hostsOnDevice > 1 ? hostsOnDevice * (to - from) : 0;
	const maxGapSeconds = Math.min(
		timers.maxPowerReadingGap,
		Math.max(timers.powerReadingLifetime, passesPerGap * passSeconds),
	);
	const last = state.power && from - state.power.lastAt <= maxGapSeconds ? state.power : null;
	if (!reading) return state;
	// One missed answer does not replace a recent reading.
	if (last !== null && last.answer !== 'nothing' && isMissedAnswer(reading, [last])) return state;
	const answer = reading.kind === 'error' ? 'nothing' : reading.kind;
	// A series starts at the end of its first reading and lasts to the start of its latest, so that
	// its length is never overestimated. A series of `on` continues even after a long gap. That is
	// safe, because it proves nothing, whereas a new series would look as if the host had just been
	// switched on.
	const series = answer === 'on' ? state.power : last;
	const continued = series?.answer === answer ? series : null;
	const answeredBy = reading.kind !== 'error' && reading.source;
	// An outlet can be on while its host has no power, as behind a tripped breaker. The return of the
	// power then shows only in the first answer of the BMC, after several of the PDU.
	const hasBmcStarted =
		answer === 'on' &&
		answeredBy === 'primary' &&
		continued?.source === 'fallback' &&
		continued.lastAt > continued.firstAt;
	const firstAt = continued && !hasBmcStarted ? continued.firstAt : to;
	const source = answer === 'on' && continued?.source === 'primary' ? 'primary' : answeredBy;
	const followsPowerLoss =
		hasBmcStarted ||
		(answer === 'on' && (state.power ? suggestsPowerLoss(state) : mayHaveLostPower));
	const details = { ...(source && { source }), ...(followsPowerLoss && { followsPowerLoss }) };
	return { ...state, power: { answer, firstAt, lastAt: from, ...details } };
}

/**
 * Returns a controller's vote on whether a host has been off for long enough. Returns null, an
 * abstention, if the host is not alive for that controller and it has no answer from the BMC.
 */
function votesOff(state: HostState | undefined): boolean | null {
	// The host is alive for this controller.
	if (state === undefined || !isFailedOrUnknown(state)) return false;
	const { power } = state;
	if (power === null || power.answer === 'nothing') return null;
	return hasLongBeenOff(power);
}

/**
 * Whether a majority of the controllers that vote has read the host as off for
 * `timers.stormPowerOffProof`. Only hosts in a storm, and hosts that Consul has forgotten, are read
 * for so long. If a network has the host up, the BMC must be another host's, and proves nothing
 * (I10).
 *
 * This is always false on a controller that reads the host as on, so that another controller
 * recovers the host. Otherwise this controller would take the lock in every cycle, read `on` again
 * just before the notification, and give up.
 */
export function isProvenOffInStorm(host: string, context: PlanContext): boolean {
	if (context.states.get(host)?.power?.answer === 'on') return false;
	if (wrongBmcOf(host, context.stored)) return false;
	const others = otherViews(context).map(([, { hosts }]) => hosts.get(host));
	const votes = [context.states.get(host), ...others].map(votesOff);
	const votesFor = votes.filter((vote) => vote === true).length;
	const votesAgainst = votes.filter((vote) => vote === false).length;
	return votesFor > votesAgainst && isUpNowhere(evaluateHost(host, context).vector);
}

// Case 2: a single failed host

/**
 * Whether this controller has just read the host as off `fencing.readings` times, all after the
 * host became unreachable.
 */
export function hasFreshPowerLossProof(
	{ host, vector }: HostFacts,
	state: HostState,
	world: World,
): boolean {
	const { settings, uptime } = world;
	const { fencing } = settings;
	const { power } = state;
	const failedSince = graceStartOf(state);
	if (fencing.mode === 'none' || power?.answer !== 'off' || !isUpNowhere(vector)) return false;
	// A host without power accepts no connection, so the BMC may belong to another host.
	if (acceptsConnections(host, world)) return false;
	if (wrongBmcOf(host, world.stored)) return false;
	const isSinceFailure = failedSince !== null && power.firstAt >= failedSince;
	return (
		isSinceFailure && provesPowerOff('early', offReadingsInView(power, uptime), fencing.readings)
	);
}

/** Whether the last reading of any live controller is `on`. */
export const isReadAsOn = (host: string, world: World): boolean =>
	powerSeriesOf(host, world).some(({ answer }) => answer === 'on');

/** Returns the view with a new power reading of one host. */
export function withHostPower(view: View, host: string, power: PowerSeries): View {
	const state = view.hosts.get(host);
	return state ? { ...view, hosts: new Map(view.hosts).set(host, { ...state, power }) } : view;
}
