/**
 * Defines the reach checks: the TCP checks with which a host's agent on one network tests the host's
 * other networks. `decide/host/reach-checks.ts` uses their results.
 */

import type { Matrix } from './matrix.ts';

/**
 * The Consul service that owns the checks. They are not checks of the node, because a critical node
 * check takes all services of that node out of discovery.
 */
export const reachService = 'hostmonitor-reaches';

/** Returns the id of the check that connects to one controller. Controllers are numbered from 1. */
export const reachCheckId = (network: string, controllerNumber: number): string =>
	`${reachService}-${network}-${controllerNumber}`;

/** Whether this is the id of a check that connects to a controller on `network`. */
export const isReachCheckOf = (network: string, id: string): boolean =>
	id.replace(/\d+$/, '1') === reachCheckId(network, 1);

/**
 * Returns the networks that the agent on `agentNetwork` must check: those whose loss can cause the
 * recovery of a host that is still up on `agentNetwork`.
 */
export function networksToReach({ sequence, actions }: Matrix, agentNetwork: string): string[] {
	const recoveryRows = Object.keys(actions)
		.filter((row) => actions[row] === 'recovery')
		.map((row) => row.split('/'))
		.filter((row) => row[sequence.indexOf(agentNetwork)] === 'up');
	const decidesRecovery = (column: number) =>
		recoveryRows.some((row) => actions[row.with(column, 'up').join('/')] === 'none');
	return sequence.filter((_, column) => decidesRecovery(column));
}
