/** Plays the random stories of a seed: to find new faults, and to measure the rate of each harm. */

import { type Case, findSameCause, isOnlyCounted, kindOf } from './causes.ts';
import { explore } from './explore.ts';
import { cloudKindOf } from './generator.ts';
import { readOpenCases } from './kept.ts';
import type { Harm } from './oracles/verdicts.ts';
import { outputFolder, printCounts, printFound, storeStory, Totals } from './output.ts';
import type { Workers } from './workers.ts';

const fileOf = (seed: number, index: number, harm: Harm) =>
	`${outputFolder}/${seed}-${index}-${harm.replace('/', '-')}.json`;

/** Prints the first story of each kind, shrunk, as soon as it is found. Returns whether each has passed. */
export async function searchRandomly(
	workers: Workers,
	seed: number,
	count: number,
	isFailure: (found: Case) => boolean,
): Promise<boolean[]> {
	const [totals, openCases, kinds] = [new Totals(), readOpenCases(), new Set<string>()];
	const clouds: string[] = [];
	console.log(`Seed ${seed}, ${count} stories`);
	for await (const outcome of explore(seed, count, (story) => workers.run(story))) {
		let hasFailed = false;
		for (const { harm, text } of outcome.played.violations) {
			// One story in twenty has such a harm, and shrinking it takes dozens of plays.
			if (isOnlyCounted({ harm, story: outcome.story })) continue;
			const shrunk = await workers.run(outcome.story, { shrinkTo: harm });
			const found = { harm, text, story: shrunk.story };
			const openCase = findSameCause(found, openCases);
			if (openCase) {
				totals.openFaults.push(openCase.name);
				continue;
			}
			hasFailed ||= isFailure(found);
			if (kinds.has(kindOf(found))) continue;
			kinds.add(kindOf(found));
			const file = fileOf(seed, totals.results.length, harm);
			storeStory(file, shrunk.story);
			printFound(file, shrunk, harm);
		}
		totals.add(outcome, !hasFailed);
		clouds.push(cloudKindOf(outcome.story.setup));
	}
	printCounts('Stories by cloud:', clouds);
	totals.print();
	return totals.results;
}
