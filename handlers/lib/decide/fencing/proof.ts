/**
 * A proof shows that the VMs of a failed host cannot write to their disks any more. With fencing, a
 * host is forced down and reported only on a proof (I10). This file lists the sources of a proof,
 * and records one in the incident. Each source has its rules in a file of its own.
 */

import { type Incident, type NonPowerProof, nonPowerProofOf } from '../../model/incident.ts';
import type { FencingMode } from '../../model/settings.ts';
import type { AttemptStart, HostFacts, PlanContext, World } from '../../model/world.ts';
import { wrongBmcOf } from '../host/bmc-trust.ts';
import { runsCrashKernel } from '../host/crash-kernel.ts';
import { fencingOf } from '../host/power-off-order.ts';
import { isDeclaredOff } from '../host/recover-override.ts';
import { hasBlockProof } from './block.ts';
import { initialFencing, nextFencingStep, powerLossProof, withDeclaredOff } from './fencing.ts';
import { hasFreshPowerLossProof, isProvenOffInStorm } from './power-loss.ts';

/** Where a proof comes from. Both `power-loss` and `fencing-round` are readings of the BMC. */
export type Proof = 'power-loss' | 'operator' | 'fencing-round' | NonPowerProof;

type Source = (facts: HostFacts, context: PlanContext) => boolean;

const hasFreshOffReadings: Source = (facts, context) => {
	const state = context.states.get(facts.host);
	return state !== undefined && hasFreshPowerLossProof(facts, state, context);
};

/** For each source, whether it provides a proof now. The first source that does is recorded. */
const sources: Readonly<Record<Proof, Source>> = {
	// The host has lost its power by itself: its BMC reports off, and we have committed no power-off.
	// Either this controller has just read it as off several times, or a majority of the controllers
	// has read it as off for a long time, as in a storm.
	'power-loss': (facts, context) =>
		!facts.incident?.fencing?.offs &&
		(hasFreshOffReadings(facts, context) || isProvenOffInStorm(facts.host, context)),
	// The host has crashed and runs its kdump kernel, in which no VM runs.
	'crash-kernel': runsCrashKernel,
	// An operator has declared the host off, with `recover --is-off`.
	operator: isDeclaredOff,
	// Ceph has the host's address on its blocklist, so the VMs cannot write.
	block: hasBlockProof,
	// Our fencing has read the BMC as off. In fencing mode `power-off`, we have powered the host off
	// first. The BMC may have been found wrong since those readings.
	'fencing-round': (facts, context) => {
		const { host, incident } = facts;
		const { settings, now, stored } = context;
		if (settings.fencing.mode === 'none' || wrongBmcOf(host, stored)) return false;
		const fencing = fencingOf(host, settings.fencing, context);
		return nextFencingStep(facts, incident, fencing, now) === 'proven';
	},
};

/** Returns the proof that a failed host has now, or null if it has none. */
export function proofOf(facts: HostFacts, context: PlanContext): Proof | null {
	return (Object.keys(sources) as Proof[]).find((proof) => sources[proof](facts, context)) ?? null;
}

/** Whether the host is known to have stopped by itself, so that it needs no full grace period. */
export const hasShortGracePeriod: Source = (facts, context) =>
	hasFreshOffReadings(facts, context) || runsCrashKernel(facts, context);

/** Whether a proof does not depend on the host's BMC, which may well report power on. */
export const isNonPowerProof = (proof: Proof | null): proof is NonPowerProof =>
	proof === 'crash-kernel' || proof === 'block';

/** Returns the incident with a proof that is independent of the host's power state. */
export function withNonPowerProof<T extends Incident>(
	incident: T,
	proof: NonPowerProof,
	{ controller, now }: Pick<AttemptStart, 'controller' | 'now'>,
	mode: FencingMode,
): T {
	const { error: _, proven_at = now, ...last } = incident.fencing ?? initialFencing;
	const fencing = {
		mode,
		controller,
		...last,
		readings: 0,
		last_result: { kind: 'proof', source: proof } as const,
		failures: 0,
		next_try: now,
		proven_at: nonPowerProofOf(incident) === proof ? proven_at : now,
	};
	return { ...incident, fencing };
}

/** Returns the incident with the proof on which a force-down or a notification is committed. */
export function withProof(
	incident: Incident,
	{ host, proof }: { readonly host: HostFacts; readonly proof: Proof | null },
	world: World,
	start: AttemptStart,
): Incident {
	const { fencing } = world.settings;
	// An incident cannot store the fencing mode `none`. It stores `verify` instead, which powers
	// nothing off either.
	if (isNonPowerProof(proof))
		return withNonPowerProof(
			incident,
			proof,
			start,
			fencing.mode === 'power-off' ? 'power-off' : 'verify',
		);
	// The state is `fencing` for a force-down, and `notifying` for a notification. A force-down keeps
	// any fencing record that the incident has, so a repeated one keeps the time of the first proof.
	const keepsFencingRecord = incident.state === 'fencing' && incident.fencing !== undefined;
	if (proof === 'power-loss' && fencing.mode !== 'none' && !keepsFencingRecord)
		return { ...incident, fencing: powerLossProof(fencing, start) };
	// A fencing round has recorded its proof already. So unless an operator has declared the host
	// off, the incident stays as it is.
	return withDeclaredOff(incident, host, world);
}
