/**
 * The `heartbeat` gate. Gossip and probes both depend on Consul's agent and its ports, so a stalled
 * agent or a firewall rule can make a healthy host look dead. nova-compute's heartbeats are
 * independent of them. If those go on, the host is running.
 */

import { isUpNowhere } from '../../model/health.ts';
import type { Cause } from '../../model/hold.ts';
import { timersMs } from '../../model/timers.ts';
import type { HostState } from '../../model/view.ts';
import type { HostFacts, PlanContext, World } from '../../model/world.ts';
import { graceStartOf, isHeldByStormGates, isLastKnownFailed } from '../host/state.ts';

/** Nova is queried for at most this many hosts per cycle. */
const maxQueriedHosts = 16;

/**
 * Returns the wall time after which a heartbeat contradicts Consul. Null if none would: the host is
 * up somewhere, or is not known to have lost the network that carries the heartbeats.
 */
function heartbeatCutoffMs(
	{ vector }: HostFacts,
	state: HostState | undefined,
	{ settings, uptime, now }: World,
): number | null {
	const network = settings.heartbeatNetwork;
	if (network === undefined || vector[network] !== 'down' || !isUpNowhere(vector)) return null;
	const since = state && isLastKnownFailed(state) ? graceStartOf(state) : null;
	// Nova dates a heartbeat by its own clock, which may be ahead of ours.
	return since === null ? null : now - (uptime - since) * 1000 + timersMs.maxClockBehind;
}

/**
 * Returns the hosts whose compute service must be read from Nova. Hosts in a storm or in
 * maintenance come last, because they are held anyway.
 */
export function hostsNeedingHeartbeat(hosts: ReadonlyMap<string, HostFacts>, world: World) {
	const rank = ({ host, last, maintenance }: HostFacts) =>
		!world.stored.recover[host] && (maintenance || isHeldByStormGates(last)) ? 1 : 0;
	return [...hosts.values()]
		.filter(({ verdict, incident }) => verdict === 'recovery' && incident?.state !== 'notified')
		.filter((facts) => (heartbeatCutoffMs(facts, facts.last, world) ?? Infinity) < world.now)
		.sort((a, b) => rank(a) - rank(b))
		.slice(0, maxQueriedHosts)
		.map(({ host }) => host);
}

/**
 * Holds a host that has sent a heartbeat since it became unreachable. Nova's own timeout ends the
 * hold, because only Nova knows how often heartbeats are due.
 */
export function heartbeatHold(facts: HostFacts, context: PlanContext): Cause | null {
	const heartbeatAt = context.heartbeats?.get(facts.host);
	const cutoffMs = heartbeatCutoffMs(facts, context.states.get(facts.host), context);
	const isRunning = heartbeatAt !== undefined && cutoffMs !== null && heartbeatAt > cutoffMs;
	return isRunning ? { kind: 'sends-heartbeats' } : null;
}
