/**
 * Runs the scenarios and checks their results. `run.ts` bundles this file, and documents its usage.
 */

import { judge } from './judge.ts';
import { runScenario, scenarios } from './scenarios.ts';

const runs = Number(process.env['RUNS'] ?? 20);
const [, , filter = ''] = process.argv;
const selected = scenarios.filter(({ name }) => name.includes(filter));
if (selected.length === 0) {
	console.error(`no scenario has "${filter}" in its name`);
	process.exitCode = 64;
}
const nameWidth = Math.max(...selected.map(({ name }) => name.length));
for (const scenario of selected) {
	const allDelays: number[] = [];
	for (let run = 1; run <= runs; run++) {
		const { delays, deviations } = judge(scenario, await runScenario(scenario, run));
		allDelays.push(...delays);
		if (deviations.length === 0) continue;
		console.log(`WRONG in run ${run} of "${scenario.name}": ${deviations.join(', ')}`);
		process.exitCode = 1;
	}
	allDelays.sort((a, b) => a - b);
	const actual = `${allDelays.length} of ${scenario.expected.length * runs}`;
	const minMedianMax = [allDelays.at(0), allDelays.at(allDelays.length >> 1), allDelays.at(-1)].map(
		(delay) => delay?.toFixed(0),
	);
	const took = allDelays.length > 0 ? `${minMedianMax.join(' / ')} s` : '';
	console.log(`${scenario.name.padEnd(nameWidth)} ${actual.padEnd(12)} ${took}`.trimEnd());
}
