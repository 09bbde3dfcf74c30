/** `npm run demo -- --keep` leaves the demo's cloud running, to be broken and repaired by typed commands. */

import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';
import { tableText } from '#cli/cli/tables.ts';
import { messageOf } from '#core/base/errors.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import { consulBinary } from '#test/support/consul/agent.ts';
import { installShellCommands, type ShellCommands } from '../testbed/shell.ts';
import { isRunning, untilOnAllNetworks } from '../testbed/testbed.ts';
import { notificationText } from './expected-notifications.ts';
import { firstControllerUrl, hostmonitorCommand, runHostmonitor } from './observer.ts';
import { statusPageFile } from './scenario.ts';
import type { Demo } from './setup.ts';

const commandHelp = {
	'kill HOST [NETWORK]': 'crash the host, or cut one of its networks',
	'leave HOST [NETWORK]': 'shut it down cleanly, or one of its agents',
	'start HOST [NETWORK]': 'boot the host, or repair its networks',
	'reboot HOST': 'crash it, and boot it before it is evacuated: its VMs stay stopped',
	'switch off|on': "break or repair rack2's storage switch",
	'hostmonitor COMMAND': 'such as status, vms, restart-vms, history, explain or return',
	'openstack COMMAND': 'such as those that hostmonitor suggests',
};

const hints = `rack1-n2 and rack1-n4 are still off. Try "start rack1-n2", and then "hostmonitor return rack1-n2".
A host that fails within two minutes of two others is held, as behind a switch.
The VMs of rack2 count as unknown for about two minutes, until Nova has had time to check them.`;

/** Prints how to inspect the cloud and how to break it. Then runs typed commands until a signal ends this process. */
export async function runInteractively(demo: Demo, exitCode: number): Promise<never> {
	const { cloud, masakari, printer, testbed } = demo;
	// This listener runs before the others, which treat Ctrl-C as a failure.
	process.prependListener('SIGINT', () => process.exit(exitCode));
	const shell = await installShellCommands(testbed);
	const [node = '', ...command] = hostmonitorCommand(cloud);
	void execa(node, [...command, 'status', '--html', statusPageFile, '--watch'], { reject: false });
	const http = firstControllerUrl(cloud, cloud.hub);
	const places = {
		page: pathToFileURL(statusPageFile).href,
		ui: `${http}/ui`,
		kv: `${consulBinary()} kv get -http-addr=${http} hostmonitor/status/rack1-n2`,
		shell: `bash --rcfile ${shell.env['BASH_ENV']}`,
		hostmonitor: 'hostmonitor --help, in that shell',
		masakari: 'openstack notification list, in that shell',
	};
	printer.heading('The cloud runs until you press Ctrl-C, and its page is live. To inspect it:');
	printer.logUntimed('kept', tableText(Object.entries(places)), places);
	printer.heading('Enter here:');
	printer.logUntimed('orders', `${tableText(Object.entries(commandHelp))}\n${hints}`, commandHelp);
	masakari.on('notification', (row) => {
		const fields = { notification: notificationText(row), status: row.status };
		printer.log('notification', `Masakari: ${notificationText(row)}: ${row.status}`, fields);
	});
	printNewAlerts(demo);
	for await (const line of createInterface({ input: process.stdin })) {
		if (line.trim() === '') continue;
		const said = await runLine(demo, shell, line).catch(messageOf);
		printer.logUntimed('obeyed', said, { line, said });
	}
	return new Promise(() => {});
}

function printNewAlerts({ testbed, printer }: Demo): void {
	let printed = testbed.alerts().length;
	setInterval(() => {
		const alerts = testbed.alerts();
		for (const { level, text } of alerts.slice(printed))
			printer.log('alert', `Alert (${level}): ${text}`, { level, text });
		printed = alerts.length;
	}, 1000);
}

type HostAction = (demo: Demo, name: string, network?: string) => Promise<unknown>;

const agentsOf = ({ cloud }: Demo, name: string, network?: string) =>
	network ? [cloud.host(name).agent(network)] : cloud.host(name).agents;

const hostActions: Readonly<Record<string, HostAction>> = {
	kill: (...target) => Promise.all(agentsOf(...target).map((agent) => agent.kill())),
	leave: (...target) => Promise.all(agentsOf(...target).map((agent) => agent.leave())),
	start: (demo, name, network) => {
		const host = demo.cloud.host(name);
		if (!isRunning(host)) return demo.testbed.powerOn(host);
		const stopped = agentsOf(demo, name, network).filter(({ pid }) => pid === undefined);
		return demo.testbed.restartAgents(
			host,
			stopped.map((agent) => agent.network),
		);
	},
	reboot,
};

const rebootPauseNote =
	'The playground paused recoveries during this reboot, because its grace period is only seconds. So hostmonitor history shows held-by-paused.';

/** No host boots within the demo's grace period, so a pause stands in for the usual one. */
async function reboot({ cloud, consul, testbed }: Demo, name: string): Promise<void> {
	const host = cloud.host(name);
	if (host.role !== 'compute') throw new Error(`${name} has no VMs.`);
	await runHostmonitor(cloud, 'pause', '--name', 'reboot', '--for', '5m', '--reason', 'a reboot');
	await host.kill();
	await consul.untilStored(`the VMs of ${name}`, (stored) => {
		const list = vmListOf(name, stored);
		return list?.back_at === undefined ? list?.vms : undefined;
	});
	await testbed.powerOn(host);
	await untilOnAllNetworks(cloud, [host], 'passing');
	await runHostmonitor(cloud, 'resume', 'reboot', '--yes');
}

/** Runs one typed line, and returns the text to print. */
async function runLine(demo: Demo, { env }: ShellCommands, line: string): Promise<string> {
	const [command = '', name = '', network] = line.trim().split(/\s+/);
	if (command === 'hostmonitor' || command === 'openstack') {
		const options = { env, stdin: 'ignore', all: true, reject: false, timeout: 600_000 } as const;
		return (await execa('bash', ['-c', line], options)).all;
	}
	const action = Object.hasOwn(hostActions, command) ? hostActions[command] : undefined;
	if (action && name) await action(demo, name, network);
	else if (command === 'switch' && ['on', 'off'].includes(name))
		demo.testbed.setSwitch(name === 'on' ? 'on' : 'off');
	else return `Enter one of these:\n${tableText(Object.entries(commandHelp))}`;
	return `done: ${line.trim()}${command === 'reboot' ? `\n${rebootPauseNote}` : ''}`;
}
