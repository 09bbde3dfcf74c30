/** Which evacuations Masakari would request if hosts failed, in which orders, and how many Nova would refuse. */

import { wasRunning } from '#core/model/vm-condition.ts';
import type { StayReason } from '../../model/capacity.ts';
import {
	type Amounts,
	type Cloud,
	type Host,
	inEvacuationOrder,
	mixedHostsOf,
	type PlacedVm,
	skipReason,
	usesReservedHosts,
	vmsByHost,
} from './cloud.ts';
import { withSchedulerResources } from './resources.ts';
import { type Move, Scheduler } from './scheduler.ts';

/** Builds the schedulers and indexes that all forecasts for one cloud share. */
export function createContext(listedCloud: Cloud) {
	const cloud = withSchedulerResources(listedCloud);
	const { hosts, vms, segments, settings } = cloud;
	const scheduler = new Scheduler(cloud, { pinsZones: settings.zones === 'pinned' });
	const vmsOn = vmsByHost(vms);
	const moved = new Map<string, readonly PlacedVm[]>();
	const mixedHosts = mixedHostsOf(cloud);
	const isMoved = (vm: PlacedVm) => stayReason(vm, { cloud, scheduler, mixedHosts }) === null;
	return {
		/** Returns the VMs that Masakari would move off a host, in its order. */
		movedVmsOn(host: string): readonly PlacedVm[] {
			const found =
				moved.get(host) ?? inEvacuationOrder(vmsOn.get(host) ?? [], cloud).filter(isMoved);
			moved.set(host, found);
			return found;
		},
		cloud,
		scheduler,
		mixedHosts,
		schedulers: isZonePinningUnknown(cloud)
			? [scheduler, new Scheduler(cloud, { pinsZones: true })]
			: [scheduler],
		vmsOn,
		upHosts: new Map(hosts.filter(({ isUp }) => isUp).map((host) => [host.name, host])),
		segmentOf: new Map(
			segments.flatMap((segment) => segment.hosts.map(({ name }) => [name, segment])),
		),
	};
}
export type ForecastContext = ReturnType<typeof createContext>;

/** Whether the cloud has several zones, and it is unknown which VMs must stay in theirs. */
export const isZonePinningUnknown = ({ hosts, vms, settings }: Cloud): boolean =>
	settings.zones === 'unknown' &&
	new Set(hosts.map(({ zone }) => zone)).size > 1 &&
	vms.some(({ zone }) => zone === undefined);

export const stayReason = (
	vm: PlacedVm,
	{
		cloud,
		scheduler,
		mixedHosts,
	}: {
		readonly cloud: Cloud;
		readonly scheduler: Scheduler;
		readonly mixedHosts: ReadonlySet<string>;
	},
): StayReason | null =>
	skipReason(vm, cloud.settings) ??
	(mixedHosts.has(vm.host) && (!wasRunning(vm) || vm.status === 'ERROR') ? 'not-running' : null) ??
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
	if (!usesReservedHosts(method)) return undefined;
	const first = hosts.find(({ name, reserved }) => reserved && !taken.has(name));
	if (first === undefined && method === 'rh_priority') return undefined;
	const spare = first && upHosts.get(first.name);
	if (!spare) return [];
	// Nova refuses to add a host to an aggregate of another zone than its own.
	const joinsZone = cloud.settings.add_reserved_host_to_aggregate && spare.zone === null;
	return [joinsZone ? { ...spare, zone: upHosts.get(host)?.zone ?? null } : spare];
}

/** Returns the evacuations that Masakari would request from Nova if these hosts failed. */
export function movesOf(failedHosts: readonly string[], context: ForecastContext): Move[] {
	const taken = new Set(failedHosts);
	return failedHosts.flatMap((host) => {
		const reservedHosts = context.mixedHosts.has(host)
			? undefined
			: reservedHostFor(host, taken, context);
		for (const { name } of reservedHosts ?? []) taken.add(name);
		return context.movedVmsOn(host).map((vm) => (reservedHosts ? { vm, reservedHosts } : { vm }));
	});
}

/** Returns, for each resource, the largest amount that any of these VMs needs. */
export function largestNeeds(vms: readonly PlacedVm[]): Amounts {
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
export function ordersToTry(moves: readonly Move[], shuffleCount: number): (readonly Move[])[] {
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
export function refusedCountsByOrder(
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
