/**
 * A simulated copy of the operator's cloud, with the actions that a failure or an operator can
 * apply to it. Times are seconds since the failure began.
 */

import { keepsHeartbeats } from '../../../handlers/lib/decide/recovery/still-in-use.ts';
import { HostmonitorError } from '../../../handlers/lib/errors.ts';
import { escapeForKey } from '../../../handlers/lib/model/names.ts';
import type { BmcAnswer } from '../../../handlers/lib/model/view.ts';
import { bmcFaultsCodec } from '../../../handlers/lib/schema/kv/codecs/bmc-faults.ts';
import { closedIncidentCodec } from '../../../handlers/lib/schema/kv/codecs/incident.ts';
import { recover } from '../operate/recover.ts';
import { assumedTimes } from '../simulator/assumed-times.ts';
import { Cloud, type Controller } from '../simulator/cloud.ts';
import { openContext } from '../simulator/context.ts';
import { Process } from '../simulator/process.ts';
import { type RehearsalInput, unmonitoredHostsOf } from './input.ts';

/** An event that a failure injects, with its text for the timeline. */
export interface InjectedEvent {
	readonly at: number;
	readonly hosts: readonly string[];
	readonly text: string;
}

interface CutOptions {
	readonly at?: number;
	readonly until?: number;
	/** Only this network is lost. */
	readonly on?: string;
	/** All networks are lost, but the machine keeps running. */
	readonly keepsRunning?: true;
	/** The BMC's reading from then on. */
	readonly bmc?: BmcAnswer;
}

/** The controllers observe a healthy cloud for this long before a failure begins. */
const warmUpSeconds = 30;
/** Unaffected hosts all behave alike, so only this many are simulated. */
const maxBystanders = 6;
/** Fixed, so that the same cloud always gets the same report. */
const seed = 7;
/** The range in which the simulator's gossip detects a failure. */
const [minDetectionSeconds, maxDetectionSeconds] = [5, 13];
/** With `vm_disks: ask`, every host has this VM with a local disk. */
const localVm = { id: 'vm', name: 'vm', status: 'SHUTOFF', fault: null };

export class Testbed {
	readonly cloud: Cloud;
	readonly input: RehearsalInput;
	/** When the operator arrives. */
	readonly operatorArrivesAt: number;
	readonly injectedEvents: InjectedEvent[] = [];
	readonly #bmcReadings = new Map<string, BmcAnswer>();

	constructor(input: RehearsalInput, affected: readonly string[], operatorArrivesAt: number) {
		const { controllers, now, stored } = input;
		const involved = new Set([...affected, ...controllers]);
		const unmonitored = new Set(unmonitoredHostsOf(input));
		const bystanders = input.healthyHosts
			.filter((host) => !involved.has(host) && !unmonitored.has(host))
			.slice(0, maxBystanders);
		const hosts = input.healthyHosts.filter(
			(host) => involved.has(host) || bystanders.includes(host),
		);
		const settings = { ...input.settings, mode: 'act' } as const;
		const cloud = new Cloud(seed, hosts, settings, controllers, now - warmUpSeconds * 1000);
		this.cloud = cloud;
		this.input = input;
		this.operatorArrivesAt = operatorArrivesAt;
		cloud.skipsIdleCycles = true;
		cloud.masakari.recoverySuccessRate = 1;
		// Watches react only seconds sooner than checks do. If all hosts of a large cloud fail, their
		// handlers would take most of the run time.
		const hasWatches = bystanders.length > 0 || hosts.length <= 20;
		for (const controller of cloud.controllers)
			Object.assign(controller, { hasWatches, clockOffsetMs: 0 });
		cloud.power.bmcReading = (host, controller) => {
			const faults = stored.bmcs[controller]?.value.faults;
			if (faults?.[host]?.kind === 'foreign') return 'off';
			const isBroken = faults
				? Object.hasOwn(faults, host)
				: input.hostsWithBrokenBmc.includes(host);
			return isBroken ? 'nothing' : (this.#bmcReadings.get(host) ?? 'on');
		};
		cloud.masakari.isStillInUse = (host) => this.#isStillInUse(host);
		// No evacuation of a VM is simulated, so only a VM that cannot be moved is a running one.
		cloud.power.vmsOn = (host) => {
			if (this.#isStillInUse(host)) return [{ ...localVm, status: 'ACTIVE' }];
			return settings.holdsForDisks ? [localVm] : [];
		};
		this.#copyKv();
		this.#copyCephClients();
	}

	/** Whether a host has lost a network, still sends heartbeats, and is not going to be fenced. */
	#isStillInUse(host: string): boolean {
		const { settings } = this.input;
		const healths = settings.networks.map((network) => {
			const isDown = this.cloud.networks.linkDownSince(host, network) !== null;
			return [network, isDown ? 'down' : 'up'] as const;
		});
		return (
			settings.fencing.mode === 'none' &&
			healths.some(([, health]) => health === 'down') &&
			keepsHeartbeats(Object.fromEntries(healths), settings)
		);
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

	get elapsedSeconds(): number {
		return this.cloud.time.seconds - warmUpSeconds;
	}

	/** The first controller that reaches the hub's leader. The operator reads its check. */
	get firstWorkingController(): Controller | undefined {
		const { controllers, networks } = this.cloud;
		return controllers.find(({ name, settings }) => networks.reachesLeader(name, settings.hub));
	}

	// Failures

	#addEvent(at: number, hosts: readonly string[], text: string): void {
		this.injectedEvents.push({ at, hosts, text });
	}

	/** Disconnects hosts from all networks, or from one. */
	cut(
		hosts: readonly string[],
		text: string,
		{ at = 0, until = Infinity, on, keepsRunning, bmc }: CutOptions,
	): void {
		const { cloud } = this;
		const [from, to] = [warmUpSeconds + at, warmUpSeconds + until];
		const cutAll = () => {
			for (const host of hosts) {
				if (bmc) this.#bmcReadings.set(host, bmc);
				const isController = this.input.controllers.includes(host);
				if (isController && !on && !keepsRunning)
					cloud.stopController(host, from, to, { isReboot: true });
				else cloud.networks.cut(host, from, to, on === undefined ? undefined : [on]);
			}
		};
		// Several hosts are detected seconds apart, which matters with a short `confirm`. A single host
		// is detected after the typical time.
		const typicalRandom =
			(assumedTimes.gossip.seconds - minDetectionSeconds) /
			(maxDetectionSeconds - minDetectionSeconds);
		if (hosts.length > 1) cutAll();
		else cloud.time.withFixedRandom(typicalRandom, cutAll);
		this.#addEvent(at, hosts, text);
	}

	/** The hosts panic, and their crash kernels send from the hub's network. */
	panic(hosts: readonly string[]): void {
		this.cut(hosts, 'kernel panic: it writes a crash dump', {});
		for (const host of hosts)
			this.cloud.crashKernels.boot(host, warmUpSeconds, this.input.settings.hub);
	}

	shutDown(hosts: readonly string[]): void {
		for (const host of hosts) {
			this.cloud.networks.leave(host, warmUpSeconds);
			this.#bmcReadings.set(host, 'off');
		}
		this.#addEvent(0, hosts, 'shut down cleanly');
	}

	makeMasakariUnreachable(until: number): void {
		this.cloud.masakari.makeUnreachable(warmUpSeconds, warmUpSeconds + until);
		this.#addEvent(0, [], "Masakari's API becomes unavailable");
		this.#addEvent(until, [], "Masakari's API is available again");
	}

	/** The controllers stay off until the operator arrives. */
	stopControllers(names: readonly string[]): void {
		for (const name of names)
			this.cloud.stopController(name, warmUpSeconds, warmUpSeconds + this.operatorArrivesAt, {
				isReboot: true,
			});
		this.#addEvent(0, names, 'powered off');
	}

	whenReported(host: string, action: (at: number) => void): void {
		const { masakari, time } = this.cloud;
		if (masakari.stoppedNotifications.some((row) => row.host === host))
			action(Math.round(this.elapsedSeconds));
		else time.after(5, () => this.whenReported(host, action));
	}

	// Operator actions

	switchOff(hosts: readonly string[]): void {
		for (const host of hosts) {
			this.#bmcReadings.set(host, 'off');
			this.cloud.networks.cut(host, this.cloud.time.seconds);
		}
	}

	/**
	 * Starts the real `hostmonitor recover` on a simulated controller. It proceeds with virtual time.
	 */
	startRecoverCommand(
		argv: readonly string[],
		signal: AbortSignal,
		onRefusal: (text: string) => void,
	): void {
		const { cloud, firstWorkingController: machine } = this;
		if (!machine) return;
		const process = new Process(cloud.time, cloud.faults);
		const context = openContext({ environment: cloud, machine, process, observer: {} }, 0, 0);
		const open = async () => ({ ...context, config: { kvPrefix: 'hostmonitor' }, requester: null });
		const call = {
			argv,
			env: { SUDO_USER: 'you' },
			signal,
			open,
			log: () => {},
			printToStderr: () => {},
		};
		process
			.sleep(0)
			.then(() => recover.run(call))
			.catch((error: unknown) => {
				if (error instanceof HostmonitorError) onRefusal(error.message);
				else cloud.bugs.push(error);
			});
	}
}
