/**
 * Searches for stories in which the product harms somebody, on all cores.
 *
 *     npm run search -- [--seed N] [--stories N]   plays new stories, and shrinks those that fail
 *         --serious                                counts all harms, but fails only on serious ones
 *     npm run search -- FILE…                      replays stories. With one file it prints the log
 *     npm run search -- --kept                     replays those of stories/ and open-faults/
 *         --exact                                  skips no idle cycle, to confirm a finding
 *
 * It ends with `N passed, N failed`. A story fails if it shows a harm that has no excuse, and whose
 * cause is not in `open-faults.ts`.
 */

import { mkdirSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { isMainThread } from 'node:worker_threads';
import { findSameCause, isSerious, kindOf } from './causes.ts';
import { explore } from './explore.ts';
import { keptFiles, readOpenCases, readStory } from './kept.ts';
import { type Excuse, excuses } from './oracles/excuses.ts';
import type { Harm, Violation } from './oracles/verdicts.ts';
import { play } from './play.ts';
import { storyLines } from './story.ts';
import { type Outcome, Workers } from './workers.ts';

const outputFolder = '.cache/search';

const print = (lines: readonly string[]) =>
	console.log(lines.map((line) => `    ${line}`).join('\n'));
const violationLine = ({ harm, at, text }: Violation) => `=> ${harm} at ${at} s: ${text}`;

function printCounts<Name extends string>(
	title: string,
	names: readonly Name[],
	noteOf: (name: Name, count: number) => string = () => '',
): void {
	const countOf = (name: Name) => names.filter((other) => other === name).length;
	console.log(names.length > 0 ? title : `${title} none`);
	if (names.length === 0) return;
	print(
		[...new Set(names)]
			.sort()
			.map((name) =>
				`${String(countOf(name)).padStart(5)}  ${name.padEnd(40)}${noteOf(name, countOf(name))}`.trimEnd(),
			),
	);
}

/** Prints a shrunk story, and stores it for a replay. `name` says where it came from. */
function printFound(name: string, { story, played }: Outcome, harm: Harm): void {
	const file = `${outputFolder}/${name}-${harm.replace('/', '-')}.json`;
	mkdirSync(outputFolder, { recursive: true });
	writeFileSync(file, `${JSON.stringify(story)}\n`);
	console.log(`${harm}: npm run search -- ${file}`);
	print([...storyLines(story), ...played.violations.map(violationLine)]);
}

/** Prints the first story of each kind as soon as it is found. Returns whether each has passed. */
async function search(
	seed: number,
	count: number,
	isFailure: (harm: Harm) => boolean,
): Promise<boolean[]> {
	const [workers, startMs] = [new Workers(), performance.now()];
	const [excused, harms, results]: [Excuse[], Harm[], boolean[]] = [[], [], []];
	const openCases = readOpenCases();
	const openFaultsSeen: string[] = [];
	const kinds = new Set<string>();
	console.log(`Seed ${seed}, ${count} stories`);
	for await (const { story, played } of explore(seed, count, (one) => workers.run(one))) {
		excused.push(...played.excused);
		let hasFailed = false;
		for (const { harm } of played.violations) {
			harms.push(harm);
			const shrunk = await workers.run(story, harm);
			const found = { harm, story: shrunk.story };
			const openCase = findSameCause(found, openCases);
			if (openCase) {
				openFaultsSeen.push(openCase.name);
				continue;
			}
			if (!kinds.has(kindOf(found))) printFound(`${seed}-${results.length}`, shrunk, harm);
			kinds.add(kindOf(found));
			hasFailed ||= isFailure(harm);
		}
		results.push(!hasFailed);
	}
	const perSecond = (1000 * count) / (performance.now() - startMs);
	await workers.close();
	printCounts('Stories by excuse:', excused, (name) => excuses[name]);
	printCounts(
		'Stories by harm:',
		harms,
		(harm, stories) => `1 in ${Math.round(count / stories)}${isSerious(harm) ? ', serious' : ''}`,
	);
	printCounts('Of these, by open fault:', openFaultsSeen);
	console.log(`${perSecond.toFixed(1)} stories a second`);
	return results;
}

async function replay(files: readonly string[], isExact: boolean): Promise<boolean[]> {
	const results: boolean[] = [];
	for (const file of files) {
		const story = readStory(file);
		const { violations, log } = await play(story, { isExact });
		const isHarmless = violations.length === 0;
		console.log(`${isHarmless ? '✔' : '✖'} ${file}`);
		if (files.length === 1) print([...storyLines(story), '', ...log, '']);
		print(violations.map(violationLine));
		results.push(isHarmless);
	}
	return results;
}

/** An open fault must still show its harm, or the manual would warn of what has been mended. */
async function replayOpenFaults(): Promise<boolean[]> {
	const results: boolean[] = [];
	for (const { file, story, harm } of readOpenCases()) {
		const { violations } = await play(story, { stopAt: harm });
		const isOpen = violations.some((violation) => violation.harm === harm);
		console.log(
			isOpen
				? `✔ ${file} is still open`
				: `✖ ${file} shows no ${harm}: if that is mended, move it to stories/`,
		);
		results.push(isOpen);
	}
	return results;
}

function parseCount(option: string, text: string): number {
	if (!/^\d+$/.test(text)) throw new Error(`--${option} ${text}: expected a whole number`);
	return Number(text);
}

async function main(): Promise<void> {
	const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const;
	const options = { seed: text, stories: text, kept: flag, exact: flag, serious: flag };
	const { values, positionals } = parseArgs({ options, allowPositionals: true });
	const { seed = '1', stories = '1000', exact = false } = values;
	const files = [...(values.kept ? keptFiles() : []), ...positionals];
	const results =
		files.length > 0
			? await replay(files, exact)
			: await search(
					parseCount('seed', seed),
					parseCount('stories', stories),
					values.serious ? isSerious : () => true,
				);
	if (values.kept) results.push(...(await replayOpenFaults()));
	const passed = results.filter(Boolean).length;
	console.log(`${passed} passed, ${results.length - passed} failed`);
	if (passed < results.length) process.exitCode = 1;
}

if (isMainThread) await main();
