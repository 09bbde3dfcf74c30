/** If a host died now, would its VMs run again? It is only told to people: no recovery rests on it. */

import * as shape from '../shape.ts';
import {
	type Amounts,
	type Cloud,
	type Host,
	inMasakarisOrder,
	type PlacedVm,
	sumOf,
	vmsByHost,
	whyLeftAlone,
} from './cloud.ts';
import { type Move, type Refusal, Scheduler } from './scheduler.ts';

/** Why a VM stays on its dead host, however much room there is. */
export type Stay = 'affinity' | 'in-error' | 'unmarked';

/** What would become of one VM. */
export type Placement = { readonly vm: PlacedVm } & (
	| { readonly kind: 'moves'; readonly to: string }
	| { readonly kind: 'stays'; readonly why: Stay }
	| { readonly kind: 'refused'; readonly why: Refusal }
);

/** How many of a host's `vms` would find no room: in Masakari's order, and in the best and the worst order that was tried. */
export type Shortage = shape.TypeOf<typeof shortageShape>;
const shortageShape = shape.object({
	host: shape.name,
	vms: shape.count,
	without_room: shape.count,
	at_least: shape.count,
	at_most: shape.count,
});

/** The forecast for all hosts that Masakari would recover. `status --json` shows it, so its keys stay. */
export type Outlook = shape.TypeOf<typeof outlookShape>;
export const outlookShape = shape.object({
	/** How many hosts may die, whichever they are. Nobody counts further than 2. */
	hosts_to_spare: shape.count,
	/** The hosts that must not die, the worst first. */
	short: shape.listOf(shortageShape),
	/** Where any one host may die: the first few pairs that must not. Empty, too, if there were too many to try. */
	pairs: shape.listOf(shape.listOf(shape.name)),
	hosts: shape.count,
	vms: shape.count,
	vms_never_moved: shape.count,
	vms_with_own_disk: shape.count,
});

/** Who gets the last gap hangs on a second. So the VMs are also tried in this many random orders. */
const shuffles = { ofHost: 26, ofPair: 2 };
/** Of the hosts that lack room anyway, only this many are tried in random orders, too. */
const mostSpans = 20;
/** No more pairs are tried once this many have failed, or once they had this many VMs in all. */
const [mostPairs, mostVmsOfPairs] = [10, 40_000];

/** What all questions about one cloud need. */
function prepare(cloud: Cloud) {
	const { hosts, vms, segments, settings } = cloud;
	const scheduler = new Scheduler(cloud, settings.zones === 'pinned');
	return {
		cloud,
		scheduler,
		schedulers: isZoneInDoubt(cloud) ? [scheduler, new Scheduler(cloud, true)] : [scheduler],
		vmsOn: vmsByHost(vms),
		living: new Map(hosts.filter(({ isUp }) => isUp).map((host) => [host.name, host])),
		segmentOf: new Map(segments.flatMap((one) => one.hosts.map(({ name }) => [name, one]))),
	};
}
type Prepared = ReturnType<typeof prepare>;

/** Whether the cloud has zones, and nobody says which VMs have to stay in theirs. */
export const isZoneInDoubt = ({ hosts, vms, settings }: Cloud): boolean =>
	settings.zones === 'unknown' &&
	new Set(hosts.map(({ zone }) => zone)).size > 1 &&
	vms.some(({ zone }) => zone === undefined);

const whyStays = (vm: PlacedVm, { cloud, scheduler }: Prepared): Stay | null =>
	whyLeftAlone(vm, cloud.settings) ?? (scheduler.isTiedToHost(vm) ? 'affinity' : null);

/**
 * The reserved host that gets all VMs of a dead host; undefined where Nova chooses. Only Masakari's first way counts: a VM
 * that Nova has refused once ends in ERROR, even if a second way moves it.
 */
function reservedFor(
	host: string,
	taken: ReadonlySet<string>,
	{ segmentOf, living }: Prepared,
): Host[] | undefined {
	const { method, hosts = [] } = segmentOf.get(host) ?? {};
	if (method !== 'reserved_host' && method !== 'rh_priority') return undefined;
	const first = hosts.find(({ name, reserved }) => reserved && !taken.has(name));
	if (first === undefined && method === 'rh_priority') return undefined;
	const spare = first && living.get(first.name);
	return spare ? [spare] : [];
}

/** What Masakari asks of Nova when these hosts die. */
function movesOf(dead: readonly string[], prepared: Prepared): Move[] {
	const taken = new Set(dead);
	return dead.flatMap((host) => {
		const only = reservedFor(host, taken, prepared);
		for (const { name } of only ?? []) taken.add(name);
		return inMasakarisOrder(prepared.vmsOn.get(host) ?? [], prepared.cloud)
			.filter((vm) => whyStays(vm, prepared) === null)
			.map((vm) => ({ vm, ...(only && { only }) }));
	});
}

/** Of each resource, the most that one of these VMs needs. */
function largestOf(vms: readonly PlacedVm[]): Amounts {
	const largest: Record<string, number> = {};
	for (const [resource, amount] of vms.flatMap(({ needs }) => Object.entries(needs))) {
		largest[resource] = Math.max(largest[resource] ?? 0, amount);
	}
	return largest;
}

/** The given order first, then its reverse, by size both ways, and random orders that are the same each time. */
function ordersOf(moves: readonly Move[], random: number): (readonly Move[])[] {
	const sortedBy = (rankOf: (move: Move) => number) =>
		moves
			.map((move) => ({ move, rank: rankOf(move) }))
			.sort((a, b) => a.rank - b.rank)
			.map(({ move }) => move);
	let dice = 1;
	const roll = () => {
		dice = (dice * 48_271) % 2_147_483_647;
		return dice;
	};
	const bySize = sortedBy(({ vm }) => vm.needs['MEMORY_MB'] ?? 0);
	const shuffled = Array.from({ length: random }, () => sortedBy(roll));
	return [moves, moves.toReversed(), bySize, bySize.toReversed(), ...shuffled];
}

/** How many VMs find no room in each order that is tried. The first number is the most likely. */
function countRefused(hosts: readonly string[], random: number, prepared: Prepared): number[] {
	const [moves, dead] = [movesOf(hosts, prepared), new Set(hosts)];
	const largest = largestOf(moves.map(({ vm }) => vm));
	const crowd = { arrivals: moves.length, largest, losesBest: false };
	return prepared.schedulers.flatMap((scheduler) => {
		// Where each VM is either sure of room or has none anyway, the order does not matter.
		const unsure = moves.filter((move) => !scheduler.isSureOfRoom(move, dead, crowd));
		if (unsure.every((move) => scheduler.place([move], dead).size === 0)) return [unsure.length];
		return ordersOf(moves, random).map((order) => moves.length - scheduler.place(order, dead).size);
	});
}

function shortageOf(host: string, prepared: Prepared, random = shuffles.ofHost): Shortage {
	const counts = countRefused([host], random, prepared);
	return {
		host,
		vms: prepared.vmsOn.get(host)?.length ?? 0,
		without_room: counts[0] ?? 0,
		at_least: Math.min(...counts),
		at_most: Math.max(...counts),
	};
}

/** One host's VMs in Masakari's order, each with its fate, and how many of them find no room. */
export function forecastHost(host: string, cloud: Cloud): Shortage & { fates: Placement[] } {
	const prepared = prepare(cloud);
	const refusals = new Map<PlacedVm, Refusal>();
	const placed = prepared.scheduler.place(movesOf([host], prepared), new Set([host]), (vm, why) =>
		refusals.set(vm, why),
	);
	const fates = inMasakarisOrder(prepared.vmsOn.get(host) ?? [], cloud).map((vm): Placement => {
		const [stay, refusal] = [whyStays(vm, prepared), refusals.get(vm)];
		if (stay) return { vm, kind: 'stays', why: stay };
		if (refusal) return { vm, kind: 'refused', why: refusal };
		return { vm, kind: 'moves', to: placed.get(vm.id) ?? '' };
	});
	return { ...shortageOf(host, prepared), fates };
}

/** The first pairs that must not die together, and whether no other pair is left to try. */
function findFatalPairs(hosts: readonly string[], prepared: Prepared) {
	const { cloud, vmsOn, schedulers } = prepared;
	const countOn = (host: string) => vmsOn.get(host)?.length ?? 0;
	const [largest, fullest] = [largestOf(cloud.vms), Math.max(0, ...hosts.map(countOn))];
	const isSafeWithAny = (host: string) => {
		const [moves, dead] = [movesOf([host], prepared), new Set([host])];
		const crowd = { arrivals: moves.length + fullest, largest, losesBest: true };
		return schedulers.every((one) => moves.every((move) => one.isSureOfRoom(move, dead, crowd)));
	};
	const partners = new Set(hosts.toSorted((a, b) => countOn(b) - countOn(a)));
	const pairs: string[][] = [];
	let tried = 0;
	for (const host of [...partners].filter((one) => !isSafeWithAny(one))) {
		partners.delete(host);
		for (const other of partners) {
			if (pairs.length === mostPairs || tried > mostVmsOfPairs) return { pairs, isComplete: false };
			tried += countOn(host) + countOn(other);
			const counts = countRefused([host, other], shuffles.ofPair, prepared);
			if (counts.some((count) => count > 0)) pairs.push([host, other]);
		}
	}
	return { pairs, isComplete: true };
}

const worstFirst = (a: Shortage, b: Shortage) =>
	b.without_room - a.without_room || b.at_most - a.at_most;

/** How many hosts may die, and which may not. A host may die only if its VMs find room in every order that is tried. */
export function forecastCloud(cloud: Cloud): Outlook {
	const prepared = prepare(cloud);
	const hosts = [...prepared.living.keys()].filter((host) => prepared.segmentOf.has(host)).sort();
	const vms = hosts.flatMap((host) => prepared.vmsOn.get(host) ?? []);
	const moved = vms.filter((vm) => whyStays(vm, prepared) === null);
	const short = hosts
		.map((host) => shortageOf(host, prepared, 0))
		.sort(worstFirst)
		.map((one, i) => (i < mostSpans || one.at_most === 0 ? shortageOf(one.host, prepared) : one))
		.filter(({ at_most }) => at_most > 0)
		.sort(worstFirst);
	const two = short.length === 0 ? findFatalPairs(hosts, prepared) : null;
	const mayTwoDie = two?.isComplete && two.pairs.length === 0;
	return {
		hosts_to_spare: Math.min(hosts.length, mayTwoDie ? 2 : two ? 1 : 0),
		short,
		pairs: two?.pairs ?? [],
		hosts: hosts.length,
		vms: vms.length,
		vms_never_moved: vms.length - moved.length,
		vms_with_own_disk: moved.filter(({ hasOwnDisk }) => hasOwnDisk).length,
	};
}

/** What is left once an operator has moved all VMs off these hosts, and how many of those VMs Nova would not move. */
export function forecastWithout(
	away: ReadonlySet<string>,
	cloud: Cloud,
): Outlook & { stranded: number } {
	const moves = cloud.vms.filter(({ host }) => away.has(host)).map((vm) => ({ vm }));
	const placed = new Scheduler(cloud, cloud.settings.zones === 'pinned').place(moves, away);
	const vms = cloud.vms.map((vm) => ({ ...vm, host: placed.get(vm.id) ?? vm.host }));
	const arrived = vmsByHost(vms.filter(({ id }) => placed.has(id)));
	const hosts = cloud.hosts.map((host) => ({
		...host,
		isUp: host.isUp && !away.has(host.name),
		used: (arrived.get(host.name) ?? []).map(({ needs }) => needs).reduce(sumOf, host.used),
	}));
	return { ...forecastCloud({ ...cloud, hosts, vms }), stranded: moves.length - placed.size };
}
