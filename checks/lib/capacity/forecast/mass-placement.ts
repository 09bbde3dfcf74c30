/**
 * Places the VMs of many failed hosts at once. `Scheduler.place` weighs all hosts that it has used
 * for each VM, so its cost grows with the square of the VMs. Here the hosts wait in priority queues.
 *
 * The filters are those of `Scheduler`. The weights differ in one point: Nova scales each resource by
 * the emptiest host at that moment, and here by the emptiest host before the first move.
 */

import type { Cloud, Host, PlacedVm } from './cloud.ts';
import { HostHeap } from './host-heap.ts';
import type { Allocations, Demand, Move, Scheduler } from './scheduler.ts';

/** A demand in the form of arrays, which are several times faster than records. */
interface IndexedDemand {
	/** For each resource that it needs: the index in `#resources`, and the amount. */
	readonly resources: readonly number[];
	readonly amounts: readonly number[];
	/** The hosts that have room for it before the first move, and their weights. The best is first. */
	readonly hosts: Int32Array;
	readonly weights: Float64Array;
}

/** The resources that Nova weighs. They come first in `#resources`. */
const weighedResources = ['VCPU', 'MEMORY_MB', 'DISK_GB'];

/** The state of one simulation. */
interface Trial extends Allocations {
	/** By host, and within that by resource. */
	readonly free: Float64Array;
	readonly weights: Float64Array;
	readonly heaps: Map<IndexedDemand, HostHeap>;
	/** The destinations of the evacuations that are still under way. */
	readonly arrivingAt: number[];
}

export class MassPlacement {
	readonly #scheduler: Scheduler;
	readonly #hosts: readonly Host[];
	readonly #indexOf: ReadonlyMap<string, number>;
	readonly #resources: readonly string[];
	readonly #free: Float64Array;
	/** By host and weighed resource, the overcommit that Nova's weighers do not count as free. */
	readonly #overcommit: Float64Array;
	readonly #scales: readonly number[];
	readonly #parallelEvacuations: number;
	readonly #demands = new Map<Demand, IndexedDemand>();
	/** The work of all simulations so far: one for each VM and host, and each time a queue sorts a host. */
	steps = 0;

	constructor({ hosts, settings }: Cloud, scheduler: Scheduler) {
		this.#scheduler = scheduler;
		this.#hosts = hosts;
		this.#indexOf = new Map(hosts.map(({ name }, i) => [name, i]));
		this.#resources = [...new Set([...weighedResources, ...scheduler.countedResources])];
		this.#parallelEvacuations = settings.host_failure_recovery_threads;
		const table = (resources: readonly string[], cellOf: (host: Host, name: string) => number) =>
			new Float64Array(hosts.flatMap((host) => resources.map((name) => cellOf(host, name))));
		this.#free = table(
			this.#resources,
			({ capacity, used }, name) => (capacity[name] ?? 0) - (used[name] ?? 0),
		);
		this.#overcommit = table(weighedResources, ({ capacity, size }, name) =>
			name === 'VCPU' ? 0 : (capacity[name] ?? 0) - (size[name] ?? 0),
		);
		const enabled = scheduler.enabledHosts.map(({ name }) => this.#indexOf.get(name) ?? 0);
		this.#scales = weighedResources.map((_, resource) =>
			Math.max(1, ...enabled.map((host) => this.#weighedAmount(host, resource, this.#free))),
		);
	}

	/** Whether all VMs find a host in this order. The failed hosts must be down in the cloud. */
	placesAll(moves: readonly Move[]): boolean {
		const trial: Trial = {
			hostOf: new Map(),
			used: new Map(),
			free: this.#free.slice(),
			weights: new Float64Array(this.#hosts.map((_, host) => this.#weightOf(host, this.#free))),
			heaps: new Map(),
			arrivingAt: [],
		};
		this.steps += moves.length + this.#hosts.length;
		const isPlaced = moves.every((move) => this.#place(move, trial));
		for (const { sortCount } of trial.heaps.values()) this.steps += sortCount;
		return isPlaced;
	}

	#place(move: Move, trial: Trial): boolean {
		const { vm, reservedHosts } = move;
		const { free, arrivingAt } = trial;
		const demand = this.#demandOf(vm);
		const host = reservedHosts
			? this.#reservedHostFor(move, demand, trial)
			: this.#bestHostFor(vm, demand, trial);
		if (host === -1) return false;
		const row = host * this.#resources.length;
		demand.resources.forEach((resource, i) => {
			free[row + resource] = (free[row + resource] as number) - (demand.amounts[i] as number);
		});
		trial.weights[host] = this.#weightOf(host, free);
		if (this.#scheduler.isInServerGroup(vm)) trial.hostOf.set(vm.id, this.#hostAt(host).name);
		if (arrivingAt.push(host) >= this.#parallelEvacuations) arrivingAt.shift();
		return true;
	}

	#reservedHostFor(move: Move, demand: IndexedDemand, trial: Trial): number {
		const [found] = this.#scheduler.hostsFor(move, new Set(), trial, 1);
		const host = this.#indexOf.get(found?.name ?? '') ?? -1;
		return host !== -1 && this.#hasRoom(host, demand, trial.free) ? host : -1;
	}

	/** Returns -1 if no host can take the VM. A host on which a VM is still arriving loses a point of weight. */
	#bestHostFor(vm: PlacedVm, demand: IndexedDemand, trial: Trial): number {
		const { free, weights, heaps, arrivingAt } = trial;
		const heap = heaps.get(demand) ?? new HostHeap(demand.hosts, demand.weights, weights);
		heaps.set(demand, heap);
		const isAllowed = this.#scheduler.serverGroupFilter(vm, trial);
		const passedOver: number[] = [];
		let [best, bestWeight] = [-1, -Infinity];
		for (let host = heap.best(); host !== -1; host = heap.best()) {
			const weight = weights[host] as number;
			if (weight <= bestWeight) break;
			// Room only shrinks, so a host that lacks it leaves this demand's queue for good.
			if (this.#hasRoom(host, demand, free)) {
				const isBusy = arrivingAt.includes(host);
				const isCandidate = isAllowed(this.#hostAt(host));
				if (isCandidate && weight - Number(isBusy) > bestWeight)
					[best, bestWeight] = [host, weight - Number(isBusy)];
				if (isCandidate && !isBusy) break;
				passedOver.push(host);
			}
			heap.removeBest();
		}
		for (const host of passedOver) heap.restore(host);
		return best;
	}

	#hostAt = (host: number) => this.#hosts[host] as Host;

	#hasRoom(host: number, { resources, amounts }: IndexedDemand, free: Float64Array): boolean {
		const row = host * this.#resources.length;
		return resources.every(
			(resource, i) => (amounts[i] as number) <= (free[row + resource] as number),
		);
	}

	#weighedAmount(host: number, resource: number, free: Float64Array): number {
		const overcommit = this.#overcommit[host * weighedResources.length + resource] as number;
		return Math.max(0, (free[host * this.#resources.length + resource] as number) - overcommit);
	}

	#weightOf(host: number, free: Float64Array): number {
		return this.#scales.reduce(
			(weight, scale, resource) => weight + this.#weighedAmount(host, resource, free) / scale,
			0,
		);
	}

	#demandOf(vm: PlacedVm): IndexedDemand {
		const demand = this.#scheduler.demandOf(vm);
		const known = this.#demands.get(demand);
		if (known) return known;
		const hosts = Int32Array.from(demand.hosts, ({ name }) => this.#indexOf.get(name) ?? 0);
		const indexed = {
			resources: demand.needs.map(([name]) => this.#resources.indexOf(name)),
			amounts: demand.needs.map(([, amount]) => amount),
			hosts,
			weights: Float64Array.from(hosts, (host) => this.#weightOf(host, this.#free)),
		};
		this.#demands.set(demand, indexed);
		return indexed;
	}
}
