/** Simulates the Consul cluster of one network: its gossip, its leader, and the leader's catalog. */

import { alive, failed, left, type Member } from '#core/protocol/consul.ts';
import { Agent } from './agent.ts';
import { Links } from './links.ts';
import type { Random } from './random.ts';
import type { Timeline } from './timeline.ts';

/** What the clusters of a cloud share. `Networks` describes the fields. */
interface Surroundings {
	readonly servers: readonly string[];
	readonly stoppedControllers: ReadonlySet<string>;
	changeCount: number;
	randomOf(node: string): Random;
}

export class Cluster {
	/** Each controller's agent is a server. */
	readonly agents: readonly Agent[];
	leader: Agent | null;
	/** The current address of each host. */
	readonly addresses: Map<string, string>;
	readonly links = new Links();
	readonly stoppedAgents = new Set<string>();
	/** By host, the status that gossip converges on. A host that has never changed has no entry. */
	readonly gossipStatus = new Map<string, number>();
	/** By host, the networks whose reach checks pass in this catalog. No entry means all networks. */
	readonly reachedNetworks = new Map<string, readonly string[]>();
	readonly #network: string;
	readonly #hosts: readonly string[];
	readonly #time: Timeline;
	readonly #cloud: Surroundings;

	constructor(network: string, hosts: readonly string[], time: Timeline, cloud: Surroundings) {
		const { servers } = cloud;
		[this.#network, this.#hosts, this.#time, this.#cloud] = [network, hosts, time, cloud];
		this.agents = servers.map((name) => new Agent(name, network, servers));
		for (const agent of this.agents) {
			agent.setMemberStatus([...servers, ...hosts], alive);
			agent.setCheckStatus([...servers, ...hosts], 'serfHealth', 'passing');
		}
		this.addresses = new Map(hosts.map((host) => [host, host]));
		this.leader = time.pick(this.agents) ?? null;
	}

	// Gossip

	/** Spreads a host's status. Each connected controller gets it after a delay in the given range. */
	spreadStatus(host: string, status: number, delaySeconds: readonly [number, number]): void {
		const { agents, gossipStatus, links } = this;
		const isStillTrue = () => status === left || links.isCut(host) === (status === failed);
		if (!isStillTrue() || gossipStatus.get(host) === (status === alive ? undefined : left)) return;
		gossipStatus.set(host, status);
		for (const agent of agents) {
			this.#time.after(this.#cloud.randomOf(host).between(...delaySeconds), () => {
				const isCurrent = isStillTrue() && gossipStatus.get(host) === status;
				if (isCurrent && !links.isCut(agent.controller)) this.deliverStatus(agent, host, status);
			});
		}
	}

	deliverStatus(agent: Agent, host: string, status: number, address?: string): void {
		if (status === failed && !agent.members.has(host)) return;
		agent.setMemberStatus(
			[host],
			status,
			status === alive ? (address ?? this.addresses.get(host)) : undefined,
		);
		this.#cloud.changeCount++;
		if (this.leader === agent) this.#time.after(0.2, () => this.#syncCatalog(agent, host));
	}

	/** Spreads an old view in which a failed host is alive, until gossip has detected its failure again. */
	revive(host: string, seconds: number): void {
		const tellAll = (status: number) => {
			if (this.gossipStatus.get(host) !== failed || !this.links.isCut(host)) return;
			for (const agent of this.agents)
				if (!this.links.isCut(agent.controller)) this.deliverStatus(agent, host, status);
		};
		tellAll(alive);
		this.#time.after(seconds, () => tellAll(failed));
	}

	/** The gossip of an isolated server marks one host after another as failed. */
	#failMembersWhileIsolated(agent: Agent): void {
		const { controller, members } = agent;
		if (this.#cloud.stoppedControllers.has(controller) || !this.links.isCut(controller)) return;
		const random = this.#time.drawsFor(`gossip ${agent.network} ${controller}`);
		const next = random.pick(this.#hosts.filter((host) => members.get(host)?.Status === alive));
		if (next === undefined) return;
		this.deliverStatus(agent, next, failed);
		this.#time.after(random.between(4, 32), () => this.#failMembersWhileIsolated(agent));
	}

	// Servers

	/** A server has lost or regained its link. */
	onServerLinkChange(agent: Agent): void {
		const [time, { links, agents }, { controller }] = [this.#time, this, agent];
		if (links.isCut(controller)) {
			const losesLeader = this.leader === agent || this.#majority().length === 0;
			if (losesLeader && agents.length > 1) this.leader = null;
			time.after(25, () => this.#failMembersWhileIsolated(agent));
		} else {
			for (const host of this.#hosts) {
				time.after(this.#cloud.randomOf(controller).between(1, 25), () => {
					if (!links.isCut(controller))
						this.deliverStatus(agent, host, this.gossipStatus.get(host) ?? alive);
				});
			}
		}
		if (this.leader === null)
			time.after(this.#cloud.randomOf(this.#network).between(3, 11), () => this.#elect());
		if (!this.#hosts.includes(controller))
			time.after(links.isCut(controller) ? 10 : 1, () => this.#gossipAboutServer(controller));
	}

	/** Tells the other servers whether a server that is no compute host is alive. */
	#gossipAboutServer(name: string): void {
		const status = this.links.isCut(name) ? failed : alive;
		for (const agent of this.agents)
			if (agent.controller !== name) agent.setMemberStatus([name], status);
		this.#cloud.changeCount++;
	}

	/** A restarted server joins the members that are alive. Gossip tells it nothing of the dead. */
	restart(agent: Agent): void {
		const isDead = ({ Name, Status }: Member) =>
			Name !== agent.controller &&
			(Status !== alive || (this.links.isCut(Name) && this.#hosts.includes(Name)));
		agent.setMemberStatus(
			[...agent.members.values()].filter(isDead).map(({ Name }) => Name),
			null,
		);
		// A single server elects itself.
		if (this.leader === agent) this.makeLeader(agent);
	}

	/** A new leader writes its gossip state to the catalog, and after 41 s removes the hosts that its gossip lacks. */
	makeLeader(leader: Agent): void {
		this.leader = leader;
		this.#cloud.changeCount++;
		for (const delaySeconds of [0.3, 41]) {
			this.#time.after(delaySeconds, () => {
				for (const host of this.#hosts) this.#syncCatalog(leader, host, delaySeconds > 1);
			});
		}
	}

	/** Returns the servers that reach each other, or none if they are too few to elect a leader. */
	#majority(): Agent[] {
		const voters = this.agents.filter(({ controller }) => !this.links.isCut(controller));
		return voters.length * 2 > this.agents.length ? voters : [];
	}

	#elect(): void {
		const next = this.#cloud.randomOf(this.#network).pick(this.#majority());
		if (next && this.leader === null) this.makeLeader(next);
	}

	/** The leader updates a host's `serfHealth` in the catalog from its own gossip state. */
	#syncCatalog(agent: Agent, host: string, removesUnknown = false): void {
		const status = agent.members.get(host)?.Status;
		if (this.leader !== agent || (status === undefined && !removesUnknown)) return;
		const health = status === alive ? 'passing' : status === failed ? 'critical' : null;
		if ((agent.checks.get(`${host}/serfHealth`)?.Status ?? null) === health) return;
		const index = ++this.#cloud.changeCount;
		for (const server of this.agents) server.setCheckStatus([host], 'serfHealth', health, index);
	}
}
