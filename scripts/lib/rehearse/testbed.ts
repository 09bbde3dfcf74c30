/**
 * A simulated copy of the operator's cloud, with the actions that a failure or an operator can
 * apply to it. Times are seconds since the failure began. The simulated controllers are never
 * overloaded, so real ones that are notify Masakari later.
 */

import { bmcFaultsCodec } from '#core/codecs/bmc-faults.ts';
import { closedIncidentCodec } from '#core/codecs/incident.ts';
import { escapeForKey } from '#core/model/names.ts';
import { holdsForQueues, keepsLocalDisks, longestStormHoldMs } from '#core/model/settings.ts';
import { recover } from '../operate/recover.ts';
import { assumedTimes } from '../simulator/assumed-times.ts';
import { Cloud } from '../simulator/cloud.ts';
import type { MachineState } from '../simulator/machine.ts';
import { Programs } from '../simulator/programs.ts';
import type { Controller } from '../simulator/scheduler.ts';
import { hasNoBmcs, type RehearsalInput, unmonitoredHostsOf } from './input.ts';

export interface InjectedEvent {
	readonly at: number;
	readonly hosts: readonly string[];
	readonly text: string;
}

interface StopOptions {
	readonly at?: number;
	readonly until?: number;
	readonly state?: Exclude<MachineState, 'running' | 'booting'>;
	/** Its BMC answers no more. */
	readonly withBmc?: true;
}

/** The controllers observe a healthy cloud for this long before a failure begins. */
const warmUpSeconds = 30;
/** Unaffected hosts all behave alike, so only this many are simulated. */
const maxBystanders = 6;
/** Fixed, so that the same cloud always gets the same report. */
const seed = 7;
/** The range in which the simulator's gossip detects a failure. */
const [minDetectionSeconds, maxDetectionSeconds] = [5, 13];
const defaultMasakariWaitMs = 180_000;

export class Testbed {
	readonly cloud: Cloud;
	readonly input: RehearsalInput;
	readonly operatorArrivesAt: number;
	readonly injectedEvents: InjectedEvent[] = [];
	readonly #silentBmcs = new Set<string>();

	constructor(input: RehearsalInput, affected: readonly string[], operatorArrivesAt: number) {
		const { controllers, now, stored } = input;
		const involved = new Set([...affected, ...controllers]);
		const unmonitored = new Set(unmonitoredHostsOf(input));
		const bystanders = input.healthyHosts
			.filter((host) => !involved.has(host) && !unmonitored.has(host))
			// A storm's hold ends by time only while two thirds of the hosts are up.
			.slice(0, maxBystanders + (longestStormHoldMs(input.settings) ? 2 * involved.size : 0));
		const hosts = input.healthyHosts.filter(
			(host) => involved.has(host) || bystanders.includes(host),
		);
		const settings = { ...input.settings, mode: 'act' } as const;
		const cloud = new Cloud(seed, hosts, settings, controllers, now - warmUpSeconds * 1000);
		this.cloud = cloud;
		this.input = input;
		this.operatorArrivesAt = operatorArrivesAt;
		cloud.skipsIdleCycles = true;
		cloud.engine.threads = input.recoveryThreads ?? cloud.engine.threads;
		cloud.nova.picksOnlyWorkingHosts = true;
		// Watches react only seconds sooner than checks do. If all hosts of a large cloud fail, their
		// handlers would take most of the run time.
		const hasWatches = bystanders.length > 0 || hosts.length <= 20;
		for (const controller of cloud.controllers)
			Object.assign(controller, { hasWatches, clockOffsetMs: 0 });
		// Every failed host is then held for its queue, which the report must show.
		if (input.lacksKeystone && holdsForQueues(settings)) cloud.power.hasNova = false;
		cloud.power.hasEntry = () => !hasNoBmcs(input);
		cloud.power.bmcReading = (host, controller) => {
			const faults = stored.bmcs[controller]?.value.faults;
			if (faults?.[host] && faults[host].kind !== 'unusable') return 'off';
			const isBroken = faults
				? Object.hasOwn(faults, host)
				: input.hostsWithBrokenBmc.includes(host);
			return isBroken || this.#silentBmcs.has(host) ? 'nothing' : 'on';
		};
		// A host's first VM is the one whose downtime is recorded.
		const { nova } = cloud;
		const local = keepsLocalDisks(settings) ? hosts.map((host) => nova.addVm(host)) : nova.vms;
		for (const vm of local) vm.hasLocalDisk = settings.holdsForDisks === true;
		this.#copyKv();
		this.#copyCephClients();
	}

	#copyKv(): void {
		const { cloud } = this;
		const { stored, recentIncidents, controllers, settings } = this.input;
		if (stored.paused) cloud.put('paused', stored.paused.value);
		for (const [key, record] of Object.entries(recentIncidents))
			cloud.put(`history/${key}`, closedIncidentCodec.encode(record));
		for (const name of [...cloud.hosts, ...controllers]) {
			const [maintenance, bmcs] = [stored.maintenance[name]?.value, stored.bmcs[name]?.value];
			if (maintenance) cloud.put(`maintenance/${escapeForKey(name)}`, maintenance);
			if (bmcs) cloud.put(`bmcs/${escapeForKey(name)}`, bmcFaultsCodec.encode(bmcs));
		}
		for (const network of settings.networks) {
			const listed = stored.snapshots[network]?.value.maintenance ?? [];
			const hosts = listed.filter((host) => cloud.hosts.includes(host));
			for (const name of controllers) {
				cloud.networks
					.agentOf(name, network)
					.setCheckStatus(hosts, '_node_maintenance', 'critical');
			}
		}
	}

	/** Without a result of the fencing check, Ceph is assumed to see every host at its address. */
	#copyCephClients(): void {
		const { block: network } = this.input.settings.fencing;
		const record = network && this.input.stored.annotations['ceph-clients'][network]?.value;
		if (!network || !record) return;
		for (const host of this.cloud.hosts.filter((each) => record.seen[each] === undefined))
			this.cloud.ceph.clientAddresses.set(host, record.doubted[host] ?? null);
		this.cloud.recordCephClients(network);
	}

	/** It is simulated only where it decides whether Nova has the host up at the evacuation. */
	get masakariWaitSeconds(): number {
		return (this.input.settings.masakariWaitMs ?? defaultMasakariWaitMs) / 1000;
	}

	get elapsedSeconds(): number {
		return this.cloud.time.seconds - warmUpSeconds;
	}

	/** The first controller that reaches the hub's leader. The operator reads its check. */
	get firstWorkingController(): Controller | undefined {
		const { controllers, networks } = this.cloud;
		return controllers.find(({ name, settings }) => networks.reachesLeader(name, settings.hub));
	}

	// Failures

	/** Applies a fault to each host at that time. */
	#inject(hosts: readonly string[], text: string, at: number, fault: (host: string) => void): void {
		const { time } = this.cloud;
		const applyToAll = () => {
			for (const host of hosts) fault(host);
		};
		// Several hosts are detected seconds apart, which matters with a short `confirm`. A single host
		// is detected after the typical time.
		const typicalRandom =
			(assumedTimes.gossip.seconds - minDetectionSeconds) /
			(maxDetectionSeconds - minDetectionSeconds);
		time.at(warmUpSeconds + at, () =>
			hosts.length > 1 ? applyToAll() : time.withFixedRandom(typicalRandom, applyToAll),
		);
		this.injectedEvents.push({ at, hosts, text });
	}

	/** Disconnects running hosts from all networks, or from one. */
	cut(
		hosts: readonly string[],
		text: string,
		{ until = Infinity, on }: { readonly until?: number; readonly on?: string },
	): void {
		const { networks, engine } = this.cloud;
		if (this.input.settings.fencing.mode === 'none') engine.waitSeconds = this.masakariWaitSeconds;
		this.#inject(hosts, text, 0, (host) =>
			networks.cut(host, warmUpSeconds, warmUpSeconds + until, on === undefined ? on : [on]),
		);
	}

	/** Stops the kernels of these machines. By default they hang. */
	stop(
		names: readonly string[],
		text: string,
		{ at = 0, until = Infinity, state = 'hung', withBmc }: StopOptions = {},
	): void {
		if (until < Infinity) this.#expectBoots();
		this.#inject(names, text, at, (name) => {
			if (withBmc) this.#silentBmcs.add(name);
			this.cloud.machine(name).stopFor(state, until - at);
		});
	}

	/** A host that boots comes back without its VMs, as the manual advises for Nova. */
	#expectBoots(): void {
		const { cloud, input } = this;
		if (!cloud.nova.resumesVms) return;
		cloud.nova.resumesVms = false;
		// That check starts the VMs.
		for (const controller of input.settings.startsVms ? cloud.controllers : [])
			new Programs(cloud).repeatMasakariCheck(controller);
	}

	crashAndReboot(hosts: readonly string[], until: number): void {
		const { cloud, input } = this;
		if (input.settings.fencing.mode === 'none') cloud.engine.waitSeconds = this.masakariWaitSeconds;
		this.stop(hosts, 'crashed, and reboots', { until });
	}

	shutDown(hosts: readonly string[]): void {
		const { cloud } = this;
		this.#inject(hosts, 'shut down cleanly', 0, (host) => cloud.machine(host).shutDown('off'));
	}

	makeMasakariUnreachable(until: number): void {
		this.cloud.masakari.makeUnreachable(warmUpSeconds, warmUpSeconds + until);
		this.injectedEvents.push({ at: 0, hosts: [], text: "Masakari's API becomes unavailable" });
		this.injectedEvents.push({ at: until, hosts: [], text: "Masakari's API is available again" });
	}

	whenReported(host: string, action: (at: number) => void): void {
		const { masakari, time } = this.cloud;
		if (masakari.stoppedNotifications.some((row) => row.host === host))
			action(Math.round(this.elapsedSeconds));
		else time.after(5, () => this.whenReported(host, action));
	}

	silenceBmcs(hosts: readonly string[]): void {
		for (const host of hosts) this.#silentBmcs.add(host);
	}

	// Operator actions

	switchOff(hosts: readonly string[]): void {
		for (const host of hosts) {
			this.#silentBmcs.delete(host);
			this.cloud.machine(host).enter('off');
		}
	}

	/** Disables in Nova the running hosts without storage, as `recover` demands. Returns them. */
	disableFailedHosts(recovered: readonly string[]): string[] {
		const { nova, hosts } = this.cloud;
		const failed = hosts.filter(
			(host) => !recovered.includes(host) && nova.isSchedulable(host) && !nova.canWrite(host),
		);
		for (const host of failed) nova.editService(host, { isEnabled: false });
		return failed;
	}

	/** Starts the real `hostmonitor recover` on a controller. It proceeds with virtual time. */
	startRecoverCommand(argv: readonly string[], onRefusal: (text: string) => void): void {
		const { cloud, firstWorkingController: controller } = this;
		if (!controller) return;
		void new Programs(cloud)
			.runCommand(controller.name, recover, argv, 'you')
			.then(({ ok, text }) => ok || onRefusal(text));
	}
}
