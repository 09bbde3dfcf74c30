/** Identifies the outage that a `recover --power-off` is for, by the indexes of the host's failed checks in Consul. */

import type { World } from './world.ts';

/** Returns the index of the host's `serfHealth` check for each network whose catalog has it down. */
export const catalogOutagesOf = (host: string, { reads }: World): Record<string, number> =>
	Object.fromEntries(
		Object.entries(reads).flatMap(([network, reading]) => {
			const node = reading?.ok ? reading.nodes.get(host) : undefined;
			return node?.health === 'down' && node.checkIndex ? [[network, node.checkIndex]] : [];
		}),
	);

/**
 * Whether the catalog shows that the host has been up on each network that it lacked at the order. That
 * also ends the order for a controller that has not observed the host's return.
 */
export function isOutageOver(
	host: string,
	outages: Readonly<Record<string, number>>,
	{ reads }: World,
) {
	const hasEnded = ([network, index]: [string, number]) => {
		const node = reads[network]?.ok ? reads[network].nodes.get(host) : undefined;
		return node?.health === 'up' || (node?.checkIndex ?? index) !== index;
	};
	const lost = Object.entries(outages);
	return lost.length > 0 && lost.every(hasEnded);
}
