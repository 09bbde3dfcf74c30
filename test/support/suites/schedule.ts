/** Runs suites side by side, as far as the machine's cores and the suites' resources allow. */

import type { Suite } from './suite.ts';

type Demand = Pick<Suite, 'cores' | 'exclusive'>;

/** Whether a suite may start beside those that are running. Any suite may run alone. */
export function canStart(suite: Demand, running: readonly Demand[], cores: number): boolean {
	if (running.length === 0) return true;
	if (suite.exclusive && running.some(({ exclusive }) => exclusive === suite.exclusive))
		return false;
	return running.reduce((sum, one) => sum + one.cores, suite.cores) <= cores;
}

/**
 * Calls `run` once for each suite, the earlier ones first where they fit. `run` must not reject.
 */
export async function runSideBySide<T extends Demand>(
	suites: readonly T[],
	cores: number,
	run: (suite: T) => Promise<void>,
): Promise<void> {
	const waiting = new Set(suites);
	const running = new Map<T, Promise<unknown>>();
	while (waiting.size + running.size > 0) {
		for (const suite of waiting) {
			if (!canStart(suite, [...running.keys()], cores)) continue;
			waiting.delete(suite);
			running.set(
				suite,
				run(suite).then(() => running.delete(suite)),
			);
		}
		await Promise.race(running.values());
	}
}
