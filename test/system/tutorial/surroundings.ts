/**
 * Runs all that surrounds the tutorial's hosts, on their bridge: the stand-in for OpenStack, the BMCs,
 * which really switch the hosts, a real Ceph, the mail server, and the server behind the imitated `openstack`.
 * Its argument is a folder for Ceph. It prints `listens`, and then a line for each mail and for each notification.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { startCeph } from '#test/support/ceph/ceph.ts';
import { type Bmc, startBmc } from '#test/support/fence/bmc.ts';
import { startHttpServer } from '#test/support/stand-in/http.ts';
import { hostOf, newServer, type Server } from '#test/support/stand-in/nova/state.ts';
import { startStandIn } from '#test/support/stand-in/openstack.ts';
import { identityOf } from '../hosts/hardware.ts';
import { openHosts } from '../hosts/hosts.ts';
import {
	admin,
	bmcAddressOf,
	bridgeAddress,
	cephAddress,
	computes,
	httpPort,
	keystonePort,
	type Member,
} from './cloud.ts';
import { startMailServer } from './mail-server.ts';

const ipmiPort = 623;
// This process has inherited the variables that name its set of hosts.
const hosts = openHosts({});
const runningHosts = new Set(computes.map(({ name }) => name));

const { nova, masakari } = await startStandIn({
	hosts: [...runningHosts],
	servers: [],
	users: [admin],
	sendsHeartbeats: (host) => runningHosts.has(host),
	address: bridgeAddress,
	port: keystonePort,
	masakari: { hosts: [] },
});
// The event fires again whenever a row is updated. Only new rows are printed.
masakari.on('notification', ({ host, payload, updatedAt }) => {
	if (updatedAt === null) console.log(`notification ${payload['event']} ${host.name}`);
});

/** Switches a host whenever its BMC has been switched. It never returns. */
async function followPower({ name, host }: Member, bmc: Bmc): Promise<void> {
	for (;;) {
		while (bmc.power() === 'on') await sleep(50);
		runningHosts.delete(name);
		await hosts.powerOff(host);
		while (bmc.power() === 'off') await sleep(50);
		await hosts.powerOn(host);
		nova.bootHost(name);
		runningHosts.add(name);
	}
}

for (const member of computes) {
	const address = bmcAddressOf(member);
	await execa('ip', ['addr', 'add', `${address}/24`, 'dev', 'br0']);
	void followPower(member, await startBmc(address, 'KILL', ipmiPort, identityOf(member.number)));
}

const existingServers = () => nova.servers.filter(({ status }) => status !== 'DELETED');

function serverNamed(name: string): Server {
	const server = existingServers().find((candidate) => candidate.name === name);
	if (!server) throw new Error(`No server with a name or ID of '${name}' exists.`);
	return server;
}

/** The tutorial's `openstack` commands. The real client needs calls that the stand-in lacks. */
const commands: readonly (readonly [RegExp, (first: string, second: string) => string])[] = [
	[
		/^compute service set --(enable|disable) (\S+) nova-compute$/,
		(action, host) => {
			nova.service(host).disabledReason = action === 'enable' ? null : '';
			return '';
		},
	],
	[
		/^--os-compute-api-version 2.74 server create --host (\S+) .* (\S+)$/,
		(host, name) => {
			if (nova.service(host).disabledReason !== null) throw new Error(`${host} is disabled.`);
			nova.servers.push(newServer(1, host, 512, { name, updatedAt: Date.now() }));
			return 'ACTIVE';
		},
	],
	[
		/^server list --all-projects --host (\S+) -f value -c Name$/,
		(host) =>
			existingServers()
				.flatMap((server) => (hostOf(server) === host ? server.name : []))
				.join('\n'),
	],
	[
		/^server show -c status -c OS-EXT-SRV-ATTR:host (\S+)$/,
		(name) => `${serverNamed(name).status} ${hostOf(serverNamed(name))}`,
	],
	[
		/^server delete --wait (\S+)$/,
		(name) => {
			Object.assign(serverNamed(name), { status: 'DELETED', updatedAt: Date.now() });
			return '';
		},
	],
];

function runOpenstack(line: string): string {
	for (const [pattern, run] of commands) {
		const [isMatch, first = '', second = ''] = pattern.exec(line) ?? [];
		if (isMatch) return run(first, second);
	}
	throw new Error(`This test does not imitate: openstack ${line}`);
}

await startHttpServer(bridgeAddress, httpPort, ({ body }) => ({
	raw: `${runOpenstack(String(body))}\n`,
}));
await startMailServer(bridgeAddress, (lines) => console.log(`mail ${lines.join(' ')}`));
await execa('ip', ['addr', 'add', `${cephAddress}/24`, 'dev', 'br0']);
const ceph = await startCeph(process.argv[2] ?? '', cephAddress);
// The tutorial creates it.
await ceph.run('ceph', 'auth', 'rm', 'client.hostmonitor');
console.log('listens');
