/**
 * Finds the running hosts whose reach checks fail on a network that no controller can read. If a
 * whole network is down, its Consul has no leader, and marks no host as failed. Nothing is decided
 * on these checks: they would also fail if only the controllers had lost that network.
 */

import { isEvacuated } from '#core/decide/host/out-of-service.ts';
import {
	networksKnownOnlyByReachChecks,
	reachCheckPasses,
} from '#core/decide/host/reach-checks.ts';
import { isRedundantPath } from '#core/model/storage-paths.ts';
import { isInForce, type World } from '#core/model/world.ts';
import { type Finding, levels } from '../../../model/finding.ts';
import { arePagesMuted, finding } from '../findings.ts';

/** Returns the hosts that are up on the hub and have reach checks, with the networks that they miss. */
function checkedHosts(world: World) {
	const { allReachChecks, settings, reads, snapshots } = world;
	const hub = reads[settings.hub];
	if (!allReachChecks || !hub?.ok) return [];
	const networks = networksKnownOnlyByReachChecks(world);
	const withChecks = { ...world, reachChecks: { [settings.hub]: allReachChecks } };
	return [...hub.nodes].flatMap(([host, { name, health }]) => {
		if (health !== 'up' || !allReachChecks.has(host)) return [];
		const fails = (network: string) =>
			reachCheckPasses(host, network, { [settings.hub]: 'up' }, withChecks) === false;
		const missed = networks.filter(fails);
		const lost = [...missed, ...settings.networks.filter((n) => snapshots[n]?.down[host])];
		// A host that still has its other fabric is not cut off.
		const needed = missed.filter((n) => !isRedundantPath(n, lost, settings.storagePaths));
		return [{ host, name, networks: needed }];
	});
}

/** Those of them that should run VMs, and have no incident, whose finding would say more. */
function checkedHostsInService(world: World) {
	const { stored, snapshots, now } = world;
	const inConsulMaint = new Set(Object.values(snapshots).flatMap(({ maintenance }) => maintenance));
	return checkedHosts(world).filter(({ host }) => {
		const maintenance = stored.maintenance[host]?.value;
		const isInMaintenance = maintenance !== undefined && isInForce(maintenance, now);
		const isExcluded = isInMaintenance || inConsulMaint.has(host) || isEvacuated(host, stored);
		return !isExcluded && !stored.incidents[host];
	});
}

/** Whether the network itself is down, and not only its Consul. */
export function isDownForMostHosts(network: string, world: World): boolean {
	const checked = checkedHostsInService(world);
	return 2 * checked.filter(({ networks }) => networks.includes(network)).length > checked.length;
}

/** Returns the findings by host. Like a failed host, they only warn in a pause and in `observe` mode. */
export function cutOffFindings(world: World): ReadonlyMap<string, Finding> {
	const level = arePagesMuted(world) ? levels.warning : levels.critical;
	return new Map(
		checkedHostsInService(world)
			.filter(({ networks }) => networks.length > 0)
			.map(({ host, name, networks }) => [
				host,
				finding('host-cut-off', level, { name, networks, unreadable: true }),
			]),
	);
}
