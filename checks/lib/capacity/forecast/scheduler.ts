/**
 * A model of Nova's scheduler with its default filters and weighers: predicts where VMs would go.
 */

import { isSchedulable } from '#core/model/openstack.ts';
import {
	type Amounts,
	addAmounts,
	type Cloud,
	type Host,
	type PlacedVm,
	type ServerGroup,
} from './cloud.ts';
import { countedResourcesOf } from './resources.ts';

/** Why Nova finds no host for a VM. `room` means that no host has enough of a resource. */
export type Refusal =
	| { readonly kind: 'no-host' | 'no-reserved-host' | 'group' }
	| { readonly kind: 'zone'; readonly zone: string }
	| { readonly kind: 'trait'; readonly traits: PlacedVm['traits'] }
	| { readonly kind: 'room'; readonly resource: string; readonly amount: number };

/**
 * The evacuation of one VM. If `reservedHosts` is set, the VM may only go there: it holds the
 * reserved host that Masakari names, or is empty if there is none.
 */
export interface Move {
	readonly vm: PlacedVm;
	readonly reservedHosts?: readonly Host[];
}

/** The placements made so far in one simulation. */
export interface Allocations {
	/** The new host of each moved VM, by VM id. */
	readonly hostOf: Map<string, string>;
	readonly used: Map<Host, Amounts>;
}

const noAllocations = (): Allocations => ({ hostOf: new Map(), used: new Map() });

const freeAmountOf = (resource: string, host: Host, used = host.used) =>
	(host.capacity[resource] ?? 0) - (used[resource] ?? 0);

const hasRoomFor = (resource: string, amount: number, host: Host, used?: Amounts) =>
	amount <= freeAmountOf(resource, host, used) && amount <= (host.size[resource] ?? amount);

const hasTraits = ({ traits }: PlacedVm, host: Host) =>
	Object.entries(traits).every(([trait, isRequired]) => host.traits.includes(trait) === isRequired);

/**
 * Returns Nova's weight of each host. Free memory, vCPUs and disk raise it, and VMs that are still
 * arriving lower it.
 */
function weigh(
	hosts: readonly Host[],
	{ used }: Allocations,
	arrivingAt: readonly Host[],
): number[] {
	const weights = hosts.map(() => 0);
	const add = (sign: number, amountOf: (host: Host) => number) => {
		const amounts = hosts.map((host) => Math.max(0, amountOf(host)));
		const maxAmount = Math.max(1, ...amounts);
		amounts.forEach((amount, i) => {
			weights[i] = (weights[i] ?? 0) + (sign * amount) / maxAmount;
		});
	};
	add(1, (host) => freeAmountOf('VCPU', host, used.get(host)));
	// Nova weighs memory and disk without overcommit.
	for (const resource of ['MEMORY_MB', 'DISK_GB']) {
		add(1, (host) => (host.size[resource] ?? 0) - ((used.get(host) ?? host.used)[resource] ?? 0));
	}
	add(-1, (host) => arrivingAt.reduce((count, other) => count + Number(other === host), 0));
	return weights;
}

/** What VMs of one flavor and zone need, and the hosts that could take one now, best first. */
export interface Demand {
	readonly needs: readonly (readonly [resource: string, amount: number])[];
	readonly isInZone: (host: Host) => boolean;
	readonly zone: string | null;
	readonly hosts: readonly Host[];
}

/** Simulates placements in one cloud. It never changes the cloud, so it can be reused. */
export class Scheduler {
	/** The best is first. */
	readonly enabledHosts: readonly Host[];
	readonly #parallelEvacuations: number;
	readonly #groupOf: ReadonlyMap<string, ServerGroup>;
	readonly #hostOf: ReadonlyMap<string, string>;
	readonly #zoneOf: (vm: PlacedVm) => string | null;
	readonly countedResources: ReadonlySet<string>;
	readonly #demands = new Map<string | PlacedVm, Demand>();

	/** `pinsZones`: whether a VM must stay in its current zone if Nova does not expose that. */
	constructor({ hosts, vms, groups, settings }: Cloud, { pinsZones }: { pinsZones: boolean }) {
		const enabledHosts = hosts.filter(isSchedulable);
		const weights = weigh(enabledHosts, noAllocations(), []);
		this.enabledHosts = enabledHosts
			.map((host, i) => ({ host, weight: weights[i] ?? 0 }))
			.sort((a, b) => b.weight - a.weight)
			.map(({ host }) => host);
		this.#parallelEvacuations = settings.host_failure_recovery_threads;
		const strictGroups = groups.filter(({ policy }) =>
			['affinity', 'anti-affinity'].includes(policy),
		);
		this.#groupOf = new Map(
			strictGroups.flatMap((group) => group.members.map((id) => [id, group])),
		);
		this.#hostOf = new Map(vms.map(({ id, host }) => [id, host]));
		const zones = new Map(hosts.map(({ name, zone }) => [name, zone]));
		const known = new Set(zones.values());
		this.#zoneOf = ({ zone, host }) => {
			if (zone === undefined) return pinsZones ? (zones.get(host) ?? null) : null;
			// A zone that no aggregate has, such as the default `nova`, does not restrict the VM.
			return known.has(zone) ? zone : null;
		};
		this.countedResources = countedResourcesOf(hosts);
	}

	/** Whether a server group restricts the VM's hosts. */
	isInServerGroup(vm: PlacedVm): boolean {
		return this.#groupOf.has(vm.id);
	}

	/**
	 * Whether the VM cannot be evacuated because its whole affinity group is on its own host. Nova
	 * allows such a VM only on hosts where the group already is.
	 */
	isTiedToHost(vm: PlacedVm): boolean {
		const group = this.#groupOf.get(vm.id);
		const isHere = (id: string) => (this.#hostOf.get(id) ?? vm.host) === vm.host;
		return group?.policy === 'affinity' && group.members.every(isHere);
	}

	/**
	 * Whether a VM can be placed in every order of `arrivals` VMs, none of which needs more than
	 * `largest`. That holds if there are at least `arrivals` slots for it, because each other VM
	 * takes at most one. With `losesBestHost` it must also hold if the host with the most slots fails
	 * too.
	 */
	fitsInAnyOrder(
		{ vm, reservedHosts }: Move,
		failedHosts: ReadonlySet<string>,
		{
			arrivals,
			largest,
			losesBestHost,
		}: { arrivals: number; largest: Amounts; losesBestHost: boolean },
	): boolean {
		if (reservedHosts) return false;
		const { hosts, needs } = this.demandOf(vm);
		const isAllowed = this.serverGroupFilter(vm, noAllocations());
		let [slots, maxSlotsOnOneHost] = [0, 0];
		for (const host of hosts) {
			if (failedHosts.has(host.name) || !isAllowed(host)) continue;
			const fitsPerResource = needs.map(
				([resource]) => freeAmountOf(resource, host) / (largest[resource] ?? 1),
			);
			const slotsOnHost = this.#groupOf.has(vm.id)
				? 1
				: Math.max(1, Math.floor(Math.min(...fitsPerResource)));
			slots += slotsOnHost;
			maxSlotsOnOneHost = Math.max(maxSlotsOnOneHost, slotsOnHost);
			if (slots - (losesBestHost ? maxSlotsOnOneHost : 0) >= arrivals) return true;
		}
		return false;
	}

	/**
	 * Places VMs in this order. Returns their new hosts by VM id, and calls `onRefused` for the rest.
	 */
	place(
		moves: readonly Move[],
		failedHosts: ReadonlySet<string>,
		onRefused?: (vm: PlacedVm, why: Refusal) => void,
	): ReadonlyMap<string, string> {
		const allocations = noAllocations();
		const arrivingAt: Host[] = [];
		for (const move of moves) {
			const { vm } = move;
			// Candidates are sorted by weight, so only those already used and the next few can win.
			const hosts = this.hostsFor(move, failedHosts, allocations, allocations.used.size + 8);
			const weights = weigh(hosts, allocations, arrivingAt);
			const host = hosts[weights.indexOf(Math.max(...weights))];
			if (host === undefined) {
				onRefused?.(vm, this.#refusalOf(move, failedHosts, allocations));
				continue;
			}
			allocations.hostOf.set(vm.id, host.name);
			allocations.used.set(host, addAmounts(allocations.used.get(host) ?? host.used, vm.needs));
			if (arrivingAt.push(host) >= this.#parallelEvacuations) arrivingAt.shift();
		}
		return allocations.hostOf;
	}

	demandOf(vm: PlacedVm): Demand {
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
			([resource, amount]) => amount > 0 && this.countedResources.has(resource),
		);
		const isInZone = (host: Host) => zone === null || host.zone === zone;
		const hosts = this.enabledHosts
			.filter((host) => isInZone(host) && hasTraits(vm, host))
			.filter((host) => needs.every(([resource, amount]) => hasRoomFor(resource, amount, host)));
		return { needs, zone, isInZone, hosts };
	}

	serverGroupFilter(vm: PlacedVm, allocations: Allocations): (host: Host) => boolean {
		const group = this.#groupOf.get(vm.id);
		if (group === undefined) return () => true;
		const counts = new Map<string | undefined, number>();
		for (const id of group.members) {
			const host = allocations.hostOf.get(id) ?? this.#hostOf.get(id);
			counts.set(host, (counts.get(host) ?? 0) + 1);
		}
		if (group.policy === 'affinity') return ({ name }) => counts.has(name);
		return ({ name }) => (counts.get(name) ?? 0) < group.maxPerHost;
	}

	/** Returns the first `limit` hosts that can take the VM. */
	hostsFor(
		{ vm, reservedHosts }: Move,
		failedHosts: ReadonlySet<string>,
		allocations: Allocations,
		limit: number,
	): Host[] {
		const { hosts, needs, isInZone } = this.demandOf(vm);
		const isAllowed = this.serverGroupFilter(vm, allocations);
		const found: Host[] = [];
		const usableReserved = reservedHosts?.filter((host) => isInZone(host) && hasTraits(vm, host));
		for (const host of usableReserved ?? hosts) {
			const used = allocations.used.get(host);
			const hasRoom = needs.every(([resource, amount]) => hasRoomFor(resource, amount, host, used));
			if (hasRoom && !failedHosts.has(host.name) && isAllowed(host)) found.push(host);
			if (found.length === limit) break;
		}
		return found;
	}

	/** Returns the refusal of the first filter after which no host remains. */
	#refusalOf(
		{ vm, reservedHosts }: Move,
		failedHosts: ReadonlySet<string>,
		allocations: Allocations,
	): Refusal {
		const { needs, zone, isInZone } = this.demandOf(vm);
		type Rule = readonly [Refusal, (host: Host) => boolean];
		const rules: Rule[] = [
			[
				{ kind: reservedHosts ? 'no-reserved-host' : 'no-host' },
				({ name }) => !failedHosts.has(name),
			],
			[{ kind: 'zone', zone: zone ?? '' }, isInZone],
			// Placement does not return the traits of a host that is full.
			[
				{ kind: 'trait', traits: vm.traits },
				(host) => hasTraits(vm, host) || !('MEMORY_MB' in host.capacity),
			],
			[{ kind: 'group' }, this.serverGroupFilter(vm, allocations)],
			...needs.map(
				([resource, amount]): Rule => [
					{ kind: 'room', resource, amount },
					(host) => hasRoomFor(resource, amount, host, allocations.used.get(host)),
				],
			),
		];
		let remaining = reservedHosts ?? this.enabledHosts;
		for (const [refusal, passes] of rules) {
			remaining = remaining.filter(passes);
			if (remaining.length === 0) return refusal;
		}
		throw new Error(`no rule refuses VM ${vm.id}`);
	}
}
