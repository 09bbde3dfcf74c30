/**
 * A proof shows that the VMs of a failed host cannot write to their disks any more. With fencing, a
 * host is forced down and reported only on a proof (I10). This file lists the sources of a proof,
 * and records one in the incident. Each source has its rules in a file of its own.
 */

import type { Incident } from '../../model/incident.ts';
import type { AttemptStart, HostFacts, PlanContext, World } from '../../model/world.ts';
import { isDeclaredOff } from '../host/recover-override.ts';
import { nextFencingStep, powerLossProof, withDeclaredOff } from './fencing.ts';
import { hasFreshPowerLossProof, isProvenOffInStorm } from './power-loss.ts';

/** Where a proof comes from. Both `power-loss` and `fencing-round` are readings of the BMC. */
export type Proof = 'power-loss' | 'operator' | 'fencing-round';

type Source = (facts: HostFacts, context: PlanContext) => boolean;

const hasLostPowerAlone: Source = (facts, context) => {
	const state = context.states.get(facts.host);
	return state !== undefined && hasFreshPowerLossProof(facts, state, context);
};

/** Whether each source proves the host now. The first that does is recorded. */
const sources: Readonly<Record<Proof, Source>> = {
	// Its BMC reports it off, and no power-off was ever committed (`offs`).
	'power-loss': (facts, context) =>
		!facts.incident?.fencing?.offs &&
		(hasLostPowerAlone(facts, context) || isProvenOffInStorm(facts.host, context)),
	// `recover --is-off`
	operator: isDeclaredOff,
	// Rounds of fencing have read its BMC as off, in mode `power-off` after a power-off.
	'fencing-round': (facts, { settings: { fencing }, now }) =>
		fencing.mode !== 'none' && nextFencingStep(facts, facts.incident, fencing, now) === 'notify',
};

/** Returns the proof that a failed host has now, or null if it has none. */
export function proofOf(facts: HostFacts, context: PlanContext): Proof | null {
	if (context.settings.fencing.mode === 'none') return null;
	return (Object.keys(sources) as Proof[]).find((proof) => sources[proof](facts, context)) ?? null;
}

/** Whether the host is known to have stopped by itself, so that it needs no full grace period. */
export const skipsGracePeriod: Source = hasLostPowerAlone;

/** Returns the incident with the proof on which a force-down or a notification is committed. */
export function withProof(
	incident: Incident,
	{ host, proof }: { readonly host: HostFacts; readonly proof: Proof | null },
	world: World,
	start: AttemptStart,
): Incident {
	const { fencing } = world.settings;
	// A force-down that is repeated keeps the time of the first proof.
	const isRepeated = incident.state === 'fencing' && incident.fencing !== undefined;
	if (proof === 'power-loss' && fencing.mode !== 'none' && !isRepeated)
		return { ...incident, fencing: powerLossProof(fencing, start) };
	return withDeclaredOff(incident, host, world);
}
