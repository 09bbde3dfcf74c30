/** Nova: its compute services with their heartbeats, VMs with their copies, and evacuations. */

import type { Nova, NovaResult } from '../../../handlers/lib/io/openstack/nova-client.ts';
import type { Process } from '../../../scripts/lib/simulator/process.ts';
import type { Machine } from './machines.ts';
import type { Stage } from './stage.ts';

export interface Vm {
	readonly id: string;
	readonly hasLocalDisk: boolean;
	/** Where Nova has it, and in which status. */
	host: string;
	status: 'ACTIVE' | 'SHUTOFF' | 'ERROR' | 'REBUILD' | 'DELETED';
	/** The hosts on which it really runs. A copy that a block has hit is broken until its reboot. */
	readonly copies: Map<string, { isBroken: boolean }>;
	/** Since when it serves nobody, and on which host that began. */
	down: { readonly since: number; readonly host: string } | null;
}

interface Evacuation {
	readonly vm: Vm;
	readonly from: string;
	readonly to: string | null;
	status: 'accepted' | 'done' | 'completed' | 'error';
}

interface Service {
	/** Whether nova-compute runs. */
	isStarted: boolean;
	isEnabled: boolean;
	disabledReason: string | null;
	isForcedDown: boolean;
	/** By Nova's clock. An edit moves it, too. */
	updatedAt: number;
	heardAt: number;
}

export class Compute {
	readonly vms: Vm[] = [];
	clockErrorSeconds = 0;
	#evacuations: Evacuation[] = [];
	readonly #services = new Map<string, Service>();
	readonly #stage: Stage;

	constructor(stage: Stage, hosts: readonly Machine[]) {
		this.#stage = stage;
		for (const machine of hosts) {
			const { name } = machine;
			const random = stage.randomOf(`nova ${name}`);
			const service = {
				isStarted: true,
				isEnabled: true,
				disabledReason: null,
				isForcedDown: false,
				updatedAt: 0,
				heardAt: 0,
			};
			this.#services.set(name, service);
			this.#addVm(name);
			this.#addVm(name);
			machine.onStop = () => {
				service.isStarted = false;
				for (const { copies } of this.vms) copies.delete(name);
			};
			machine.onBoot = () => machine.later(random.between(20, 35), () => this.#start(machine));
			const every = (seconds: number, action: () => void, delay = random.between(0, seconds)) =>
				stage.cloud.time.after(delay, () => {
					action();
					every(seconds, action, seconds);
				});
			every(stage.has('rare-heartbeats') ? 60 : 10, () => this.#sendHeartbeat(name));
			every(60, () => this.#fillIfEmpty(name));
		}
	}

	// Queries

	serviceOf(host: string): Service {
		const service = this.#services.get(host);
		if (!service) throw new Error(`no host is called ${host}`);
		return service;
	}

	vmsOn(host: string): Vm[] {
		return this.vms.filter((vm) => vm.host === host && vm.status !== 'DELETED');
	}

	copiesOn(host: string): Vm[] {
		return this.vms.filter(({ copies }) => copies.has(host));
	}

	canWrite(host: string): boolean {
		return this.#stage.hasLink(host, 'storage') && !this.#stage.history('blocked', host).isTrue;
	}

	/** Whether Nova waits for the host's nova-compute to restart, and to remove its old copies. */
	awaitsCleanUp(host: string): boolean {
		return this.#evacuations.some(({ from, status }) => from === host && status === 'done');
	}

	isUp(host: string): boolean {
		const { isForcedDown, heardAt } = this.serviceOf(host);
		const serviceDownSeconds = this.#stage.has('rare-heartbeats') ? 180 : 60;
		return !isForcedDown && this.#stage.now - heardAt <= serviceDownSeconds;
	}

	#isSchedulable(host: string): boolean {
		return (
			this.isUp(host) && this.serviceOf(host).isEnabled && !this.#stage.history('nova-away').isTrue
		);
	}

	#canStartVms(host: string): boolean {
		return this.#stage.history('heard', host).isTrue && this.canWrite(host);
	}

	#reachesRabbitMq(host: string): boolean {
		return this.#stage.hasLink(host, 'management') && !this.#stage.history('rabbitmq-away').isTrue;
	}

	// Changes

	/** Records the conditions of hosts and VMs. */
	refresh(): void {
		const { history, hosts, now } = this.#stage;
		for (const host of hosts) {
			const vms = this.vmsOn(host);
			history('heard', host).set(this.serviceOf(host).isStarted && this.#reachesRabbitMq(host));
			history('uses-ceph', host).set(this.canWrite(host) && this.copiesOn(host).length > 0);
			history('has-vms', host).set(vms.length > 0);
			history('has-stopped-vms', host).set(vms.some(({ status }) => status !== 'ACTIVE'));
		}
		for (const vm of this.vms) {
			for (const [host, copy] of vm.copies)
				copy.isBroken ||= history('blocked', host).isTrue && this.#stage.hasLink(host, 'storage');
			const isServing = vm.copies.get(vm.host)?.isBroken === false && this.canWrite(vm.host);
			vm.down =
				isServing || vm.status === 'DELETED' ? null : (vm.down ?? { since: now, host: vm.host });
		}
	}

	/** Returns false if Nova refuses. */
	editService(host: string, change: Partial<Service>): boolean {
		const stage = this.#stage;
		if (change.isForcedDown === false && this.awaitsCleanUp(host)) return false;
		const service = Object.assign(this.serviceOf(host), change);
		service.updatedAt = stage.now + this.clockErrorSeconds;
		stage.history('forced-down', host).set(service.isForcedDown);
		stage.refresh();
		return true;
	}

	enable(host: string): boolean {
		return this.editService(host, { isForcedDown: false, isEnabled: true, disabledReason: null });
	}

	/** An operator starts or hard-reboots the VMs of a host that do not serve. */
	startVms(host: string): void {
		if (!this.#canStartVms(host) || this.#stage.history('nova-away').isTrue) return;
		for (const vm of this.vmsOn(host)) if (vm.down && vm.status !== 'REBUILD') this.#run(vm);
		this.#stage.refresh();
	}

	/** Tenants delete the VMs that were moved away from a host. Their evacuations go with them. */
	deleteEvacuatedVms(host: string): void {
		for (const { vm, from, status } of this.#evacuations) {
			if (from !== host || status !== 'done' || !this.#canStartVms(vm.host)) continue;
			vm.copies.delete(vm.host);
			vm.status = 'DELETED';
		}
		this.#evacuations = this.#evacuations.filter(({ vm }) => vm.status !== 'DELETED');
		this.#stage.refresh();
	}

	/** Begins to move a host's VMs. The returned function ends that, and says whether all have moved. */
	beginEvacuation(from: string): () => boolean {
		const random = this.#stage.randomOf(`scheduler ${from}`);
		const targets = this.#stage.hosts.filter((host) => host !== from && this.#isSchedulable(host));
		const moves = this.vmsOn(from).map((vm) => {
			const evacuation: Evacuation = {
				vm,
				from,
				to: random.pick(targets) ?? null,
				status: 'accepted',
			};
			const { status } = vm;
			this.#evacuations.push(evacuation);
			vm.status = 'REBUILD';
			return { evacuation, status };
		});
		return () => {
			for (const { evacuation, status } of moves) {
				const { vm, to } = evacuation;
				if (to === null || !this.#canStartVms(to))
					[vm.status, evacuation.status] = ['ERROR', 'error'];
				else [vm.host, vm.status, evacuation.status] = [to, status, 'done'];
				// Masakari leaves a VM stopped that Nova had as stopped.
				if (vm.status === 'ACTIVE') this.#run(vm);
			}
			return moves.every(({ evacuation }) => evacuation.status === 'done');
		};
	}

	#run(vm: Vm): void {
		vm.copies.set(vm.host, { isBroken: false });
		vm.status = 'ACTIVE';
	}

	#addVm(host: string): void {
		const hasLocalDisk = this.#stage.has('local-disks') && this.#stage.hosts.indexOf(host) < 2;
		const copies = new Map([[host, { isBroken: false }]]);
		this.vms.push({
			id: `vm${this.vms.length + 1}`,
			hasLocalDisk,
			host,
			status: 'ACTIVE',
			copies,
			down: null,
		});
	}

	/** Tenants create VMs, so a host that Nova takes for usable does not stay empty. */
	#fillIfEmpty(host: string): void {
		if (this.vmsOn(host).length > 0 || !this.#isSchedulable(host) || !this.#canStartVms(host))
			return;
		this.#addVm(host);
		this.#stage.refresh();
		this.#stage.onHappening('new-vm', host);
	}

	#sendHeartbeat(host: string): void {
		const { history, now } = this.#stage;
		if (history('heard', host).isTrue)
			Object.assign(this.serviceOf(host), {
				heardAt: now,
				updatedAt: now + this.clockErrorSeconds,
			});
	}

	/** nova-compute completes the evacuations, and resumes its VMs or soon marks them as stopped. */
	#start(machine: Machine): void {
		const [stage, host] = [this.#stage, machine.name];
		if (!this.#reachesRabbitMq(host)) {
			machine.later(10, () => this.#start(machine));
			return;
		}
		const stoppedVms = () =>
			this.vmsOn(host).filter(({ status, copies }) => status === 'ACTIVE' && !copies.has(host));
		const syncPowerStates = () => {
			if (!stage.history('heard', host).isTrue) return machine.later(60, syncPowerStates);
			for (const vm of stoppedVms()) vm.status = 'SHUTOFF';
		};
		this.serviceOf(host).isStarted = true;
		for (const evacuation of this.#evacuations)
			if (evacuation.from === host && evacuation.status === 'done') evacuation.status = 'completed';
		for (const vm of stage.has('resumes-vms') ? stoppedVms() : []) {
			if (this.canWrite(host)) this.#run(vm);
			else vm.status = 'ERROR';
		}
		machine.later(stage.randomOf(`nova ${host}`).between(1, 60), syncPowerStates);
		stage.refresh();
		stage.onHappening('nova-compute', host);
	}

	// The API

	/** Returns the client of one process. */
	openNova(process: Process, isReachable: () => boolean): Nova {
		const stage = this.#stage;
		const request = <T>(answer: () => NovaResult<T>) =>
			process.effect(
				(): NovaResult<T> =>
					isReachable() ? answer() : { ok: false, error: 'Nova: 503', status: 503 },
			);
		const read = <T>(query: () => T) => request(() => ({ ok: true, value: query() }));
		return {
			readService: (host) =>
				read(() => {
					const { isEnabled, disabledReason, isForcedDown, updatedAt } = this.serviceOf(host);
					const updatedAtMs = stage.cloud.time.epochMs + Math.floor(updatedAt) * 1000;
					return {
						id: host,
						host,
						isUp: this.isUp(host),
						isEnabled,
						disabledReason,
						isForcedDown,
						updatedAt: updatedAtMs,
					};
				}),
			readVms: (host) =>
				read(() =>
					this.vmsOn(host).map(({ id, status, hasLocalDisk }) => {
						return {
							id,
							name: id,
							status,
							fault: null,
							...(!hasLocalDisk && { bootsFromVolume: true as const }),
						};
					}),
				),
			readEvacuations: (host) =>
				read(() => {
					const own = this.#evacuations.filter(({ from }) => from === host);
					return own.map(({ vm, status, to }) => ({ vm: vm.id, status, to })).reverse();
				}),
			forceDown: ({ host }) =>
				read(() => {
					stage.onAction('force-down', host);
					this.editService(host, { isForcedDown: true });
					return null;
				}),
			returnToService: ({ host }) =>
				request(() => {
					if (!this.enable(host))
						return { ok: false, error: `Unable to force up host ${host}`, status: 400 };
					stage.onAction('enable', host);
					return { ok: true, value: null };
				}),
		};
	}
}
