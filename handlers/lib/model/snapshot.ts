/**
 * Looks hosts up in the snapshot of a network, which has the last known health and address of every
 * host. `decide/network/snapshot.ts` computes the snapshots.
 */

import type { Snapshot } from './kv.ts';

export type SnapshotList = 'up' | 'down' | 'left' | 'vanished' | 'unknown';

export const snapshotLists: readonly SnapshotList[] = ['up', 'down', 'left', 'vanished', 'unknown'];

export const emptySnapshot: Snapshot = {
	version: 1,
	up: {},
	down: {},
	left: {},
	vanished: {},
	unknown: {},
	moving: {},
	maintenance: [],
	servers: [],
};

/**
 * Returns the address at which the host's agent was last up. Undefined if the snapshot does not
 * list the host, and empty if it has no address for it. After a move it is the old address, until
 * `decideAddresses` adopts the new one.
 */
export function addressIn(snapshot: Snapshot | undefined, host: string): string | undefined {
	const state = snapshotLists.find((list) => snapshot?.[list][host] !== undefined);
	return state && snapshot?.[state][host];
}

/** Returns all hosts that a snapshot lists. */
export const hostsIn = (snapshot: Snapshot | undefined): string[] =>
	snapshotLists.flatMap((list) => Object.keys(snapshot?.[list] ?? {}));

/** Whether Consul has forgotten the host on this network, and last had it down there. */
export const hasVanishedWhileDown = (snapshot: Snapshot | undefined, host: string): boolean =>
	snapshot?.vanished[host] !== undefined && snapshot.vanished_down?.includes(host) === true;
