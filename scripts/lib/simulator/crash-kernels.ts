/** Simulates the messages of `fence_kdump_send`, and the controllers' UDP port for them. */

import type { Received, ReceiveMessages } from '#core/io/kdump.ts';
import type { Process } from './process.ts';
import type { Timeline } from './timeline.ts';

export class VirtualCrashKernels {
	/** The default interval of `fence_kdump_send`. */
	intervalSeconds = 10;
	/** By controller, the process that has its port. */
	readonly listeners = new Map<string, Process>();
	readonly #ports = new Map<Process, (address: string) => void>();
	readonly #time: Timeline;

	constructor(time: Timeline) {
		this.#time = time;
	}

	/** Delivers one message from an address to all controllers. */
	deliver(address: string): void {
		for (const deliver of this.#ports.values()) deliver(address);
	}

	/** Sends messages from an address for a while, whatever runs there. */
	send(address: string, from: number, until: number): void {
		for (let at = from; at < until; at += this.intervalSeconds)
			this.#time.at(at, () => this.deliver(address));
	}

	/** Opens the port for a process. `uptime` is that of its controller. */
	openPort<Sender>(process: Process, uptime: () => number): ReceiveMessages<Sender> {
		const kept = new Map<string, Received<Sender>>();
		let wanted: ReadonlyMap<string, Sender> = new Map();
		let wake = () => {};
		this.#ports.set(process, (address) => {
			const sender = wanted.get(address);
			if (sender === undefined) return;
			kept.set(address, { sender, at: uptime() });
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
