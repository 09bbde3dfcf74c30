/**
 * Chooses the next recovery step of a failed host that no gate holds, and its time. Times are seconds
 * since this controller booted, except `now` and names that end in `Ms`.
 */

import { isOnlyObserved } from '../model/hold.ts';
import { isFencedInStorm } from '../model/incident.ts';
import { actionAfterStormHold } from '../model/storm-hold-end.ts';
import { timers, timersMs } from '../model/timers.ts';
import type { HostState } from '../model/view.ts';
import { type HostFacts, type PlanContext, type World, zeroIfFarAhead } from '../model/world.ts';
import { awaitsMissedHeartbeats } from './gates/nova.ts';
import { runsCrashKernel } from './host/crash-kernel.ts';
import { isInOrJustAfterGap } from './host/observation-gaps.ts';
import { hostGracePeriodMs } from './host/outage.ts';
import { isProbeSkipped } from './host/probes.ts';
import { hasRecoverOverride, isDeclaredOff } from './host/recover-override.ts';
import { graceStartOf, isHeldBy, lastOutageStart } from './host/state.ts';
import { nextAttemptAt } from './recovery/attempts.ts';
import { addressToBlock, isBlockNext, isNewBlockDue } from './recovery/block.ts';
import { forceDownObjection, needsForceDown } from './recovery/compute-service.ts';
import { nextFencingStep } from './recovery/fencing.ts';
import { hasShortGracePeriod, proofOf } from './recovery/proof.ts';
import type { RecoveryStep, Step } from './steps.ts';
import { activeYield } from './view.ts';

/** The next recovery step of a failed host, and when it may be taken. */
export interface ScheduledRecovery {
	readonly step: Step;
	readonly readyAt: number;
	readonly outageStart: number;
	/** The host waits only for votes, Masakari's lists or Nova, so `readyAt` is just the next poll. */
	readonly isPolling: boolean;
}

/** Each host takes a process on the controller, and all of a round must begin within seconds. */
const maxHostsInRound = 16;

/** Whether the host's recovery rests on the timed end of a storm's hold, and not on an operator. */
export const isRecoveredByTime = ({ host, incident }: HostFacts, context: PlanContext): boolean =>
	(actionAfterStormHold(host, context) !== null || isFencedInStorm(incident)) &&
	!hasRecoverOverride(context, host);

/** Returns the one step that fences all such hosts that are at the same stage. */
export function rackStep(ready: readonly ScheduledRecovery[], context: PlanContext): Step | null {
	const [first, ...others] = ready.flatMap(({ step }) =>
		step.kind === 'fence' && isRecoveredByTime(step.host, context) ? [step] : [],
	);
	const alongWith = others.flatMap(({ host, action }) => (action === first?.action ? [host] : []));
	return first ? { ...first, alongWith: alongWith.slice(0, maxHostsInRound - 1) } : null;
}

/** Whether a notification waits until the other hosts of the storm are down in Nova. */
const isWaitingForRack = ({ kind, host }: RecoveryStep, context: PlanContext): boolean =>
	kind === 'notify' &&
	Object.values(context.stormHoldEnds.failedDestinations).some(({ length }) => length > 0) &&
	isRecoveredByTime(host, context);

export const gracePeriodEnd = (facts: HostFacts, state: HostState, world: World): number =>
	(graceStartOf(state) ?? world.uptime) + hostGracePeriodMs(facts, world) / 1000;

/**
 * Returns a failed host's next recovery step and its time, or null if no step can be scheduled.
 * The step waits for the latest of four times:
 *
 * - the end of the grace period, which is shorter if the host has stopped by itself;
 * - the end of the back-off after an earlier notification, force-down or fencing round;
 * - the next poll, if votes, Masakari's lists, a missed heartbeat or the rest of its rack are still to come;
 * - the end of the time for which this controller yields to the others.
 */
export function scheduleRecovery(
	facts: HostFacts,
	state: HostState,
	context: PlanContext,
): ScheduledRecovery | null {
	const { uptime, masakari } = context;
	const step = nextRecoveryStep(facts, context);
	const retryAt = backOffEnd(facts, context);
	if (step === null || retryAt === null) return null;

	const outageStart = lastOutageStart(state) ?? graceStartOf(state) ?? uptime;
	const graceEnd = gracePeriodEnd(facts, state, context);
	const confirmedAt = hasShortGracePeriod(facts, context)
		? Math.min(graceEnd, outageStart + timers.powerLossGrace)
		: graceEnd;

	const isOutvoted = isHeldBy(state, 'outvoted');
	if (isOutvoted && uptime > graceEnd + timers.voteSkew) return null;
	const needsPoll =
		isOutvoted ||
		masakari === null ||
		isWaitingForSilence(step, context) ||
		isWaitingForRack(step, context);
	const pollAt = needsPoll ? uptime + timers.votePoll : 0;

	const yieldEnd = activeYield(context)?.until ?? 0;
	const readyAt = Math.max(confirmedAt, retryAt, pollAt, yieldEnd);
	return { step, readyAt, outageStart, isPolling: needsPoll && readyAt <= pollAt };
}

const withheldActions = { none: 'report', verify: 'verify', 'power-off': 'power-off' } as const;

/** Notes for operators the first cycle in which only `mode: observe` keeps a recovery from beginning. */
export function withWithheldRecovery(
	facts: HostFacts,
	state: HostState,
	context: PlanContext,
): HostState {
	const { status, holds } = state;
	if (!isOnlyObserved(holds) || status.kind !== 'failed' || status.withheld) return state;
	const { uptime, now, settings } = context;
	const recovery = !isProbeSkipped(facts.host, context) && scheduleRecovery(facts, state, context);
	if (!recovery || recovery.readyAt > uptime) return state;
	const withheld = {
		action: recovery.step.kind === 'fence' ? withheldActions[settings.fencing.mode] : 'report',
		after_seconds: Math.max(0, Math.round((now - (status.failedAtMs ?? now)) / 1000)),
	} as const;
	return { ...state, status: { ...status, withheld } };
}

/** Whether the step needs a missed heartbeat, and none is due yet. */
function isWaitingForSilence(step: RecoveryStep, context: PlanContext): boolean {
	const { host, incident } = step.host;
	// The first attempt to force a host down records its proof, so it does not wait.
	if (step.kind === 'force-down')
		return !!incident?.nova && forceDownObjection(host, incident, context)?.kind === 'not-silent';
	const isDecided = step.kind === 'fence' ? step.action !== 'power-off' : step.proof !== null;
	return (
		!isDecided && !hasRecoverOverride(context, host) && awaitsMissedHeartbeats(step.host, context)
	);
}

/**
 * Returns the next of the steps fence, force down and notify, of which the first two are optional.
 * Null while the networks have yet to detect a power-off.
 */
function nextRecoveryStep(evaluated: HostFacts, context: PlanContext): RecoveryStep | null {
	const { settings, masakari, now } = context;
	const segmentHost = masakari?.ok ? masakari.hosts.get(evaluated.host) : undefined;
	// Masakari and Nova accept only their own spelling of the name.
	const facts = { ...evaluated, name: segmentHost?.name ?? evaluated.name };
	const { fencing } = settings;
	const { incident } = facts;
	const proof = proofOf(facts, context);
	if (fencing.mode === 'none') return { kind: 'notify', host: facts, proof };
	if (proof !== null) {
		// No timeout skips a force-down to which the heartbeats object.
		const isDoubted = incident?.nova && forceDownObjection(facts.host, incident, context);
		const kind = needsForceDown(incident, fencing, now) || isDoubted ? 'force-down' : 'notify';
		return { kind, host: facts, proof };
	}
	const block = { kind: 'fence', host: facts, action: 'block' } as const;
	// The gates are then open only for a block, and never for a power-off.
	if (actionAfterStormHold(facts.host, context) === 'block')
		return addressToBlock(facts, context) ? block : null;
	if (isBlockNext(facts, context)) return block;
	const action = nextFencingStep(facts, incident, fencing, now, (n) =>
		isInOrJustAfterGap(n, context),
	);
	return action === null || action === 'proven' ? null : { kind: 'fence', host: facts, action };
}

/**
 * Returns when the host's incident allows another step, which is in the past if nothing has to be
 * waited for. Null if the last notification must be looked up first.
 */
function backOffEnd(facts: HostFacts, context: PlanContext): number | null {
	const { self, uptime, now } = context;
	const attemptAtMs = nextAttemptAt(facts.incident);
	if (attemptAtMs === null) return null;

	const { controller, failures = 0, next_try = 0 } = facts.incident?.fencing ?? {};
	// Another controller may reach a BMC that this one failed to reach, so it gets a head start.
	const handoverMs = failures > 0 && controller === self ? timersMs.fencingHandover : 0;
	const fencingAtMs = next_try + handoverMs;

	const needsNoBmc =
		isDeclaredOff(facts, context) ||
		runsCrashKernel(facts, context) ||
		isNewBlockDue(facts, context);
	const timesMs = needsNoBmc ? [attemptAtMs] : [attemptAtMs, fencingAtMs];
	const endMs = Math.max(...timesMs.map((timeMs) => zeroIfFarAhead(timeMs, now)));
	return uptime + (endMs - now) / 1000;
}
