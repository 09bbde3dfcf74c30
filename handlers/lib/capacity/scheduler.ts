/** Where Nova's scheduler would put VMs, with its default filters and weights. */

import { type Amounts, type Cloud, type Group, type Host, type PlacedVm, sumOf } from './cloud.ts';

/** Why Nova takes no host for a VM. */
export type Refusal =
	| { readonly kind: 'no-host' | 'no-reserved-host' | 'group' }
	| { readonly kind: 'zone'; readonly zone: string }
	| { readonly kind: 'trait'; readonly traits: PlacedVm['traits'] }
	| { readonly kind: 'room'; readonly resource: string; readonly amount: number };

/** A VM that has to leave its host. With `only`, Masakari names a reserved host for it, or has none. */
export interface Move {
	readonly vm: PlacedVm;
	readonly only?: readonly Host[];
}

/** What has changed since the first VM was moved. */
interface Progress {
	/** By the VM's id. */
	readonly hostOf: Map<string, string>;
	readonly used: Map<Host, Amounts>;
}

const begin = (): Progress => ({ hostOf: new Map(), used: new Map() });

const freeOf = (resource: string, host: Host, used = host.used) =>
	(host.capacity[resource] ?? 0) - (used[resource] ?? 0);

const hasRoomFor = (resource: string, amount: number, host: Host, used?: Amounts) =>
	amount <= freeOf(resource, host, used) && amount <= (host.size[resource] ?? amount);

const hasTraits = ({ traits }: PlacedVm, host: Host) =>
	Object.entries(traits).every(([trait, isWanted]) => host.traits.includes(trait) === isWanted);

/** Nova's weights of these hosts: free memory, vCPUs and disk count for a host, VMs that are just arriving against it. */
function weigh(hosts: readonly Host[], { used }: Progress, busy: readonly Host[]): number[] {
	const weights = hosts.map(() => 0);
	const add = (sign: number, amountOf: (host: Host) => number) => {
		const amounts = hosts.map((host) => Math.max(0, amountOf(host)));
		const most = Math.max(1, ...amounts);
		amounts.forEach((amount, i) => {
			weights[i] = (weights[i] ?? 0) + (sign * amount) / most;
		});
	};
	add(1, (host) => freeOf('VCPU', host, used.get(host)));
	// Nova weighs these two without overcommitment.
	for (const resource of ['MEMORY_MB', 'DISK_GB']) {
		add(1, (host) => (host.size[resource] ?? 0) - ((used.get(host) ?? host.used)[resource] ?? 0));
	}
	add(-1, (host) => busy.reduce((count, one) => count + Number(one === host), 0));
	return weights;
}

/** What VMs of one flavor and zone ask for, and the hosts that would take one of them now, the best first. */
interface Demand {
	readonly needs: readonly (readonly [resource: string, amount: number])[];
	readonly isInZone: (host: Host) => boolean;
	readonly zone: string | null;
	readonly hosts: readonly Host[];
}

/** Answers any number of questions about one cloud, and changes nothing of it. */
export class Scheduler {
	readonly #open: readonly Host[];
	readonly #atOnce: number;
	readonly #groupOf: ReadonlyMap<string, Group>;
	readonly #hostOf: ReadonlyMap<string, string>;
	readonly #zoneOf: (vm: PlacedVm) => string | null;
	readonly #counted: ReadonlySet<string>;
	readonly #demands = new Map<string | PlacedVm, Demand>();

	/** With `isPinned`, a VM stays in its zone where Nova does not tell whether it has to. */
	constructor({ hosts, vms, groups, settings }: Cloud, isPinned: boolean) {
		const open = hosts.filter(({ isUp, isEnabled }) => isUp && isEnabled);
		const weights = weigh(open, begin(), []);
		this.#open = open
			.map((host, i) => ({ host, weight: weights[i] ?? 0 }))
			.sort((a, b) => b.weight - a.weight)
			.map(({ host }) => host);
		this.#atOnce = settings.host_failure_recovery_threads;
		const strict = groups.filter(({ policy }) => ['affinity', 'anti-affinity'].includes(policy));
		this.#groupOf = new Map(strict.flatMap((group) => group.members.map((id) => [id, group])));
		this.#hostOf = new Map(vms.map(({ id, host }) => [id, host]));
		const zones = new Map(hosts.map(({ name, zone }) => [name, zone]));
		const known = new Set(zones.values());
		this.#zoneOf = ({ zone, host }) => {
			if (zone === undefined) return isPinned ? (zones.get(host) ?? null) : null;
			// A zone that no aggregate has, such as the default `nova`, limits nothing.
			return known.has(zone) ? zone : null;
		};
		// What no host has itself comes from other providers, as GPUs do. Those are not counted.
		const provided = hosts.flatMap(({ capacity }) => Object.keys(capacity));
		this.#counted = new Set(['VCPU', 'PCPU', 'MEMORY_MB', ...provided]);
	}

	/** Nova allows a VM of an affinity group only where that group is, and that may be on the dead host alone. */
	isTiedToHost(vm: PlacedVm): boolean {
		const group = this.#groupOf.get(vm.id);
		const isHere = (id: string) => (this.#hostOf.get(id) ?? vm.host) === vm.host;
		return group?.policy === 'affinity' && group.members.every(isHere);
	}

	/**
	 * Whether a VM finds room in any order, among `arrivals` VMs of which none needs more than `largest`. That is so if
	 * there are as many places for it: each other VM takes one at most. With `losesBest`, one more host may die.
	 */
	isSureOfRoom(
		{ vm, only }: Move,
		dead: ReadonlySet<string>,
		{ arrivals, largest, losesBest }: { arrivals: number; largest: Amounts; losesBest: boolean },
	): boolean {
		if (only) return false;
		const { hosts, needs } = this.#demandOf(vm);
		const isAllowed = this.#groupRule(vm, begin());
		let [places, best] = [0, 0];
		for (const host of hosts) {
			if (dead.has(host.name) || !isAllowed(host)) continue;
			const times = needs.map(([resource]) => freeOf(resource, host) / (largest[resource] ?? 1));
			const here = this.#groupOf.has(vm.id) ? 1 : Math.max(1, Math.floor(Math.min(...times)));
			places += here;
			best = Math.max(best, here);
			if (places - (losesBest ? best : 0) >= arrivals) return true;
		}
		return false;
	}

	/** Moves VMs in this order. Returns their new hosts by their ids, and tells `onRefused` of each other VM. */
	place(
		moves: readonly Move[],
		dead: ReadonlySet<string>,
		onRefused?: (vm: PlacedVm, why: Refusal) => void,
	): ReadonlyMap<string, string> {
		const progress = begin();
		const busy: Host[] = [];
		for (const move of moves) {
			const { vm } = move;
			// Of the hosts behind those that earlier VMs took, only the best few can win.
			const hosts = this.#hostsFor(move, dead, progress, progress.used.size + 8);
			const weights = weigh(hosts, progress, busy);
			const host = hosts[weights.indexOf(Math.max(...weights))];
			if (host === undefined) {
				onRefused?.(vm, this.#refusalOf(move, dead, progress));
				continue;
			}
			progress.hostOf.set(vm.id, host.name);
			progress.used.set(host, sumOf(progress.used.get(host) ?? host.used, vm.needs));
			if (busy.push(host) >= this.#atOnce) busy.shift();
		}
		return progress.hostOf;
	}

	#demandOf(vm: PlacedVm): Demand {
		const known = this.#demands.get(vm);
		if (known) return known;
		const zone = this.#zoneOf(vm);
		const key = JSON.stringify([vm.needs, vm.traits, zone]);
		const demand = this.#demands.get(key) ?? this.#newDemand(vm, zone);
		this.#demands.set(key, demand).set(vm, demand);
		return demand;
	}

	#newDemand(vm: PlacedVm, zone: string | null): Demand {
		const needs = Object.entries(vm.needs).filter(
			([resource, amount]) => amount > 0 && this.#counted.has(resource),
		);
		const isInZone = (host: Host) => zone === null || host.zone === zone;
		const hosts = this.#open
			.filter((host) => isInZone(host) && hasTraits(vm, host))
			.filter((host) => needs.every(([resource, amount]) => hasRoomFor(resource, amount, host)));
		return { needs, zone, isInZone, hosts };
	}

	/** Whether a VM's server group allows it on a host. */
	#groupRule(vm: PlacedVm, progress: Progress): (host: Host) => boolean {
		const group = this.#groupOf.get(vm.id);
		if (group === undefined) return () => true;
		const counts = new Map<string | undefined, number>();
		for (const id of group.members) {
			const host = progress.hostOf.get(id) ?? this.#hostOf.get(id);
			counts.set(host, (counts.get(host) ?? 0) + 1);
		}
		if (group.policy === 'affinity') return ({ name }) => counts.has(name);
		return ({ name }) => (counts.get(name) ?? 0) < group.mostPerHost;
	}

	/** The first hosts that take a VM. */
	#hostsFor(
		{ vm, only }: Move,
		dead: ReadonlySet<string>,
		progress: Progress,
		most: number,
	): Host[] {
		const { hosts, needs, isInZone } = this.#demandOf(vm);
		const isAllowed = this.#groupRule(vm, progress);
		const found: Host[] = [];
		for (const host of only?.filter((one) => isInZone(one) && hasTraits(vm, one)) ?? hosts) {
			const used = progress.used.get(host);
			const hasRoom = needs.every(([resource, amount]) => hasRoomFor(resource, amount, host, used));
			if (hasRoom && !dead.has(host.name) && isAllowed(host)) found.push(host);
			if (found.length === most) break;
		}
		return found;
	}

	/** The first rule that leaves no host over. */
	#refusalOf({ vm, only }: Move, dead: ReadonlySet<string>, progress: Progress): Refusal {
		const { needs, zone, isInZone } = this.#demandOf(vm);
		type Rule = readonly [Refusal, (host: Host) => boolean];
		const rules: Rule[] = [
			[{ kind: only ? 'no-reserved-host' : 'no-host' }, ({ name }) => !dead.has(name)],
			[{ kind: 'zone', zone: zone ?? '' }, isInZone],
			// Placement does not name the traits of a host that is full.
			[
				{ kind: 'trait', traits: vm.traits },
				(host) => hasTraits(vm, host) || !('MEMORY_MB' in host.capacity),
			],
			[{ kind: 'group' }, this.#groupRule(vm, progress)],
			...needs.map(
				([resource, amount]): Rule => [
					{ kind: 'room', resource, amount },
					(host) => hasRoomFor(resource, amount, host, progress.used.get(host)),
				],
			),
		];
		let left = only ?? this.#open;
		for (const [refusal, isPassed] of rules) {
			left = left.filter(isPassed);
			if (left.length === 0) return refusal;
		}
		throw new Error(`no rule refuses VM ${vm.id}`);
	}
}
