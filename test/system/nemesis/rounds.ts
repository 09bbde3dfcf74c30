/**
 * Generates the rounds of the nemesis, and their expected outcomes. A round is a pure function of
 * the seed and its number.
 */

import { Timeline } from '#cli/simulator/timeline.ts';
import type { InstalledCloud } from '#test/support/clusters/installed-cloud.ts';
import type { Host } from '#test/support/consul/cloud.ts';

/** A seeded random number generator. */
interface Random {
	/** Returns an integer. */
	between(min: number, max: number): number;
	pick<T>(items: readonly T[]): T;
	shuffle<T>(items: readonly T[]): T[];
}

/**
 * Returns a generator that depends only on these numbers (a stream, a seed, a round), not on what
 * other generators have drawn.
 */
export function createRandom(...numbers: readonly number[]): Random {
	const mix = (seed: number, number: number) => Math.imul(seed ^ number, 0x9e3779b1) + number;
	const source = new Timeline(numbers.reduce(mix, 1));
	return {
		between: (min, max) => Math.round(source.between(min, max)),
		pick: (items) => {
			const index = Math.floor(source.between(0, items.length));
			for (const item of items.slice(index, index + 1)) return item;
			throw new Error('nothing to pick from');
		},
		shuffle: (items) => {
			const drawn = items.map((item) => ({ item, at: source.between(0, 1) }));
			return drawn.sort((a, b) => a.at - b.at).map(({ item }) => item);
		},
	};
}

/** What a fault is applied to. */
export interface FaultTarget {
	readonly cloud: InstalledCloud;
	readonly controller: Host;
	readonly network: string;
	/** The hosts that must be reported to Masakari in this round. */
	readonly hostsToReport: readonly string[];
	readonly random: Random;
	/** Resolves when the other faults are healed, and the incidents of those hosts are `notified`. */
	readonly allNotified: Promise<void>;
}

/** Ends a fault. */
export type Heal = () => void | Promise<void>;

/** A temporary fault. */
export interface Fault {
	readonly name: string;
	/**
	 * A round has at most one fault of each kind, because two would undo or heal each other. Two of
	 * `agents` could also cost two of the three votes.
	 */
	readonly kind: 'processes' | 'agents' | 'files' | 'answers' | 'outage' | 'records';
	/** Set if the fault affects one randomly chosen controller or agent. */
	readonly scope?: 'controller' | 'agent';
	/** The minimum and maximum time until the fault is healed. */
	readonly durationRangeMs: readonly [number, number];
	/** The fault has an effect only in a round in which a host is reported. */
	readonly needsReport?: true;
	/** The fault is injected before any host dies, and waits for its trigger by itself. */
	readonly awaitsTrigger?: true;
	/** The fault makes a round last more than a minute, so only few rounds have one. */
	readonly slow?: true;
	/** A slow fault that must occur in every thirty rounds, for any seed. All fast faults do. */
	readonly mandatory?: true;
	/** The fault takes effect after all others are over: it waits for `allNotified`. */
	readonly late?: true;
	/** Incidents may be lost. The host is then held by a notification that no incident refers to. */
	readonly losesRecords?: true;
	/** Injects the fault and returns the function that heals it. May first wait for a trigger. */
	inject(target: FaultTarget): Promise<Heal>;
}

// These numbers separate the random streams that are derived from one seed.
const [roundStream, slowRoundStream, slowFaultStream, fastFaultStream, countStream] = [
	1, 2, 3, 4, 5,
];

/** A host that goes down, and comes back only when the round is over. */
export interface Death {
	readonly host: string;
	readonly how: 'killed' | 'left';
	/** The networks whose agents stop. */
	readonly networks: readonly string[];
	readonly atMs: number;
}

/** A fault with its randomly chosen target and timing. */
export interface ScheduledFault {
	readonly fault: Fault;
	/** Counted from 0. */
	readonly controllerIndex: number;
	readonly network: string;
	readonly atMs: number;
	readonly durationMs: number;
}

/** One round. All times are relative to its start. */
export interface Round {
	readonly seed: number;
	/** Counted from 1. */
	readonly number: number;
	readonly deaths: readonly Death[];
	/** If several hosts fail, an operator runs `recover` for these. */
	readonly declaredDead: readonly string[];
	readonly faults: readonly ScheduledFault[];
}

/** What rounds are generated from. */
export interface RoundOptions {
	readonly hosts: readonly string[];
	readonly networks: readonly string[];
	readonly controllers: number;
	readonly faults: readonly Fault[];
}

/**
 * What must happen to a host: it is reported once, held by the storm gate (`together`) or the gate
 * `leaving`, or ignored by the matrix (`none`).
 */
export type ExpectedOutcome = 'reported' | 'together' | 'leaving' | 'none';

/**
 * Returns the expected outcome for each host that goes down, regardless of the faults. The default
 * matrix recovers a host when storage is down. A host that left waits for an operator. So do
 * several hosts that fail in one round, because their failures are correlated.
 */
export function expectedOutcomes({
	deaths,
	declaredDead,
}: Round): ReadonlyMap<string, ExpectedOutcome> {
	const failed = deaths.filter(
		(death) => death.how === 'killed' && death.networks.includes('storage'),
	);
	const outcomeOf = (death: Death): ExpectedOutcome => {
		if (death.how === 'left') return 'leaving';
		if (!failed.includes(death)) return 'none';
		return failed.length === 1 || declaredDead.includes(death.host) ? 'reported' : 'together';
	};
	return new Map(deaths.map((death) => [death.host, outcomeOf(death)]));
}

/** Returns the hosts with this expected outcome, sorted. */
export function hostsWithOutcome(round: Round, outcome: ExpectedOutcome): string[] {
	return [...expectedOutcomes(round)]
		.flatMap(([host, expected]) => (expected === outcome ? [host] : []))
		.sort();
}

/**
 * Generates a round. Faults are dealt from a shuffled deck, so that each one occurs. Everything
 * else is drawn at random.
 */
export function chooseRound(seed: number, number: number, options: RoundOptions): Round {
	const random = createRandom(roundStream, seed, number);
	const faults = dealFaults(seed, number, options.faults);
	const needsReport = faults.some((fault) => fault.needsReport === true);
	const deaths = chooseDeaths(random, options, needsReport);
	const correlated = hostsWithOutcome(
		{ seed, number, deaths, declaredDead: [], faults: [] },
		'together',
	);
	const declaredDead = random
		.shuffle(correlated)
		.slice(0, random.between(needsReport ? 1 : 0, correlated.length));
	const scheduled = faults.map((fault) => ({
		fault,
		controllerIndex: random.between(0, options.controllers - 1),
		network: random.pick(options.networks),
		atMs: fault.awaitsTrigger ? 0 : random.between(0, 5000),
		durationMs: random.between(...fault.durationRangeMs),
	}));
	return {
		seed,
		number,
		deaths: withSimultaneous(correlated, deaths),
		declaredDead,
		faults: scheduled,
	};
}

/**
 * Makes these hosts die at the same moment. Otherwise gossip's skew, or a stall of this process,
 * could end the short grace period of the first before the next is detected, and it would be
 * reported.
 */
function withSimultaneous(hosts: readonly string[], deaths: readonly Death[]): Death[] {
	const atMs = deaths.find(({ host }) => hosts.includes(host))?.atMs ?? 0;
	return deaths.map((death) => (hosts.includes(death.host) ? { ...death, atMs } : death));
}

function chooseDeaths(random: Random, options: RoundOptions, needsReport: boolean): Death[] {
	const hosts = random.shuffle(options.hosts);
	const count = random.pick(needsReport ? [1, 1, 2, 3] : [0, 1, 1, 2, 2, 3]);
	return hosts.slice(0, count).map((host, i) => {
		const otherNetworks = options.networks.filter((network) => network !== 'storage');
		const storageAndMore = [
			...random.shuffle(otherNetworks).slice(0, random.between(0, 1)),
			'storage',
		];
		const failingCases = [options.networks, options.networks, storageAndMore];
		const harmlessCase = random.shuffle(otherNetworks).slice(0, random.between(1, 2));
		const cases =
			i === 0 && needsReport ? failingCases : [...failingCases, harmlessCase, 'left' as const];
		const chosen = random.pick(cases);
		const atMs = random.between(500, 3000);
		return chosen === 'left'
			? { host, how: 'left', networks: options.networks, atMs }
			: { host, how: 'killed', networks: chosen, atMs };
	});
}

/** Describes a round in one line: which hosts die and how, and the faults. */
export function describeRound({ deaths, declaredDead, faults }: Round): string {
	const seconds = (ms: number) => `${(ms / 1000).toFixed(1)} s`;
	const deathTexts = deaths.map(({ host, how, networks }) =>
		how === 'left' ? `${host} left` : `${host} killed on ${networks.join('+')}`,
	);
	const faultTexts = faults.map(({ fault, controllerIndex, network, atMs, durationMs }) => {
		const where = {
			controller: ` ${controllerIndex + 1}`,
			agent: ` ${controllerIndex + 1}/${network}`,
		};
		const targetText = fault.scope === undefined ? '' : where[fault.scope];
		return `${fault.name}${targetText} at ${seconds(atMs)}${durationMs > 0 ? ` for ${seconds(durationMs)}` : ''}`;
	});
	const recoverText = declaredDead.length > 0 ? `; recover ${declaredDead.join(' ')}` : '';
	return `${deathTexts.join(', ') || 'no host dies'}${recoverText}; ${faultTexts.join(', ')}`;
}

/** Within this many rounds every fast fault and every mandatory slow fault occurs, for any seed. */
const roundsPerCycle = 30;
/** One round in this many has a slow fault. */
const roundsPerSlowFault = 15;

/** Each of these is used equally often, which gives sixty faults in thirty rounds. */
const faultsPerRound = [1, 2, 3];

/** Returns the index of the slow round within this block of fifteen. */
const slowRoundIndex = (seed: number, block: number) =>
	createRandom(slowRoundStream, seed, block).between(0, roundsPerSlowFault - 1);

/**
 * Returns the slow fault of a block. The mandatory ones come first, and again after all slow faults
 * have occurred.
 */
function slowFaultOf(seed: number, block: number, faults: readonly Fault[]): Fault | undefined {
	const slow = faults.filter(({ slow }) => slow);
	const shuffled = createRandom(slowFaultStream, seed, Math.floor(block / slow.length)).shuffle(
		slow,
	);
	const isMandatory = ({ mandatory }: Fault) => mandatory === true;
	const order = [
		...shuffled.filter(isMandatory),
		...shuffled.filter((fault) => !isMandatory(fault)),
	];
	return order[block % slow.length];
}

/**
 * Deals the faults of a whole cycle from one deck. A round skips faults of a kind that it already
 * has.
 */
function dealCycle(seed: number, cycle: number, faults: readonly Fault[]): readonly Fault[][] {
	const fast = faults.filter(({ slow }) => !slow);
	const faultCounts = Array.from(
		{ length: roundsPerCycle },
		(_, i) => faultsPerRound[i % faultsPerRound.length] ?? 1,
	);
	const deck: Fault[] = [];
	let shuffles = 0;
	const take = (round: readonly Fault[]): Fault => {
		const index = deck.findIndex(({ kind }) => round.every((fault) => fault.kind !== kind));
		for (const card of index < 0 ? [] : deck.splice(index, 1)) return card;
		deck.push(...createRandom(fastFaultStream, seed, cycle, shuffles++).shuffle(fast));
		return take(round);
	};
	const lengths = createRandom(countStream, seed, cycle).shuffle(faultCounts);
	return lengths.map((length, i) => {
		const round: Fault[] = [];
		const block = Math.floor((cycle * roundsPerCycle + i) / roundsPerSlowFault);
		const slow =
			i % roundsPerSlowFault === slowRoundIndex(seed, block)
				? slowFaultOf(seed, block, faults)
				: undefined;
		if (slow) round.push(slow);
		while (round.length < length) round.push(take(round));
		return round;
	});
}

/** Returns the faults of a round (counted from 1). No two are of the same kind. */
function dealFaults(seed: number, number: number, faults: readonly Fault[]): readonly Fault[] {
	const cycle = Math.floor((number - 1) / roundsPerCycle);
	return dealCycle(seed, cycle, faults)[(number - 1) % roundsPerCycle] ?? [];
}
