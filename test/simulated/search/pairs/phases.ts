/** The phases of a fault, taken from what happened when it was played alone. */

import type { Moment } from '../script.ts';
import type { When } from '../story.ts';

export interface Phase {
	readonly at: When;
	readonly traits: Moment['traits'];
	/** The fault has ended. */
	readonly isAfterEnd: boolean;
}

/** A shorter time between two moments is one phase. */
const longGapSeconds = 20;
/** This long before Masakari finishes, Nova is moving the VMs. */
const leadSeconds = 4;
/** The last moment is followed by a phase of this length. */
const aftermathSeconds = 60;

/**
 * Returns the time of the fault itself, and a time just after each moment of its first machine. A long
 * wait for the next moment, such as the grace period or Masakari's, adds its middle and its end.
 */
export function phasesOf(all: readonly Moment[]): Phase[] {
	const begin = all.findIndex(({ name }) => name === 'a');
	const subject = all[begin]?.host;
	const moments = all.slice(begin).filter(({ host }) => !subject || host === subject);
	const end = moments.findIndex(({ name }) => name === 'end of (a)');
	return moments.flatMap(({ name, at, traits }, i) => {
		const next = moments[i + 1];
		const gap = next ? Math.floor(next.at - at) : aftermathSeconds;
		const offsets = [
			...(i === 0 ? [0, 3] : gap >= 1 ? [1] : []),
			...(gap >= longGapSeconds ? [Math.floor(gap / 2)] : []),
			...(gap >= longGapSeconds && next ? [gap - leadSeconds] : []),
		];
		const isAfterEnd = end >= 0 && i >= end;
		return offsets.map((seconds): Phase => ({ at: [name, seconds], traits, isAfterEnd }));
	});
}
