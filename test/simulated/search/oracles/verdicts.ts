/** Collects what the oracles find in one play: violations, and the excuses that were needed. */

import { type Excuse, holdSeconds } from './excuses.ts';

export type Oracle =
	| 'two-writers'
	| 'needless'
	| 'silent-outage'
	| 'not-recovered'
	| 'leftover'
	| 'needless-page'
	| 'bad-advice'
	| 'false-vms'
	| 'false-event'
	| 'false-finding'
	| 'false-screen'
	| 'disagreement'
	| 'throws';
export type Harm = `${Oracle}/${string}`;

export interface Violation {
	readonly harm: Harm;
	/** Seconds since the start. */
	readonly at: number;
	readonly text: string;
}

/** The tests of whether each excuse applies now. The first that does is counted. */
export type Excuses = Partial<Record<Excuse, () => boolean>>;

/** The oracles for lasting harms look this often. */
export const tickSeconds = 5;

export class Verdicts {
	/** The first violation of each harm. */
	readonly violations: Violation[] = [];
	readonly excused = new Set<Excuse>();
	/** When a harm last grew. While one does, the story must go on. */
	grewAt = 0;
	/** By excuse, when it last kept a harm from growing. */
	readonly #heldAt = new Map<Excuse, number>();
	readonly #now: () => number;
	/** By lasting harm, for how many seconds it has had no excuse. */
	readonly #seconds = new Map<string, number>();

	constructor(now: () => number) {
		this.#now = now;
	}

	/** Records a violation, unless an excuse applies. */
	judge(harm: Harm, text: string, excuses: Excuses = {}): void {
		if (this.#findExcuse(excuses) || this.violations.some((other) => other.harm === harm)) return;
		this.violations.push({ harm, at: Math.round(this.#now()), text });
	}

	/** Counts a tick of a lasting harm, unless an excuse applies now. Returns its seconds so far. */
	countTick(key: string, excuses: Excuses): number {
		const excuse = this.#findExcuse(excuses);
		if (excuse) {
			this.#heldAt.set(excuse, this.#now());
		} else {
			this.grewAt = this.#now();
			this.#seconds.set(key, this.secondsOf(key) + tickSeconds);
		}
		return this.secondsOf(key);
	}

	/** Ends a lasting harm. If it recurs, it is counted anew. */
	restart(key: string): void {
		this.#seconds.delete(key);
	}

	secondsOf(key: string): number {
		return this.#seconds.get(key) ?? 0;
	}

	/** The longest time that the manual gives any of the holds which excuse a harm now. */
	get pendingHoldSeconds(): number {
		const pending = [...this.#heldAt].filter(([, at]) => at >= this.#now() - tickSeconds);
		return Math.max(0, ...pending.map(([excuse]) => holdSeconds[excuse] ?? 0));
	}

	get longestHarmSeconds(): number {
		return Math.max(0, ...this.#seconds.values());
	}

	#findExcuse(excuses: Excuses): Excuse | undefined {
		const excuse = (Object.keys(excuses) as Excuse[]).find((name) => excuses[name]?.());
		if (excuse) this.excused.add(excuse);
		return excuse;
	}
}
