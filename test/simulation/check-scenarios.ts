/** Plays the scenes for `run.ts`, which says how. */

import type { Scenario } from './scenario.ts';
import { runScenario, scenarios } from './scenarios.ts';

/** Plays a scene once. Returns the seconds from each cut to its report, and what is not as the scene says. */
async function play(scene: Scenario, run: number): Promise<{ delays: number[]; wrong: string[] }> {
	const cloud = await runScenario(scene, run);
	const delays: number[] = [];
	const wrong: string[] = [];
	const rest = cloud.masakari.told;
	for (const [host, since, soonest = 0] of scene.expected.toReversed()) {
		const i = rest.findIndex((row) => row.host === host && row.createdAt >= since + soonest);
		const [found] = i < 0 ? [] : rest.splice(i, 1);
		if (found) delays.push(found.createdAt - since);
		else wrong.push(`${host} is missed`);
	}
	for (const row of rest) wrong.push(`${row.host} is reported at ${row.createdAt.toFixed(0)}`);
	for (const what of ['poweredOff', 'forcedDown'] as const) {
		const got = [...cloud.power[what]].sort().join();
		if (got !== (scene[what] ?? []).join()) wrong.push(`${what} is [${got}]`);
	}
	return { delays, wrong };
}

const runs = Number(process.env['RUNS'] ?? 20);
const [, , word = ''] = process.argv;
const scenes = scenarios.filter(({ name }) => name.includes(word));
if (scenes.length === 0) {
	console.error(`no scene has "${word}" in its name`);
	process.exitCode = 64;
}
for (const scene of scenes) {
	const all: number[] = [];
	for (let run = 1; run <= runs; run++) {
		const { delays, wrong } = await play(scene, run);
		all.push(...delays);
		if (wrong.length === 0) continue;
		console.log(`WRONG in run ${run} of "${scene.name}": ${wrong.join(', ')}`);
		process.exitCode = 1;
	}
	all.sort((a, b) => a - b);
	const got = `${all.length} of ${scene.expected.length * runs}`;
	const some = [all.at(0), all.at(all.length >> 1), all.at(-1)].map((delay) => delay?.toFixed(0));
	const took = all.length > 0 ? `${some.join(' / ')} s` : '';
	console.log(`${scene.name.padEnd(74)} ${got.padEnd(12)} ${took}`.trimEnd());
}
