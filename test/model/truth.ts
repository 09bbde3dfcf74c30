/**
 * What is really so of the model's hosts at each moment. The cloud's agents and doors are made to show it, and the rules
 * ask here: no code of the product has a say in it.
 */

import { alive, failed, left } from '../../handlers/lib/decide/network/reading.ts';
import type { ReachChecks } from '../../handlers/lib/model/health.ts';
import type { ProbeResult } from '../../handlers/lib/model/world.ts';
import { type Agent, addressOn } from '../../scripts/lib/simulator/agent.ts';
import type { Cloud } from '../../scripts/lib/simulator/cloud.ts';
import { networks } from '../fixtures/memory/world.ts';

/** What gossip, the catalog and its door say of a host on one network. */
const facts = {
	up: { gossip: alive, catalog: 'passing', door: 'answered' },
	/** Without power, or without that cable. */
	dead: { gossip: failed, catalog: 'critical', door: 'silent' },
	/** Its agent died, and its kernel lives. */
	agentless: { gossip: failed, catalog: 'critical', door: 'refused' },
	/** It is well, and Consul calls it dead. */
	slandered: { gossip: failed, catalog: 'critical', door: 'answered' },
	/** Its agent hangs, or Consul refuses its new address. The link is well, and only the host can say so. */
	hung: { gossip: failed, catalog: 'critical', door: 'silent' },
	unclear: { gossip: null, catalog: 'critical', door: 'silent' },
	left: { gossip: left, catalog: null, door: 'refused' },
	/** Consul has forgotten it. */
	absent: { gossip: null, catalog: null, door: 'silent' },
} as const;
export type Fact = keyof typeof facts;

/** Facts of a host that can do its work on that network. */
export const living: readonly Fact[] = ['up', 'agentless', 'slandered', 'hung'];

/** Something is so from a moment on. */
interface Change {
	readonly when: number;
	readonly fact: Fact;
}

/** How long gossip takes to tell a controller, seconds. */
export const latestNews = 2;
/** How old a host's word on its other networks may be, seconds: the checks' interval and timeout. */
export const latestWord = 13;
/** How long a deaf controller takes to lose a host, and how often each controller looks, seconds. */
const [latestLoss, lookSeconds] = [40, 10];

export class Truth {
	readonly #cloud: Cloud;
	readonly #tell: (text: string) => void;
	/** By `<host>/<network>`, oldest first; a host is up before. */
	readonly #changes = new Map<string, Change[]>();
	readonly #lags = new Map<string, number>();
	readonly #maintained: { host: string; network: string; from: number; until: number }[] = [];
	/** Hosts that a deaf agent calls dead. */
	readonly #lost: { host: string; agent: Agent; from: number; until: number }[] = [];

	constructor(cloud: Cloud, tell: (text: string) => void) {
		this.#cloud = cloud;
		this.#tell = tell;
	}

	/** From then on this is so of a host on these networks. */
	set(host: string, on: readonly string[], fact: Fact, when: number): void {
		this.#cloud.time.at(when, () => this.#tell(`${host} is ${fact} on ${on}`));
		this.#cloud.networks.answer(host, when, facts[fact].door, on);
		for (const network of networks) this.#say(host, network, when);
		for (const network of on) {
			const changes = [...this.historyOf(host, network), { when, fact }];
			changes.sort((a, b) => a.when - b.when);
			this.#changes.set(`${host}/${network}`, changes);
			for (const { name } of this.#cloud.controllers) {
				this.#show(name, host, network, when + this.lagOf(name, host, network));
			}
		}
	}

	/** Soon after a change, a host's agent says which networks it reaches, if that agent is up. */
	#say(host: string, network: string, when: number): void {
		const { time } = this.#cloud;
		time.at(when + time.between(0, latestWord), () => {
			if (this.factOf(host, network).fact !== 'up') return;
			const reached = networks.filter((n) =>
				[...living, 'left'].includes(this.factOf(host, n).fact),
			);
			this.#cloud.networks.say(host, network, reached);
		});
	}

	/** A controller is cut off from a network for a while. If it is deaf, it calls one host after the other dead. */
	cut(name: string, network: string, how: 'blind' | 'deaf', begin: number, until: number): void {
		const { time, hosts } = this.#cloud;
		const agent = this.#cloud.networks.agentOf(name, network);
		time.at(begin, () => agent.faults[how]++);
		time.at(until, () => agent.faults[how]--);
		for (const host of how === 'deaf' ? hosts : []) {
			const from = begin + time.between(0, latestLoss);
			this.#lost.push({ host, agent, from, until });
			if (from < until) this.#show(name, host, network, from, until);
		}
	}

	/** `consul maint` on the host's agent of this network, for a while. */
	maintain(host: string, network: string, from: number, until: number): void {
		this.#maintained.push({ host, network, from, until });
		for (const { name } of this.#cloud.controllers) this.#show(name, host, network, from, until);
	}

	/** At these moments a controller's agent is brought up to what has reached it of a host. */
	#show(name: string, host: string, network: string, ...moments: number[]): void {
		const { time } = this.#cloud;
		const agent = this.#cloud.networks.agentOf(name, network);
		const isNow = (span: { host: string; from: number; until: number }) =>
			span.host === host && span.from <= time.time && time.time < span.until;
		const show = () => {
			const lag = this.lagOf(name, host, network);
			const heard = this.historyOf(host, network).findLast(({ when }) => when + lag <= time.time);
			const { fact = 'up', when = 0 } = heard ?? {};
			const lost = fact === 'up' && this.#lost.find((one) => one.agent === agent && isNow(one));
			const { gossip, catalog } = facts[lost ? 'dead' : fact];
			// The leader writes serfHealth once an outage.
			const fell = lost ? lost.from : (this.fellAt(host, network, when) ?? 0);
			const isMaintained = this.#maintained.some((one) => one.network === network && isNow(one));
			agent.hear([host], gossip);
			agent.record([host], 'serfHealth', catalog, Math.round(2 + 1000 * fell));
			agent.record([host], '_node_maintenance', catalog && isMaintained ? 'critical' : null);
		};
		for (const moment of moments) time.at(moment, show);
	}

	/** Whether it is in `consul maint` anywhere, or was when somebody last looked. */
	wasMaintained(host: string, at: number): boolean {
		const spans = this.#maintained.filter((span) => span.host === host);
		return spans.some(({ from, until }) => from <= at && at < until + lookSeconds);
	}

	/** Whether an agent of it is gone that had been in `consul maint`. No read can show that this has ended. */
	isGoneInMaintenance(host: string): boolean {
		return this.#maintained.some((span) => {
			const { fact, when } = this.factOf(host, span.network);
			return span.host === host && facts[fact].catalog === null && span.from <= when + latestNews;
		});
	}

	historyOf(host: string, network: string): readonly Change[] {
		return this.#changes.get(`${host}/${network}`) ?? [];
	}

	/** What is so of a host now, or was at that time, and since when. */
	factOf(host: string, network: string, at = this.#cloud.time.time): Change {
		const last = this.historyOf(host, network).findLast(({ when }) => when <= at);
		return last ?? { when: 0, fact: 'up' };
	}

	/** Whether it is dead there, also if somebody has tidied it away since, or Consul has forgotten it. */
	isDead(host: string, network: string, at: number): boolean {
		const changes = this.historyOf(host, network).filter(({ when }) => when <= at);
		return changes.findLast(({ fact }) => fact !== 'absent' && fact !== 'left')?.fact === 'dead';
	}

	/** Since when Consul has had a host critical on this network; null if it has not. */
	fellAt(host: string, network: string, at: number): number | null {
		if (this.factOf(host, network, at).fact === 'up') return null;
		const changes = this.historyOf(host, network).filter(({ when }) => when <= at);
		return changes[changes.findLastIndex(({ fact }) => fact === 'up') + 1]?.when ?? null;
	}

	/** How late this controller hears of a host's changes, seconds. */
	lagOf(controller: string, host: string, network: string): number {
		const key = `${controller}/${network}/${host}`;
		const lag = this.#lags.get(key) ?? this.#cloud.time.between(0, latestNews);
		this.#lags.set(key, lag);
		return lag;
	}

	/** When the last change of all comes. */
	get lastChange(): number {
		return Math.max(0, ...[...this.#changes.values()].flat().map(({ when }) => when));
	}
}

/** What a controller makes of a host. */
export type Seen = 'dead' | 'alive' | 'unclear';

/** One look at everything: what agents answered by network, and what doors did. */
export interface Look {
	readonly at: number;
	readonly answers: ReadonlyMap<string, Pick<Agent, 'members' | 'checks'>>;
	readonly probes: Map<string, ProbeResult>;
	/** By the network on which hosts said it. */
	readonly words: Map<string, ReachChecks | null>;
}

export const hasLeft = ({ answers }: Look, host: string, network: string): boolean =>
	answers.get(network)?.members.get(host)?.Status === left;

/** What gossip says of a host in a look. A controller that nobody answers is cut off, and sees nothing. */
function statusOn(network: string, { answers, probes }: Look, host: string): number | undefined {
	const heard = [...probes].filter(([name]) => name.endsWith(`.${network}`));
	const isCutOff = heard.length > 1 && heard.every(([, answer]) => answer === 'silent');
	return isCutOff ? undefined : answers.get(network)?.members.get(host)?.Status;
}

/** The networks on which a look has a host's agent alive. */
export const speaksOn = (look: Look, host: string): string[] =>
	networks.filter((network) => statusOn(network, look, host) === alive);

/** What a look shows of a host on one network. */
function seesOn(network: string, look: Look, host: string): Seen {
	const door = look.probes.get(addressOn(network, host));
	const status = statusOn(network, look, host);
	if (door === 'answered' || door === 'refused' || status === alive) return 'alive';
	const isAsked = look.words.size > 0 && status !== left;
	const words = isAsked ? speaksOn(look, host).map((other) => look.words.get(other)) : [];
	if (words.some((word) => word?.get(host)?.some((id) => id.includes(network)))) return 'alive';
	return status === failed && !words.includes(null) ? 'dead' : 'unclear';
}

/** Whether a look shows no sign of life of a host. */
export const seemsSilent = (look: Look, host: string): boolean =>
	networks.every((network) => seesOn(network, look, host) !== 'alive');

/** By configuration, the networks on all of which a host has to be dead. The default matrix asks for its storage alone. */
const asked: Readonly<Record<string, readonly string[]>> = {
	strict: networks,
	eager: ['management'],
};

/** What a controller of this configuration makes of a host. */
export function sees(look: Look, host: string, configuration: string): Seen {
	const seen = (asked[configuration] ?? ['storage']).map((network) => seesOn(network, look, host));
	if (seen.includes('alive')) return 'alive';
	return seen.includes('unclear') ? 'unclear' : 'dead';
}
