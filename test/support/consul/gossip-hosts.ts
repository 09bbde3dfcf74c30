/**
 * Compute hosts that are gossip members without a process, so that one machine can have thousands. This
 * process announces them to a controller's Consul servers, which do the rest: members, catalog and
 * watches are real. The servers must not probe their members, so a failure is detected at once.
 *
 * One socket answers the probes of all hosts. It listens on every address, so this needs a network
 * namespace of its own: `test/support/bin/partition`.
 */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import { eventually } from '../eventually.ts';
import type { Agent } from './agent.ts';
import { consulGet, type NodeCheck } from './api.ts';
import { aliveMessage, deadMessage } from './gossip.ts';

/** The flags for the servers. */
export const withoutGossipProbes = ['-hcl', 'gossip_lan { probe_interval = "24h" }'];

/** Consul's leader drops the changes of members that exceed its queue. */
const batchSize = 100;

export async function startGossipHosts(names: readonly string[], servers: readonly Agent[]) {
	if (Object.keys(networkInterfaces()).some((name) => name !== 'lo'))
		throw new Error('run this through test/support/bin/partition');
	const numbers = new Map(names.map((name, i) => [name, i]));
	const addressOf = (host: string, server: Agent) => {
		const number = numbers.get(host) ?? 0;
		return `127.${101 + servers.indexOf(server)}.${Math.floor(number / 250)}.${(number % 250) + 1}`;
	};
	const deadAddresses = new Set<string>();
	let probeCount = 0;
	const listener = createServer((socket) => {
		probeCount++;
		socket.on('error', () => {}).resume();
		// A peer that sends data is no agent, so the probe counts as unanswered.
		if (deadAddresses.has(socket.localAddress ?? '')) socket.end('x');
	});
	await once(listener.listen({ host: '0.0.0.0', port: 0, backlog: 1024 }).unref(), 'listening');
	const { port } = listener.address() as AddressInfo;
	const udp = createSocket('udp4').unref();

	async function announce(
		hosts: readonly string[],
		server: Agent,
		status: 'passing' | 'critical',
		messageOf: (host: string) => Buffer,
	) {
		const { Member } = (await consulGet(server.http, '/v1/agent/self')) as {
			Member: { Port: number };
		};
		const hasStatus = async (host: string) => {
			const checks = (await consulGet(server.http, `/v1/health/node/${host}`)) as NodeCheck[];
			return checks.some(({ CheckID, Status }) => CheckID === 'serfHealth' && Status === status);
		};
		for (let i = 0; i < hosts.length; i += batchSize) {
			let missing = hosts.slice(i, i + batchSize);
			const isAnnounced = async () => {
				for (const host of missing) udp.send(messageOf(host), Member.Port, server.address);
				while (missing[0] !== undefined && (await hasStatus(missing[0])))
					missing = missing.slice(1);
				return missing.length === 0;
			};
			await eventually(isAnnounced, { what: `hosts ${status} on ${server.network}` });
		}
	}

	const join = (server: Agent) =>
		announce(names, server, 'passing', (host) => {
			const id = `00000000-0000-4000-8000-${String(numbers.get(host)).padStart(12, '0')}`;
			const versions = { vsn: '2', vsn_min: '2', vsn_max: '3', build: '1.8.7:' };
			const tags = { role: 'node', dc: server.network, id, segment: '', acls: '0', ...versions };
			return aliveMessage(host, { address: addressOf(host, server), port }, tags, 1);
		});
	await Promise.all(servers.map(join));

	return {
		/** Fails these hosts for good: on all networks, or on these. */
		async fail(hosts: readonly string[], on: readonly Agent[] = servers): Promise<void> {
			for (const server of on) for (const host of hosts) deadAddresses.add(addressOf(host, server));
			await Promise.all(on.map((server) => announce(hosts, server, 'critical', deadMessage)));
		},
		/** The connections to the hosts so far. A few are the servers' own attempts to gossip. */
		countProbes: () => probeCount,
		close(): void {
			listener.close();
			udp.close();
		},
	};
}
