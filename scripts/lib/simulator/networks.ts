/**
 * Simulates the networks of a cloud: their faults, and the probes and reach checks that cross them.
 * `cluster.ts` has what Consul makes of those faults.
 */

import type { ReachChecks } from '#core/model/health.ts';
import { reachCheckId } from '#core/model/reach-checks.ts';
import type { ProbeResult } from '#core/model/world.ts';
import { alive, failed, left } from '#core/protocol/consul.ts';
import { type Agent, addressOn } from './agent.ts';
import { Cluster } from './cluster.ts';
import type { FaultKind, Links } from './links.ts';
import type { Random } from './random.ts';
import type { Timeline } from './timeline.ts';

/** The networks of a cloud. All hosts and servers are up until a fault is injected. */
export class Networks {
	readonly names: readonly string[];
	readonly servers: readonly string[];
	/** The fraction of probes that get lost. */
	probeLossRate = 0;
	/** Multiplies the time that gossip takes to detect a disconnected node. */
	detectionTimeFactor = 1;
	/** Increases with each change of links, probe results, gossip, leaders or catalogs. */
	changeCount = 1;
	/** Controllers whose agents are not running. */
	readonly stoppedControllers = new Set<string>();
	readonly hostsWithoutReachChecks = new Set<string>();
	/** Hosts whose agents still gossip, but can no longer write to any catalog. */
	readonly hostsWithoutCatalogAccess = new Set<string>();
	/** Networks whose leader answers no request, while gossip goes on. */
	readonly stalledNetworks = new Set<string>();
	/** Returns the random numbers for the delays of one node's gossip and checks. */
	randomOf = (_node: string): Random => this.#time;
	/** Called when a fault of this node begins or ends. */
	onLinkChange = (_node: string) => {};
	readonly #time: Timeline;
	readonly #hosts: readonly string[];
	readonly #clusters = new Map<string, Cluster>();
	readonly #fixedProbeResults = new Map<string, ProbeResult | null>();
	/** Until a host changes its address, a probe need not search all hosts for the owner of one. */
	#hasMovedHosts = false;

	constructor(
		time: Timeline,
		networkNames: readonly string[],
		servers: readonly string[],
		hosts: readonly string[],
	) {
		this.#time = time;
		this.names = networkNames;
		this.servers = servers;
		this.#hosts = hosts;
		for (const network of networkNames)
			this.#clusters.set(network, new Cluster(network, hosts, time, this));
	}

	// Injecting faults and events

	/**
	 * Disconnects a node from these networks for a while. By default gossip detects that after 5 to
	 * 13 s, and on all networks of one host within 2.5 s of each other.
	 */
	cut(node: string, from: number, to = Infinity, on = this.names, kind: FaultKind = 'link'): void {
		const [time, random] = [this.#time, this.randomOf(node)];
		const detectedAt =
			from + this.detectionTimeFactor * random.between(5, on.length > 1 ? 10.5 : 13);
		for (const network of on) {
			const begin = () => this.#changeLink(node, network, 'add', kind);
			if (from > time.seconds) time.at(from, begin);
			else begin();
			time.at(to, () => this.#changeLink(node, network, 'remove', kind));
			const at =
				detectedAt + (on.length > 1 ? this.detectionTimeFactor * random.between(0, 2.5) : 0);
			if (!this.#hosts.includes(node) || at >= to) continue;
			time.at(at, () => this.#cluster(network).spreadStatus(node, failed, [0, 0.2]));
			time.at(to, () => this.#cluster(network).spreadStatus(node, alive, [1, 25]));
		}
	}

	/** Ends a `cut` that was given no end. */
	reconnect(node: string, on = this.names, kind: FaultKind = 'link'): void {
		for (const network of on) {
			const { stoppedAgents } = this.#cluster(network);
			this.#changeLink(node, network, 'remove', kind);
			if (kind === 'stop') stoppedAgents.delete(node);
			if (this.#hosts.includes(node) && !stoppedAgents.has(node))
				this.#cluster(network).spreadStatus(node, alive, [1, 25]);
		}
	}

	/** Stalls a host's agents. Its kernel accepts connections, and all else works. */
	hang(host: string, from: number, to = Infinity, on = this.names): void {
		this.cut(host, from, to, on, 'hang');
	}

	/** Sets the networks whose reach checks pass for a host in one network's catalog. */
	setReachChecks(host: string, network: string, reached: readonly string[]): void {
		this.#cluster(network).reachedNetworks.set(host, reached);
		this.changeCount++;
	}

	restartAgents(name: string): void {
		this.stoppedControllers.delete(name);
		for (const [network, cluster] of this.#clusters) cluster.restart(this.agentOf(name, network));
	}

	/**
	 * Shuts a host down gracefully: its agents leave, and 10 s later it is switched off until
	 * `backAt`.
	 */
	leave(host: string, at: number, backAt = Infinity): void {
		for (const network of this.names) {
			this.leaveNetwork(host, at, network);
			if (backAt > at + 10)
				this.#time.at(at + 10, () => this.#changeLink(host, network, 'add', 'stop'));
			this.#time.at(backAt, () => {
				this.#cluster(network).stoppedAgents.delete(host);
				this.#changeLink(host, network, 'remove', 'stop');
				this.#cluster(network).spreadStatus(host, alive, [0, 1]);
			});
		}
	}

	/** Makes one agent of a host leave. It joins again only if the host boots. */
	leaveNetwork(host: string, at: number, network: string): void {
		this.#time.at(at, () => {
			this.#cluster(network).stoppedAgents.add(host);
			this.#cluster(network).spreadStatus(host, left, [0, 0.2]);
		});
	}

	/** Gives a host another address, and restarts its agent there. */
	changeAddress(host: string, at: number, address: string, on = this.names): void {
		for (const network of on) {
			this.#time.at(at, () => {
				this.#hasMovedHosts = true;
				this.#cluster(network).addresses.set(host, address);
				this.#cluster(network).gossipStatus.set(host, alive);
				this.#cluster(network).spreadStatus(host, alive, [0, 1]);
			});
		}
	}

	/**
	 * Fixes the result of probes to an address from that time on, regardless of gossip. Null restores
	 * the default: the address answers while a connected host has it.
	 */
	setProbeResult(address: string, at: number, result: ProbeResult | null, on = this.names): void {
		this.#time.at(at, () => {
			for (const network of on) this.#fixedProbeResults.set(addressOn(network, address), result);
			this.changeCount++;
		});
	}

	/** Removes a host from the gossip of all servers, which do not restore it when they restart. */
	forgetMember(host: string): void {
		for (const { agents } of this.#clusters.values())
			for (const agent of agents) agent.setMemberStatus([host], null);
		this.changeCount++;
	}

	/** Removes a host from the catalogs, too, as if it had never joined. */
	removeHost(host: string): void {
		this.forgetMember(host);
		for (const { agents, gossipStatus } of this.#clusters.values()) {
			gossipStatus.set(host, failed);
			for (const agent of agents) agent.setCheckStatus([host], 'serfHealth', null);
		}
	}

	/** An agent that was frozen thaws, and its old view has a dead host alive for up to 9 s. */
	revive(host: string, on = this.names): void {
		const seconds = this.randomOf(host).between(5, 9);
		for (const network of on) this.#cluster(network).revive(host, seconds);
	}

	/** Injects a false gossip status for a node, which is never refuted. */
	forgeGossip(node: string, at: number, status: number, address?: string): void {
		const time = this.#time;
		for (const agent of [...this.#clusters.values()].flatMap(({ agents }) => agents)) {
			time.at(at + time.between(0, 0.2), () =>
				this.#cluster(agent.network).deliverStatus(agent, node, status, address),
			);
		}
	}

	makeLeader(name: string, network: string): void {
		this.#cluster(network).makeLeader(this.agentOf(name, network));
	}

	/** Makes a network's leader hang for a while, without a new election. */
	stallLeader(network: string, from: number, to: number): void {
		const cluster = this.#cluster(network);
		this.#time.at(from, () => {
			const { leader } = cluster;
			cluster.leader = null;
			this.changeCount++;
			this.#time.at(to, () => {
				cluster.leader = leader;
				this.changeCount++;
			});
		});
	}

	// Queries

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

	/** Whether this controller is running, and its agent on this network reaches a leader. */
	reachesLeader(name: string, network: string): boolean {
		const { leader } = this.#cluster(network);
		if (leader === null || this.stoppedControllers.has(name)) return false;
		if (this.stalledNetworks.has(network)) return false;
		return leader.controller === name || !this.#isCut(name, network);
	}

	on(network: string): Links {
		return this.#cluster(network).links;
	}

	#isCut(node: string, network: string): boolean {
		return this.on(network).isCut(node);
	}

	probe(name: string, target: string): ProbeResult {
		const dot = target.lastIndexOf('.');
		const [address, network] = [target.slice(0, dot), target.slice(dot + 1)];
		const { addresses, links } = this.#cluster(network);
		// A machine reaches its own address without a cable.
		if (address === (addresses.get(name) ?? name)) return 'answered';
		const isIsolated =
			this.#isCut(name, network) || this.agentOf(name, network).faults.isolated > 0;
		if (isIsolated || this.#time.chance(this.probeLossRate)) return 'silent';
		const fixed = this.#fixedProbeResults.get(target);
		if (fixed) return fixed;
		const isLinkedThere = (node: string) =>
			(addresses.get(node) ?? node) === address && links.passesProbes(node);
		const node =
			addresses.has(address) && isLinkedThere(address)
				? address
				: [...(this.#hasMovedHosts ? this.#hosts : []), ...this.servers].find(isLinkedThere);
		if (node === undefined) return 'silent';
		return this.#isCut(node, network) ? 'accepted' : 'answered';
	}

	/**
	 * Returns the passing reach checks of these hosts in one network's catalog. A host that is also a
	 * controller always reaches itself.
	 */
	reachChecks(network: string, hosts: readonly string[]): ReachChecks {
		const { reachedNetworks, agents } = this.#cluster(network);
		const passing = (host: string) => {
			const reached = reachedNetworks.get(host) ?? this.names;
			return agents.flatMap(({ controller }, i) =>
				(controller === host ? this.names : reached).map((n) => reachCheckId(n, i + 1)),
			);
		};
		const checked = hosts.filter((host) => !this.hostsWithoutReachChecks.has(host));
		return new Map(checked.map((host) => [host, passing(host)]));
	}

	/** Updates the reach checks of each agent of a host, within their interval plus timeout. */
	#updateReachChecks(host: string): void {
		const isReached = (network: string) => this.on(network).passesProbes(host);
		for (const network of this.names) {
			this.#time.after(this.randomOf(host).between(1, 13), () => {
				if (this.#isCut(host, network) || this.hostsWithoutCatalogAccess.has(host)) return;
				this.setReachChecks(host, network, this.names.filter(isReached));
			});
		}
	}

	#changeLink(node: string, network: string, change: 'add' | 'remove', kind: FaultKind): void {
		const cluster = this.#cluster(network);
		cluster.links[change](node, kind, this.#time.seconds);
		this.changeCount++;
		this.onLinkChange(node);
		if (cluster.addresses.has(node)) this.#updateReachChecks(node);
		const agent = cluster.agents.find(({ controller }) => controller === node);
		if (agent) cluster.onServerLinkChange(agent);
	}
}
