/** Compares the hosts' names in their segments with Nova's services, for the check and for commands. */

import { listedHashes, mayHaveBeenListed } from '#core/decide/host/listed-by-nova.ts';
import { hostsOfConsul } from '#core/decide/network/masakari-names.ts';
import {
	candidateServices,
	judgeServiceName,
	serviceNamesKey,
	storedServiceNames,
} from '#core/decide/network/service-names.ts';
import { vectorsOf } from '#core/decide/network/snapshot.ts';
import type { Nova } from '#core/io/openstack/nova-client.ts';
import type { ComputeService } from '#core/model/openstack.ts';
import type { Stored, World } from '#core/model/world.ts';
import { readAllVms } from '#core/observe/nova.ts';

/** The VMs of so many services are listed at a time. A service that is down gets none, so once is enough. */
const maxListings = 10;
/** More hosts would not fit into a KV value. Wrong names are kept first. */
const maxHosts = 1000;

/** Returns `stored` with the annotation `service-names` as it is now. It needs Masakari and Nova. */
export async function withCurrentServiceNames(
	world: World,
	services: readonly ComputeService[],
	nova: Nova | null,
): Promise<Stored> {
	const { masakari, stored, settings, snapshots } = world;
	if (!masakari?.ok || services.length === 0 || nova === null) return stored;
	const [last, hashes] = [storedServiceNames(stored), listedHashes(stored)];
	const candidates = candidateServices(services, hostsOfConsul(world));
	const hosts = [...vectorsOf(settings, snapshots).keys()].sort().flatMap((host) => {
		const [listed, found = []] = [masakari.hosts.get(host)?.name, candidates.get(host)];
		// Nova leaves out the hosts of a cell that is down, and the gate `nova` holds those.
		const isOmitted = found.length === 0 && mayHaveBeenListed(host, world, hashes);
		return listed === undefined || isOmitted ? [] : [{ host, listed, found }];
	});
	const hasVms = new Map(
		Object.values(last).flatMap(({ retired = [] }) => retired.map((name) => [name, false])),
	);
	const unknown = hosts.flatMap(({ listed, found }) =>
		found.flatMap(({ host, isUp }) => (isUp || host === listed || hasVms.has(host) ? [] : [host])),
	);
	const listings = unknown.slice(0, maxListings).map(async (name) => {
		const vms = await readAllVms(name, nova);
		if (vms.ok) hasVms.set(name, vms.value.length > 0);
	});
	await Promise.all(listings);
	const judged = hosts
		.flatMap(({ host, listed, found }) => {
			const name = judgeServiceName(listed, found, (service) => hasVms.get(service), last[host]);
			return name ? [[host, name] as const] : [];
		})
		.sort(([, a], [, b]) => Number('other' in b) - Number('other' in a));
	const value = { version: 1, hosts: Object.fromEntries(judged.slice(0, maxHosts)) } as const;
	const index = stored.annotations['service-names'][serviceNamesKey]?.index ?? 0;
	const current = { [serviceNamesKey]: { value, index } };
	return { ...stored, annotations: { ...stored.annotations, 'service-names': current } };
}
