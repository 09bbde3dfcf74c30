/**
 * Simulates a cloud in virtual time. Its controllers run the product's real checks and handlers,
 * started the way Consul agents start them.
 */

import { runFencingJob } from '#core/act/fencing-job.ts';
import type { Context } from '#core/context.ts';
import { refreshSnapshot, runCycle, runCyclesUntilIdle } from '#core/cycle.ts';
import { kdumpCandidatesByAddress } from '#core/decide/host/crash-kernel.ts';
import { heartbeatsKey } from '#core/decide/host/heartbeats.ts';
import { hasFastGossip } from '#core/decide/host/outage.ts';
import { emptySnapshot } from '#core/decide/network/snapshot.ts';
import type { Plan } from '#core/decide/plan.ts';
import { noCephClients, withCephClients } from '#core/decide/recovery/block-address.ts';
import { aggregateWatch } from '#core/decide/watches.ts';
import { deviceLockFolder } from '#core/device-lock.ts';
import { listenForCrashKernels } from '#core/kdump-listener.ts';
import type { Override } from '#core/model/kv.ts';
import type { Settings } from '#core/model/settings.ts';
import type { FencingJob } from '#core/schema/fencing-job.ts';
import { outboxKey } from '#core/schema/kv/outbox.ts';
import { annotationKey } from '#core/schema/kv/stored-keys.ts';
import { recordHandlerRun } from '#core/store.ts';
import { addressOn } from './agent.ts';
import { assumedTimes } from './assumed-times.ts';
import { type ControllerState, type Environment, type Observer, openContext } from './context.ts';
import { VirtualCrashKernels } from './crash-kernels.ts';
import { idleSeconds } from './idle-cycles.ts';
import { Journal } from './journal.ts';
import { Machine } from './machine.ts';
import { MasakariEngine } from './masakari-engine.ts';
import { Networks } from './networks.ts';
import { VirtualPower } from './power.ts';
import { noFaults, Process } from './process.ts';
import { type Random, randomFor } from './random.ts';
import { Timeline } from './timeline.ts';
import { VirtualCeph } from './virtual-ceph.ts';
import { createExpiringKv, type VirtualKv } from './virtual-kv.ts';
import { VirtualMasakari } from './virtual-masakari.ts';
import { VirtualNova } from './virtual-nova.ts';

export interface Controller extends ControllerState {
	/** False if its watches never fire. The periodic check must then be enough for a recovery. */
	hasWatches: boolean;
	/**
	 * The last handler of each watch. `needsRerun` is set if the watch fired while it was running.
	 */
	readonly handlers: Map<string, { readonly process: Process; needsRerun: boolean }>;
	readonly runningProcesses: Set<Process>;
	/** The plan of its last check. */
	lastPlan: Plan | null;
	/** Its checks can be skipped until that time, as long as the cloud's fingerprint is unchanged. */
	idle: { readonly fingerprint: string; readonly until: number } | null;
}

/**
 * The time limits of the executables, in seconds from their start: their own timeout, the agent's
 * SIGKILL, and the latest times for a POST to Masakari (`lastPost`) and for fencing (`fence`).
 */
const timeLimits = {
	check: { timeout: 25, killed: 30, lastPost: 9, fence: 22 },
	aggregate: { timeout: 90, killed: Infinity, lastPost: 60, fence: 85 },
	fenceHost: { timeout: 900, killed: Infinity, lastPost: 0, fence: 880 },
	listenKdump: { timeout: 180, killed: Infinity, lastPost: 150, fence: 175 },
	snapshot: { timeout: 20, killed: Infinity, lastPost: 0, fence: 0 },
	events: { timeout: 80, killed: Infinity, lastPost: 0, fence: 0 },
	masakari: { timeout: 45, killed: Infinity, lastPost: 0, fence: 0 },
	fencing: { timeout: 110, killed: Infinity, lastPost: 0, fence: 70 },
	command: { timeout: 700, killed: Infinity, lastPost: 0, fence: 0 },
};
export type Executable = keyof typeof timeLimits;
const [checkIntervalSeconds, throttledIntervalSeconds] = [10, 35];
/** The KV prefix that `aggregate-hosts` watches. Every other watch is named after its network. */
const snapshotsPrefix = 'networks/';

const foldersThatNoCycleReads = [outboxKey, deviceLockFolder];

const storageNetworkOf = ({ fencing, networks, hub }: Settings): string =>
	fencing.block ?? networks.find((name) => name === 'storage') ?? networks.at(-1) ?? hub;

/** A cloud that has been healthy for a long time, and stays so until a fault is injected. */
export class Cloud implements Environment {
	readonly time: Timeline;
	readonly hosts: readonly string[];
	readonly controllers: readonly Controller[];
	readonly networks: Networks;
	readonly kv: VirtualKv;
	readonly masakari: VirtualMasakari;
	readonly engine: MasakariEngine;
	readonly nova: VirtualNova;
	readonly power: VirtualPower;
	readonly ceph: VirtualCeph;
	readonly crashKernels: VirtualCrashKernels;
	readonly journal = new Journal();
	readonly blockingQueries = new Map<() => void, string>();
	/** Unexpected errors that the product has thrown. */
	readonly bugs: unknown[] = [];
	/** Whether to skip checks that would have the same result as the previous one. */
	skipsIdleCycles = false;
	/**
	 * While true, a controller runs its check only as often as is needed to keep its view and its BMC
	 * readings from expiring.
	 */
	isThrottled = false;
	faults = () => noFaults;
	observerOf: (machine: ControllerState) => Observer = () => ({});
	readonly #seed: number;
	readonly #randoms = new Map<string, Random>();
	readonly #machines = new Map<string, Machine>();

	constructor(
		seed: number,
		hosts: readonly string[],
		settings: Settings,
		controllers: number | readonly string[] = 3,
		epochMs?: number,
	) {
		const time = new Timeline(seed, epochMs);
		const servers =
			typeof controllers === 'number'
				? Array.from({ length: controllers }, (_, i) => `c${i + 1}`)
				: controllers;
		const networks = new Networks(time, settings.networks, servers, hosts);
		if (hasFastGossip(settings))
			networks.detectionTimeFactor = assumedTimes.fastGossip.seconds / assumedTimes.gossip.seconds;
		const hasLeader = () => servers.some((name) => networks.reachesLeader(name, settings.hub));
		this.#seed = seed;
		this.time = time;
		this.hosts = hosts;
		this.networks = networks;
		this.kv = createExpiringKv(time, hasLeader);
		this.masakari = new VirtualMasakari(hosts, time);
		this.crashKernels = new VirtualCrashKernels(time);
		for (const name of [...hosts, ...servers])
			this.#machines.set(name, new Machine(name, settings.hub, this));
		this.ceph = new VirtualCeph(storageNetworkOf(settings), this);
		this.nova = new VirtualNova(settings.heartbeatNetwork ?? settings.hub, this);
		this.engine = new MasakariEngine(this);
		this.power = new VirtualPower(this);
		this.#connectParts(servers);
		this.controllers = servers.map((name) => ({
			name,
			bootedAt: -time.between(1000, 1e6),
			clockOffsetMs: time.between(-2000, 2000),
			reachesMasakari: true,
			hubOutage: null,
			settings,
			digest: 'first',
			hasWatches: time.chance(0.5),
			handlers: new Map(),
			runningProcesses: new Set(),
			lastPlan: null,
			idle: null,
		}));
		for (const network of settings.networks) {
			const up = Object.fromEntries(hosts.map((host) => [host, addressOn(network, host)]));
			this.put(`${snapshotsPrefix}${network}`, { ...emptySnapshot, up, servers });
			for (const controller of this.controllers) {
				networks.agentOf(controller.name, network).onCatalogChange = () =>
					this.#fireWatch(controller, network);
			}
		}
		this.put(annotationKey('heartbeats', heartbeatsKey), { version: 1, hosts: {} });
		if (settings.fencing.block) this.recordCephClients(settings.fencing.block);
		for (const controller of this.controllers) {
			time.after(time.between(0, checkIntervalSeconds), () =>
				this.#runCheckPeriodically(controller, null),
			);
		}
	}

	#connectParts(servers: readonly string[]): void {
		const { journal, nova, networks, masakari } = this;
		masakari.onAccepted = (row) => this.engine.accept(row);
		networks.onLinkChange = (node) => journal.emit('change', node);
		journal.on('change', (name) => {
			this.#machines.get(name)?.refresh();
			nova.refresh(name);
			masakari.changeCount++;
		});
		journal.on('happening', (happening, name) => {
			if (happening === 'stop') nova.onKernelStop(name);
			if (happening === 'boot') nova.onBoot(name);
			if (!servers.includes(name)) return;
			if (happening === 'stop') this.#stopAgents(name);
			if (happening === 'boot') this.#startAgents(name, true);
		});
	}

	machine(name: string): Machine {
		const machine = this.#machines.get(name);
		if (machine === undefined) throw new Error(`no machine is called ${name}`);
		return machine;
	}

	randomOf(part: string): Random {
		const random = this.#randoms.get(part) ?? randomFor(this.#seed, part);
		this.#randoms.set(part, random);
		return random;
	}

	/** Stores what `checks/fencing` would find in Ceph while all hosts are up. */
	recordCephClients(network: string): void {
		const up = Object.fromEntries(this.hosts.map((host) => [host, addressOn(network, host)]));
		const clients = this.ceph.clientsOn();
		const record = withCephClients(noCephClients, clients, { ...emptySnapshot, up });
		this.put(annotationKey('ceph-clients', network), record);
	}

	// Operator actions

	put(key: string, value: unknown): void {
		this.kv.putCas(key, JSON.stringify(value), this.kv.read(key)?.ModifyIndex ?? 0);
	}

	/** Returns an override that an operator sets now. Without `seconds` it never expires. */
	newOverride(seconds?: number): Override {
		const override = { who: 'ann', why: 'work', at: this.time.wallTimeMs };
		return seconds === undefined ? override : { ...override, until: override.at + seconds * 1000 };
	}

	/** Writes what `hostmonitor recover` would write, at that time. */
	recoverAt(at: number, hosts: readonly string[]): void {
		this.time.at(at, () => {
			for (const host of hosts)
				this.put(`recover/${host}`, { version: 1, ...this.newOverride(900) });
		});
	}

	// Controller faults

	controller(name: string): Controller {
		const controller = this.controllers.find((candidate) => candidate.name === name);
		if (controller === undefined) throw new Error(`no controller is called ${name}`);
		return controller;
	}

	/** Kills every process of a controller now. A reboot also resets its uptime. */
	killProcesses(name: string, { isReboot = false } = {}): void {
		const controller = this.controller(name);
		for (const process of [...controller.runningProcesses]) process.end('killed');
		if (isReboot) Object.assign(controller, { bootedAt: this.time.seconds, hubOutage: null });
	}

	/** Takes a controller away for a while. Unless it reboots, only its agents start anew. */
	stopController(name: string, from: number, to = Infinity, { isReboot = false } = {}): void {
		this.time.at(from, () => this.#stopAgents(name));
		this.time.at(to, () => this.#startAgents(name, isReboot));
		this.networks.cut(name, from, to, undefined, 'stop');
	}

	#stopAgents(name: string): void {
		this.networks.stoppedControllers.add(name);
		this.killProcesses(name);
	}

	#startAgents(name: string, isReboot: boolean): void {
		this.networks.restartAgents(name);
		this.killProcesses(name, { isReboot });
	}

	/**
	 * Reloads the controller's hub agent, which starts a handler. Returns whether the previous
	 * handler is still running beside the new one.
	 */
	reloadHubAgent(name: string): boolean {
		const controller = this.controller(name);
		const previous = controller.handlers.get(snapshotsPrefix);
		this.#startHandler(controller, snapshotsPrefix);
		return previous?.process.isAlive === true;
	}

	// Checks and handlers, as Consul agents run them

	/** Starts a process on a controller, with the time limits of this executable. */
	spawn(
		controller: Controller,
		executable: Executable,
		body: (context: Context, process: Process) => Promise<void>,
	) {
		const { timeout, killed, lastPost, fence } = timeLimits[executable];
		const process = new Process(this.time, this.faults);
		const run = {
			environment: this,
			machine: controller,
			process,
			observer: this.observerOf(controller),
		};
		controller.runningProcesses.add(process);
		process.onEnd(() => controller.runningProcesses.delete(process));
		process.after(timeout, () => process.end('exit'));
		this.time.after(killed, () => process.end('killed'));
		process
			.effect(() => openContext(run, lastPost, fence))
			.then((context) => body(context, process))
			.catch((error: unknown) => {
				if (!(error instanceof Error && error.name === 'HostmonitorError')) this.bugs.push(error);
			})
			.finally(() => process.end('exit'));
		return process;
	}

	startFencingProcess(name: string, job: FencingJob): Process {
		return this.spawn(this.controller(name), 'fenceHost', (context) => runFencingJob(job, context));
	}

	startKdumpListener(name: string): void {
		const { crashKernels } = this;
		if (crashKernels.listeners.get(name)?.isAlive) return;
		const listener = this.spawn(this.controller(name), 'listenKdump', (context, process) =>
			listenForCrashKernels(context, crashKernels.openPort(process, context.clock.uptime), 120),
		);
		crashKernels.listeners.set(name, listener);
	}

	/**
	 * Runs the check at its interval. Like Consul, it starts none while the previous one is running.
	 */
	#runCheckPeriodically(controller: Controller, previous: Process | null): void {
		const runCheckCycle = async (context: Context) => {
			const [fingerprint, startedAt] = [this.#fingerprintFor(controller), this.time.seconds];
			const { plan } = await runCycle(context, { isCheck: true });
			const isUnchanged = this.skipsIdleCycles && fingerprint === this.#fingerprintFor(controller);
			controller.lastPlan = plan;
			controller.idle = isUnchanged ? { fingerprint, until: startedAt + idleSeconds(plan) } : null;
		};
		const isSkipped =
			previous?.isAlive ||
			this.networks.stoppedControllers.has(controller.name) ||
			this.#trySkipCycle(controller);
		const process = isSkipped ? previous : this.spawn(controller, 'check', runCheckCycle);
		this.time.after(checkIntervalSeconds, () => this.#runCheckPeriodically(controller, process));
	}

	/** Returns a text that changes whenever an input of a cycle changes, apart from the time. */
	#fingerprintFor({ digest, bootedAt, clockOffsetMs, reachesMasakari }: Controller): string {
		const { kv, networks, masakari } = this;
		const controllerState = [digest, bootedAt, clockOffsetMs, reachesMasakari];
		return [
			kv.highestIndexOutside(foldersThatNoCycleReads),
			networks.changeCount,
			masakari.changeCount,
			masakari.isUnreachable,
			controllerState,
		].join();
	}

	/**
	 * Returns true if the next cycle can be skipped. For an idle cycle it renews the session of the
	 * controller's view instead.
	 */
	#trySkipCycle(controller: Controller): boolean {
		const { name, idle, lastPlan, bootedAt } = controller;
		const secondsSinceCycle = this.time.seconds - bootedAt - (lastPlan?.world.uptime ?? -Infinity);
		// Only a cycle starts the listener again. A late one would let a crash kernel's message expire.
		const needsListener =
			this.isThrottled &&
			this.crashKernels.listeners.get(name)?.isAlive === false &&
			lastPlan !== null &&
			[...kdumpCandidatesByAddress(lastPlan.world).values()].some(
				({ host }) => this.machine(host).announcesDump,
			);
		if (needsListener) return false;
		if (this.isThrottled && secondsSinceCycle > 0 && secondsSinceCycle < throttledIntervalSeconds)
			return true;
		if (
			!idle ||
			idle.until < this.time.seconds ||
			idle.fingerprint !== this.#fingerprintFor(controller)
		)
			return false;
		return this.kv.renewSession(this.kv.read(`controllers/${name}`)?.Session ?? '');
	}

	onWritten(key: string): void {
		for (const [wake, folder] of this.blockingQueries) {
			if (key.startsWith(folder) && this.blockingQueries.delete(wake)) wake();
		}
		if (!key.startsWith(snapshotsPrefix)) return;
		for (const controller of this.controllers) this.#fireWatch(controller, snapshotsPrefix);
	}

	/**
	 * A watch runs one handler at a time. If it fires meanwhile, the handler runs again afterwards.
	 */
	#fireWatch(controller: Controller, watch: string): void {
		if (!controller.hasWatches) return;
		this.time.after(this.time.between(0.01, 0.1), () => {
			const previous = controller.handlers.get(watch);
			if (previous?.process.isAlive) previous.needsRerun = true;
			else if (!this.networks.stoppedControllers.has(controller.name))
				this.#startHandler(controller, watch);
		});
	}

	#startHandler(controller: Controller, watch: string): void {
		const aggregate = async (context: Context) => {
			const { snapshotIndex } = await runCyclesUntilIdle(context, timeLimits.aggregate.lastPost);
			await recordHandlerRun(context, aggregateWatch, snapshotIndex);
		};
		const process =
			watch === snapshotsPrefix
				? this.spawn(controller, 'aggregate', aggregate)
				: this.spawn(controller, 'snapshot', (context) => refreshSnapshot(context, watch));
		const handler = { process, needsRerun: false };
		controller.handlers.set(watch, handler);
		process.onEnd(() => {
			if (handler.needsRerun) this.#fireWatch(controller, watch);
		});
	}
}
