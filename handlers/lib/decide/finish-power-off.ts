/**
 * Plans the tries to power off a blocked host (`fencing/pending-power-off.ts`). Whatever forbids a
 * refence forbids these too, because both cut the power of a host that may be up.
 */

import type { Incident } from '../model/incident.ts';
import type { SharedWorld } from '../model/world.ts';
import {
	isBlockedHostUp,
	isPendingTryDue,
	isPowerOffPending,
} from './fencing/pending-power-off.ts';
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
 * do not get a process each. Hosts that are up come first. The BMC of a host that is down is read
 * too, because an "off" makes the power-off needless.
 */
export function pendingPowerOffSteps(world: SharedWorld): StepOf<'finish-power-off'>[] {
	return Object.entries(world.stored.annotations.blocked)
		.flatMap(([host, { value: block }]) => {
			const [isUp, triedAt] = [isBlockedHostUp(host, block, world), block.power_off?.tried_at ?? 0];
			const isDue =
				isPendingTryDue(block, isUp, world.now) && incidentAwaitingPowerOff(host, world);
			return isDue ? { host, block, isUp, triedAt } : [];
		})
		.sort((a, b) => Number(b.isUp) - Number(a.isUp) || a.triedAt - b.triedAt)
		.slice(0, 1)
		.map(({ host, block }) => ({ kind: 'finish-power-off', host, block }));
}
