/** The Consul agents of the lab's machines, with the files that `hostmonitor render` writes. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { createService, type Service, type Site } from '../openstack/service.ts';
import type { Machine } from './machine.ts';

export const networks = ['management', 'tenant', 'storage'] as const;
export type Network = (typeof networks)[number];

/** The ports that `render` gives the agents' HTTP APIs. */
export const httpPorts = { management: 8500, tenant: 8510, storage: 8520 } as const;

export type Role = 'controller' | 'compute';

/** Returns the directory with the files of a role's agents, one subdirectory for each network. */
export const agentsDirOf = ({ sharedDir }: Site, role: Role): string =>
	join(sharedDir, 'consul.d', role);

/** Returns the path of the Consul binary, which is the same on all machines. */
export const consulPathOf = ({ sharedDir }: Site): string => join(sharedDir, 'consul');

/** Creates the three agents of a machine, but does not start them. */
export const createAgents = (site: Site, machine: Machine, role: Role): Service[] =>
	networks.map((network) =>
		createService(
			{ ...site, enter: machine.enter },
			{
				name: `consul-${network}-${machine.name}`,
				command: [
					...['sh', '-c', 'ln -sfn "$0" /etc/consul.d; exec "$@"', agentsDirOf(site, role)],
					...[consulPathOf(site), 'agent', `-config-dir=/etc/consul.d/${network}`],
					`-data-dir=/var/lib/consul/${network}`,
				],
				isReady: () => existsSync(`${machine.root()}/var/lib/consul/${network}/node-id`),
			},
		),
	);
