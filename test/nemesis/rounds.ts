/** What happens in a round of the nemesis, and what must come of it: by seed and number alone, without any effect. */

import { Timeline } from '../../scripts/lib/simulator/timeline.ts';
import type { InstalledCloud } from '../fixtures/clusters/installed-cloud.ts';
import type { Host } from '../harness/consul/cloud.ts';

/** Dice that fall the same way for the same numbers: each use has numbers of its own. */
interface Chance {
	/** A whole number. */
	between(least: number, most: number): number;
	pick<T>(items: readonly T[]): T;
	shuffle<T>(items: readonly T[]): T[];
}

/** Each list of numbers (a use, a seed, a round) has dice of its own, whatever others have drawn. */
export function chanceOf(...numbers: readonly number[]): Chance {
	const mix = (seed: number, number: number) => Math.imul(seed ^ number, 0x9e3779b1) + number;
	const dice = new Timeline(numbers.reduce(mix, 1));
	return {
		between: (least, most) => Math.round(dice.between(least, most)),
		pick: (items) => {
			const index = Math.floor(dice.between(0, items.length));
			for (const item of items.slice(index, index + 1)) return item;
			throw new Error('nothing to pick from');
		},
		shuffle: (items) => {
			const drawn = items.map((item) => ({ item, at: dice.between(0, 1) }));
			return drawn.sort((a, b) => a.at - b.at).map(({ item }) => item);
		},
	};
}

/** What a fault is done to. */
export interface Target {
	readonly cloud: InstalledCloud;
	readonly controller: Host;
	readonly network: string;
	/** Hosts that Masakari must be told of in this round. */
	readonly reported: readonly string[];
	readonly chance: Chance;
	/** Resolves when the other faults are healed, and those hosts' incidents say notified. */
	readonly told: Promise<void>;
}

/** Ends what a fault has done. */
export type Heal = () => void | Promise<void>;

/** Something that goes wrong for a while. */
export interface Fault {
	readonly name: string;
	/** One round has no two faults of one kind: they would undo each other's effects, or heal them. */
	readonly kind: 'processes' | 'agents' | 'files' | 'answers' | 'outage' | 'records';
	/** What it is done to, if that is left to chance. */
	readonly hurts?: 'controller' | 'agent';
	/** How long until it is healed, ms, the least and the most. */
	readonly lastsMs: readonly [number, number];
	/** Nothing happens in a round in which Masakari is told of nobody. */
	readonly needsReport?: true;
	/** Begins before anybody dies, and waits for its moment by itself if there is one. */
	readonly waits?: true;
	/** The round waits for more than a minute: only few rounds have such a fault. */
	readonly slow?: true;
	/** A slow one that every thirty rounds must meet, whatever the seed; the fast ones all are. */
	readonly must?: true;
	/** Begins after all the others are over: it waits for `told`. */
	readonly late?: true;
	/** Incidents may be gone afterwards: a notification that no record names then holds the host. */
	readonly losesRecords?: true;
	/** What it needs for that is ready when this resolves; it may wait for its moment. */
	do(on: Target): Promise<Heal>;
}

// Numbers that tell one use of a seed from another.
const [usedForRounds, usedForSlowRounds, usedForSlow, usedForFast, usedForCounts] = [1, 2, 3, 4, 5];

/** A host that goes down, and comes back only when the round is over. */
export interface Death {
	readonly host: string;
	readonly how: 'killed' | 'left';
	/** Where its agents end. */
	readonly networks: readonly string[];
	readonly atMs: number;
}

/** A fault with everything that is left to chance. */
export interface Chosen {
	readonly fault: Fault;
	/** Counted from 0. */
	readonly controller: number;
	readonly network: string;
	readonly atMs: number;
	readonly forMs: number;
}

/** One round; all times count from its begin. */
export interface Round {
	readonly seed: number;
	/** Counted from 1. */
	readonly number: number;
	readonly deaths: readonly Death[];
	/** If several hosts fall, an operator says that these are dead. */
	readonly named: readonly string[];
	readonly faults: readonly Chosen[];
}

/** What rounds are made of. */
export interface Means {
	readonly hosts: readonly string[];
	readonly networks: readonly string[];
	readonly controllers: number;
	readonly faults: readonly Fault[];
}

/** What must become of a host: reported once, held by a gate, or left alone by the matrix. */
export type Placement = 'reported' | 'together' | 'leaving' | 'none';

/**
 * What must become of everybody who goes down, whatever else goes wrong. By default a host is to be recovered when
 * storage is down. One that left waits for an operator. So do hosts that fall within a round: they fall together.
 */
export function fatesOf({ deaths, named }: Round): ReadonlyMap<string, Placement> {
	const fell = deaths.filter((one) => one.how === 'killed' && one.networks.includes('storage'));
	const fateOf = (death: Death): Placement => {
		if (death.how === 'left') return 'leaving';
		if (!fell.includes(death)) return 'none';
		return fell.length === 1 || named.includes(death.host) ? 'reported' : 'together';
	};
	return new Map(deaths.map((death) => [death.host, fateOf(death)]));
}

/** Hosts with this fate, sorted. */
export function hostsOf(round: Round, fate: Placement): string[] {
	return [...fatesOf(round)].flatMap(([host, its]) => (its === fate ? [host] : [])).sort();
}

/** The faults are dealt, so that each has its turn; everything else is drawn. */
export function chooseRound(seed: number, number: number, means: Means): Round {
	const chance = chanceOf(usedForRounds, seed, number);
	const faults = dealFaults(seed, number, means.faults);
	const needsReport = faults.some((fault) => fault.needsReport === true);
	const deaths = chooseDeaths(chance, means, needsReport);
	const fell = hostsOf({ seed, number, deaths, named: [], faults: [] }, 'together');
	const named = chance.shuffle(fell).slice(0, chance.between(needsReport ? 1 : 0, fell.length));
	const chosen = faults.map((fault) => ({
		fault,
		controller: chance.between(0, means.controllers - 1),
		network: chance.pick(means.networks),
		atMs: fault.waits ? 0 : chance.between(0, 5000),
		forMs: chance.between(...fault.lastsMs),
	}));
	return { seed, number, deaths, named, faults: chosen };
}

function chooseDeaths(chance: Chance, means: Means, needsReport: boolean): Death[] {
	const hosts = chance.shuffle(means.hosts);
	const count = chance.pick(needsReport ? [1, 1, 2, 3] : [0, 1, 1, 2, 2, 3]);
	return hosts.slice(0, count).map((host, i) => {
		const away = means.networks.filter((network) => network !== 'storage');
		const some = [...chance.shuffle(away).slice(0, chance.between(0, 1)), 'storage'];
		const falls = [means.networks, means.networks, some];
		const lives = chance.shuffle(away).slice(0, chance.between(1, 2));
		const all = i === 0 && needsReport ? falls : [...falls, lives, 'left' as const];
		const chosen = chance.pick(all);
		const atMs = chance.between(500, 3000);
		return chosen === 'left'
			? { host, how: 'left', networks: means.networks, atMs }
			: { host, how: 'killed', networks: chosen, atMs };
	});
}

/** One line: who dies of what, and what else goes wrong. */
export function describeRound({ deaths, named, faults }: Round): string {
	const seconds = (ms: number) => `${(ms / 1000).toFixed(1)} s`;
	const died = deaths.map(({ host, how, networks }) =>
		how === 'left' ? `${host} left` : `${host} killed on ${networks.join('+')}`,
	);
	const wrong = faults.map(({ fault, controller, network, atMs, forMs }) => {
		const where = { controller: ` ${controller + 1}`, agent: ` ${controller + 1}/${network}` };
		const on = fault.hurts === undefined ? '' : where[fault.hurts];
		return `${fault.name}${on} at ${seconds(atMs)}${forMs > 0 ? ` for ${seconds(forMs)}` : ''}`;
	});
	const said = named.length > 0 ? `; recover ${named.join(' ')}` : '';
	return `${died.join(', ') || 'nobody dies'}${said}; ${wrong.join(', ')}`;
}

/** So many rounds meet every fast fault, and every slow one that must be met, whatever the seed. */
const cycleRounds = 30;
/** One of so many rounds may be slow. */
const slowEvery = 15;

/** Each number of faults has the same share of a cycle: sixty faults in thirty rounds. */
const counts = [1, 2, 3];

/** Which round of this block of fifteen is slow, counted from 0. */
const slowAt = (seed: number, block: number) =>
	chanceOf(usedForSlowRounds, seed, block).between(0, slowEvery - 1);

/** The slow fault of a block: those that must be met come first, and come again when all have been. */
function slowOf(seed: number, block: number, faults: readonly Fault[]): Fault | undefined {
	const slow = faults.filter(({ slow }) => slow);
	const shuffled = chanceOf(usedForSlow, seed, Math.floor(block / slow.length)).shuffle(slow);
	const isMust = ({ must }: Fault) => must === true;
	const order = [...shuffled.filter(isMust), ...shuffled.filter((fault) => !isMust(fault))];
	return order[block % slow.length];
}

/** Deals a whole cycle from one deck; a round that has a fault of this kind already takes the next card that fits. */
function dealCycle(seed: number, cycle: number, faults: readonly Fault[]): readonly Fault[][] {
	const fast = faults.filter(({ slow }) => !slow);
	const all = Array.from({ length: cycleRounds }, (_, i) => counts[i % counts.length] ?? 1);
	const deck: Fault[] = [];
	let shuffles = 0;
	const take = (round: readonly Fault[]): Fault => {
		const fits = deck.findIndex(({ kind }) => round.every((fault) => fault.kind !== kind));
		for (const card of fits < 0 ? [] : deck.splice(fits, 1)) return card;
		deck.push(...chanceOf(usedForFast, seed, cycle, shuffles++).shuffle(fast));
		return take(round);
	};
	const lengths = chanceOf(usedForCounts, seed, cycle).shuffle(all);
	return lengths.map((length, i) => {
		const round: Fault[] = [];
		const block = Math.floor((cycle * cycleRounds + i) / slowEvery);
		const slow = i % slowEvery === slowAt(seed, block) ? slowOf(seed, block, faults) : undefined;
		if (slow) round.push(slow);
		while (round.length < length) round.push(take(round));
		return round;
	});
}

/** The faults of a round (counted from 1), no two of a kind: by seed and number alone. */
function dealFaults(seed: number, number: number, faults: readonly Fault[]): readonly Fault[] {
	const cycle = Math.floor((number - 1) / cycleRounds);
	return dealCycle(seed, cycle, faults)[(number - 1) % cycleRounds] ?? [];
}
