/**
 * Plans the tries to power off a blocked host (`fencing/pending-power-off.ts`). Whatever forbids a
 * refence forbids these too, because both cut the power of a host that may be up.
 */

import type { Block } from '../model/block.ts';
import type { Incident } from '../model/incident.ts';
import { timersMs } from '../model/timers.ts';
import type { SharedWorld } from '../model/world.ts';
import { isPowerOffPending, runsWithoutReboot } from './fencing/pending-power-off.ts';
import { evaluateHost } from './host/evaluate.ts';
import { unreturnedIncident } from './incident/return-to-service.ts';
import { causeAgainstRefence, mayThisControllerRefence } from './refence.ts';
import type { StepOf } from './steps.ts';

/** Returns the incident for which the host is blocked, if its power-off is pending and allowed now. */
export function incidentAwaitingPowerOff(host: string, world: SharedWorld): Incident | null {
	const incident = unreturnedIncident(host, world.stored);
	if (!incident || !isPowerOffPending(host, incident, world)) return null;
	const isForbidden = causeAgainstRefence(evaluateHost(host, world), world) !== null;
	return isForbidden || !mayThisControllerRefence(host, world) ? null : incident;
}

/**
 * Returns the step for the host whose turn it is. A cycle takes one, so that the silent BMCs of a rack
 * do not get a process each. Hosts whose duplicates are known to run come first.
 */
export function pendingPowerOffSteps(world: SharedWorld): StepOf<'finish-power-off'>[] {
	const triedAt = (block: Block) => block.power_off?.tried_at ?? 0;
	return Object.entries(world.stored.annotations.blocked)
		.map(([host, { value: block }]) => ({ kind: 'finish-power-off', host, block }) as const)
		.filter(({ block }) => Math.abs(world.now - triedAt(block)) >= timersMs.fencingProofLifetime)
		.filter(({ host }) => incidentAwaitingPowerOff(host, world) !== null)
		.sort(
			({ block: a }, { block: b }) =>
				Number(runsWithoutReboot(b)) - Number(runsWithoutReboot(a)) || triedAt(a) - triedAt(b),
		)
		.slice(0, 1);
}
