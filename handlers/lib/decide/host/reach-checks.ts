/**
 * Reach checks distinguish a lost network from a lost Consul agent. Each agent of a host runs TCP
 * checks that connect to the controllers over the host's other networks. If the storage agent hangs
 * or gets a new address, the management catalog still shows that the host reaches storage.
 *
 * A host is "masked" while only its passing reach checks keep it from being failed.
 *
 * A lost link can take 13 s to show in the reach checks. If it fails just after another host's crash, that
 * may be too late for the two failures to count as simultaneous, so the crashed host may not be held.
 *
 * If an agent cannot write to the catalog, as with an expired certificate, its checks keep their last status.
 * The host then goes on seeming to reach its networks, and is not evacuated until it is down on all of them.
 */

import type { UptimeSeconds } from '../../base/time.ts';
import type { Vector } from '../../model/health.ts';
import { verdictIfUp } from '../../model/matrix.ts';
import { isReachCheckOf, networksToReach } from '../../model/reach-checks.ts';
import type { HostState } from '../../model/view.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { isLastKnownFailed, liveViews } from './state.ts';

// Reading their results

/**
 * Returns, by network, the hosts whose reach checks must be read from its catalog: they are up
 * there, and their verdict is `recovery` or `undecided`.
 */
export function hostsNeedingReachChecks(
	hosts: ReadonlyMap<string, HostFacts>,
	{ settings }: World,
): [string, string[]][] {
	const candidates = [...hosts.values()].filter(({ verdict }) => verdict !== 'none');
	return settings.networks.flatMap((network): [string, string[]][] => {
		const up = candidates.filter(({ vector }) => vector[network] === 'up');
		return up.length > 0 ? [[network, up.map(({ host }) => host)]] : [];
	});
}

/**
 * Returns the networks whose Consul cluster no controller can read, but which the hosts' agents on
 * the hub (the cluster that holds our KV) test with reach checks.
 */
export function networksKnownOnlyByReachChecks(world: World): string[] {
	const { settings, reads } = world;
	const views = liveViews(world);
	const isUnreadable = (network: string) =>
		!reads[network]?.ok && views.every(([, { networkErrors }]) => networkErrors[network]);
	const unreadable = reads[settings.hub]?.ok ? settings.networks.filter(isUnreadable) : [];
	return unreadable.filter((n) => networksToReach(settings.matrix, settings.hub).includes(n));
}

// Using their results

/**
 * Whether the host's reach checks show that it reaches `network`. The results are taken from the
 * catalogs of the networks on which the host is up. Returns null if that is unknown, for one of two
 * reasons:
 *
 * - A catalog could not be read.
 * - The checks pass, but only gossip has the host up there. A catalog keeps the last results of a
 *   dead host, so they may be stale.
 *
 * `reachChecks` has, by catalog and host, the ids of the checks that pass. It has null for a
 * catalog whose read failed, and no entry for one that did not have to be read.
 */
export function reachCheckPasses(
	host: string,
	network: string,
	consulVector: Vector,
	{ reachChecks, snapshots, reads }: World,
): boolean | null {
	const catalogs = Object.keys(reachChecks).filter((other) => consulVector[other] === 'up');
	// A host that is also a controller passes the check of its own address even if the link is down.
	// So it must pass a second check.
	const minPassing = snapshots[network]?.servers.includes(host) ? 2 : 1;
	const countPassing = (catalog: string) =>
		(reachChecks[catalog]?.get(host) ?? []).filter((id) => isReachCheckOf(network, id)).length;
	const passing = catalogs.filter((catalog) => countPassing(catalog) >= minPassing);
	if (passing.some((n) => reads[n]?.ok && reads[n].nodes.get(host)?.health === 'up')) return true;
	return passing.length > 0 || catalogs.some((catalog) => reachChecks[catalog] === null)
		? null
		: false;
}

/** Whether the host has a live agent that could run reach checks, and no catalog shows any. */
export function hasLiveAgentWithoutReachChecks(
	host: string,
	{ reachChecks, reads }: World,
): boolean {
	const hasLiveAgent = Object.values(reads).some((read) => read.ok && read.nodes.get(host)?.alive);
	const hasChecks = Object.values(reachChecks).some((checks) => checks?.has(host));
	return hasLiveAgent && !hasChecks;
}

/**
 * Returns since when the host has been masked, or null if it is not. It is masked if it is not
 * failed, although the networks that it has been running without would make it so.
 */
export function maskedSince(
	host: string,
	state: HostState,
	{ settings, snapshots }: World,
): UptimeSeconds | null {
	if (isLastKnownFailed(state)) return null;
	// Reach checks do not count on a network that the host has left.
	const lostSince = Object.entries(state.runsWithout).filter(
		([network]) => snapshots[network]?.left[host] === undefined,
	);
	if (lostSince.length === 0) return null;
	const down = Object.fromEntries(lostSince.map(([network]) => [network, 'down' as const]));
	const otherNetworks = settings.networks.filter((network) => !(network in down));
	const wouldBeFailed = verdictIfUp(settings.matrix, down, otherNetworks) === 'recovery';
	return wouldBeFailed ? Math.max(...lostSince.map(([, since]) => since)) : null;
}
