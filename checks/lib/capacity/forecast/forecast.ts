/**
 * The capacity forecast: if a host failed now, could all its VMs be restarted on other hosts? The
 * result is shown to operators. Of all recoveries, only those at the timed end of a storm's hold depend on it.
 */

import type { CloudForecast, Shortage, StayReason } from '../../model/capacity.ts';
import {
	type Amounts,
	addAmounts,
	type Cloud,
	type Host,
	inEvacuationOrder,
	type PlacedVm,
	skipReason,
	vmsByHost,
} from './cloud.ts';
import { uncountedOn, withSchedulerResources } from './resources.ts';
import { type Move, type Refusal, Scheduler } from './scheduler.ts';

/** The forecast for one VM: it moves to a host, is not evacuated at all, or is refused by Nova. */
export type VmForecast = { readonly vm: PlacedVm } & (
	| { readonly kind: 'moves'; readonly to: string }
	| { readonly kind: 'stays'; readonly why: StayReason }
	| { readonly kind: 'refused'; readonly why: Refusal }
);

/**
 * Which VM gets the last free capacity depends on timing. So the VMs of a host, or of a pair of
 * hosts, are also placed in this many random orders.
 */
const shuffleCounts = { ofHost: 26, ofPair: 2 };
/** Of the hosts that are already known to have a shortage, only this many get random orders too. */
const maxShuffledHosts = 20;
/** The search for pairs stops after this many fatal pairs, or after this many VMs in total. */
const [maxFatalPairs, maxVmsInPairSearch] = [10, 40_000];

/** Builds the schedulers and indexes that all forecasts for one cloud share. */
function createContext(listedCloud: Cloud) {
	const cloud = withSchedulerResources(listedCloud);
	const { hosts, vms, segments, settings } = cloud;
	const scheduler = new Scheduler(cloud, { pinsZones: settings.zones === 'pinned' });
	return {
		cloud,
		scheduler,
		schedulers: isZonePinningUnknown(cloud)
			? [scheduler, new Scheduler(cloud, { pinsZones: true })]
			: [scheduler],
		vmsOn: vmsByHost(vms),
		upHosts: new Map(hosts.filter(({ isUp }) => isUp).map((host) => [host.name, host])),
		segmentOf: new Map(
			segments.flatMap((segment) => segment.hosts.map(({ name }) => [name, segment])),
		),
	};
}
type ForecastContext = ReturnType<typeof createContext>;

/** Whether the cloud has several zones, and it is unknown which VMs must stay in theirs. */
export const isZonePinningUnknown = ({ hosts, vms, settings }: Cloud): boolean =>
	settings.zones === 'unknown' &&
	new Set(hosts.map(({ zone }) => zone)).size > 1 &&
	vms.some(({ zone }) => zone === undefined);

const stayReason = (vm: PlacedVm, { cloud, scheduler }: ForecastContext): StayReason | null =>
	skipReason(vm, cloud.settings) ??
	(vm.hasTpm ? 'vtpm' : null) ??
	(scheduler.isTiedToHost(vm) ? 'affinity' : null);

/**
 * Returns the reserved host that gets all VMs of a failed host, as a list that is empty if none is
 * usable. Returns undefined if Nova's scheduler chooses. Masakari's fallback method is ignored: a
 * VM that Nova has refused once ends in ERROR, even if the fallback then moves it.
 */
function reservedHostFor(
	host: string,
	taken: ReadonlySet<string>,
	{ cloud, segmentOf, upHosts }: ForecastContext,
): Host[] | undefined {
	const { method, hosts = [] } = segmentOf.get(host) ?? {};
	if (method !== 'reserved_host' && method !== 'rh_priority') return undefined;
	const first = hosts.find(({ name, reserved }) => reserved && !taken.has(name));
	if (first === undefined && method === 'rh_priority') return undefined;
	const spare = first && upHosts.get(first.name);
	if (!spare) return [];
	// Nova refuses to add a host to an aggregate of another zone than its own.
	const joinsZone = cloud.settings.add_reserved_host_to_aggregate && spare.zone === null;
	return [joinsZone ? { ...spare, zone: upHosts.get(host)?.zone ?? null } : spare];
}

/** Returns the evacuations that Masakari would request from Nova if these hosts failed. */
function movesOf(failedHosts: readonly string[], context: ForecastContext): Move[] {
	const taken = new Set(failedHosts);
	return failedHosts.flatMap((host) => {
		const reservedHosts = reservedHostFor(host, taken, context);
		for (const { name } of reservedHosts ?? []) taken.add(name);
		return inEvacuationOrder(context.vmsOn.get(host) ?? [], context.cloud)
			.filter((vm) => stayReason(vm, context) === null)
			.map((vm) => ({ vm, ...(reservedHosts && { reservedHosts }) }));
	});
}

/** Returns, for each resource, the largest amount that any of these VMs needs. */
function largestNeeds(vms: readonly PlacedVm[]): Amounts {
	const largest: Record<string, number> = {};
	for (const [resource, amount] of vms.flatMap(({ needs }) => Object.entries(needs))) {
		largest[resource] = Math.max(largest[resource] ?? 0, amount);
	}
	return largest;
}

/**
 * Returns the orders to try: the given one, its reverse, by memory ascending and descending, and
 * `shuffleCount` pseudo-random ones with a fixed seed.
 */
function ordersToTry(moves: readonly Move[], shuffleCount: number): (readonly Move[])[] {
	const sortedBy = (rankOf: (move: Move) => number) =>
		moves
			.map((move) => ({ move, rank: rankOf(move) }))
			.sort((a, b) => a.rank - b.rank)
			.map(({ move }) => move);
	let seed = 1;
	const nextRandom = () => {
		seed = (seed * 48_271) % 2_147_483_647;
		return seed;
	};
	const bySize = sortedBy(({ vm }) => vm.needs['MEMORY_MB'] ?? 0);
	const shuffled = Array.from({ length: shuffleCount }, () => sortedBy(nextRandom));
	return [moves, moves.toReversed(), bySize, bySize.toReversed(), ...shuffled];
}

/**
 * Counts the VMs that cannot be placed, once for each order that is tried. The first count is that
 * of Masakari's order.
 */
function refusedCountsByOrder(
	hosts: readonly string[],
	shuffleCount: number,
	context: ForecastContext,
): number[] {
	const [moves, failedHosts] = [movesOf(hosts, context), new Set(hosts)];
	const largest = largestNeeds(moves.map(({ vm }) => vm));
	const competition = { arrivals: moves.length, largest, losesBestHost: false };
	return context.schedulers.flatMap((scheduler) => {
		// The order does not matter if each VM either certainly fits, or does not even fit alone.
		const uncertain = moves.filter(
			(move) => !scheduler.fitsInAnyOrder(move, failedHosts, competition),
		);
		if (uncertain.every((move) => scheduler.place([move], failedHosts).size === 0))
			return [uncertain.length];
		return ordersToTry(moves, shuffleCount).map(
			(order) => moves.length - scheduler.place(order, failedHosts).size,
		);
	});
}

function shortageOf(
	host: string,
	context: ForecastContext,
	shuffleCount = shuffleCounts.ofHost,
): Shortage {
	const counts = refusedCountsByOrder([host], shuffleCount, context);
	return {
		host,
		vms: context.vmsOn.get(host)?.length ?? 0,
		without_room: counts[0] ?? 0,
		at_least: Math.min(...counts),
		at_most: Math.max(...counts),
	};
}

/** Returns the shortage of one host, and the placement of each of its VMs in Masakari's order. */
export function forecastHost(host: string, cloud: Cloud): Shortage & { placements: VmForecast[] } {
	const context = createContext(cloud);
	const refusals = new Map<PlacedVm, Refusal>();
	const placed = context.scheduler.place(movesOf([host], context), new Set([host]), (vm, why) =>
		refusals.set(vm, why),
	);
	const placements = inEvacuationOrder(context.vmsOn.get(host) ?? [], cloud).map(
		(vm): VmForecast => {
			const [stay, refusal] = [stayReason(vm, context), refusals.get(vm)];
			if (stay) return { vm, kind: 'stays', why: stay };
			if (refusal) return { vm, kind: 'refused', why: refusal };
			return { vm, kind: 'moves', to: placed.get(vm.id) ?? '' };
		},
	);
	return { ...shortageOf(host, context), placements };
}

/**
 * Returns the first pairs of hosts whose VMs do not all fit if both fail. `isComplete` is false if
 * the search stopped at a limit.
 */
function findFatalPairs(hosts: readonly string[], context: ForecastContext) {
	const { cloud, vmsOn, schedulers } = context;
	const countOn = (host: string) => vmsOn.get(host)?.length ?? 0;
	const [largest, maxVmsPerHost] = [largestNeeds(cloud.vms), Math.max(0, ...hosts.map(countOn))];
	const mayFailWithAnyOther = (host: string) => {
		const [moves, failedHosts] = [movesOf([host], context), new Set([host])];
		const competition = { arrivals: moves.length + maxVmsPerHost, largest, losesBestHost: true };
		return schedulers.every((candidate) =>
			moves.every((move) => candidate.fitsInAnyOrder(move, failedHosts, competition)),
		);
	};
	const partners = new Set(hosts.toSorted((a, b) => countOn(b) - countOn(a)));
	const pairs: string[][] = [];
	let vmsTried = 0;
	for (const host of [...partners].filter((candidate) => !mayFailWithAnyOther(candidate))) {
		partners.delete(host);
		for (const other of partners) {
			if (pairs.length === maxFatalPairs || vmsTried > maxVmsInPairSearch)
				return { pairs, isComplete: false };
			vmsTried += countOn(host) + countOn(other);
			const counts = refusedCountsByOrder([host, other], shuffleCounts.ofPair, context);
			if (counts.some((count) => count > 0)) pairs.push([host, other]);
		}
	}
	return { pairs, isComplete: true };
}

/** Admits the hosts that are down one by one, as long as the VMs of all admitted ones fit. */
function downHostsThatFit(cloud: Cloud, failedHosts: ReadonlySet<string>): Record<string, boolean> {
	const hosts = cloud.hosts.map((host) =>
		failedHosts.has(host.name) ? { ...host, isUp: false } : host,
	);
	const context = createContext({ ...cloud, hosts });
	const down = hosts.flatMap(({ name, isUp }) => (isUp ? [] : [name])).sort();
	const admitted: string[] = [];
	for (const host of down) {
		const counts = refusedCountsByOrder([...admitted, host], 0, context);
		if (counts.every((count) => count === 0)) admitted.push(host);
	}
	return Object.fromEntries(down.map((host) => [host, admitted.includes(host)]));
}

const worstFirst = (a: Shortage, b: Shortage) =>
	b.without_room - a.without_room || b.at_most - a.at_most;

/**
 * Forecasts how many hosts may fail, and which must not. A host may fail only if all its VMs can be
 * placed in every order that is tried. `failedHosts` are held in a storm, and may be up in Nova.
 */
export function forecastCloud(cloud: Cloud, failedHosts: readonly string[] = []): CloudForecast {
	const context = createContext(cloud);
	const hosts = [...context.upHosts.keys()].filter((host) => context.segmentOf.has(host)).sort();
	const vms = hosts.flatMap((host) => context.vmsOn.get(host) ?? []);
	const moved = vms.filter((vm) => stayReason(vm, context) === null);
	const stayReasons = new Set(vms.flatMap((vm) => stayReason(vm, context) ?? []));
	const shortages = hosts
		.map((host) => shortageOf(host, context, 0))
		.sort(worstFirst)
		.map((shortage, i) =>
			i < maxShuffledHosts || shortage.at_most === 0
				? shortageOf(shortage.host, context)
				: shortage,
		)
		.filter(({ at_most }) => at_most > 0)
		.sort(worstFirst);
	const pairSearch = shortages.length === 0 ? findFatalPairs(hosts, context) : null;
	const mayAnyTwoFail = pairSearch?.isComplete && pairSearch.pairs.length === 0;
	return {
		hosts_to_spare: Math.min(hosts.length, mayAnyTwoFail ? 2 : pairSearch ? 1 : 0),
		short: shortages,
		pairs: pairSearch?.pairs ?? [],
		hosts: hosts.length,
		vms: vms.length,
		vms_never_moved: vms.length - moved.length,
		...(stayReasons.size > 0 && { never_moved_because: [...stayReasons].sort() }),
		vms_with_own_disk: moved.filter(({ hasOwnDisk }) => hasOwnDisk).length,
		own_disks_by_host: Object.fromEntries(
			[...vmsByHost(cloud.vms.filter(({ hasOwnDisk }) => hasOwnDisk))].map(([host, { length }]) => [
				host,
				length,
			]),
		),
		not_counted: uncountedOn(hosts, cloud),
		...((failedHosts.length > 0 || cloud.hosts.some(({ isUp }) => !isUp)) && {
			down_hosts_fit: downHostsThatFit(cloud, new Set(failedHosts)),
		}),
	};
}

/**
 * Forecasts the cloud after an operator has migrated all VMs off these hosts. `stranded` counts the
 * VMs for which Nova would find no other host.
 */
export function forecastAfterDraining(
	drainedHosts: ReadonlySet<string>,
	listedCloud: Cloud,
): CloudForecast & { stranded: number } {
	const cloud = withSchedulerResources(listedCloud);
	const moves = cloud.vms.filter(({ host }) => drainedHosts.has(host)).map((vm) => ({ vm }));
	const scheduler = new Scheduler(cloud, { pinsZones: cloud.settings.zones === 'pinned' });
	const placed = scheduler.place(moves, drainedHosts);
	const vms = cloud.vms.map((vm) => ({ ...vm, host: placed.get(vm.id) ?? vm.host }));
	const arrived = vmsByHost(vms.filter(({ id }) => placed.has(id)));
	const hosts = cloud.hosts.map((host) => ({
		...host,
		isUp: host.isUp && !drainedHosts.has(host.name),
		used: (arrived.get(host.name) ?? []).map(({ needs }) => needs).reduce(addAmounts, host.used),
	}));
	return { ...forecastCloud({ ...cloud, hosts, vms }), stranded: moves.length - placed.size };
}
