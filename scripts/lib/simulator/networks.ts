/** Links, doors, gossip and Consul's leaders in virtual time: how each controller's agents come to know of every host. */

import { reachCheckId } from '../../../handlers/lib/decide/host/reach-checks.ts';
import { alive, failed, left } from '../../../handlers/lib/decide/network/reading.ts';
import type { ReachChecks } from '../../../handlers/lib/model/health.ts';
import type { ProbeResult } from '../../../handlers/lib/model/world.ts';
import { Agent, addressOn } from './agent.ts';
import type { Timeline } from './timeline.ts';

/** One network, and its Consul cluster. Each controller's agent is a server. */
interface Cluster {
	readonly agents: readonly Agent[];
	leader: Agent | null;
	/** By host, its address now. */
	readonly addresses: Map<string, string>;
	/** By node, how many faults cut it off, and since when. */
	readonly cuts: Map<string, { readonly count: number; readonly since: number }>;
	/** By host, the status that gossip agrees on, once anything has happened to it. */
	readonly agreed: Map<string, number>;
	/** Hosts whose agent is lost while their link is well. */
	readonly hung: Set<string>;
	/** By host, the networks that it last said here that it reaches. Before anything has happened, all. */
	readonly said: Map<string, readonly string[]>;
}

/** Hosts and servers that live until a script harms them. */
export class Networks {
	/** Share of knocks that get lost. */
	loss = 0;
	/** Share of its usual time that gossip takes to notice a cut. */
	pace = 1;
	/** Counts what has changed of links, doors, gossip, leaders and catalogs. */
	changes = 1;
	/** Controllers whose agents do not run. */
	readonly stopped = new Set<string>();
	/** Whether the hosts' agents have the checks by which they say what they reach. */
	hasReaches = true;
	/** Hosts whose agents gossip, and can write to no catalog any more. */
	readonly mute = new Set<string>();
	readonly #time: Timeline;
	readonly #names: readonly string[];
	readonly #hosts: readonly string[];
	readonly #clusters = new Map<string, Cluster>();
	readonly #answers = new Map<string, ProbeResult | null>();

	constructor(
		time: Timeline,
		names: readonly string[],
		servers: readonly string[],
		hosts: readonly string[],
	) {
		this.#time = time;
		this.#names = names;
		this.#hosts = hosts;
		for (const network of names) {
			const agents = servers.map((name) => new Agent(name, network, servers));
			for (const agent of agents) {
				agent.hear([...servers, ...hosts], alive);
				agent.record([...servers, ...hosts], 'serfHealth', 'passing');
			}
			const addresses = new Map(hosts.map((host) => [host, host]));
			const leader = time.pick(agents) ?? null;
			const cluster = { agents, leader, addresses, cuts: new Map(), agreed: new Map() };
			this.#clusters.set(network, { ...cluster, hung: new Set(), said: new Map() });
		}
	}

	// What happens

	/** Cuts a node off; at its usual pace gossip notices after 5 to 13 s, on all networks of one host within 2.5 s. */
	cut(node: string, from: number, to = Infinity, on = this.#names): void {
		const time = this.#time;
		const noticed = from + this.pace * time.between(5, on.length > 1 ? 10.5 : 13);
		for (const network of on) {
			time.at(from, () => this.#link(node, network, 1));
			time.at(to, () => this.#link(node, network, -1));
			const at = noticed + (on.length > 1 ? this.pace * time.between(0, 2.5) : 0);
			if (!this.#hosts.includes(node) || at >= to) continue;
			time.at(at, () => this.#agree(network, node, failed, [0, 0.2]));
			time.at(to, () => this.#agree(network, node, alive, [1, 25]));
		}
	}

	/** A host's agents hang, or the cluster refuses their new addresses. Its links are well. */
	hang(host: string, from: number, to = Infinity, on = this.#names): void {
		for (const { hung } of on.map((network) => this.#cluster(network))) {
			this.#time.at(from, () => hung.add(host));
			this.#time.at(to, () => hung.delete(host));
		}
		this.cut(host, from, to, on);
	}

	/** A host's agent tells its catalog which networks it reaches. */
	say(host: string, network: string, reached: readonly string[]): void {
		this.#cluster(network).said.set(host, reached);
		this.changes++;
	}

	/** Stops a controller's agents. Once they are started again, they will never hear of hosts that are dead already. */
	stop(name: string, from: number, to: number): void {
		this.#time.at(from, () => this.stopped.add(name));
		this.#time.at(to, () => {
			this.stopped.delete(name);
			for (const [network, { leader }] of this.#clusters) {
				const agent = this.agentOf(name, network);
				const dead = [...agent.members].flatMap(([node, m]) => (m.Status === alive ? [] : [node]));
				agent.hear(dead, null);
				// A server that is alone elects itself.
				if (leader === agent) this.lead(name, network);
			}
		});
		this.cut(name, from, to);
	}

	/** A host's agents leave, and it is switched off. */
	leave(host: string, at: number, back = Infinity): void {
		for (const network of this.#names) {
			this.quit(host, at, network);
			this.#time.at(at + 10, () => this.#link(host, network, 1));
			this.#time.at(back, () => {
				this.#link(host, network, -1);
				this.#agree(network, host, alive, [0, 1]);
			});
		}
	}

	/** One of its agents leaves, and nobody starts it again. */
	quit(host: string, at: number, network: string): void {
		this.#time.at(at, () => this.#agree(network, host, left, [0, 0.2]));
	}

	/** A host gets another address; its agent restarts there. */
	move(host: string, at: number, address: string, on = this.#names): void {
		for (const network of on) {
			this.#time.at(at, () => {
				this.#cluster(network).addresses.set(host, address);
				this.#cluster(network).agreed.set(host, alive);
				this.#agree(network, host, alive, [0, 1]);
			});
		}
	}

	/** From then on an address says this to a knock, whatever gossip thinks. Null: it answers while a host is there. */
	answer(address: string, at: number, probe: ProbeResult | null, on = this.#names): void {
		this.#time.at(at, () => {
			for (const network of on) this.#answers.set(addressOn(network, address), probe);
			this.changes++;
		});
	}

	/** Somebody has gossip say so of a node, and nobody refutes it. */
	forge(node: string, at: number, status: number, address?: string): void {
		const time = this.#time;
		for (const agent of [...this.#clusters.values()].flatMap(({ agents }) => agents)) {
			time.at(at + time.between(0, 0.2), () => this.#hear(agent, node, status, address));
		}
	}

	/** A new leader writes what its gossip says, and after 41 s forgets the hosts that it does not know. */
	lead(name: string, network: string): void {
		const leader = this.agentOf(name, network);
		this.#cluster(network).leader = leader;
		this.changes++;
		for (const late of [0.3, 41]) {
			this.#time.after(late, () => {
				for (const host of this.#hosts) this.#write(leader, host, late > 1);
			});
		}
	}

	/** A network's leader hangs for a while, and nobody takes its place. */
	stall(network: string, from: number, to: number): void {
		const cluster = this.#cluster(network);
		this.#time.at(from, () => {
			const { leader } = cluster;
			cluster.leader = null;
			this.changes++;
			this.#time.at(to, () => {
				cluster.leader = leader;
				this.changes++;
			});
		});
	}

	// What is so

	#cluster(network: string): Cluster {
		const cluster = this.#clusters.get(network);
		if (cluster === undefined) throw new Error(`no network is called ${network}`);
		return cluster;
	}

	agentOf(name: string, network: string): Agent {
		const agent = this.#cluster(network).agents.find(({ controller }) => controller === name);
		if (agent === undefined) throw new Error(`no controller is called ${name}`);
		return agent;
	}

	/** Whether this controller runs, and its agent of this network reaches a leader. */
	reachesLeader(name: string, network: string): boolean {
		const { leader } = this.#cluster(network);
		if (leader === null || this.stopped.has(name)) return false;
		return leader.controller === name || !this.#isCut(name, network);
	}

	/** Since when a node is cut off from this network; null if it is not. */
	cutSince(node: string, network: string): number | null {
		const cut = this.#cluster(network).cuts.get(node);
		return cut && cut.count > 0 ? cut.since : null;
	}

	#isCut(node: string, network: string): boolean {
		return this.cutSince(node, network) !== null;
	}

	/** A controller knocks at whoever is at this door. */
	probe(name: string, door: string): ProbeResult {
		const dot = door.lastIndexOf('.');
		const [address, network] = [door.slice(0, dot), door.slice(dot + 1)];
		const isDeaf = this.#isCut(name, network) || this.agentOf(name, network).faults.deaf > 0;
		if (isDeaf || this.#time.chance(this.loss)) return 'silent';
		const { addresses } = this.#cluster(network);
		const isHome = (host: string) => addresses.get(host) === address && !this.#isCut(host, network);
		return (
			this.#answers.get(door) ??
			(isHome(address) || this.#hosts.some(isHome) ? 'answered' : 'silent')
		);
	}

	/** What a catalog has of these hosts' own words. */
	reaches(network: string, hosts: readonly string[]): ReachChecks {
		const { said } = this.#cluster(network);
		const passing = (host: string) =>
			(said.get(host) ?? this.#names).map((n) => reachCheckId(n, 1));
		return new Map(this.hasReaches ? hosts.map((host) => [host, passing(host)]) : []);
	}

	/** Within their interval and timeout, the checks of each agent of a host find out what it reaches. */
	#check(host: string): void {
		const isReached = (network: string) => {
			const { cuts, hung } = this.#cluster(network);
			return (cuts.get(host)?.count ?? 0) <= (hung.has(host) ? 1 : 0);
		};
		for (const network of this.#names) {
			this.#time.after(this.#time.between(1, 13), () => {
				if (this.#isCut(host, network) || this.mute.has(host)) return;
				this.say(host, network, this.#names.filter(isReached));
			});
		}
	}

	// Gossip

	/** The cluster comes to know it, and each controller that it reaches a little later. */
	#agree(network: string, host: string, status: number, late: readonly [number, number]): void {
		const { agents, agreed } = this.#cluster(network);
		const isTrue = () => status === left || this.#isCut(host, network) === (status === failed);
		if (!isTrue() || agreed.get(host) === (status === alive ? undefined : left)) return;
		agreed.set(host, status);
		for (const agent of agents) {
			this.#time.after(this.#time.between(...late), () => {
				const isNews = isTrue() && agreed.get(host) === status;
				if (isNews && !this.#isCut(agent.controller, network)) this.#hear(agent, host, status);
			});
		}
	}

	#hear(agent: Agent, host: string, status: number, address?: string): void {
		if (status === failed && !agent.members.has(host)) return;
		const { addresses, leader } = this.#cluster(agent.network);
		agent.hear([host], status, status === alive ? (address ?? addresses.get(host)) : undefined);
		this.changes++;
		if (leader === agent) this.#time.after(0.2, () => this.#write(agent, host));
	}

	/** A node's link goes or comes. */
	#link(node: string, network: string, change: 1 | -1): void {
		const time = this.#time;
		const cluster = this.#cluster(network);
		const { agents, cuts, agreed } = cluster;
		const since = this.cutSince(node, network) ?? time.time;
		cuts.set(node, { count: (cuts.get(node)?.count ?? 0) + change, since });
		this.changes++;
		const agent = agents.find(({ controller }) => controller === node);
		if (cluster.addresses.has(node)) this.#check(node);
		if (agent === undefined) return;
		if (this.#isCut(node, network)) {
			const isLost = cluster.leader === agent || this.#majority(network).length === 0;
			if (isLost && agents.length > 1) cluster.leader = null;
			time.after(25, () => this.#doubt(agent));
		} else {
			for (const host of this.#hosts) {
				time.after(time.between(1, 25), () => {
					if (!this.#isCut(node, network)) this.#hear(agent, host, agreed.get(host) ?? alive);
				});
			}
		}
		if (cluster.leader === null) time.after(time.between(3, 11), () => this.#elect(network));
	}

	/** A server that is alone calls one host after the other failed. */
	#doubt(agent: Agent): void {
		const { controller, network, members } = agent;
		if (this.stopped.has(controller) || !this.#isCut(controller, network)) return;
		const next = this.#time.pick(this.#hosts.filter((host) => members.get(host)?.Status === alive));
		if (next === undefined) return;
		this.#hear(agent, next, failed);
		this.#time.after(this.#time.between(4, 32), () => this.#doubt(agent));
	}

	// Consul's servers

	/** The servers that reach each other; none if they are too few to elect a leader. */
	#majority(network: string): Agent[] {
		const { agents } = this.#cluster(network);
		const voters = agents.filter(({ controller }) => !this.#isCut(controller, network));
		return voters.length * 2 > agents.length ? voters : [];
	}

	#elect(network: string): void {
		const next = this.#time.pick(this.#majority(network));
		if (next && this.#cluster(network).leader === null) this.lead(next.controller, network);
	}

	/** A leader brings the catalog up to what its gossip says of a host. */
	#write(agent: Agent, host: string, forgets = false): void {
		const { leader, agents } = this.#cluster(agent.network);
		const status = agent.members.get(host)?.Status;
		if (leader !== agent || (status === undefined && !forgets)) return;
		const health = status === alive ? 'passing' : status === failed ? 'critical' : null;
		if ((agent.checks.get(`${host}/serfHealth`)?.Status ?? null) === health) return;
		this.changes++;
		for (const one of agents) one.record([host], 'serfHealth', health, this.changes);
	}
}
