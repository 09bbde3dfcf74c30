/** The faults that keep nodes off one network. Several may hit a node at once. */

/**
 * `link`: a cable or a switch port. `stop`: the machine does not run. `firewall`: only Consul's ports
 * are dropped. `hang`: the agent is stalled, and its kernel still accepts connections.
 */
export type FaultKind = 'link' | 'stop' | 'firewall' | 'hang';

export class Links {
	readonly #faults = new Map<string, FaultKind[]>();
	readonly #offlineSince = new Map<string, number>();

	add(node: string, kind: FaultKind, now: number): void {
		this.#faults.getOrInsert(node, []).push(kind);
		if (!this.isOnline(node) && !this.#offlineSince.has(node)) this.#offlineSince.set(node, now);
	}

	remove(node: string, kind: FaultKind): void {
		const faults = this.#faults.get(node) ?? [];
		if (faults.includes(kind)) faults.splice(faults.indexOf(kind), 1);
		if (this.isOnline(node)) this.#offlineSince.delete(node);
	}

	has(node: string, kind: FaultKind): boolean {
		return this.#faults.get(node)?.includes(kind) === true;
	}

	/** Whether the node's agent is disconnected, for any reason. */
	isCut(node: string): boolean {
		return Boolean(this.#faults.get(node)?.length);
	}

	/** Whether the node runs and has its link, so that all but Consul works. */
	isOnline(node: string): boolean {
		return !this.has(node, 'link') && !this.has(node, 'stop');
	}

	/** Whether connections to and from its agent's port get through. */
	passesProbes(node: string): boolean {
		return this.isOnline(node) && !this.has(node, 'firewall');
	}

	offlineSince(node: string): number | null {
		return this.#offlineSince.get(node) ?? null;
	}
}
