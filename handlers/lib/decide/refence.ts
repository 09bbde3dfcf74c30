/**
 * Decides on a refence: the power-off of a host that was reported on a proof, and runs again during
 * its evacuation (I12). It is the host's first if the proof needed none, as after a power loss.
 *
 * This cuts the power of a host that is up, so two independent sources must agree: the networks or
 * Nova show it running, and its fence agent reports on. Under the lock, `powerOffObjection` then
 * checks Masakari's and Nova's latest answers.
 *
 * With `fencing.block`, a host that cannot be powered off is blocked in Ceph instead (I13). The same
 * answers and the same orders of an operator forbid that.
 */

import { causeText } from '../messages/hold-causes.ts';
import { reasons } from '../messages/reasons.ts';
import type { EarlyReturn } from '../model/annotations.ts';
import type { GateName } from '../model/hold.ts';
import type { Incident } from '../model/incident.ts';
import { timersMs } from '../model/timers.ts';
import {
	type HostFacts,
	type SharedWorld,
	withoutFailures,
	zeroIfFarAhead,
} from '../model/world.ts';
import { gates } from './gates/gates.ts';
import { majorityDigest } from './host/vote.ts';
import { blockableAddress } from './recovery/block.ts';
import { earlyReturnOf, isRunningAgain, mustStayOff } from './recovery/early-return.ts';
import type { StepOf } from './steps.ts';

/** A host that keeps coming back is probably being switched on by a person. */
const maxPowerOffs = 3;

/** Returns why a host that has returned early is left running, or null if it is not. */
export function reasonNotToRefence(
	facts: HostFacts,
	incident: Incident,
	earlyReturn: EarlyReturn,
	world: SharedWorld,
	ignoredGates: readonly GateName[] = [],
): string | null {
	if (incident.fencing?.proven_at === undefined) return reasons.neverProvenOff;
	const isStalled = Math.abs(world.now - (incident.notified_at ?? 0)) >= timersMs.maxKeepOff;
	if (!mustStayOff(incident) || isStalled) return reasons.evacuationOver;
	// Compat 0.3.0: that release closes the incident of a host that is up.
	if (facts.incident === undefined) return reasons.incidentClosed;
	if (world.settings.fencing.mode !== 'power-off') return reasons.modeSwitchesNothing;
	if (incident.acknowledged || earlyReturn.acknowledged) return reasons.acknowledged;
	if (earlyReturn.doubt) return reasons.bmcForeign();
	if (earlyReturn.offs >= maxPowerOffs) return reasons.poweredOffTooOften(earlyReturn.offs);
	const context = withoutFailures(world);
	const forbidding = Object.values(gates).filter((gate) => gate.forbidsRefence);
	const [cause] = forbidding
		.filter((gate) => !ignoredGates.some((name) => gates[name] === gate))
		.flatMap((gate) => gate.check(facts, context) ?? []);
	return cause ? causeText(cause) : null;
}

/**
 * Returns the address at which a host that has returned early may be blocked, or null. A block needs
 * no BMC and stops no Consul server, so the reasons that concern only those do not forbid it.
 */
export function addressOfEarlyReturn(
	facts: HostFacts,
	incident: Incident,
	earlyReturn: EarlyReturn,
	world: SharedWorld,
): string | null {
	if (world.settings.fencing.block === undefined) return null;
	const withoutBmc = { ...earlyReturn, doubt: false, offs: 0 };
	const reason = reasonNotToRefence(facts, incident, withoutBmc, world, ['power', 'quorum']);
	return reason === null ? blockableAddress(facts.host, world) : null;
}

/**
 * Whether the last round was one of the BMC, and has just failed. So while both fail, the BMC and
 * Ceph are tried in turns.
 */
const hasBmcJustFailed = ({ error, round, block_round, next_try }: EarlyReturn, now: number) =>
	error !== undefined && block_round !== round && now - next_try <= timersMs.fencingProofLifetime;

/**
 * A missing answer of Masakari or Nova is an objection, which delays all controllers. So one that
 * cannot reach them gives the others a head start, or it could take every turn.
 */
const handoverMs = ({ objection }: EarlyReturn, { masakari, services }: SharedWorld): number =>
	objection !== undefined && (masakari?.ok === false || services?.ok === false)
		? timersMs.fencingHandover
		: 0;

/**
 * Whether this controller may act. It must not cut its own power, must see the hub's quorum, and
 * must have the majority's configuration.
 */
export const mayThisControllerRefence = (host: string, world: SharedWorld): boolean =>
	host !== world.self &&
	world.reads[world.settings.hub]?.ok === true &&
	majorityDigest(world) === world.digest;

/**
 * Returns the next step for a fenced host that runs again, `wait` if that step is not due yet, or
 * null if there is none.
 */
export function earlyReturnStep(
	facts: HostFacts,
	world: SharedWorld,
): StepOf<'record-return' | 'refence'> | 'wait' | null {
	const { host, incident } = facts;
	const { stored, now } = world;
	if (!incident || !mustStayOff(incident) || !isRunningAgain(host, incident, world)) return null;
	const earlyReturn = earlyReturnOf(host, incident, stored);
	const runsOnceMore =
		Math.abs(now - (earlyReturn?.unmoved_at ?? now)) >= timersMs.powerOffDetection;
	if (earlyReturn === undefined || runsOnceMore) return { kind: 'record-return', host, incident };
	const isLeftOn = reasonNotToRefence(facts, incident, earlyReturn, world) !== null;
	const isBlockNext =
		(isLeftOn || hasBmcJustFailed(earlyReturn, now)) &&
		addressOfEarlyReturn(facts, incident, earlyReturn, world) !== null;
	if (isLeftOn && !isBlockNext) return null;
	if (!mayThisControllerRefence(host, world)) return null;
	if (now < zeroIfFarAhead(earlyReturn.next_try, now) + handoverMs(earlyReturn, world))
		return 'wait';
	if (isBlockNext) return { kind: 'refence', host, incident, earlyReturn, action: 'block' };
	const isOn = Math.abs(now - (earlyReturn.on_at ?? -Infinity)) < timersMs.fencingProofLifetime;
	return { kind: 'refence', host, incident, earlyReturn, action: isOn ? 'power-off' : 'read' };
}
