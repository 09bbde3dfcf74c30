/**
 * Weighs the signs that a host is alive although Consul has lost it (I15). A probe is a
 * controller's TCP connection to the port of the host's Consul agent. A reach check is the host's
 * own test, run by its agent on one network, that it can connect to a controller on another.
 *
 * | Sign | Shows that this runs | Counts |
 * |---|---|---|
 * | an answered probe, a passing reach check | a Consul agent | always |
 * | heartbeats to Nova | nova-compute | see `heartbeats.ts` |
 * | a refused probe | only a kernel | unless Nova shows that nothing else runs |
 */

import { type Health, isUpNowhere, type Vector } from '../../model/health.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { crashKernelNetwork } from './crash-kernel.ts';
import { hasMissedHeartbeats, hasRecentHeartbeat } from './heartbeats.ts';
import { mayPowerOff } from './power-off-order.ts';
import { reachCheckPasses } from './reach-checks.ts';
import { hasLongRunWithoutNetwork } from './state.ts';

/**
 * Returns the networks on which the host refuses probes, if only its kernel seems to run: the host
 * has no live Consul agent, and has missed a heartbeat while Nova received those of others. Such a
 * host is booting, is stuck in its boot, or runs a crash kernel. A host with an agent that has left
 * gracefully is shutting down, and is not counted here.
 */
function networksWithOnlyKernel(host: string, consulVector: Vector, world: World): string[] {
	const networks = Object.keys(consulVector);
	const probeOn = (network: string) => world.probes[network]?.get(host);
	const refusing = networks.filter((network) => probeOn(network) === 'refused');
	if (refusing.length === 0) return [];
	const hasAgent = networks.some((n) => consulVector[n] === 'left' || probeOn(n) === 'answered');
	const isSilent = hasMissedHeartbeats(host, world) && !hasRecentHeartbeat(host, world);
	if (hasAgent || !isUpNowhere(consulVector) || !isSilent) return [];
	return refusing;
}

/**
 * Whether only the host's kernel has answered for longer than a boot takes. `last` is the host's
 * state from the previous cycle, in which a network with only a kernel counts as one that the host
 * runs without.
 */
export const isStuckInKernel = (
	{ onlyKernelOn, last }: Pick<HostFacts, 'onlyKernelOn' | 'last'>,
	{ uptime }: World,
): boolean => onlyKernelOn.some((network) => hasLongRunWithoutNetwork(last, network, uptime));

/**
 * Corrects the health that Consul reports for each network where the host is `down`, `left` or
 * `unknown`:
 *
 * - It becomes `up` if the agent answers a probe, or a reach check of that network passes.
 * - If the probe is refused, it becomes `up` too, or `unknown` if only a kernel runs on the host.
 * - Otherwise it becomes `unknown` if the result of the reach checks is unknown.
 *
 * A refusal is ignored in two cases, so that the host can be recovered: its crash kernel has
 * announced itself, or it is stuck in its boot and the fencing mode allows a power-off.
 */
export function withSignsOfLife(
	{ host, last }: Pick<HostFacts, 'host' | 'last'>,
	consulVector: Vector,
	world: World,
): Pick<HostFacts, 'vector' | 'upDespiteConsul' | 'onlyKernelOn'> {
	const { networks } = world.settings;
	const onlyKernelOn = networksWithOnlyKernel(host, consulVector, world);
	const ignoresRefusals =
		crashKernelNetwork(host, world) !== null ||
		(isStuckInKernel({ onlyKernelOn, last }, world) && mayPowerOff(host, world));
	const healthOn = (network: string): Health => {
		const health = consulVector[network] ?? 'unknown';
		if (health === 'up') return health;
		const probe = world.probes[network]?.get(host);
		// Null if the result is unknown. The checks do not count for an agent that has left gracefully.
		const passes = health !== 'left' && reachCheckPasses(host, network, consulVector, world);
		if (passes || probe === 'answered') return 'up';
		if (probe === 'refused' && !ignoresRefusals) return onlyKernelOn.length > 0 ? 'unknown' : 'up';
		return passes === null ? 'unknown' : health;
	};
	const vector = Object.fromEntries(networks.map((network) => [network, healthOn(network)]));
	const upDespiteConsul = networks.filter((n) => vector[n] === 'up' && consulVector[n] !== 'up');
	return { vector, upDespiteConsul, onlyKernelOn };
}

/**
 * Whether the catalog of any network has the host up. That is stronger evidence than the gossip of
 * this controller's agent alone, which may be stale.
 */
export const isUpInCatalog = (host: string, { reads }: Pick<World, 'reads'>): boolean =>
	Object.values(reads).some((reading) => reading.ok && reading.nodes.get(host)?.health === 'up');
