/** Changes a host's address in a world. */

import assert from 'node:assert/strict';
import type { World } from '#core/model/world.ts';

/** Returns the world in which Consul lists the host at another address than its snapshot has. */
export function withNewAddress(world: World, host: string, network: string): World {
	const reading = world.reads[network];
	assert.ok(reading?.ok);
	const node = { ...(reading.nodes.get(host) ?? assert.fail()), address: 'new-address' };
	const nodes = new Map([...reading.nodes, [host, node]]);
	return { ...world, reads: { ...world.reads, [network]: { ...reading, nodes } } };
}
