/** One controller's Consul agent in one network: what gossip has told it, and its copy of the catalog. */

import {
	type CatalogCheck,
	decideReading,
	type Member,
	type Peer,
} from '../../../handlers/lib/decide/network/reading.ts';
import type { Reading } from '../../../handlers/lib/model/health.ts';
import type { Snapshot } from '../../../handlers/lib/model/kv.ts';
import type { Settings } from '../../../handlers/lib/model/settings.ts';

/** An address says on which network it is. A node's first address is its name. */
export const addressOn = (network: string, address: string): string => `${address}.${network}`;

export class Agent {
	readonly controller: string;
	readonly network: string;
	/** By node. Each change makes a new map: whoever keeps the old map knows what the agent said then. */
	members: ReadonlyMap<string, Member> = new Map();
	/** The same by `<node>/<check>`. */
	checks: ReadonlyMap<string, CatalogCheck> = new Map();
	/** How many faults keep it from listing nodes (`blind`), and swallow its controller's knocks (`deaf`). */
	readonly faults = { blind: 0, deaf: 0 };
	/** Its catalog has changed: a watch fires. */
	onRecord = () => {};
	readonly #peers: readonly Peer[];
	#last: { readonly of: readonly object[]; readonly reading: Reading } | null = null;

	constructor(controller: string, network: string, servers: readonly string[]) {
		this.controller = controller;
		this.network = network;
		this.#peers = servers.map((node) => ({ node, address: addressOn(network, node) }));
	}

	/** Gossip gives these nodes a status, or forgets them (null). Without an address they keep theirs. */
	hear(nodes: readonly string[], Status: number | null, address?: string): void {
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

	/** The catalog gives a check of these nodes a status, or loses that check (null). */
	record(nodes: readonly string[], CheckID: string, Status: string | null, ModifyIndex = 2): void {
		if (Status === null && !nodes.some((node) => this.checks.has(`${node}/${CheckID}`))) return;
		const checks = new Map(this.checks);
		for (const Node of nodes) {
			if (Status === null) checks.delete(`${Node}/${CheckID}`);
			else checks.set(`${Node}/${CheckID}`, { Node, CheckID, Status, ModifyIndex });
		}
		this.checks = checks;
		this.onRecord();
	}

	/** What the product makes of this agent's answers. */
	read(hosts: Settings['hosts'], before: Snapshot): Reading {
		const of = [this.members, this.checks, hosts, before];
		if (this.#last?.of.every((part, i) => part === of[i])) return this.#last.reading;
		const [members, checks] = [[...this.members.values()], [...this.checks.values()]];
		const answers = { checks, members, peers: this.#peers, filtered: false };
		this.#last = { of, reading: decideReading(answers, this.controller, hosts, before) };
		return this.#last.reading;
	}
}
