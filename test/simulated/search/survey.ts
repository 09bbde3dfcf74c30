/**
 * Judges a fixed set of stories: the single faults, the pairs or the variants. They are short, so
 * none is shrunk. A run stores one story for each harm and set of verbs, and the list of all failures.
 */

import {
	appendFileSync,
	existsSync,
	mkdirSync,
	readdirSync,
	readFileSync,
	rmSync,
	statSync,
	writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { type Case, findCauseOfUnshrunk, isIntolerable } from './causes.ts';
import { readOpenCases } from './kept.ts';
import { outputFolder, printCounts, printFound, storeStory, Totals } from './output.ts';
import type { Story } from './story.ts';
import type { Outcome } from './workers.ts';

const failuresIn = (folder: string) => join(folder, 'failures.jsonl');
/** A replay of failures has this folder, so that the list of the run itself is kept. */
export const replayName = 'failed';
const storiesPerProgressLine = 500;

const groupOf = ({ harm, story }: Case) =>
	`${harm.replace('/', '-')}--${[...new Set(story.steps.map((step) => step.do))].sort().join('+')}`;

/** Prints the first failure of each group as it comes. Returns whether each story has passed. */
export async function survey(name: string, outcomes: AsyncIterable<Outcome>): Promise<boolean[]> {
	const [totals, openCases, folder] = [new Totals(), readOpenCases(), join(outputFolder, name)];
	const [failedGroups, stored]: [string[], Set<string>] = [[], new Set()];
	rmSync(folder, { recursive: true, force: true });
	mkdirSync(folder, { recursive: true });
	writeFileSync(failuresIn(folder), '');
	for await (const outcome of outcomes) {
		const { story, played } = outcome;
		let hasFailed = false;
		for (const { harm, text } of played.violations) {
			const found = { harm, text, story };
			const openCase = findCauseOfUnshrunk(found, openCases);
			if (openCase) {
				totals.openFaults.push(openCase.name);
				continue;
			}
			const isFailure = isIntolerable(found);
			const file = join(folder, isFailure ? '' : 'counted', `${groupOf(found)}.json`);
			hasFailed ||= isFailure;
			if (isFailure) failedGroups.push(groupOf(found));
			if (stored.has(file)) continue;
			stored.add(file);
			storeStory(file, story);
			if (isFailure) printFound(file, outcome, harm);
		}
		if (hasFailed) appendFileSync(failuresIn(folder), `${JSON.stringify(story)}\n`);
		totals.add(outcome, !hasFailed);
		if (totals.results.length % storiesPerProgressLine === 0)
			console.log(`-- ${totals.results.length} stories played`);
	}
	printCounts(`Failures by harm and verbs, in ${folder}/:`, failedGroups);
	totals.print();
	return totals.results;
}

function lastRunFolder(): string {
	const endedAt = (folder: string) => statSync(failuresIn(folder)).mtimeMs;
	const [last] = (existsSync(outputFolder) ? readdirSync(outputFolder) : [])
		.filter((name) => name !== replayName)
		.map((name) => join(outputFolder, name))
		.filter((folder) => existsSync(failuresIn(folder)))
		.sort((a, b) => endedAt(b) - endedAt(a));
	if (!last) throw new Error(`--failed: ${outputFolder}/ has no run of --pairs or --variants`);
	return last;
}

/** Returns the stories that failed in the runs with these folders, or else in the last run. */
export const readFailures = (folders: readonly string[]): Story[] =>
	(folders.length > 0 ? folders : [lastRunFolder()])
		.flatMap((folder) => readFileSync(failuresIn(folder), 'utf8').split('\n'))
		.filter(Boolean)
		.map((line) => JSON.parse(line));
