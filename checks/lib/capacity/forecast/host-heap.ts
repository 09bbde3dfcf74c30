/** A priority queue of hosts by their weight, for `mass-placement.ts`. Hosts are indexes into its arrays. */

export class HostHeap {
	readonly #hosts: Int32Array;
	/** The weight that each entry had when it was last sorted. */
	readonly #keys: Float64Array;
	readonly #weights: Float64Array;
	#size: number;
	/** How often an entry was sorted, as a measure of the work done. */
	sortCount = 0;

	/** `hosts` are sorted by `keys`, highest first. A host's entry in `weights` may fall, but never rise. */
	constructor(hosts: Int32Array, keys: Float64Array, weights: Float64Array) {
		this.#hosts = hosts.slice();
		this.#keys = keys.slice();
		this.#weights = weights;
		this.#size = hosts.length;
	}

	/** Returns the host with the highest weight now, or -1 if none is left. */
	best(): number {
		while (this.#size > 0) {
			const host = this.#hosts[0] as number;
			const weight = this.#weights[host] as number;
			if (this.#keys[0] === weight) return host;
			this.#sinkFromTop(host, weight);
		}
		return -1;
	}

	removeBest(): void {
		const last = --this.#size;
		this.#sinkFromTop(this.#hosts[last] as number, this.#keys[last] as number);
	}

	/** Puts a host back that was removed. */
	restore(host: number): void {
		const key = this.#weights[host] as number;
		let at = this.#size++;
		while (at > 0 && (this.#keys[(at - 1) >> 1] as number) < key) {
			this.#move((at - 1) >> 1, at);
			at = (at - 1) >> 1;
		}
		this.#hosts[at] = host;
		this.#keys[at] = key;
	}

	#sinkFromTop(host: number, key: number): void {
		const keys = this.#keys;
		let at = 0;
		for (let child = 1; child < this.#size; child = 2 * at + 1) {
			if (child + 1 < this.#size && (keys[child + 1] as number) > (keys[child] as number)) child++;
			if ((keys[child] as number) <= key) break;
			this.#move(child, at);
			at = child;
		}
		this.#hosts[at] = host;
		keys[at] = key;
		this.sortCount++;
	}

	#move(from: number, to: number): void {
		this.#hosts[to] = this.#hosts[from] as number;
		this.#keys[to] = this.#keys[from] as number;
	}
}
