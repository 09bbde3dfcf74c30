/**
 * Renders `reaches.json`: the reach checks by which a host reports on one network that it can
 * connect to controllers on the other networks.
 */

import { isIPv6 } from 'node:net';
import { networksToReach, reachCheckId, reachService } from '#core/model/reach-checks.ts';
import type { Settings } from '#core/model/settings.ts';
import type { AgentsConfig } from '#core/schema/files/config.ts';
import { jsonFile, type RenderedFile, rpcPort } from './agent-config.ts';

/**
 * How many controllers a host checks on each network, by the host's role. One passing check is
 * enough, so with two, one controller may be down. A controller needs three, because one address
 * may be its own.
 */
const targetsPerNetwork = { compute: 2, controller: 3 };

/**
 * Returns a `join` entry as an address with a port. Returns none for a template or a cloud
 * provider, which only Consul can resolve.
 */
export function addressesOf(entry: string, port: number): string[] {
	if (/[={]/.test(entry)) return [];
	if (isIPv6(entry)) return [`[${entry}]:${port}`];
	return [/:\d+$/.test(entry) ? entry : `${entry}:${port}`];
}

/**
 * Returns the file for the agent of `agentNetwork`. Returns none if the host is not monitored, or
 * if that agent has nothing to check.
 */
export function renderReachChecks(
	{ settings, agents }: { settings: Settings; agents: Pick<AgentsConfig, 'networks'> | null },
	agentNetwork: string,
	role: keyof typeof targetsPerNetwork,
	token?: string,
): RenderedFile[] {
	if (role === 'controller' && !settings.hosts.servers) return [];
	const checks = networksToReach(settings.matrix, agentNetwork).flatMap((network) => {
		const { join = [], port } = agents?.networks[network] ?? {};
		const gossipPort = rpcPort(settings.networks.indexOf(network), port) + 1;
		const addresses = new Set(join.flatMap((entry) => addressesOf(entry, gossipPort)));
		return [...addresses].slice(0, targetsPerNetwork[role]).map((tcp, i) => {
			const id = reachCheckId(network, i + 1);
			return { id, name: `Reaches ${network}`, tcp, interval: '10s', timeout: '3s' };
		});
	});
	const service = { name: reachService, ...(token && { token }), checks };
	return checks.length > 0 ? [jsonFile('reaches.json', { services: [service] })] : [];
}
