/**
 * The gate `quorum`. The hub is the Consul cluster that stores hostmonitor's state. A host that
 * runs one of the hub's servers is not powered off if the hub would lose its quorum without it
 * (I11).
 */

import type { Reading } from '../../model/health.ts';
import type { Cause } from '../../model/hold.ts';
import { isPowerOffCommitted } from '../../model/incident.ts';
import type { HostFacts, PlanContext } from '../../model/world.ts';
import { mayPowerOff } from '../host/power-off-order.ts';

/**
 * Without a quorum there is no KV, so Masakari could not be notified after the power-off, of this
 * host or of any other. Powering off a server that is already down on the hub loses no voter.
 */
export function quorumHold({ host, vector }: HostFacts, context: PlanContext): Cause | null {
	const { settings, reads, snapshots, stored } = context;
	const { hub } = settings;
	if (!mayPowerOff(host, context)) return null;
	if (!reads[hub]?.ok && snapshots[hub]?.servers.includes(host))
		return { kind: 'quorum-unknown', network: hub };
	if (vector[hub] !== 'up') return null;
	// A server whose power-off is committed counts as lost already, because gossip takes seconds to
	// detect a power-off.
	const isGoingOff = (voter: string) => isPowerOffCommitted(stored.incidents[voter]?.value);
	const loss = quorumLossWithout(host, reads[hub], isGoingOff);
	return loss && { kind: 'needed-for-quorum', network: hub, ...loss };
}

/**
 * If a network's Consul cluster would have no quorum without this host, returns how many of its
 * servers would remain, and how many it has. Returns null if the quorum is safe, or if the network
 * could not be read.
 */
export function quorumLossWithout(
	host: string,
	reading: Reading | undefined,
	isGoingOff = (_voter: string) => false,
): { readonly remaining: number; readonly servers: number } | null {
	if (!reading?.ok) return null;
	const { liveVoters, voterCount, servers } = reading;
	const remaining = [...liveVoters.keys()].filter(
		(name) => name !== host && !isGoingOff(name),
	).length;
	// `servers` has the Raft peers, whatever their health. A server that the catalog has as failed is
	// not among the `liveVoters`, but may still vote.
	const mayVote = liveVoters.has(host) || servers.has(host);
	if (!mayVote || 2 * remaining > voterCount) return null;
	return { remaining, servers: voterCount };
}
