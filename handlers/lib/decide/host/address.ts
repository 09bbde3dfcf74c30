/**
 * Detects that a host's name and its address no longer belong together: either the host has a new
 * address, or a Consul member of another name has taken its old one. A TCP probe of the old address
 * may then reach a different host, so its result says nothing about this one.
 */

import type { AddressChange } from '../../model/health.ts';
import { addressIn } from '../../model/snapshot.ts';
import type { HostFacts, World } from '../../model/world.ts';

/**
 * Returns a change for each readable network on which the host's recorded address is in doubt. The
 * recorded address is the one in the network's snapshot, where the host was last up. If the host
 * failed now, it could not be validly probed on these networks.
 */
export function addressChanges(
	host: string,
	{ settings, reads, snapshots }: World,
): AddressChange[] {
	return settings.networks.flatMap((network): AddressChange[] => {
		const [reading, snapshot] = [reads[network], snapshots[network]];
		if (!reading?.ok) return [];
		const node = reading.nodes.get(host);
		const address = addressIn(snapshot, host) || node?.address;
		if (!address) return [];
		// Some live Consul member has this address. That may be the host itself.
		const isTaken = reading.liveAddresses.has(address);
		if (node?.address !== undefined && node.address !== address) {
			// The snapshot's `moving` lists a host only while its old address does not answer the probes.
			// So if probes are enabled and the host is not listed, its old address counts as answering.
			const answers = isTaken || (settings.agentProbe && snapshot?.moving[host] === undefined);
			return [{ network, address, moved_to: node.address, answers }];
		}
		return isTaken && !node?.alive ? [{ network, address, moved_to: null, answers: true }] : [];
	});
}

/**
 * Returns a change whose old address still answers, on a network where the host is not up. Whatever
 * answers there may be this very host, running under another name.
 */
export const answeringOldAddress = (
	{ host, vector }: HostFacts,
	world: World,
): AddressChange | undefined =>
	addressChanges(host, world).find(({ network, answers }) => answers && vector[network] !== 'up');

/**
 * Returns the networks whose snapshot lists the host in this state. A network is left out if a
 * Consul member of another name has taken the host's address there.
 */
export function networksListing(host: string, state: 'up' | 'down', world: World): string[] {
	const replaced = addressChanges(host, world).filter(isAddressTaken);
	return world.settings.networks.filter((network) => {
		const isListed = world.snapshots[network]?.[state][host] !== undefined;
		return isListed && !replaced.some((change) => change.network === network);
	});
}

/** Whether no network lists the host as up or down. The command `forget` accepts only such a host. */
export const isForgettable = (host: string, world: World): boolean =>
	networksListing(host, 'up', world).length + networksListing(host, 'down', world).length === 0;

/** Whether the host has not moved, but a node of another name has taken its address. */
export const isAddressTaken = ({ moved_to }: { readonly moved_to: string | null }): boolean =>
	moved_to === null;
