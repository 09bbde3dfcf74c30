/** The list of all scenarios, and how one of them is run on the simulator. */

import { createHash } from 'node:crypto';
import { Cloud } from '#cli/simulator/cloud.ts';
import { timersMs } from '#core/model/timers.ts';
import { settings } from '#test/support/memory/world.ts';
import { clearCaches } from '#test/support/simulator/memo.ts';
import { blockScenarios } from './blocks.ts';
import { convergedScenarios } from './converged.ts';
import { crashKernelScenarios } from './crash-kernels.ts';
import { earlyReturnScenarios } from './early-returns.ts';
import { gossipScenarios } from './gossip.ts';
import { partialFailureScenarios } from './partial-failures.ts';
import { hostNames, type Scenario } from './scenario.ts';
import { signsOfLifeScenarios } from './signs-of-life.ts';
import { singleHostScenarios } from './single-host.ts';
import { staleReachCheckScenarios } from './stale-reach-checks.ts';
import { stormScenarios } from './storms.ts';
import { totalOutageScenarios } from './total-outages.ts';

const defaultSettings = { ...settings, unreachableGraceMs: timersMs.unreachableGrace };

export const scenarios: readonly Scenario[] = [
	...singleHostScenarios,
	...stormScenarios,
	...gossipScenarios,
	...partialFailureScenarios,
	...signsOfLifeScenarios,
	...totalOutageScenarios,
	...convergedScenarios,
	...earlyReturnScenarios,
	...crashKernelScenarios,
	...blockScenarios,
	...staleReachCheckScenarios,
];

/**
 * Runs a scenario to its end, and returns the cloud. The scenario's name and the number of the run
 * seed the random numbers. `prepare` gets the cloud before anything happens in it.
 */
export async function runScenario(
	scenario: Scenario,
	run: number,
	prepare?: (cloud: Cloud) => void,
): Promise<Cloud> {
	clearCaches();
	const { hosts = 12, controllers, settings: changed } = scenario.options ?? {};
	const seed = createHash('sha256').update(`${scenario.name} ${run}`).digest().readInt32BE();
	const cloud = new Cloud(seed, hostNames(hosts), { ...defaultSettings, ...changed }, controllers);
	// Every 20th run skips no cycle, so that no scenario passes only because cycles are skipped.
	cloud.skipsIdleCycles = run % 20 !== 0;
	prepare?.(cloud);
	scenario.script(cloud);
	await cloud.time.runUntil(scenario.until);
	if (cloud.bugs.length > 0) throw cloud.bugs[0];
	return cloud;
}
