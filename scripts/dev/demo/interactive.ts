/**
 * `npm run demo -- --keep` leaves the demo's cloud running, and lets the user break it with typed
 * commands.
 */

import { createInterface } from 'node:readline';
import { tableText } from '#cli/cli/tables.ts';
import { messageOf } from '#core/base/errors.ts';
import { type Agent, consulBinary } from '#test/support/consul/agent.ts';
import { notificationText } from './expected-notifications.ts';
import { type Demo, firstControllerUrl, hostmonitorCommand, runHostmonitor } from './testbed.ts';

/**
 * Raises the rate limit of recoveries, so that the user does not have to wait for the next hour.
 */
export const interactiveSettings = { storm: { per_hour: 1000 } };

/** The commands that the user can type, with their help texts. */
const commandHelp = {
	'kill HOST [NETWORK]': "kill the host's Consul agents, or only the one on this network",
	'leave HOST [NETWORK]': 'make them leave gracefully, as in a clean shutdown',
	'start HOST [NETWORK]': 'start those that are not running, and end the maintenance in Masakari',
	'hostmonitor status': 'run any hostmonitor command; hostmonitor --help lists them',
};

const agentActions: Readonly<Record<string, (agent: Agent) => Promise<void>>> = {
	kill: (agent) => agent.kill(),
	leave: (agent) => agent.leave(),
	start: async (agent) => {
		if (agent.pid === undefined) await agent.start();
	},
};

/**
 * Prints how to inspect the cloud and how to break it. Then runs typed commands until a signal ends
 * this process.
 */
export async function runInteractively(demo: Demo, exitCode: number): Promise<never> {
	const { cloud, masakari, printer } = demo;
	// This listener runs before the others, which treat Ctrl-C as a failure.
	process.prependListener('SIGINT', () => process.exit(exitCode));
	const http = firstControllerUrl(cloud, cloud.hub);
	const inspectionCommands = {
		ui: `${http}/ui`,
		kv: `${consulBinary()} kv get -http-addr=${http} -recurse hostmonitor/`,
		masakari: `curl -s ${masakari.url}/notifications`,
		hostmonitor: hostmonitorCommand(cloud).join(' '),
	};
	printer.heading(
		'The cloud keeps running until you press Ctrl-C. To inspect it from another terminal:',
	);
	printer.logUntimed('kept', tableText(Object.entries(inspectionCommands)), inspectionCommands);
	printer.heading(
		'The hosts of the scenario are being started again. To cause failures, enter here:',
	);
	printer.logUntimed('orders', tableText(Object.entries(commandHelp)), commandHelp);
	masakari.on('notification', (row) => {
		const fields = { notification: notificationText(row), status: row.status };
		printer.log('notification', `Masakari: ${notificationText(row)}: ${row.status}`, fields);
	});
	for (const { name } of cloud.computes) await runCommand(demo, ['start', name]);
	for await (const line of createInterface({ input: process.stdin })) {
		const args = (line.match(/"[^"]*"|\S+/g) ?? []).map((arg) => arg.replaceAll('"', ''));
		if (args.length === 0) continue;
		printer.log('obeyed', await runCommand(demo, args).catch(messageOf), { line });
	}
	return new Promise(() => {});
}

/** Runs one typed command, and returns the text to print. */
async function runCommand({ cloud, masakari }: Demo, args: readonly string[]): Promise<string> {
	const [command = '', hostName = '', network] = args;
	if (command === 'hostmonitor') return await runHostmonitor(cloud, ...args.slice(1));
	const action = Object.hasOwn(agentActions, command) ? agentActions[command] : undefined;
	if (action === undefined)
		throw new Error(`Unknown command "${command}". Use kill, leave, start or hostmonitor.`);
	const host = cloud.host(hostName);
	// Masakari leaves a recovered host on maintenance until an operator clears that.
	if (command === 'start') masakari.clearMaintenance(hostName);
	await Promise.all((network ? [host.agent(network)] : host.agents).map(action));
	return `done: ${args.join(' ')}`;
}
