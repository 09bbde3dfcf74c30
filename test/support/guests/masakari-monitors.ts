/** masakari-monitors' own host monitor with its Consul driver, from Debian's package. */

import { readFileSync } from 'node:fs';
import { authOptions, iniText } from '../openstack/backends.ts';
import { createService, type Service, type Site } from '../openstack/service.ts';
import { httpPorts } from './agents.ts';
import type { Machine } from './machine.ts';

/** Its fastest setting. By default it polls once a minute. */
const pollingIntervalSeconds = 1;

/** Creates the monitor on a controller, with its default matrix, but does not start it. */
export function createUpstreamMonitor(site: Site, { enter }: Machine): Service {
	const agentOn = (network: keyof typeof httpPorts) => `127.0.0.1:${httpPorts[network]}`;
	const log = site.path('log', 'masakari-hostmonitor.out');
	const config = iniText({
		DEFAULT: { debug: 'true' },
		api: authOptions(site, 'monitor'),
		host: { monitoring_driver: 'consul', monitoring_interval: pollingIntervalSeconds },
		consul: {
			agent_manage: agentOn('management'),
			agent_tenant: agentOn('tenant'),
			agent_storage: agentOn('storage'),
		},
	});
	return createService(
		{ ...site, enter },
		{
			name: 'masakari-hostmonitor',
			command: ['masakari-hostmonitor', '--config-file', site.write('conf/monitors.conf', config)],
			// It reports only a change from what it has seen before.
			isReady: () => readFileSync(log, 'utf8').includes('Current cluster state'),
		},
	);
}
