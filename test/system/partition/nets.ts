/**
 * Builds hosts as network namespaces. Each has one link to the switch (a bridge) of each network,
 * and an out-of-band link for the tests' own requests, which is never cut. Needs root in the
 * private network and mount namespace that `test/support/bin/partition` creates. Everything is removed with
 * that namespace.
 */

import assert from 'node:assert/strict';
import { execa } from 'execa';
import type { HostPlacement } from '#test/support/consul/cloud.ts';
import { claimCloudNumber } from '#test/support/processes.ts';

/** Faults of links, switches and single paths. Hosts and networks are given by name. */
export interface Nets extends HostPlacement {
	/** This machine's address on the switch of the first network. Masakari listens there. */
	readonly bridgeAddress: string;
	/** Returns the name of a network's switch. */
	switchOf(network: string): string;
	/** Returns the name of a host's port on a network's switch. */
	portOf(host: string, network: string): string;
	/** Unplugs a host from these networks' switches (default: all). `reconnect` reverses that. */
	cut(host: string, ...networks: readonly string[]): Promise<void>;
	reconnect(host: string, ...networks: readonly string[]): Promise<void>;
	/** Gives a host another address on a network, and returns it. */
	readdress(host: string, network: string): Promise<string>;
	/** Powers a network's switch off or on. */
	switchOff(network: string): Promise<void>;
	switchOn(network: string): Promise<void>;
	/** Drops the host's incoming packets on a network. Outgoing packets still pass. */
	dropIncoming(host: string, network: string): Promise<void>;
	/** Drops this percentage of the host's incoming packets on a network. */
	dropPercent(host: string, network: string, percent: number): Promise<void>;
	/** Blocks the traffic between these two hosts only, on all networks. */
	blockBetween(host: string, other: string): Promise<void>;
	/** Drops only gossip on a network, in both directions, as a forgotten firewall rule would. */
	blockGossip(host: string, network: string): Promise<void>;
	/** Removes the packet filters that the four methods above have added to this host. */
	clearFilters(host: string): Promise<void>;
}

const outOfBandNetwork = 9;
/** The gossip ports of the agents in `consul.d/`. */
const gossipPorts = '{ 8301, 8311, 8321 }';

const bridgeOf = (cloudNumber: number, network: number) => `hm${cloudNumber}b${network}`;

/**
 * Returns a cloud number that is not in use. The bridges of finished tests still exist, so their
 * numbers are skipped.
 */
async function claimUnusedCloudNumber(): Promise<number> {
	for (;;) {
		const { number: cloudNumber } = await claimCloudNumber();
		const found = await execa('ip', ['link', 'show', bridgeOf(cloudNumber, 0)], { reject: false });
		if (found.failed) return cloudNumber;
	}
}

/** Creates the switches and hosts. Several clouds can coexist in one parent namespace. */
export async function makeNets(
	networks: readonly string[],
	hosts: readonly string[],
): Promise<Nets> {
	const cloudNumber = await claimUnusedCloudNumber();
	const links = [...networks.keys(), outOfBandNetwork];
	const address = (network: number, host: number) => `10.${cloudNumber}.${network + 1}.${host}`;
	const namespaceOf = (host: number) => `hm${cloudNumber}-${host}`;
	const bridge = (network: number) => bridgeOf(cloudNumber, network);
	const port = (network: number, host: number) => `hm${cloudNumber}p${network}h${host}`;
	const interfaceOf = (network: number) => `net${network}`;
	const numberOf = (names: readonly string[], name: string) => {
		const found = names.indexOf(name);
		assert.ok(found >= 0, `${name} is one of ${names.join(', ')}`);
		return found;
	};
	const networkOf = (name: string) => numberOf(networks, name);
	const hostOf = (name: string) => numberOf(hosts, name) + 1;

	const ip = async (commands: readonly string[], ...ipOptions: readonly string[]) => {
		await execa('ip', [...ipOptions, '-batch', '-'], { input: `${commands.join('\n')}\n` });
	};
	const nft = async (host: string, ...commands: readonly string[]) => {
		await execa('ip', ['netns', 'exec', namespaceOf(hostOf(host)), 'nft', '-f', '-'], {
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
	const setLinks =
		(state: 'up' | 'down') =>
		(host: string, ...selected: readonly string[]) =>
			ip(
				(selected.length > 0 ? selected : networks).map(
					(network) => `link set dev ${port(networkOf(network), hostOf(host))} ${state}`,
				),
			);
	const setSwitch = (state: 'up' | 'down') => (network: string) =>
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
			`netns add ${namespaceOf(host)}`,
			...links.flatMap((n) => [
				`link add ${port(n, host)} type veth peer name ${interfaceOf(n)} netns ${namespaceOf(host)}`,
				`link set dev ${port(n, host)} master ${bridge(n)}`,
				`link set dev ${port(n, host)} up`,
			]),
		]);
		const hostCommands = links.flatMap((n) => [
			`addr add ${address(n, host)}/24 dev ${interfaceOf(n)}`,
			`link set dev ${interfaceOf(n)} up`,
		]);
		await ip(['link set dev lo up', ...hostCommands], '-n', namespaceOf(host));
	}
	return {
		bridgeAddress: address(0, 254),
		switchOf: (network) => bridge(networkOf(network)),
		portOf: (host, network) => port(networkOf(network), hostOf(host)),
		address,
		httpAddress: (host) => address(outOfBandNetwork, host),
		enter: (host) => ['nsenter', `--net=/run/netns/${namespaceOf(host)}`],
		cut: setLinks('down'),
		reconnect: setLinks('up'),
		readdress: async (host, network) => {
			const [n, cloudNumber] = [networkOf(network), hostOf(host)];
			const next = address(n, 100 + cloudNumber);
			await ip(
				[`addr flush dev ${interfaceOf(n)}`, `addr add ${next}/24 dev ${interfaceOf(n)}`],
				'-n',
				namespaceOf(cloudNumber),
			);
			return next;
		},
		switchOff: setSwitch('down'),
		switchOn: setSwitch('up'),
		dropIncoming: (host, network) => drop(host, `input iif ${interfaceOf(networkOf(network))}`),
		dropPercent: (host, network, percent) => {
			const randomMatch = `numgen random mod 100 < ${percent}`;
			return drop(host, `input iif ${interfaceOf(networkOf(network))} ${randomMatch}`);
		},
		blockBetween: (host, other) => {
			const otherAddresses = networks.map((_, n) => address(n, hostOf(other)));
			return drop(
				host,
				...otherAddresses.flatMap((otherAddress) => [
					`input ip saddr ${otherAddress}`,
					`output ip daddr ${otherAddress}`,
				]),
			);
		},
		blockGossip: (host, network) => {
			const link = interfaceOf(networkOf(network));
			const ports = ['tcp', 'udp'].flatMap((protocol) => [
				`input iif ${link} ${protocol} dport ${gossipPorts}`,
				`output oif ${link} ${protocol} dport ${gossipPorts}`,
			]);
			return drop(host, ...ports);
		},
		clearFilters: (host) => nft(host, 'flush ruleset'),
	};
}
