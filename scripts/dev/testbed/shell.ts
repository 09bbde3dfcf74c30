/**
 * The commands that an operator can type in an exercise or in the demo, as if logged in to the first
 * controller.
 */

import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { tableText } from '#cli/cli/tables.ts';
import { fromRoot } from '#cli/repository.ts';
import { consulBinary } from '#test/support/consul/agent.ts';
import type { Host } from '#test/support/consul/cloud.ts';
import { hostOf, type Server } from '#test/support/stand-in/nova/state.ts';
import { controllerPaths, readMonitorPassword, shellCommandsDir } from './controller-files.ts';
import { runOpenstackCommand } from './openstack-command.ts';
import { adminUser, isRunning, type Testbed } from './testbed.ts';

/** The ssh host name of the rack's storage switch. */
export const switchName = 'storage-switch';

/** The environment for the operator's shell, and the server behind its fake commands. */
export interface ShellCommands {
	readonly env: Readonly<Record<string, string>>;
	close(): Promise<void>;
}

/** The commands that are faked. hostmonitor and Consul are real. */
const fakeCommands = ['openstack', 'chronyc', 'ipmitool', 'systemctl', 'journalctl', 'remote'];

const dist = fromRoot('dist');

/**
 * Returns the script of a fake command. It prompts for a password without echo, like the real
 * command, and forwards its arguments to this process.
 */
const fakeCommandScript = (name: string, port: number | undefined) => `#!${process.execPath}
const argv = process.argv.slice(2);
const at = argv.indexOf('--os-cloud');
const cloud = at < 0 ? process.env.OS_CLOUD ?? '' : argv.splice(at, 2)[1];
const prompt = argv.indexOf('${name}' === 'ipmitool' ? '-a' : '--password-prompt');
const ask = (label) => {
	const script = 'read -rsp "$0: " word; [ ! -t 0 ] || echo >&2; printf %s "$word"';
	const stdio = ['inherit', 'pipe', 'inherit'];
	return require('node:child_process').execFileSync('bash', ['-c', script, label], { stdio }) + '';
};
if (prompt >= 0) {
	const password = ask('Password');
	const isNew = '${name}' === 'openstack' && process.stdin.isTTY;
	if (isNew && ask('Repeat Password') !== password) {
		console.error('The passwords entered were not the same');
		process.exit(1);
	}
	argv.splice(prompt, 1, '--password', password);
}
const body = JSON.stringify([process.env.NIGHT_HOST, cloud, '${name}', ...argv]);
fetch('http://127.0.0.1:${port}', { method: 'POST', body }).then(async (answer) => {
	const text = await answer.text();
	if (text) (answer.ok ? console.log : console.error)(text);
	process.exitCode = answer.ok ? 0 : 1;
});
`;

/**
 * A wrapper for `consul` that maps the Unix sockets of a rendered configuration to the TCP
 * addresses that the agents use here.
 */
const consulScript = () => `#!/bin/sh
case $CONSUL_HTTP_ADDR in unix:///run/consul/*.sock)
	network=\${CONSUL_HTTP_ADDR#unix:///run/consul/}
	eval "export CONSUL_HTTP_ADDR=\\$AGENT_\${network%.sock}"
esac
[ -e "$CONSUL_HTTP_TOKEN_FILE" ] || unset CONSUL_HTTP_TOKEN_FILE
exec '${consulBinary()}' "$@"
`;

const sshScript = ({ dir }: Testbed['cloud']) => `#!/bin/sh
host=\${1#*@}
shift
cd "${dir}/$host" 2>/dev/null && [ -e environment ] || exec remote "$host" "$@"
. ./environment
[ $# -gt 0 ] || exec bash --norc
exec sh -c "$*"
`;

/** Creates a directory with the commands, and serves the fake ones until the shell is closed. */
export async function installShellCommands(testbed: Testbed): Promise<ShellCommands> {
	const { cloud } = testbed;
	const server = createServer(async (request, response) => {
		const chunks: Buffer[] = [];
		for await (const chunk of request) chunks.push(chunk);
		const [host = '', cloudName, ...argv] = JSON.parse(
			Buffer.concat(chunks).toString(),
		) as string[];
		const result = runFakeCommand(testbed, host, argv, {
			usesMonitorCredentials: cloudName === 'monitor',
		});
		await result.then(
			(text) => response.end(text),
			(error: Error) => response.writeHead(400).end(error.message),
		);
	});
	server.listen(0, '127.0.0.1');
	await once(server, 'listening');
	const address = server.address();
	const port = typeof address === 'object' ? address?.port : undefined;

	const bin = shellCommandsDir(cloud);
	mkdirSync(bin);
	const hostmonitor = `#!/bin/sh
export OS_AUTH_URL=${testbed.openstack.keystoneUrl} OS_PROJECT_ID=service
export OS_USER_ID=${adminUser.name} OS_PASSWORD=${adminUser.password}
exec "${cloud.dir}/$NIGHT_HOST/node" '${dist}/scripts/hostmonitor.js' "$@"
`;
	const scripts = {
		...Object.fromEntries(fakeCommands.map((name) => [name, fakeCommandScript(name, port)])),
		...{ consul: consulScript(), ssh: sshScript(cloud), hostmonitor },
	};
	for (const [name, text] of Object.entries(scripts)) {
		writeFileSync(join(bin, name), text, { mode: 0o755 });
	}
	const [first] = cloud.controllers;
	return {
		env: { BASH_ENV: first ? controllerPaths(first).environment : '' },
		close: async () => {
			server.close();
			server.closeAllConnections();
		},
	};
}

/**
 * Runs a fake command on a host, and returns its output. A thrown error becomes the command's error
 * message.
 */
async function runFakeCommand(
	testbed: Testbed,
	hostName: string,
	[command = '', ...argv]: readonly string[],
	{ usesMonitorCredentials }: { readonly usesMonitorCredentials: boolean },
): Promise<string> {
	const { cloud, openstack } = testbed;
	if (command === 'remote') return await runRemote(testbed, argv);
	if (command === 'openstack') {
		return runOpenstackCommand(
			openstack,
			argv,
			usesMonitorCredentials ? readMonitorPassword(cloud.host(hostName)) : null,
		);
	}
	if (command === 'ipmitool') return await ipmitool(testbed, argv.join(' '));
	if (command === 'chronyc') {
		if (argv[0] === 'makestep') testbed.setClockOffset(hostName, 0);
		else if (argv[0] !== 'tracking') throw new Error('Unrecognized command');
		const seconds = testbed.clockOffsetSeconds(hostName);
		const direction = seconds < 0 ? 'slow' : 'fast';
		return argv[0] === 'makestep'
			? '200 OK'
			: `System time     : ${Math.abs(seconds)}.000 seconds ${direction} of NTP time`;
	}
	if (command === 'systemctl')
		return await systemctl(testbed, cloud.host(hostName), argv.join(' '));
	if (command === 'journalctl') return testbed.journalOf(hostName);
	if (command === 'virsh') return virsh(testbed, hostName, argv);
	if (command === 'uptime') return 'up 41 days';
	throw new Error(
		`In this exercise, ${hostName} supports only these commands: virsh, systemctl, uptime`,
	);
}

/** The fake `virsh`, with `list`, `domstate` and `destroy`. */
function virsh({ openstack }: Testbed, host: string, [verb, id]: readonly string[]): string {
	const guests = openstack.nova.servers.filter(({ hostsWithCopy }) => hostsWithCopy.includes(host));
	const stateOf = ({ status }: Server) => (status === 'SHUTOFF' ? 'shut off' : 'running');
	if (verb !== 'domstate' && verb !== 'destroy')
		return tableText([['Name', 'State'], ...guests.map((vm) => [vm.name, stateOf(vm)])], ' ');
	const guest = guests.find((vm) => vm.id === id || vm.name === id);
	if (!guest) throw new Error(`error: failed to get domain '${id}'`);
	if (verb === 'domstate') return stateOf(guest);
	if (hostOf(guest) === host) guest.status = 'SHUTOFF';
	else guest.hostsWithCopy = guest.hostsWithCopy.filter((other) => other !== host);
	return `Domain '${id}' destroyed`;
}

/** The fake `ipmitool`. A host's BMC is called `HOST-bmc`. */
async function ipmitool(testbed: Testbed, line: string): Promise<string> {
	const [, bmc] = /-H (\S+)-bmc\b/.exec(line) ?? [];
	const [, verb] = /power (status|off|on)$/.exec(line) ?? [];
	const host = testbed.cloud.computes.find(({ name }) => name === bmc);
	if (!host || !verb) {
		const names = testbed.cloud.computes.map(({ name }) => `${name}-bmc`).join(', ');
		throw new Error(`usage: ipmitool -I lanplus -U USER -a -H BMC power status|off|on (${names})`);
	}
	if (verb === 'off') await testbed.powerOff(host);
	if (verb === 'on' && !testbed.bmcs.isOn(host.name)) await testbed.powerOn(host);
	return verb === 'status'
		? `Chassis Power is ${testbed.bmcs.isOn(host.name) ? 'on' : 'off'}`
		: `Chassis Power Control: ${verb === 'on' ? 'Up/On' : 'Down/Off'}`;
}

/** The fake `ssh` to the switch or a compute host. */
async function runRemote(
	testbed: Testbed,
	[name = '', ...argv]: readonly string[],
): Promise<string> {
	if (name === switchName) return runOnSwitch(testbed, argv.join(' '));
	const host = testbed.cloud.computes.find((compute) => compute.name === name);
	if (!host) throw new Error(`ssh: Could not resolve hostname ${name}: Name or service not known`);
	if (!isRunning(host)) throw new Error(`ssh: connect to host ${name} port 22: No route to host`);
	return await runFakeCommand(testbed, name, argv.join(' ').split(' '), {
		usesMonitorCredentials: false,
	});
}

/** Runs a command on the switch. Its management port works even when it forwards no traffic. */
function runOnSwitch({ rackHosts, isSwitchForwarding, setSwitch }: Testbed, line: string): string {
	if (/^re(load|boot)/.test(line)) {
		setSwitch('on');
		return 'Reloading. All ports are up.';
	}
	const state = isSwitchForwarding() ? 'up' : 'down (forwarding engine failed)';
	const ports = rackHosts.map(({ name }, i) => [`port ${i + 1}`, name, state]);
	return `${tableText(ports, '')}\ncommands: ssh ${switchName} show, ssh ${switchName} reload`;
}

async function systemctl(testbed: Testbed, host: Host, line: string): Promise<string> {
	if (host.role === 'compute' && line === 'restart nova-compute') {
		testbed.openstack.nova.removeEvacuatedVms(host.name);
		return '';
	}
	const [, verb, network = ''] = /^(status|restart|reload) '?consul@([\w*]+)'?$/.exec(line) ?? [];
	const agents = host.agents.filter((agent) => network === '*' || agent.network === network);
	if (!verb || agents.length === 0) throw new Error(`Unit ${line} could not be found.`);
	// A restart has the effect of a reload, too.
	if (verb !== 'status') {
		const networks = agents.map((agent) => agent.network);
		await testbed.restartAgents(host, networks);
		return '';
	}
	const rows = agents.map((agent) => [
		`consul@${agent.network}.service`,
		agent.pid === undefined ? 'inactive (dead)' : 'active (running)',
	]);
	return tableText(rows, '');
}
