/**
 * Nova evacuates nothing from a host whose nova-compute sends heartbeats: its service is "still in
 * use". So a row of the matrix with the management network up moves VMs only after a power-off.
 * This file finds such rows, and the reported hosts that wait for an operator to cut their power.
 */

import { isUpNowhere, type Vector } from '../../model/health.ts';
import { finalStatuses } from '../../model/incident.ts';
import { inDisplayOrder } from '../../model/names.ts';
import type { Settings } from '../../model/settings.ts';
import { vmsRunningBefore } from '../../model/stored-vm-lists.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { recoveryProblem } from './problems.ts';

/**
 * Whether a host with this health goes on sending heartbeats. If the management network is not
 * monitored, that is assumed of every host that is known to run.
 */
export function keepsHeartbeats(vector: Vector, { heartbeatNetwork = '' }: Settings): boolean {
	const health = vector[heartbeatNetwork];
	return health === undefined ? !isUpNowhere(vector) : health === 'up';
}

/**
 * Returns the rows with the action `recovery` in which a host may go on sending heartbeats. If the
 * management network is not monitored, it may in all of them.
 */
export function rowsThatNeedPowerOff({ matrix, heartbeatNetwork = '' }: Settings): string[] {
	const column = matrix.sequence.indexOf(heartbeatNetwork);
	const columns = inDisplayOrder(matrix.sequence).map((name) => matrix.sequence.indexOf(name));
	return Object.keys(matrix.actions)
		.filter((row) => matrix.actions[row] === 'recovery' && row.split('/')[column] !== 'down')
		.map((row) => columns.map((i) => row.split('/')[i]).join('/'));
}

/**
 * Whether Masakari was notified of a host that must be powered off before its VMs can move. That
 * ends with the power-off, the host's return, an acknowledgement, or an evacuation that ends or
 * stalls. It does not depend on an answer of Nova, because Masakari's wait leaves only minutes.
 */
export function needsPowerOff(
	{ host, vector, verdict, incident }: HostFacts,
	{ settings, stored, now }: World,
): boolean {
	// An undecided host may be back, so nobody is told to cut its power (I5).
	if (verdict !== 'recovery') return false;
	if (incident?.state !== 'notified' || incident.acknowledged) return false;
	const { fencing, masakari_status = 'new', vms } = incident;
	// A host that runs after a proof is an early return, or is blocked. Both have their own alert.
	if (fencing?.proven_at !== undefined || finalStatuses.includes(masakari_status)) return false;
	if (recoveryProblem(incident, now)) return false;
	// Once a VM has moved, Nova has the service down.
	const hasNothingToWaitFor = vms
		? vms.total === 0 || vms.running > 0
		: vmsRunningBefore(host, incident, stored)?.length === 0;
	return keepsHeartbeats(vector, settings) && !hasNothingToWaitFor;
}
