import type { AddressChange } from '../../model/health.ts';

/** A name is not a machine, and neither is an address: what it means when the two part. */

import type { HostFacts, World } from '../../model/world.ts';
import { addressIn } from '../network/snapshot.ts';

/** Every network on which no knock would count if the host fell silent, since its address has changed hands. */
export function addressChanges(
	host: string,
	{ settings, reads, snapshots }: World,
): AddressChange[] {
	return settings.networks.flatMap((network): AddressChange[] => {
		const [reading, snapshot] = [reads[network], snapshots[network]];
		if (!reading?.ok) return [];
		const node = reading.nodes.get(host);
		const address = addressIn(snapshot, host) || node?.door;
		if (!address) return [];
		const isTaken = reading.livingAt.has(address);
		if (node?.door !== undefined && node.door !== address) {
			const answers = isTaken || (settings.agentProbe && snapshot?.moving[host] === undefined);
			return [{ network, address, moved_to: node.door, answers }];
		}
		return isTaken && !node?.alive ? [{ network, address, moved_to: null, answers: true }] : [];
	});
}

/** Where somebody answers at the address of a host that is not up: it may be that host, under another name. */
export const answeringAddress = (
	{ host, vector }: HostFacts,
	world: World,
): AddressChange | undefined =>
	addressChanges(host, world).find(({ network, answers }) => answers && vector[network] !== 'up');

/** The networks whose snapshot lists a host like this, except where a member of another name has taken its place. */
export function listedOn(host: string, state: 'up' | 'down', world: World): string[] {
	const replaced = addressChanges(host, world).filter(({ moved_to }) => moved_to === null);
	return world.settings.networks.filter((network) => {
		const isListed = world.snapshots[network]?.[state][host] !== undefined;
		return isListed && !replaced.some((one) => one.network === network);
	});
}

/** Whether `forget` takes this host: no network has it up or down. */
export const isGone = (host: string, world: World): boolean =>
	listedOn(host, 'up', world).length + listedOn(host, 'down', world).length === 0;
