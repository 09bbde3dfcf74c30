/**
 * Hosts as network namespaces: one link for each network to that network's switch, and one that no test
 * cuts, for the tests' own questions. Needs root in a network and mount namespace of the tests' own
 * (`scripts/partition` makes them); all of it goes with them.
 */

import assert from 'node:assert/strict';
import { execa } from 'execa';
import type { Place } from '../harness/consul/cloud.ts';
import { claimNumber } from '../harness/processes.ts';

/** What can be done to links, switches and single paths; hosts and networks are named. */
export interface Nets extends Place {
	/** Masakari's address: on the switch of the first network. */
	readonly outside: string;
	/** Pulls a host's cables out of these networks' switches (default: of all), or puts them back. */
	cut(host: string, ...networks: readonly string[]): Promise<void>;
	mend(host: string, ...networks: readonly string[]): Promise<void>;
	/** Gives a host another address on a network, and returns it. */
	readdress(host: string, network: string): Promise<string>;
	/** Power of a network's switch. */
	switchOff(network: string): Promise<void>;
	switchOn(network: string): Promise<void>;
	/** Drops what comes in for a host on a network; what it sends goes out. */
	deafen(host: string, network: string): Promise<void>;
	/** Drops this many of a hundred packets that come in. */
	lose(host: string, network: string, percent: number): Promise<void>;
	/** Cuts the path between two hosts on all networks, and no other. */
	part(host: string, other: string): Promise<void>;
	/** Drops gossip on a network, in both directions, as a forgotten firewall rule does. Nothing else. */
	blockGossip(host: string, network: string): Promise<void>;
	/** Ends the last four on this host. */
	clear(host: string): Promise<void>;
}

const outOfBand = 9;
/** Where the agents of `consul.d/` gossip. */
const gossipPorts = '{ 8301, 8311, 8321 }';

const bridgeOf = (cloud: number, network: number) => `hm${cloud}b${network}`;

/** A number that no cloud has here, also none whose tests have ended: its switches are still there. */
async function unusedNumber(): Promise<number> {
	for (;;) {
		const { number } = await claimNumber();
		const found = await execa('ip', ['link', 'show', bridgeOf(number, 0)], { reject: false });
		if (found.failed) return number;
	}
}

/** Makes switches and hosts; the same namespaces may hold several clouds. */
export async function makeNets(
	networks: readonly string[],
	hosts: readonly string[],
): Promise<Nets> {
	const cloud = await unusedNumber();
	const links = [...networks.keys(), outOfBand];
	const address = (network: number, host: number) => `10.${cloud}.${network + 1}.${host}`;
	const space = (host: number) => `hm${cloud}-${host}`;
	const bridge = (network: number) => bridgeOf(cloud, network);
	const port = (network: number, host: number) => `hm${cloud}p${network}h${host}`;
	const inside = (network: number) => `net${network}`;
	const numberOf = (names: readonly string[], name: string) => {
		const found = names.indexOf(name);
		assert.ok(found >= 0, `${name} is one of ${names.join(', ')}`);
		return found;
	};
	const networkOf = (name: string) => numberOf(networks, name);
	const hostOf = (name: string) => numberOf(hosts, name) + 1;

	const ip = async (commands: readonly string[], ...within: readonly string[]) => {
		await execa('ip', [...within, '-batch', '-'], { input: `${commands.join('\n')}\n` });
	};
	const nft = async (host: string, ...commands: readonly string[]) => {
		await execa('ip', ['netns', 'exec', space(hostOf(host)), 'nft', '-f', '-'], {
			input: `${commands.join('\n')}\n`,
		});
	};
	const drop = (host: string, ...rules: readonly string[]) =>
		nft(
			host,
			'add table ip cut',
			'add chain ip cut input { type filter hook input priority 0; }',
			'add chain ip cut output { type filter hook output priority 0; }',
			...rules.map((rule) => `add rule ip cut ${rule} drop`),
		);
	const plug =
		(state: 'up' | 'down') =>
		(host: string, ...on: readonly string[]) =>
			ip(
				(on.length > 0 ? on : networks).map(
					(network) => `link set dev ${port(networkOf(network), hostOf(host))} ${state}`,
				),
			);
	const power = (state: 'up' | 'down') => (network: string) =>
		ip([`link set dev ${bridge(networkOf(network))} ${state}`]);

	await ip(
		links.flatMap((n) => [
			`link add ${bridge(n)} type bridge`,
			`addr add ${address(n, 254)}/24 dev ${bridge(n)}`,
			`link set dev ${bridge(n)} up`,
		]),
	);
	for (const host of hosts.map(hostOf)) {
		await ip([
			`netns add ${space(host)}`,
			...links.flatMap((n) => [
				`link add ${port(n, host)} type veth peer name ${inside(n)} netns ${space(host)}`,
				`link set dev ${port(n, host)} master ${bridge(n)}`,
				`link set dev ${port(n, host)} up`,
			]),
		]);
		const own = links.flatMap((n) => [
			`addr add ${address(n, host)}/24 dev ${inside(n)}`,
			`link set dev ${inside(n)} up`,
		]);
		await ip(['link set dev lo up', ...own], '-n', space(host));
	}
	return {
		outside: address(0, 254),
		address,
		httpAddress: (host) => address(outOfBand, host),
		enter: (host) => ['nsenter', `--net=/run/netns/${space(host)}`],
		cut: plug('down'),
		mend: plug('up'),
		readdress: async (host, network) => {
			const [n, number] = [networkOf(network), hostOf(host)];
			const next = address(n, 100 + number);
			await ip(
				[`addr flush dev ${inside(n)}`, `addr add ${next}/24 dev ${inside(n)}`],
				'-n',
				space(number),
			);
			return next;
		},
		switchOff: power('down'),
		switchOn: power('up'),
		deafen: (host, network) => drop(host, `input iif ${inside(networkOf(network))}`),
		lose: (host, network, percent) => {
			const some = `numgen random mod 100 < ${percent}`;
			return drop(host, `input iif ${inside(networkOf(network))} ${some}`);
		},
		part: (host, other) => {
			const at = networks.map((_, n) => address(n, hostOf(other)));
			return drop(
				host,
				...at.flatMap((one) => [`input ip saddr ${one}`, `output ip daddr ${one}`]),
			);
		},
		blockGossip: (host, network) => {
			const link = inside(networkOf(network));
			const ports = ['tcp', 'udp'].flatMap((protocol) => [
				`input iif ${link} ${protocol} dport ${gossipPorts}`,
				`output oif ${link} ${protocol} dport ${gossipPorts}`,
			]);
			return drop(host, ...ports);
		},
		clear: (host) => nft(host, 'flush ruleset'),
	};
}
