/** A host or a controller, which crashes, dumps its memory, loses its power, and boots again. */

import { addressOn } from './agent.ts';
import { assumedTimes } from './assumed-times.ts';
import type { VirtualCrashKernels } from './crash-kernels.ts';
import type { Journal } from './journal.ts';
import type { Networks } from './networks.ts';
import type { Timeline } from './timeline.ts';

export type MachineState = 'running' | 'booting' | 'hung' | 'dumping' | 'off';

interface Surroundings {
	readonly time: Timeline;
	readonly networks: Networks;
	readonly crashKernels: VirtualCrashKernels;
	readonly journal: Journal;
}

export class Machine {
	readonly name: string;
	state: MachineState = 'running';
	/** Counts the changes of its state. */
	life = 0;
	bootSeconds: number = assumedTimes.boot.seconds;
	/** The networks that its crash kernel brings up. It sends its messages on the first. */
	crashKernelNetworks: readonly string[];
	#isCrashKernelUp = false;
	readonly #refusesOn = new Set<string>();
	readonly #cloud: Surroundings;

	constructor(name: string, hub: string, cloud: Surroundings) {
		this.name = name;
		this.crashKernelNetworks = [hub];
		this.#cloud = cloud;
	}

	/** Whether the messages of its crash kernel reach the controllers. */
	get announcesDump(): boolean {
		return this.#refusesOn.has(this.crashKernelNetworks[0] ?? '');
	}

	/** Schedules a change, which is dropped if the machine's state changes before. */
	later(seconds: number, change: () => void): void {
		const { life } = this;
		this.#cloud.time.after(seconds, () => this.life === life && change());
	}

	enter(state: MachineState): void {
		const { networks, journal, time } = this.#cloud;
		const [wasRunning, runs] = [this.state === 'running', state === 'running'];
		this.state = state;
		this.life++;
		this.#isCrashKernelUp = false;
		if (wasRunning && !runs) networks.cut(this.name, time.seconds, Infinity, undefined, 'stop');
		if (runs && !wasRunning) networks.reconnect(this.name, undefined, 'stop');
		if (runs !== wasRunning) journal.emit('happening', runs ? 'boot' : 'stop', this.name);
		if (state === 'booting') this.later(this.bootSeconds, () => this.enter('running'));
		if (state === 'dumping')
			this.later(assumedTimes.crashKernel.seconds, () => this.#runCrashKernel());
		journal.emit('change', this.name);
	}

	/** Stops its kernel. It runs again after that time, unless its power was cut meanwhile. */
	stopFor(state: 'hung' | 'dumping' | 'off', seconds: number): void {
		this.enter(state);
		this.later(seconds, () => this.enter('running'));
	}

	/** The same, between these times. */
	fail(state: 'hung' | 'dumping' | 'off', from: number, to = Infinity): void {
		this.#cloud.time.at(from, () => this.stopFor(state, to - from));
	}

	/** Shuts it down cleanly. The agents of a compute host leave first, where they have a link. */
	shutDown(then: 'booting' | 'off'): void {
		const { networks, time } = this.#cloud;
		const isServer = networks.servers.includes(this.name);
		for (const network of isServer ? [] : networks.names) {
			if (!networks.on(network).isCut(this.name))
				networks.leaveNetwork(this.name, time.seconds, network);
		}
		this.later(isServer ? 13 : 5, () => this.enter(then));
	}

	/** Makes a crash kernel refuse the probes on each link that it has. */
	refresh(): void {
		const { networks, time } = this.#cloud;
		for (const network of this.crashKernelNetworks) {
			const refuses = this.#isCrashKernelUp && !networks.on(network).has(this.name, 'link');
			if (refuses === this.#refusesOn.has(network)) continue;
			this.#refusesOn[refuses ? 'add' : 'delete'](network);
			networks.setProbeResult(this.name, time.seconds, refuses ? 'refused' : null, [network]);
		}
	}

	#runCrashKernel(): void {
		const { crashKernels, journal } = this.#cloud;
		const wasUp = this.#isCrashKernelUp;
		this.#isCrashKernelUp = true;
		if (!wasUp) journal.emit('change', this.name);
		if (this.announcesDump)
			crashKernels.deliver(addressOn(this.crashKernelNetworks[0] ?? '', this.name));
		this.later(crashKernels.intervalSeconds, () => this.#runCrashKernel());
	}
}
