/**
 * Simulates one controller's Consul agent on one network: its gossip members and its copy of the
 * catalog.
 */

import type { Reading } from '#core/model/health.ts';
import type { Snapshot } from '#core/model/kv.ts';
import type { Settings } from '#core/model/settings.ts';
import {
	alive,
	type CatalogCheck,
	decideReading,
	type Member,
	type Peer,
} from '#core/protocol/consul.ts';

/** Returns an address that includes its network. A node's initial address is its name. */
export const addressOn = (network: string, address: string): string => `${address}.${network}`;

export class Agent {
	readonly controller: string;
	readonly network: string;
	/**
	 * Gossip members by node. Each change makes a new map, so an old map remains a valid snapshot.
	 */
	members: ReadonlyMap<string, Member> = new Map();
	/** Catalog checks by `<node>/<check>`. This map is replaced on each change, too. */
	checks: ReadonlyMap<string, CatalogCheck> = new Map();
	/**
	 * The number of active faults of each kind. While `unreadable`, the agent cannot list nodes.
	 * While `isolated`, its controller's probes on this network get no answer.
	 */
	readonly faults = { unreadable: 0, isolated: 0 };
	/** Called when the catalog has changed, to fire a watch. */
	onCatalogChange = () => {};
	#peers: readonly (Peer & { readonly node: string })[];
	#cached: { readonly inputs: readonly object[]; readonly reading: Reading } | null = null;

	constructor(controller: string, network: string, servers: readonly string[]) {
		this.controller = controller;
		this.network = network;
		this.#peers = servers.map((node) => ({ node, address: addressOn(network, node) }));
	}

	/** Turns the controllers' agents into clients of these servers, which run nothing of ours. */
	useOtherServers(servers: readonly string[]): void {
		const controllers = this.#peers.map(({ node }) => node);
		this.#peers = servers.map((node) => ({ node, address: addressOn(this.network, node) }));
		this.setMemberStatus([...controllers, ...servers], alive);
	}

	/**
	 * Sets the gossip status of nodes, or removes them (null). Without `address` they keep theirs.
	 */
	setMemberStatus(nodes: readonly string[], Status: number | null, address?: string): void {
		const members = new Map(this.members);
		for (const Name of nodes) {
			const role = this.#peers.some(({ node }) => node === Name) ? 'consul' : 'node';
			const Addr =
				(!address && members.get(Name)?.Addr) || addressOn(this.network, address ?? Name);
			if (Status === null) members.delete(Name);
			else members.set(Name, { Name, Addr, Port: 8301, Status, Tags: { role } });
		}
		this.members = members;
	}

	/** Sets the status of one catalog check on these nodes, or removes the check (null). */
	setCheckStatus(
		nodes: readonly string[],
		CheckID: string,
		Status: string | null,
		ModifyIndex = 2,
	): void {
		if (Status === null && !nodes.some((node) => this.checks.has(`${node}/${CheckID}`))) return;
		const checks = new Map(this.checks);
		for (const Node of nodes) {
			if (Status === null) checks.delete(`${Node}/${CheckID}`);
			else checks.set(`${Node}/${CheckID}`, { Node, CheckID, Status, ModifyIndex });
		}
		this.checks = checks;
		this.onCatalogChange();
	}

	/** Parses this agent's answers with the product's code. Cached until an input changes. */
	read(hosts: Settings['hosts'], previous: Snapshot): Reading {
		const inputs = [this.members, this.checks, hosts, previous];
		if (this.#cached?.inputs.every((part, i) => part === inputs[i])) return this.#cached.reading;
		const [members, checks] = [[...this.members.values()], [...this.checks.values()]];
		const answers = { checks, members, peers: this.#peers, filtered: false };
		this.#cached = { inputs, reading: decideReading(answers, this.controller, hosts, previous) };
		return this.#cached.reading;
	}
}
