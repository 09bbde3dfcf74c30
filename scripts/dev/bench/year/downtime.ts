/** Turns the true states of a sample's VMs into downtime, up to the moment when an operator repairs the rest. */

import { operatorSeconds } from './faults.ts';

/** How many VMs are down, and how many run on two hosts, from this time on. */
export interface VmCounts {
	readonly at: number;
	readonly down: number;
	/** Those whose old copy has its disk or the tenant network, even if that copy is blocked in Ceph. */
	readonly twice: number;
	/** Those of them whose storage lets both copies write. */
	readonly twoWriters: number;
}

export interface Downtime {
	/** Summed over the VMs. */
	readonly downSeconds: number;
	readonly twiceSeconds: number;
	readonly twoWritersSeconds: number;
	/** The VMs that were still down when the operator responded. */
	readonly leftToOperator: number;
	/** Null if no operator was needed so far. */
	readonly repairedAt: number | null;
}

export const isFaulty = ({ down, twice }: VmCounts): boolean => down + twice > 0;

/**
 * When the site's other monitoring pages: whenever more VMs are down, or more run twice. Only these
 * pages call the operator, so that every monitor gets the same help.
 */
function pageTimesOf(history: readonly VmCounts[]): number[] {
	const isWorse = ({ down, twice }: VmCounts, i: number) =>
		down > (history[i - 1]?.down ?? 0) || twice > (history[i - 1]?.twice ?? 0);
	return history.filter(isWorse).map(({ at }) => at);
}

/**
 * Adds up a history until `now`. The first operator who finds a VM down or running twice repairs
 * all of them at once, so what the simulation shows after that does not count.
 */
export function measureDowntime(history: readonly VmCounts[], now: number): Downtime {
	const sums = { downSeconds: 0, twiceSeconds: 0, twoWritersSeconds: 0 };
	const responses = pageTimesOf(history).map((at) => at + operatorSeconds);
	for (const [i, counts] of history.entries()) {
		if (!isFaulty(counts)) continue;
		const until = history[i + 1]?.at ?? now;
		const repairedAt = responses.find((at) => at >= counts.at) ?? Infinity;
		const seconds = Math.min(until, repairedAt) - counts.at;
		sums.downSeconds += counts.down * seconds;
		sums.twiceSeconds += counts.twice * seconds;
		sums.twoWritersSeconds += counts.twoWriters * seconds;
		if (repairedAt <= until) return { ...sums, leftToOperator: counts.down, repairedAt };
	}
	return { ...sums, leftToOperator: 0, repairedAt: null };
}
