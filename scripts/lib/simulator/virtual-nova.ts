/**
 * Simulates Nova: its compute services with their heartbeats, its VMs with the copies of them that
 * really run, and evacuations.
 */

import { isDeepStrictEqual } from 'node:util';
import type { ComputeService, Stopper } from '#core/model/openstack.ts';
import { assumedTimes } from './assumed-times.ts';
import type { Journal } from './journal.ts';
import type { Machine } from './machine.ts';
import type { Networks } from './networks.ts';
import type { Random } from './random.ts';
import type { Timeline } from './timeline.ts';
import type { VirtualCeph } from './virtual-ceph.ts';

export interface VirtualVm {
	readonly id: string;
	hasLocalDisk: boolean;
	/** Where Nova has it, and in which status. */
	host: string;
	status: 'ACTIVE' | 'SHUTOFF' | 'ERROR' | 'REBUILD' | 'MIGRATING' | 'DELETED';
	/** When Nova last changed either, and who has stopped it by the action log. */
	updatedAt: number;
	stopper: Stopper | null;
	/** The hosts on which it really runs. A copy whose writes Ceph has refused needs a reboot. */
	readonly copies: Map<string, { isBroken: boolean }>;
}

/** The record of one attempt to move a VM. It stays for as long as the VM exists. */
interface Evacuation {
	readonly vm: VirtualVm;
	readonly from: string;
	readonly to: string | null;
	readonly createdAt: number;
	status: 'accepted' | 'done' | 'completed' | 'error';
	/** Set if the attempt never ends: the status that the VM had before it. */
	readonly hangsAfter?: VirtualVm['status'];
}

export type ServiceFlags = Pick<ComputeService, 'isEnabled' | 'disabledReason' | 'isForcedDown'>;

interface Service {
	/** Whether nova-compute runs. */
	isStarted: boolean;
	/** Each start begins a new series of heartbeats. */
	starts: number;
	flags: ServiceFlags;
	/** By Nova's clock. An edit moves it, too. */
	updatedAt: number;
	lastHeartbeatAt: number;
}

interface Surroundings {
	readonly time: Timeline;
	readonly hosts: readonly string[];
	readonly absentHosts: ReadonlySet<string>;
	readonly networks: Networks;
	readonly ceph: VirtualCeph;
	readonly journal: Journal;
	machine(name: string): Machine;
	randomOf(part: string): Random;
}

const earlierOutageSeconds = 30 * 86_400;

export const inService: ServiceFlags = {
	isEnabled: true,
	disabledReason: null,
	isForcedDown: false,
};

export class VirtualNova {
	readonly vms: VirtualVm[] = [];
	evacuations: Evacuation[] = [];
	/** Its options `report_interval` and `service_down_time`. */
	reportSeconds: number = assumedTimes.novaReport.seconds;
	downSeconds: number = assumedTimes.novaDown.seconds;
	/** Its option `resume_guests_state_on_host_boot`. */
	resumesVms = true;
	/** The real scheduler may pick a host that has lost its storage, and the VM then fails. */
	picksOnlyWorkingHosts = false;
	/** How long its API takes for an answer, and the evacuation of a VM. */
	answerSeconds = 0;
	moveSeconds: number = assumedTimes.recovery.seconds;
	clockErrorSeconds = 0;
	/** Its API answers 503: to all, or to these controllers. */
	isAway = false;
	/** False for the credentials of 0.5.0, which may neither read the action log nor start a VM. */
	allowsVmActions = true;
	/** By host that is down, whether the capacity forecast has its VMs fit elsewhere. */
	forecast: Readonly<Record<string, boolean>> | null = null;
	readonly lostByControllers = new Set<string>();
	/** RabbitMQ is away, so Nova gets no heartbeat and moves no VM. */
	isBrokerAway = false;
	/** An evacuation that begins from one of these hosts stays `accepted`, and its VM in REBUILD. */
	readonly hostsWithHangingEvacuations = new Set<string>();
	/** Nova leaves these hosts, their VMs and their records out of its lists, and still answers 200. */
	readonly hostsInDownCell = new Set<string>();
	readonly #services = new Map<string, Service>();
	/** The network of its API and its broker. */
	readonly network: string;
	readonly cloud: Surroundings;

	constructor(network: string, cloud: Surroundings) {
		this.network = network;
		this.cloud = cloud;
		for (const host of cloud.hosts) {
			const service = {
				isStarted: true,
				starts: 0,
				flags: inService,
				updatedAt: 0,
				lastHeartbeatAt: 0,
			};
			this.#services.set(host, service);
			this.addVm(host);
			const phase = cloud.randomOf(`nova ${host}`).random();
			cloud.time.after(0, () => this.#reportEvery(host, phase * this.reportSeconds));
		}
	}

	// Queries

	serviceOf(host: string): Service {
		const service = this.#services.get(host);
		if (!service) throw new Error(`no host is called ${host}`);
		return service;
	}

	vmsOn(host: string): VirtualVm[] {
		return this.vms.filter((vm) => vm.host === host && vm.status !== 'DELETED');
	}

	copiesOn(host: string): VirtualVm[] {
		return this.vms.filter(({ copies }) => copies.has(host));
	}

	canWrite(host: string): boolean {
		return this.cloud.ceph.isReachedBy(host) && !this.cloud.ceph.isBlocked(host);
	}

	#reachesBroker(host: string): boolean {
		if (this.hostsInDownCell.has(host)) return false;
		return !this.isBrokerAway && this.cloud.networks.on(this.network).isOnline(host);
	}

	sendsHeartbeats(host: string): boolean {
		return this.serviceOf(host).isStarted && this.#reachesBroker(host);
	}

	isUp(host: string): boolean {
		const { flags, lastHeartbeatAt } = this.serviceOf(host);
		return !flags.isForcedDown && this.cloud.time.seconds - lastHeartbeatAt <= this.downSeconds;
	}

	isListed(host: string): boolean {
		const isKnown = this.#services.has(host) && !this.cloud.absentHosts.has(host);
		return isKnown && !this.hostsInDownCell.has(host);
	}

	isSchedulable(host: string): boolean {
		if (!this.isListed(host)) return false;
		return this.isUp(host) && this.serviceOf(host).flags.isEnabled && !this.isAway;
	}

	canStartVms(host: string): boolean {
		return this.sendsHeartbeats(host) && this.canWrite(host);
	}

	/** Whether Nova waits for the host's nova-compute to restart, and to remove its old copies. */
	awaitsCleanUp(host: string): boolean {
		return this.evacuations.some(({ from, status }) => from === host && status === 'done');
	}

	// Changes

	/** Derives what a change of this machine means for its VMs. */
	refresh(host: string): void {
		if (!this.#services.has(host)) return;
		const { ceph } = this.cloud;
		const copies = this.vms.flatMap((vm) => vm.copies.get(host) ?? []);
		for (const copy of copies) copy.isBroken ||= ceph.isBlocked(host) && ceph.isReachedBy(host);
		ceph.setConnected(host, copies.length > 0 && ceph.isReachedBy(host));
	}

	addVm(host: string): void {
		const copies = new Map([[host, { isBroken: false }]]);
		const id = `vm${this.vms.length + 1}`;
		// The first VMs are older than any outage.
		const updatedAt = this.cloud.time.seconds || -86_400;
		const state = { host, status: 'ACTIVE', updatedAt, stopper: null } as const;
		this.vms.push({ id, hasLocalDisk: false, ...state, copies });
	}

	setStatus(vm: VirtualVm, status: VirtualVm['status'], stopper = vm.stopper): void {
		Object.assign(vm, { status, stopper });
		vm.updatedAt = this.cloud.time.seconds + this.clockErrorSeconds;
	}

	/** Stops a VM at its owner's request. */
	stopVm(vm: VirtualVm): void {
		vm.copies.delete(vm.host);
		this.setStatus(vm, 'SHUTOFF', 'user');
		this.cloud.journal.emit('change', vm.host);
	}

	startVm(vm: VirtualVm, { isBroken = false } = {}): void {
		vm.copies.set(vm.host, { isBroken });
		this.setStatus(vm, 'ACTIVE', null);
		this.cloud.journal.emit('change', vm.host);
	}

	/** Nova deletes the copy that it knows of, and the records of the VM's evacuations. */
	deleteVm(vm: VirtualVm): void {
		vm.copies.delete(vm.host);
		vm.status = 'DELETED';
		this.evacuations = this.evacuations.filter((evacuation) => evacuation.vm !== vm);
		this.cloud.journal.emit('change', vm.host);
	}

	/** Returns false if Nova refuses. */
	editService(host: string, change: Partial<ServiceFlags> = inService): boolean {
		if (change.isForcedDown === false && this.awaitsCleanUp(host)) return false;
		const service = this.serviceOf(host);
		const flags = { ...service.flags, ...change };
		if (isDeepStrictEqual(flags, service.flags)) return true;
		service.flags = flags;
		service.updatedAt = this.cloud.time.seconds + this.clockErrorSeconds;
		this.cloud.journal.emit('change', host);
		return true;
	}

	/**
	 * Gives each VM of a host the records of an outage a month ago: a move to a host that Nova no
	 * longer has, and before it perhaps an attempt that was abandoned.
	 */
	addEarlierEvacuations(from: string, { hasAbandonedAttempt = false } = {}): void {
		const createdAt = this.cloud.time.seconds - earlierOutageSeconds;
		for (const vm of this.vmsOn(from)) {
			this.evacuations.unshift({ vm, from, to: 'retired', createdAt, status: 'completed' });
			if (!hasAbandonedAttempt) continue;
			const attempt = { vm, from, to: null, createdAt: createdAt - 300 };
			this.evacuations.unshift({ ...attempt, status: 'accepted', hangsAfter: 'ACTIVE' });
		}
	}

	/** Masakari's retry resets a VM whose evacuation hangs. The record of that attempt stays open. */
	resetHangingVms(host: string): void {
		for (const vm of this.vmsOn(host)) {
			const { hangsAfter } = this.evacuations.findLast((record) => record.vm === vm) ?? {};
			if (vm.status === 'REBUILD' && hangsAfter) this.setStatus(vm, hangsAfter);
		}
	}

	/** Begins to move VMs of a host, by default all, and returns their evacuations. */
	evacuate(from: string, vms?: readonly VirtualVm[]): readonly Evacuation[] {
		const { time, hosts, ceph, journal } = this.cloud;
		const random = this.cloud.randomOf(`scheduler ${from}`);
		const targets = hosts
			.filter((host) => host !== from && this.isSchedulable(host))
			.filter((host) => !this.picksOnlyWorkingHosts || this.canStartVms(host));
		const movable = (vms ?? this.vmsOn(from)).filter(({ status }) => status !== 'REBUILD');
		return movable.map((vm) => {
			const to = random.pick(targets) ?? null;
			const status = vm.status === 'MIGRATING' ? 'ACTIVE' : vm.status;
			const createdAt = time.seconds + this.clockErrorSeconds;
			const hang = this.hostsWithHangingEvacuations.has(from) && { to: null, hangsAfter: status };
			const evacuation: Evacuation = { vm, from, to, createdAt, status: 'accepted', ...hang };
			this.evacuations.push(evacuation);
			this.setStatus(vm, 'REBUILD');
			if (hang) return evacuation;
			time.after(random.between(0.6, 1) * this.moveSeconds, () => {
				const hasMoved = to !== null && this.canStartVms(to);
				[vm.host, evacuation.status] = hasMoved ? [to, 'done'] : [vm.host, 'error'];
				this.setStatus(vm, hasMoved ? status : 'ERROR');
				// Nova starts a VM that was in ERROR. Masakari, which passes no `vms`, stops it again.
				const starts = status === 'ACTIVE' || (status === 'ERROR' && vms !== undefined);
				if (hasMoved && starts) this.startVm(vm, { isBroken: !ceph.vmsMayBlocklist });
				journal.emit('change', from);
			});
			return evacuation;
		});
	}

	#reportEvery(host: string, firstSeconds: number): void {
		const { time } = this.cloud;
		const service = this.serviceOf(host);
		const { starts } = service;
		time.after(firstSeconds, () => {
			if (service.starts !== starts) return;
			if (this.sendsHeartbeats(host)) {
				service.lastHeartbeatAt = time.seconds;
				service.updatedAt = time.seconds + this.clockErrorSeconds;
			}
			this.#reportEvery(host, this.reportSeconds);
		});
	}

	onKernelStop(host: string): void {
		if (!this.#services.has(host)) return;
		this.serviceOf(host).isStarted = false;
		for (const { copies } of this.vms) copies.delete(host);
	}

	onBoot(host: string): void {
		if (!this.#services.has(host)) return;
		const seconds = this.cloud.randomOf(`nova ${host}`).between(20, 35);
		this.cloud.machine(host).later(seconds, () => this.startCompute(host));
	}

	/** nova-compute removes the old copies, and resumes its VMs or soon marks them as stopped. */
	startCompute(host: string): void {
		const { journal } = this.cloud;
		const machine = this.cloud.machine(host);
		if (!this.#reachesBroker(host)) {
			machine.later(10, () => this.startCompute(host));
			return;
		}
		const stoppedVms = () =>
			this.vmsOn(host).filter(({ status, copies }) => status === 'ACTIVE' && !copies.has(host));
		const syncPowerStates = (): void => {
			if (!this.sendsHeartbeats(host)) {
				machine.later(60, syncPowerStates);
				return;
			}
			for (const vm of stoppedVms()) this.setStatus(vm, 'SHUTOFF', 'nova');
			journal.emit('change', host);
		};
		const service = this.serviceOf(host);
		[service.isStarted, service.starts] = [true, service.starts + 1];
		// Nova's `INITIAL_REPORTING_DELAY`.
		this.#reportEvery(host, 5);
		this.#removeOldCopies(host);
		for (const vm of this.vmsOn(host)) if (vm.status === 'MIGRATING') this.setStatus(vm, 'ACTIVE');
		for (const vm of this.resumesVms ? stoppedVms() : []) {
			if (this.canWrite(host)) this.startVm(vm);
			else this.setStatus(vm, 'ERROR');
		}
		machine.later(this.cloud.randomOf(`nova ${host}`).between(1, 60), syncPowerStates);
		journal.emit('change', host);
		journal.emit('happening', 'nova-compute', host);
	}

	/**
	 * Completes one open record for each VM, the newest, as `_destroy_evacuated_instances` does. A move
	 * that is still under way is left out: its destination sets the record to `done` afterwards.
	 */
	#removeOldCopies(host: string): void {
		const open = this.evacuations.filter(
			({ from, status, hangsAfter }) =>
				from === host && (status === 'done' || (status === 'accepted' && hangsAfter)),
		);
		for (const [vm, evacuation] of new Map(open.map((record) => [record.vm, record]))) {
			evacuation.status = 'completed';
			if (vm.host !== host) vm.copies.delete(host);
		}
	}
}
