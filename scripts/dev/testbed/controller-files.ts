/** The files that give each controller of the test bed its own environment, credentials, clock and journal. */

import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Cloud, Host } from '#test/support/consul/cloud.ts';
import { monitorUser } from '#test/support/stand-in/openstack.ts';

/** Returns the paths of a controller's own files. */
export const controllerPaths = ({ dir }: Host) => {
	return {
		/** A wrapper for `node` that applies this controller's environment, clock and journal. */
		node: join(dir, 'node'),
		/** A shell that sources this file behaves like one on this controller. */
		environment: join(dir, 'environment'),
		config: join(dir, 'hostmonitor.yaml'),
		clouds: join(dir, 'clouds.yaml'),
		metrics: join(dir, 'metrics'),
		journal: join(dir, 'journal'),
	};
};

/** Returns the directory of the commands for the operator's shell. */
export const shellCommandsDir = ({ dir }: Cloud): string => join(dir, 'bin');

/** Reads the password of hostmonitor's user from a controller's clouds.yaml. */
export const readMonitorPassword = (controller: Host): string =>
	/password: (\S+)/.exec(readFileSync(controllerPaths(controller).clouds, 'utf8'))?.[1] ?? '';

export function writeEnvironmentAndClouds(
	controller: Host,
	cloud: Cloud,
	keystoneUrl: string,
): void {
	const { environment, config, clouds, metrics } = controllerPaths(controller);
	mkdirSync(metrics);
	const agents = controller.agents.map(({ network, http }) => [`AGENT_${network}`, http] as const);
	const variables = {
		HOSTMONITOR_CONFIG: config,
		CONSUL_HTTP_ADDR: controller.agents[0]?.http,
		...Object.fromEntries(agents),
		OS_CLIENT_CONFIG_FILE: clouds,
		NIGHT_HOST: controller.name,
		PS1: `${controller.name}$ `,
	};
	const lines = Object.entries(variables).map(([name, value]) => `export ${name}='${value}'`);
	const path = `export PATH='${shellCommandsDir(cloud)}':"$PATH"`;
	writeFileSync(environment, `${[...lines, path].join('\n')}\n`);
	const text = `clouds:
  monitor:
    auth:
      auth_url: ${keystoneUrl}
      username: ${monitorUser.name}
      password: ${monitorUser.password}
      project_name: service
      user_domain_name: Default
      project_domain_name: Default
`;
	writeFileSync(clouds, text, { mode: 0o640 });
}

/**
 * Writes the `node` wrapper that gives a controller its own clock and journal. Those of this
 * machine are not touched.
 */
export function writeNodeWrapper(controller: Host, offsetSeconds: number): void {
	const { node, environment, journal } = controllerPaths(controller);
	const script = `import net from "node:net";
const [now, connect] = [Date.now, net.connect];
Date.now = () => now() + ${offsetSeconds * 1000};
net.connect = (to, ...rest) =>
	connect(/journal/.test(to.path) ? { ...to, path: "${journal}" } : to, ...rest);`;
	const importOption = `--import "data:text/javascript;base64,${Buffer.from(script).toString('base64')}"`;
	const text = `#!/bin/sh\n. '${environment}'\nexec '${process.execPath}' ${importOption} "$@"\n`;
	// The agents run it at any time, and Linux refuses to open a file for writing while it starts it.
	writeFileSync(`${node}.new`, text, { mode: 0o755 });
	renameSync(`${node}.new`, node);
}
