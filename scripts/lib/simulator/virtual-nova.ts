/**
 * Simulates Nova: its compute services with their heartbeats, its VMs with the copies of them that
 * really run, and the records of evacuations.
 */

import { isDeepStrictEqual } from 'node:util';
import type { ComputeService, VmAction } from '#core/model/openstack.ts';
import { assumedTimes } from './assumed-times.ts';
import type { Journal } from './journal.ts';
import type { Machine } from './machine.ts';
import type { Networks } from './networks.ts';
import type { Process } from './process.ts';
import type { Random } from './random.ts';
import type { Timeline } from './timeline.ts';
import { VirtualBroker } from './virtual-broker.ts';
import type { VirtualCeph } from './virtual-ceph.ts';
import { type Evacuation, type VirtualMigration, VirtualVm, type VmState } from './virtual-vm.ts';

export type ServiceFlags = Pick<ComputeService, 'isEnabled' | 'disabledReason' | 'isForcedDown'>;

interface Service {
	readonly id: string;
	/** It has not started yet, so Nova has no compute node for it. */
	lacksNode?: boolean;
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

export const inService: ServiceFlags = {
	isEnabled: true,
	disabledReason: null,
	isForcedDown: false,
};

export class VirtualNova {
	readonly vms: VirtualVm[] = [];
	/** What Keystone lists, by id. While this is empty, nobody asks Keystone. */
	readonly projectNames = new Map<string, string>();
	evacuations: Evacuation[] = [];
	readonly migrations: VirtualMigration[] = [];
	recordCount = 0;
	/** Is called for each request that Nova has accepted, before that has any effect. */
	onAction = (_vm: VirtualVm, _action: VmAction) => {};
	/** Is called whenever a controller has the VMs of a host listed. */
	onListing = (_controller: string) => {};
	/** Whether each new VM gets the metadata `HA_Enabled`. */
	marksNewVms = false;
	/** Hosts without room for any VM. */
	fullHosts: ReadonlySet<string> = new Set();
	/** By host: the error with which it fails each evacuation, before it starts any guest. */
	readonly rebuildErrors = new Map<string, string>();
	readonly broker = new VirtualBroker();
	/** Each `VM HOST` whose rebuild has begun on that host, and does not end for now. */
	readonly heldRebuilds = new Set<string>();
	/** Each `VM STEP` of a migration that does not end for now. */
	readonly heldSteps = new Set<string>();
	/** Its options `report_interval` and `service_down_time`. */
	reportSeconds: number = assumedTimes.novaReport.seconds;
	downSeconds: number = assumedTimes.novaDown.seconds;
	/** Its option `resume_guests_state_on_host_boot`. */
	resumesVms = true;
	/** Nova 26 does that if the destination of a live migration dies after the switch. Nova 34 puts the VM there, in `ERROR`. */
	leavesVmOnSource = false;
	/** The real scheduler may pick a host that has lost its storage, and the VM then fails. */
	picksOnlyWorkingHosts = false;
	/** How long its API takes for an answer, and the evacuation of a VM. */
	answerSeconds = 0;
	moveSeconds: number = assumedTimes.recovery.seconds;
	clockErrorSeconds = 0;
	/** Its API answers 503: to all, or to these controllers. */
	isAway = false;
	/** It answers 401 to hostmonitor. Masakari has its own user, and is served. */
	refusesCredential = false;
	/** Their nova-compute does not start for now. */
	readonly hostsWithLateCompute = new Set<string>();
	/** False for a credential whose access rules let it neither read the action log nor start a VM. */
	allowsVmActions = true;
	/** By host that is down, whether the capacity forecast has its VMs fit elsewhere. Null without a forecast. */
	forecast: Readonly<Record<string, boolean>> | null | 'all-fit' = 'all-fit';
	readonly controllersWithoutForecast = new Set<string>();
	readonly lostByControllers = new Set<string>();
	/** RabbitMQ is away, so Nova gets no heartbeat and moves no VM. */
	isBrokerAway = false;
	/** An evacuation that begins from one of these hosts stays `accepted`, and its VM in REBUILD. */
	readonly hostsWithHangingEvacuations = new Set<string>();
	/** Nova leaves these hosts, their VMs and their records out of its lists, and still answers 200. */
	readonly hostsInDownCell = new Set<string>();
	/** Its queries for VMs fail, and no others. Its lists of VMs are then empty, and it still answers 200. */
	omitsVms = false;
	readonly #services = new Map<string, Service>();
	/** The network of its API and its broker. */
	readonly network: string;
	readonly cloud: Surroundings;

	constructor(network: string, cloud: Surroundings) {
		this.network = network;
		this.cloud = cloud;
		for (const host of cloud.hosts) {
			const service = {
				id: host,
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

	get clockSeconds(): number {
		return this.cloud.time.seconds + this.clockErrorSeconds;
	}

	serviceOf(host: string): Service {
		const service = this.#services.get(host);
		if (!service) throw new Error(`no host is called ${host}`);
		return service;
	}

	vmsOn(host: string): VirtualVm[] {
		return this.vms.filter((vm) => vm.host === host && vm.state !== 'deleted');
	}

	/** By host, how many of its VMs are of some kind, as the capacity forecast would count them. */
	countVms(isCounted: (vm: VirtualVm) => boolean): Record<string, number> {
		const counts: Record<string, number> = {};
		for (const vm of this.vms)
			if (isCounted(vm) && vm.state !== 'deleted') counts[vm.host] = (counts[vm.host] ?? 0) + 1;
		return counts;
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

	addVm(host: string): VirtualVm {
		// The first VMs are older than any outage.
		const vm = new VirtualVm(`vm${this.vms.length + 1}`, host, this.cloud.time.seconds || -86_400);
		vm.isHaEnabled = this.marksNewVms;
		this.vms.push(vm);
		return vm;
	}

	update(vm: VirtualVm, change: Partial<Omit<VirtualVm, 'status'>>): void {
		Object.assign(vm, change, { updatedAt: this.clockSeconds });
		this.cloud.journal.emit('change', vm.host);
	}

	logAction(vm: VirtualVm, name: string, user: string | null): string {
		const at = this.clockSeconds;
		const action = { name, user, at, changedAt: at, request: `req-${vm.actions.length}` };
		this.onAction(vm, action);
		vm.actions.unshift(action);
		return action.request;
	}

	/** Logs that a host has worked on a request. */
	touchAction(vm: VirtualVm, request: string, { hasFailed = false } = {}): void {
		const action = vm.actions.find((one) => one.request === request);
		Object.assign(action ?? {}, { changedAt: this.clockSeconds }, hasFailed && { hasFailed });
	}

	/** Ends the VM's last start or evacuation with an error. */
	failAction(vm: VirtualVm, state: VmState, fault: string): void {
		const last = vm.actions.find(({ name }) => ['start', 'reboot', 'evacuate'].includes(name));
		Object.assign(last ?? {}, { hasFailed: true });
		this.update(vm, { state, task: null, fault });
	}

	powerOff(vm: VirtualVm, state: VmState = 'stopped'): void {
		vm.copies.delete(vm.host);
		this.update(vm, { state, power: 'shut-down' });
	}

	/** Stops a VM at once: at its owner's request, or because its guest has shut itself down. */
	stopVm(vm: VirtualVm, stopper: VirtualVm['stopper'] = 'user'): void {
		this.logAction(vm, 'stop', stopper === 'user' ? 'owner' : null);
		vm.stopper = stopper;
		this.powerOff(vm);
	}

	startVm(vm: VirtualVm): void {
		vm.copies.set(vm.host, { isBroken: false });
		this.update(vm, { state: 'active', task: null, power: 'running', stopper: null });
	}

	/** Nova deletes the copy that it knows of, and the records of the VM's evacuations. */
	deleteVm(vm: VirtualVm): void {
		vm.copies.delete(vm.host);
		[vm.state, vm.task, vm.deletedAt] = ['deleted', null, this.clockSeconds];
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
		service.updatedAt = this.clockSeconds;
		this.cloud.journal.emit('change', host);
		return true;
	}

	/** The records of its evacuations stay. If the host is installed again, it gets a new service. */
	deleteService(host: string): void {
		const { id, ...service } = this.serviceOf(host);
		this.serviceOf(host).starts++;
		this.#services.set(host, { ...service, id: `${id}+`, flags: inService, lacksNode: true });
	}

	openRabbitmq(process: Process) {
		return this.broker.openClient(
			process,
			() => [...this.#services.keys()],
			() => this.isBrokerAway,
		);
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
				this.broker.consume(host);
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
		if (!this.#reachesBroker(host) || this.hostsWithLateCompute.has(host)) {
			machine.later(10, () => this.startCompute(host));
			return;
		}
		const service = this.serviceOf(host);
		// Without a compute node it completes no record.
		const removed = service.lacksNode ? [] : this.#removeOldCopies(host);
		const stoppedVms = () =>
			this.vmsOn(host).filter(
				(vm) => vm.state === 'active' && !vm.task && !vm.copies.has(host) && !removed.includes(vm),
			);
		const syncPowerStates = (): void => {
			if (!this.sendsHeartbeats(host)) {
				machine.later(60, syncPowerStates);
				return;
			}
			for (const vm of this.vmsOn(host)) this.#syncPowerState(vm, removed);
			journal.emit('change', host);
		};
		[service.isStarted, service.starts] = [true, service.starts + 1];
		// Nova's `INITIAL_REPORTING_DELAY`.
		this.#reportEvery(host, 5);
		service.lacksNode = false;
		for (const vm of this.vmsOn(host)) this.#resetMigration(vm);
		for (const vm of this.resumesVms ? stoppedVms() : []) {
			if (this.canWrite(host)) this.startVm(vm);
			else this.update(vm, { state: 'error' });
		}
		machine.later(this.cloud.randomOf(`nova ${host}`).between(1, 60), syncPowerStates);
		journal.emit('change', host);
		journal.emit('happening', 'nova-compute', host);
	}

	/** What nova-compute does at its start with a VM whose migration it has lost. */
	#resetMigration(vm: VirtualVm): void {
		const record = this.migrations.findLast((one) => one.vm === vm);
		if (vm.task === 'migrating' && record?.status === 'running')
			Object.assign(record, { status: 'error', updatedAt: this.clockSeconds });
		if (vm.task === 'resize_migrating') {
			vm.hasUnfinishedDisk = false;
			if (this.canWrite(vm.host)) this.startVm(vm);
		}
		if (['migrating', 'resize_prep', 'resize_migrating'].includes(vm.task ?? '') && record)
			this.update(vm, { task: null });
	}

	/** Whether the VM's guest has switched to another host, and has not been started here since. */
	#hasLeftItsHost(vm: VirtualVm): boolean {
		const record = this.migrations.findLast((one) => one.vm === vm);
		const last = vm.actions.find(({ name }) => name !== 'resetState');
		return (
			last?.name === 'live-migration' &&
			record?.from === vm.host &&
			record.steps.includes('switched')
		);
	}

	/** nova-compute stops only an active or paused VM whose guest is off, and skips one with a task. */
	#syncPowerState(vm: VirtualVm, removed: readonly VirtualVm[]): void {
		if (vm.task || vm.copies.has(vm.host) || vm.power === 'shut-down') return;
		// A live migration or a clean-up takes the guest's definition away, and nova-compute ignores a VM that lacks one.
		if (this.#hasLeftItsHost(vm) || removed.includes(vm)) {
			if (vm.power !== 'no-guest') this.update(vm, { power: 'no-guest' });
			return;
		}
		const isStopped = vm.state === 'active' || vm.state === 'paused';
		if (isStopped) this.logAction(vm, 'stop', null);
		this.powerOff(vm, isStopped ? 'stopped' : vm.state);
	}

	/**
	 * Completes one open record for each VM, the newest, as `_destroy_evacuated_instances` does. A move
	 * that is still under way is left out: its destination sets the record to `done` afterwards.
	 * Returns those VMs. Each loses its guest on this host, even if the VM belongs here by now.
	 */
	#removeOldCopies(host: string): VirtualVm[] {
		const open = this.evacuations.filter(
			({ from, status, isAbandoned }) => from === host && (status === 'done' || isAbandoned),
		);
		for (const [vm, evacuation] of new Map(open.map((record) => [record.vm, record]))) {
			Object.assign(evacuation, {
				status: 'completed',
				isAbandoned: false,
				updatedAt: this.clockSeconds,
			});
			vm.copies.delete(host);
		}
		return open.map(({ vm }) => vm);
	}
}
