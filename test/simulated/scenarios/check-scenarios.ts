/**
 * Runs the scenarios and checks their results. `run.ts` bundles this file, and documents its usage.
 */

import type { Scenario } from './scenario.ts';
import { runScenario, scenarios } from './scenarios.ts';

/**
 * Runs a scenario once. Returns the seconds from each failure to its report, and every deviation
 * from the expected result.
 */
async function checkRun(
	scenario: Scenario,
	run: number,
): Promise<{ delays: number[]; deviations: string[] }> {
	const cloud = await runScenario(scenario, run);
	const delays: number[] = [];
	const deviations: string[] = [];
	const unmatched = cloud.masakari.stoppedNotifications;
	for (const [host, since, minDelay = 0] of scenario.expected.toReversed()) {
		const i = unmatched.findIndex((row) => row.host === host && row.createdAt >= since + minDelay);
		const [found] = i < 0 ? [] : unmatched.splice(i, 1);
		if (found) delays.push(found.createdAt - since);
		else deviations.push(`${host} is missed`);
	}
	for (const row of unmatched)
		deviations.push(`${row.host} is reported at ${row.createdAt.toFixed(0)}`);
	const hostsBy = {
		poweredOff: [...cloud.power.poweredOff],
		forcedDown: cloud.hosts.filter((host) => cloud.nova.serviceOf(host).flags.isForcedDown),
	};
	for (const action of ['poweredOff', 'forcedDown'] as const) {
		const actual = hostsBy[action].sort().join();
		if (actual !== (scenario[action] ?? []).join()) deviations.push(`${action} is [${actual}]`);
	}
	const blocked = [...cloud.ceph.blocked].map((address) => address.split('.')[0]).sort();
	if (blocked.join() !== (scenario.blocked ?? []).join())
		deviations.push(`blocked is [${blocked}]`);
	return { delays, deviations };
}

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
		const { delays, deviations } = await checkRun(scenario, run);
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
