/** Seeded random numbers, so that the same seed repeats a simulation exactly. */

/** Returns a generator of numbers from 0 to 1. Mulberry32 is small, fast and random enough here. */
function seededRandom(seed: number): () => number {
	let state = seed | 0;
	return () => {
		state = (state + 0x6d2b79f5) | 0;
		let t = Math.imul(state ^ (state >>> 15), 1 | state);
		t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
		return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32;
	};
}

export class Random {
	/** Returns a random number from 0 to 1. */
	random: () => number;

	constructor(seed: number) {
		this.random = seededRandom(seed);
	}

	between(from: number, to: number): number {
		return from + this.random() * (to - from);
	}

	chance(probability: number): boolean {
		return this.random() < probability;
	}

	/** Runs `action` with every random number fixed at `value`. */
	withFixedRandom(value: number, action: () => void): void {
		const { random } = this;
		this.random = () => value;
		action();
		this.random = random;
	}

	pick<T>(items: readonly T[]): T | undefined {
		return items[Math.floor(this.between(0, items.length))];
	}
}

/**
 * Returns the random numbers of one part of a simulation. With a single stream, a change of one part
 * would change every later race.
 */
export function randomFor(seed: number, part: string): Random {
	let hash = Math.imul(seed, 0x9e3779b1);
	for (const letter of part) hash = Math.imul(hash ^ letter.charCodeAt(0), 0x01000193);
	return new Random(hash);
}
