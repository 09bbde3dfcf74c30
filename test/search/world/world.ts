/**
 * The ground truth of a story. It adds machines, VMs, Nova, Masakari's engine and Ceph's sessions to
 * the simulator's cloud, and knows no rule of the product.
 */

import type { Ceph } from '../../../handlers/lib/io/ceph/ceph.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';
import { addressOn } from '../../../scripts/lib/simulator/agent.ts';
import { Cloud } from '../../../scripts/lib/simulator/cloud.ts';
import { noFaults, type Process } from '../../../scripts/lib/simulator/process.ts';
import type { Random } from '../../../scripts/lib/simulator/random.ts';
import {
	controllersOf,
	type Feature,
	hostsOf,
	randomFor,
	type Setup,
	type Story,
} from '../story.ts';
import type { HostTrait } from '../vocabulary.ts';
import { Compute } from './compute.ts';
import { Engine } from './engine.ts';
import { type Action, createHistory, type Happening } from './history.ts';
import { Machine } from './machines.ts';
import { type CommandLine, Programs, type SentEvent } from './programs.ts';
import type { Stage } from './stage.ts';

/** Is told what happens in a world. */
export interface Listener {
	onAction(action: Action, host: string, sentAt: number): void;
	onHappening(happening: Happening, host: string): void;
	onEvent(event: SentEvent): void;
	onNote(text: string): void;
}

/** The time of one request to Ceph, and for how long its monitors keep a silent client. */
const [cephRequestSeconds, cephSessionSeconds] = [2, 300];
const everyPostIsIrregular = { ...noFaults, irregularAnswer: 1 };

export class World implements Stage {
	readonly setup: Setup;
	readonly hosts: readonly string[];
	readonly controllers: readonly string[];
	readonly cloud: Cloud;
	readonly history = createHistory(() => this.now);
	readonly machines: readonly Machine[];
	readonly compute: Compute;
	readonly engine: Engine;
	readonly programs: Programs;
	readonly events: SentEvent[] = [];
	readonly #seed: number;
	readonly #streams = new Map<string, Random>();
	readonly #listener: Listener;

	/** With `isExact`, no idle cycle is skipped, and all controllers have watches. That is slower. */
	constructor({ seed, setup }: Story, config: Config, listener: Listener, isExact: boolean) {
		[this.#seed, this.#listener, this.setup] = [seed, listener, setup];
		[this.hosts, this.controllers] = [hostsOf(setup), controllersOf(setup)];
		const cloud = new Cloud(seed, this.hosts, config.settings, this.controllers);
		this.cloud = cloud;
		cloud.skipsIdleCycles = !isExact;
		// One controller with watches keeps the product's pace, and each further one costs time.
		for (const [i, controller] of cloud.controllers.entries())
			controller.hasWatches = isExact || i === seed % setup.controllers;
		cloud.networks.randomOf = (node) => this.randomOf(`gossip ${node}`);
		this.machines = [...new Set([...this.hosts, ...this.controllers])].map(
			(name) => new Machine(name, this),
		);
		this.compute = new Compute(
			this,
			this.hosts.map((host) => this.machine(host)),
		);
		this.engine = new Engine(this, this.compute);
		this.programs = new Programs(this, config, (event) => {
			this.events.push(event);
			listener.onEvent(event);
		});
		this.#connectBmcs();
		cloud.adaptContext = (context, process) => ({
			...context,
			nova: this.compute.openNova(process, () => this.#reachesNova(context.self)),
			...(context.ceph && { ceph: this.#openCeph(process, context.self) }),
		});
		this.refresh();
	}

	// The stage

	get now(): number {
		return this.cloud.time.seconds;
	}

	has(feature: Feature): boolean {
		return this.setup.features.includes(feature);
	}

	hasLink(machine: string, network: string): boolean {
		return !this.history('link-down', machine, network).isTrue;
	}

	randomOf(part: string): Random {
		const stream = this.#streams.get(part) ?? randomFor(this.#seed, part);
		this.#streams.set(part, stream);
		return stream;
	}

	refresh(): void {
		const { cloud, history } = this;
		for (const machine of this.machines) machine.refresh();
		this.compute.refresh();
		for (const controller of cloud.controllers)
			controller.reachesMasakari =
				this.hasLink(controller.name, 'management') && !history('masakari-away').isTrue;
		// Without its broker, Masakari stores a notification, and does not answer.
		const refuses = history('masakari-refuses').isTrue;
		cloud.masakari.irregularAnswers = [{ status: refuses ? 503 : null, isStored: !refuses }];
		const faults = refuses || history('rabbitmq-away').isTrue ? everyPostIsIrregular : noFaults;
		cloud.faults = () => faults;
		// Otherwise the simulator would go on skipping idle cycles.
		cloud.masakari.changeCount++;
	}

	after(seconds: number, change: () => void): void {
		this.cloud.time.after(seconds, () => {
			change();
			this.refresh();
		});
	}

	onAction(action: Action, host: string, sentAt = this.now): void {
		this.#listener.onAction(action, host, sentAt);
		this.history(action, host).mark();
	}

	onHappening(happening: Happening, host: string): void {
		this.history(happening, host).mark();
		this.#listener.onHappening(happening, host);
	}

	// Queries

	machine(name: string): Machine {
		const machine = this.machines.find((candidate) => candidate.name === name);
		if (!machine) throw new Error(`no machine is called ${name}`);
		return machine;
	}

	/** Returns the controllers that run, and whose agents work on these networks. */
	workingControllers(on = ['management']): string[] {
		const isConnected = (name: string, network: string) =>
			this.hasLink(name, network) && !this.history('agent-unreachable', name, network).isTrue;
		return this.controllers.filter(
			(name) =>
				this.history('running', name).isTrue && on.every((network) => isConnected(name, network)),
		);
	}

	hasQuorum(network: string): boolean {
		const isMajority = 2 * this.workingControllers([network]).length > this.controllers.length;
		return isMajority && !this.history('consul-stalls', network).isTrue;
	}

	traitsOf(host: string): HostTrait[] {
		const { state } = this.machine(host);
		const { isEnabled } = this.compute.serviceOf(host);
		const vms = this.compute.vmsOn(host);
		const traits: Record<HostTrait, boolean> = {
			powered: state !== 'off',
			running: state === 'running',
			'down-with-vms': state !== 'running' && vms.length > 0,
			dead: state === 'off' || state === 'hung',
			paged: this.events.some(({ level, hosts }) => level === 'critical' && hosts.includes(host)),
			evacuated: this.compute.awaitsCleanUp(host),
			'out-of-service':
				state === 'running' && (!isEnabled || this.history('forced-down', host).was()),
			'has-stopped-vms': state === 'running' && vms.some(({ down }) => down),
		};
		return (Object.keys(traits) as HostTrait[]).filter((trait) => traits[trait]);
	}

	// The operator

	/** The controller that an operator would log in to. */
	get desk(): string | undefined {
		const working = this.workingControllers();
		return working.find((name) => !this.history('clock-wrong', name).isTrue) ?? working[0];
	}

	/** Runs `hostmonitor`, and resolves with whether it succeeded. */
	async command(line: CommandLine, controller = this.desk): Promise<boolean> {
		const { ok, text } = controller
			? await this.programs.command(controller, line)
			: { ok: false, text: 'no controller runs' };
		this.#listener.onNote(
			`$ hostmonitor ${line.join(' ')}: ${ok ? '' : 'REFUSED: '}${text.replaceAll('\n', ' ')}`,
		);
		return ok;
	}

	/** Reboots a machine in good order. A controller's systemd unit announces that. */
	reboot(name: string): void {
		const machine = this.machine(name);
		if (machine.state !== 'running') return;
		if (machine.isController) void this.command(['shutting-down'], name);
		machine.reboot();
	}

	// What the product reaches

	#reachesNova(controller: string): boolean {
		const isAway =
			this.history('nova-away').isTrue || this.history('controller-loses-nova', controller).isTrue;
		return !isAway && this.hasLink(controller, 'management');
	}

	#connectBmcs(): void {
		const { power } = this.cloud;
		const [first = '', second = ''] = this.hosts;
		if (this.has('wrong-bmc')) power.wrongBmcs.set(first, second);
		if (this.has('shared-bmc'))
			for (const host of this.hosts.slice(0, 3)) power.singleLoginDevices.set(host, 'pdu');
		power.bmcReading = (host, controller) => {
			if (this.history('bmc-silent', host).isTrue || !this.hasLink(controller, 'management'))
				return 'nothing';
			return this.machine(host).state === 'off' ? 'off' : 'on';
		};
		power.cutPower = (host, sentAt) => {
			const machine = this.machine(host);
			this.history('power-off-sent', host).mark();
			if (machine.state === 'off') return;
			this.onAction('power-off', host, sentAt);
			machine.enter('off');
			machine.isOffByProduct = true;
		};
	}

	#openCeph(process: Process, controller: string): Ceph {
		const { history } = this;
		const addressOf = (host: string) => addressOn('storage', host);
		return async (action, address) => {
			await process.sleep(cephRequestSeconds);
			if (history('ceph-monitors-away').isTrue || !this.hasLink(controller, 'storage'))
				return { ok: false, error: 'no answer' };
			const host = this.hosts.find((name) => addressOf(name) === address);
			if (
				host &&
				(action === 'block' || action === 'unblock') &&
				history('blocked', host).isTrue !== (action === 'block')
			) {
				this.onAction(action, host, this.now - cephRequestSeconds);
				history('blocked', host).set(action === 'block');
				this.refresh();
			}
			const isListed = (name: string) =>
				action === 'clients'
					? history('uses-ceph', name).was(cephSessionSeconds)
					: history('blocked', name).isTrue;
			return { ok: true, addresses: this.hosts.filter(isListed).map(addressOf) };
		};
	}
}
