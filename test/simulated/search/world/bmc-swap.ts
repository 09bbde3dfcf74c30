/** Two BMCs that get each other's address, as from DHCP after a power cut. */

import type { World } from './world.ts';

/** Swaps the BMCs of this host and of the next one, unless either is wrong already. Returns the end of that. */
export function swapBmcs(world: World, host: string): () => void {
	const { hosts, cloud } = world;
	const { wrongBmcs } = cloud.power;
	const other = hosts[(hosts.indexOf(host) + 1) % hosts.length] ?? host;
	if (wrongBmcs.has(host) || wrongBmcs.has(other)) return () => {};
	wrongBmcs.set(host, other).set(other, host);
	const releases = [host, other].map((name) => world.history('bmc-swapped', name).hold());
	return () => {
		for (const name of [host, other]) wrongBmcs.delete(name);
		for (const release of releases) release();
	};
}
