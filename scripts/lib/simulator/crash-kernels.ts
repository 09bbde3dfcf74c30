/** Simulates hosts that panic and run `fence_kdump_send`, and the controllers' UDP port. */

import type { Received, ReceiveMessages } from '../../../handlers/lib/io/kdump.ts';
import { addressOn } from './agent.ts';
import type { Networks } from './networks.ts';
import type { Process } from './process.ts';
import type { Timeline } from './timeline.ts';

/** The default interval of `fence_kdump_send`. */
const intervalSeconds = 10;
/** The assumed times from a panic to the first message, and to the end of the dump. */
const [bootSeconds, dumpSeconds] = [20, 180];

export class VirtualCrashKernels {
	/** By controller, the process that has its port. */
	readonly listeners = new Map<string, Process>();
	readonly #ports = new Map<Process, (address: string) => void>();
	readonly #time: Timeline;
	readonly #networks: Networks;

	constructor(time: Timeline, networks: Networks) {
		this.#time = time;
		this.#networks = networks;
	}

	/** Boots the crash kernel of a host that panics at `panicAt`. It brings up only `network`. */
	boot(host: string, panicAt: number, network: string, until = panicAt + dumpSeconds): void {
		const from = panicAt + bootSeconds;
		this.#networks.setProbeResult(host, from, 'refused', [network]);
		this.#networks.setProbeResult(host, until, null, [network]);
		this.send(addressOn(network, host), from, until);
	}

	/** Sends messages from an address to all controllers for a while. */
	send(address: string, from: number, until: number): void {
		for (let at = from; at < until; at += intervalSeconds) {
			this.#time.at(at, () => {
				for (const deliver of this.#ports.values()) deliver(address);
			});
		}
	}

	/** Opens the port for a process. `now` is the wall clock of its controller. */
	openPort<Sender>(process: Process, now: () => number): ReceiveMessages<Sender> {
		const kept = new Map<string, Received<Sender>>();
		let wanted: ReadonlyMap<string, Sender> = new Map();
		let wake = () => {};
		this.#ports.set(process, (address) => {
			const sender = wanted.get(address);
			if (sender === undefined) return;
			kept.set(address, { sender, at: now() });
			process.after(0, wake);
		});
		process.onEnd(() => this.#ports.delete(process));
		return async (senders, waitMs) => {
			wanted = senders;
			await new Promise<void>((resolve) => {
				wake = resolve;
				process.after(kept.size > 0 ? 0 : waitMs / 1000, resolve);
			});
			const messages = [...kept.values()];
			kept.clear();
			return messages;
		};
	}
}
