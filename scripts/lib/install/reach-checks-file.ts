/** `reaches.json`: the checks by which a host says on one network that it reaches the others. */

import { isIPv6 } from 'node:net';
import {
	networksToReach,
	reachCheckId,
	reachService,
} from '../../../handlers/lib/decide/host/reach-checks.ts';
import type { Settings } from '../../../handlers/lib/model/settings.ts';
import type { AgentsConfig } from '../../../handlers/lib/schema/files/config.ts';
import { file, firstPort, type RenderedFile } from './agent-config.ts';

/** One passing check is enough, so one controller may be away. A controller also needs room for its own address. */
const asked = { compute: 2, controller: 3 };

/** An entry of `join` with its port; none for a template or a cloud provider, which only Consul can resolve. */
function addressesOf(entry: string, port: number): string[] {
	if (/[={]/.test(entry)) return [];
	if (isIPv6(entry)) return [`[${entry}]:${port}`];
	return [/:\d+$/.test(entry) ? entry : `${entry}:${port}`];
}

/** The file of this network's agent; none if the host is not monitored, or has nothing to say there. */
export function renderReaches(
	{ settings, agents }: { settings: Settings; agents: Pick<AgentsConfig, 'networks'> | null },
	own: string,
	role: keyof typeof asked,
	token?: string,
): RenderedFile[] {
	if (role === 'controller' && !settings.hosts.servers) return [];
	const checks = networksToReach(settings.matrix, own).flatMap((network) => {
		const { join = [], port } = agents?.networks[network] ?? {};
		const gossipPort = firstPort(settings.networks.indexOf(network), port) + 1;
		const addresses = new Set(join.flatMap((entry) => addressesOf(entry, gossipPort)));
		return [...addresses].slice(0, asked[role]).map((tcp, i) => {
			const id = reachCheckId(network, i + 1);
			return { id, name: `Reaches ${network}`, tcp, interval: '10s', timeout: '3s' };
		});
	});
	const service = { name: reachService, ...(token && { token }), checks };
	return checks.length > 0 ? [file('reaches.json', { services: [service] })] : [];
}
