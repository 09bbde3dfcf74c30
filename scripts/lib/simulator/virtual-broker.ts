/** Simulates the compute hosts' queues in RabbitMQ, and its management API. */

import type { Process } from './process.ts';

const answerSeconds = 0.05;

export class VirtualBroker {
	/** The management API alone refuses connections. */
	isApiAway = false;
	/** These hosts are in a cell for which hostmonitor's user has no permissions. */
	hostsInOtherCell: ReadonlySet<string> = new Set();
	/** The requests that wait for a host which is not connected. */
	#waiting: { readonly to: string; readonly deliver: () => void }[] = [];
	readonly #hostsWithoutQueue = new Set<string>();

	hasQueue(host: string): boolean {
		return !this.#hostsWithoutQueue.has(host);
	}

	/** No sender declares a queue, so a request to a host without one is dropped. */
	enqueue(to: string, deliver: () => void): void {
		if (this.hasQueue(to)) this.#waiting.push({ to, deliver });
	}

	deleteQueue(host: string): void {
		this.#hostsWithoutQueue.add(host);
		this.#waiting = this.#waiting.filter(({ to }) => to !== host);
	}

	/** A nova-compute that is connected declares its queue, and takes what has waited there. */
	consume(host: string): void {
		const waiting = this.#waiting.filter(({ to }) => to === host);
		this.#waiting = this.#waiting.filter(({ to }) => to !== host);
		this.#hostsWithoutQueue.delete(host);
		for (const { deliver } of waiting) deliver();
	}

	/** Returns hostmonitor's client. `isAway` says whether all of RabbitMQ is. */
	openClient(process: Process, hosts: () => readonly string[], isAway: () => boolean) {
		const error = 'connection refused';
		const isVisible = (host: string) => !this.hostsInOtherCell.has(host);
		const answers = async () => {
			await process.sleep(answerSeconds);
			return !this.isApiAway && !isAway();
		};
		return {
			readQueueHosts: async () => {
				if (!(await answers())) return { ok: false, error } as const;
				const names = hosts().filter((host) => isVisible(host) && this.hasQueue(host));
				return { ok: true, names: new Set(names) } as const;
			},
			deleteQueues: async (names: readonly string[]) => {
				if (!(await answers())) return new Map(names.map((name) => [name, error]));
				for (const name of names.filter(isVisible)) this.deleteQueue(name);
				return new Map<string, string>();
			},
		};
	}
}
