/**
 * Weighs the signs that a host is alive although Consul has lost it (I15).
 *
 * | Source | Shows | Counts |
 * |---|---|---|
 * | an answered probe, a reach check | an agent | always |
 * | heartbeats | nova-compute | see `heartbeats.ts` |
 * | a refused probe | only a kernel | unless Nova shows that nothing else runs |
 */

import { type Health, isUpNowhere, type Vector } from '../../model/health.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { crashKernelNetwork } from './crash-kernel.ts';
import { hasMissedHeartbeats, hasRecentHeartbeat } from './heartbeats.ts';
import { reachCheckPasses } from './reach-checks.ts';
import { hasLongRunWithoutNetwork } from './state.ts';

/**
 * Returns the networks on which only a kernel answers: no agent runs on the host, and Nova receives
 * the heartbeats of others only. It boots, is stuck in its boot, or runs a crash kernel.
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

/** Whether only the host's kernel has answered for longer than a boot takes. */
export const isStuckInKernel = (
	{ onlyKernelOn, last }: Pick<HostFacts, 'onlyKernelOn' | 'last'>,
	{ uptime }: World,
): boolean => onlyKernelOn.some((network) => hasLongRunWithoutNetwork(last, network, uptime));

/**
 * Corrects Consul's vector. A network becomes `up` if a sign of life counts there. It becomes
 * `unknown` if the reach checks cannot be read, or only a kernel answers. That kernel changes nothing
 * if it announces a crash dump, or is stuck and can be powered off.
 */
export function withSignsOfLife(
	{ host, last }: Pick<HostFacts, 'host' | 'last'>,
	consulVector: Vector,
	world: World,
): Pick<HostFacts, 'vector' | 'upDespiteConsul' | 'onlyKernelOn'> {
	const { networks, fencing } = world.settings;
	const onlyKernelOn = networksWithOnlyKernel(host, consulVector, world);
	const hasFailed =
		crashKernelNetwork(host, world) !== null ||
		(fencing.mode === 'power-off' && isStuckInKernel({ onlyKernelOn, last }, world));
	const healthOn = (network: string): Health => {
		const health = consulVector[network] ?? 'unknown';
		if (health === 'up') return health;
		const probe = world.probes[network]?.get(host);
		const passes = health !== 'left' && reachCheckPasses(host, network, consulVector, world);
		if (passes || probe === 'answered') return 'up';
		if (probe === 'refused' && !hasFailed) return onlyKernelOn.length > 0 ? 'unknown' : 'up';
		return passes === null ? 'unknown' : health;
	};
	const vector = Object.fromEntries(networks.map((network) => [network, healthOn(network)]));
	const upDespiteConsul = networks.filter((n) => vector[n] === 'up' && consulVector[n] !== 'up');
	return { vector, upDespiteConsul, onlyKernelOn };
}

/** Whether a catalog has the host up. The gossip of one agent may be stale. */
export const isUpInCatalog = (host: string, { reads }: Pick<World, 'reads'>): boolean =>
	Object.values(reads).some((reading) => reading.ok && reading.nodes.get(host)?.health === 'up');
