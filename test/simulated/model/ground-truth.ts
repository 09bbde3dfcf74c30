/**
 * The ground truth of the model test: the real condition of every host at each moment. The
 * simulated agents and probes are made to reflect it, and the invariant checker compares the
 * controllers' actions with it. It uses none of the product's decision code.
 */

import { type Agent, addressOn } from '#cli/simulator/agent.ts';
import type { Cloud } from '#cli/simulator/cloud.ts';
import type { ReachChecks } from '#core/model/health.ts';
import type { ProbeResult } from '#core/model/world.ts';
import { alive, failed, left } from '#core/protocol/consul.ts';
import { networks } from '#test/support/memory/world.ts';

/** For each condition of a host on one network, what gossip, the catalog and a probe show. */
const conditions = {
	up: { gossip: alive, catalog: 'passing', probe: 'answered' },
	/** The host has no power, or no link to this network. */
	dead: { gossip: failed, catalog: 'critical', probe: 'silent' },
	/** Its agent has died, but its kernel is running. */
	agentDead: { gossip: failed, catalog: 'critical', probe: 'refused' },
	/** It is healthy, but Consul reports it as failed. */
	falselyFailed: { gossip: failed, catalog: 'critical', probe: 'answered' },
	/**
	 * Its agent hangs, or Consul refuses its new address. Only its reach checks show that the link
	 * works.
	 */
	hung: { gossip: failed, catalog: 'critical', probe: 'silent' },
	unclear: { gossip: null, catalog: 'critical', probe: 'silent' },
	left: { gossip: left, catalog: null, probe: 'refused' },
	/** Consul has forgotten it. */
	absent: { gossip: null, catalog: null, probe: 'silent' },
} as const;
export type Condition = keyof typeof conditions;

/** The conditions in which a host can do its work on that network. */
export const aliveConditions: readonly Condition[] = ['up', 'agentDead', 'falselyFailed', 'hung'];

/** A host's condition from a moment on. */
interface Change {
	readonly when: number;
	readonly condition: Condition;
}

/** The longest time that gossip takes to reach a controller. */
export const maxGossipLagSeconds = 2;
/** The maximum age of a reach check's result: its interval plus its timeout. */
const maxReachCheckAgeSeconds = 13;
/** How long an isolated controller takes to lose a host. */
const maxIsolationLossSeconds = 40;

export class GroundTruth {
	readonly #cloud: Cloud;
	readonly #log: (text: string) => void;
	/** By `<host>/<network>`, oldest first. Before its first change a host is up. */
	readonly #changes = new Map<string, Change[]>();
	readonly #lags = new Map<string, number>();
	readonly #maintenances: { host: string; network: string; from: number; until: number }[] = [];
	/** Hosts that an isolated agent wrongly reports as failed. */
	readonly #falseFailures: { host: string; agent: Agent; from: number; until: number }[] = [];

	constructor(cloud: Cloud, log: (text: string) => void) {
		this.#cloud = cloud;
		this.#log = log;
	}

	/** Sets a host's condition on these networks from that time on. */
	setCondition(host: string, on: readonly string[], condition: Condition, when: number): void {
		this.#cloud.time.at(when, () => this.#log(`${host} is ${condition} on ${on}`));
		this.#cloud.networks.setProbeResult(host, when, conditions[condition].probe, on);
		for (const network of networks) this.#updateReachChecks(host, network, when);
		for (const network of on) {
			const changes = [...this.historyOf(host, network), { when, condition }];
			changes.sort((a, b) => a.when - b.when);
			this.#changes.set(`${host}/${network}`, changes);
			for (const { name } of this.#cloud.controllers) {
				this.#syncAgent(name, host, network, when + this.lagOf(name, host, network));
			}
		}
	}

	/** Soon after a change, a host's agent updates its reach checks, provided that it is up. */
	#updateReachChecks(host: string, network: string, when: number): void {
		const { time } = this.#cloud;
		time.at(when + time.between(0, maxReachCheckAgeSeconds), () => {
			if (this.conditionOf(host, network).condition !== 'up') return;
			const reached = networks.filter((n) =>
				[...aliveConditions, 'left'].includes(this.conditionOf(host, n).condition),
			);
			this.#cloud.networks.setReachChecks(host, network, reached);
		});
	}

	/**
	 * Cuts a controller off from a network for a while. An isolated agent marks one host after
	 * another as failed.
	 */
	cutController(
		name: string,
		network: string,
		fault: 'unreadable' | 'isolated',
		begin: number,
		until: number,
	): void {
		const { time, hosts } = this.#cloud;
		const agent = this.#cloud.networks.agentOf(name, network);
		time.at(begin, () => agent.faults[fault]++);
		time.at(until, () => agent.faults[fault]--);
		for (const host of fault === 'isolated' ? hosts : []) {
			const from = begin + time.between(0, maxIsolationLossSeconds);
			this.#falseFailures.push({ host, agent, from, until });
			if (from < until) this.#syncAgent(name, host, network, from, until);
		}
	}

	/** Puts the host's agent on this network in `consul maint` for a while. */
	startConsulMaint(host: string, network: string, from: number, until: number): void {
		this.#maintenances.push({ host, network, from, until });
		for (const { name } of this.#cloud.controllers)
			this.#syncAgent(name, host, network, from, until);
	}

	/**
	 * At each of these moments, updates a controller's agent with what gossip has delivered of a
	 * host.
	 */
	#syncAgent(name: string, host: string, network: string, ...moments: number[]): void {
		const { time } = this.#cloud;
		const agent = this.#cloud.networks.agentOf(name, network);
		const isActive = (span: { host: string; from: number; until: number }) =>
			span.host === host && span.from <= time.seconds && time.seconds < span.until;
		const sync = () => {
			const lag = this.lagOf(name, host, network);
			const delivered = this.historyOf(host, network).findLast(
				({ when }) => when + lag <= time.seconds,
			);
			const { condition = 'up', when = 0 } = delivered ?? {};
			const falseFailure =
				condition === 'up' &&
				this.#falseFailures.find((entry) => entry.agent === agent && isActive(entry));
			const { gossip, catalog } = conditions[falseFailure ? 'dead' : condition];
			// The leader writes serfHealth once for each outage, so its index identifies the outage.
			const outageStart = falseFailure
				? falseFailure.from
				: (this.outageStart(host, network, when) ?? 0);
			const isInConsulMaint = this.#maintenances.some(
				(entry) => entry.network === network && isActive(entry),
			);
			agent.setMemberStatus([host], gossip);
			agent.setCheckStatus([host], 'serfHealth', catalog, Math.round(2 + 1000 * outageStart));
			agent.setCheckStatus(
				[host],
				'_node_maintenance',
				catalog && isInConsulMaint ? 'critical' : null,
			);
		};
		for (const moment of moments) time.at(moment, sync);
	}

	/**
	 * Whether one of the host's agents vanished while in `consul maint`. No read can then show its
	 * end.
	 */
	hasVanishedInConsulMaint(host: string): boolean {
		return this.#maintenances.some((span) => {
			const { condition, when } = this.conditionOf(host, span.network);
			return (
				span.host === host &&
				conditions[condition].catalog === null &&
				span.from <= when + maxGossipLagSeconds
			);
		});
	}

	historyOf(host: string, network: string): readonly Change[] {
		return this.#changes.get(`${host}/${network}`) ?? [];
	}

	/** Returns a host's condition at a time, by default now, and since when it holds. */
	conditionOf(host: string, network: string, at = this.#cloud.time.seconds): Change {
		const last = this.historyOf(host, network).findLast(({ when }) => when <= at);
		return last ?? { when: 0, condition: 'up' };
	}

	/**
	 * Whether the host is dead on this network, even if it was since removed or Consul has forgotten
	 * it.
	 */
	isDead(host: string, network: string, at: number): boolean {
		const changes = this.historyOf(host, network).filter(({ when }) => when <= at);
		return (
			changes.findLast(({ condition }) => condition !== 'absent' && condition !== 'left')
				?.condition === 'dead'
		);
	}

	/** Whether the host came back to life on this network between these times. */
	hasReturnedBetween(host: string, network: string, from: number, to: number): boolean {
		const isAlive = ({ condition }: Change) => aliveConditions.includes(condition);
		return this.historyOf(host, network).some((change, i, changes) => {
			const isReturn = isAlive(change) && !isAlive(changes[i - 1] ?? change);
			return isReturn && from < change.when && change.when <= to;
		});
	}

	/** Whether Consul got the host up again on this network between these times, and still has it up. */
	hasRejoinedBetween(host: string, network: string, from: number, to: number): boolean {
		const isUpAt = (at: number) => this.conditionOf(host, network, at).condition === 'up';
		return !isUpAt(from) && isUpAt(to);
	}

	/** Returns since when Consul has had a host critical on this network, or null if it is up. */
	outageStart(host: string, network: string, at: number): number | null {
		if (this.conditionOf(host, network, at).condition === 'up') return null;
		const changes = this.historyOf(host, network).filter(({ when }) => when <= at);
		return changes[changes.findLastIndex(({ condition }) => condition === 'up') + 1]?.when ?? null;
	}

	/** Returns how many seconds late a host's changes reach this controller. */
	lagOf(controller: string, host: string, network: string): number {
		const key = `${controller}/${network}/${host}`;
		const lag = this.#lags.get(key) ?? this.#cloud.time.between(0, maxGossipLagSeconds);
		this.#lags.set(key, lag);
		return lag;
	}

	/** The time of the last scheduled change. */
	get lastChangeAt(): number {
		return Math.max(0, ...[...this.#changes.values()].flat().map(({ when }) => when));
	}
}

/** What a controller can conclude about a host. */
export type Liveness = 'dead' | 'alive' | 'unclear';

/**
 * One cycle's observation: the answers of the agents by network, and the probe results by address.
 */
export interface Observation {
	readonly at: number;
	readonly answers: ReadonlyMap<string, Pick<Agent, 'members' | 'checks'>>;
	readonly probes: Map<string, ProbeResult>;
	/** The reach checks, by the network from which they were read. Null if the read failed. */
	readonly reachChecks: Map<string, ReachChecks | null>;
}

export const hasLeft = ({ answers }: Observation, host: string, network: string): boolean =>
	answers.get(network)?.members.get(host)?.Status === left;

/**
 * Returns a host's gossip status in an observation. If none of its probes on the network is
 * answered, the controller is isolated and observes nothing there.
 */
function statusOn(
	network: string,
	{ answers, probes }: Observation,
	host: string,
): number | undefined {
	const probesOnNetwork = [...probes].filter(([name]) => name.endsWith(`.${network}`));
	const isCutOff =
		probesOnNetwork.length > 1 && probesOnNetwork.every(([, answer]) => answer === 'silent');
	return isCutOff ? undefined : answers.get(network)?.members.get(host)?.Status;
}

/** Returns the networks on which an observation has the host's agent alive. */
export const networksWithLiveAgent = (observation: Observation, host: string): string[] =>
	networks.filter((network) => statusOn(network, observation, host) === alive);

/** Returns what an observation shows of a host on one network. */
function livenessOn(network: string, observation: Observation, host: string): Liveness {
	const probeResult = observation.probes.get(addressOn(network, host));
	const status = statusOn(network, observation, host);
	if (probeResult === 'answered' || probeResult === 'refused' || status === alive) return 'alive';
	const hasReadReachChecks = observation.reachChecks.size > 0 && status !== left;
	const reachChecks = hasReadReachChecks
		? networksWithLiveAgent(observation, host).map((other) => observation.reachChecks.get(other))
		: [];
	if (reachChecks.some((checks) => checks?.get(host)?.some((id) => id.includes(network))))
		return 'alive';
	return status === failed && !reachChecks.includes(null) ? 'dead' : 'unclear';
}

/** Whether an observation shows no sign of life of a host. */
export const seemsUnreachable = (observation: Observation, host: string): boolean =>
	networks.every((network) => livenessOn(network, observation, host) !== 'alive');

/**
 * By configuration, the networks on all of which a host must be dead. The default matrix needs only
 * storage.
 */
const requiredNetworks: Readonly<Record<string, readonly string[]>> = {
	strict: networks,
	eager: ['management'],
};

/** Returns what a controller with this configuration should conclude about a host. */
export function livenessOf(
	observation: Observation,
	host: string,
	configuration: string,
): Liveness {
	const perNetwork = (requiredNetworks[configuration] ?? ['storage']).map((network) =>
		livenessOn(network, observation, host),
	);
	if (perNetwork.includes('alive')) return 'alive';
	return perNetwork.includes('unclear') ? 'unclear' : 'dead';
}
