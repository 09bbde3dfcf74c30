/**
 * The capacity forecast: if a host failed now, could all its VMs be restarted on other hosts? The
 * result is shown to operators. Of all recoveries, only those at the timed end of a storm's hold depend on it.
 */

import type { CloudForecast, Shortage, StayReason } from '../../model/capacity.ts';
import { addAmounts, type Cloud, inEvacuationOrder, type PlacedVm, vmsByHost } from './cloud.ts';
import { downHostsThatFit } from './down-hosts.ts';
import {
	createContext,
	type ForecastContext,
	largestNeeds,
	movesOf,
	refusedCountsByOrder,
	stayReason,
} from './evacuations.ts';
import { uncountedOn, withSchedulerResources } from './resources.ts';
import { type Refusal, Scheduler } from './scheduler.ts';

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

const countByHost = (vms: Cloud['vms']) =>
	Object.fromEntries([...vmsByHost(vms)].map(([host, { length }]) => [host, length]));

/** Where local disks are kept, a host is not held if any of its VMs moves. */
const vmsThatHoldTheirHost = ({ cloud, mixedHosts, movedVmsOn }: ForecastContext): Cloud['vms'] =>
	cloud.vms.filter(
		({ hasOwnDisk, host }) => hasOwnDisk && !(mixedHosts.has(host) && movedVmsOn(host).length > 0),
	);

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
		own_disks_by_host: countByHost(vmsThatHoldTheirHost(context)),
		inactive_vms_by_host: countByHost(cloud.vms.filter(({ status }) => status !== 'ACTIVE')),
		not_counted: uncountedOn(hosts, cloud),
		...((failedHosts.length > 0 || cloud.hosts.some(({ isUp }) => !isUp)) && {
			down_hosts_fit: downHostsThatFit(failedHosts, context),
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
