/**
 * Searches for stories in which the product harms somebody, on all cores.
 *
 *     npm run search -- [--seed N] [--stories N]   plays new stories, and shrinks those that fail
 *         --known                                  also shrinks a story of each known harm
 *     npm run search -- FILE…                      replays stories. With one file it prints the log
 *     npm run search -- --kept                     replays those of test/search/stories/
 *         --exact                                  skips no idle cycle, to confirm a finding
 *
 * It ends with `N passed, N failed`. A new story fails if it shows a harm that is not known, and a
 * story from a file if its harms are not exactly its `known` ones.
 */

import { mkdirSync, writeFileSync } from 'node:fs';
import { isDeepStrictEqual, parseArgs } from 'node:util';
import { isMainThread } from 'node:worker_threads';
import { type Case, explains } from './causes.ts';
import { explore } from './explore.ts';
import { keptFiles, knownCases, readStory } from './kept.ts';
import { type Excuse, excuses } from './oracles/excuses.ts';
import type { Violation } from './oracles/verdicts.ts';
import { play } from './play.ts';
import { storyLines } from './story.ts';
import { Workers } from './workers.ts';

const outputFolder = '.cache/search';

const print = (lines: readonly string[]) =>
	console.log(lines.map((line) => `    ${line}`).join('\n'));
const violationLine = ({ harm, at, text }: Violation) => `=> ${harm} at ${at} s: ${text}`;

function printCounts<Name extends string>(
	title: string,
	names: readonly Name[],
	noteOf: (name: Name) => string,
): void {
	const countOf = (name: Name) => String(names.filter((other) => other === name).length);
	console.log(title);
	print(
		[...new Set(names)]
			.sort()
			.map((name) => `${countOf(name).padStart(5)}  ${name.padEnd(40)}${noteOf(name)}`.trimEnd()),
	);
}

/** Shrinks and prints the cases that no earlier one explains, the shortest first. */
async function printCauses(seed: number, cases: readonly Case[], workers: Workers): Promise<void> {
	mkdirSync(outputFolder, { recursive: true });
	const printAllOf = async (harm: Case['harm']) => {
		const causes: Case[] = [];
		const own = cases.filter((one) => one.harm === harm);
		for (const one of own.sort((a, b) => a.story.steps.length - b.story.steps.length)) {
			if (causes.some((cause) => explains(cause, one))) continue;
			const { story, played } = await workers.run(one.story, harm);
			const file = `${outputFolder}/${seed}-${harm.replace('/', '-')}-${causes.push({ story, harm })}.json`;
			writeFileSync(file, `${JSON.stringify(story)}\n`);
			console.log(`${harm}: npm run search -- ${file}`);
			print([...storyLines(story), ...played.violations.map(violationLine)]);
		}
	};
	await Promise.all([...new Set(cases.map(({ harm }) => harm))].map(printAllOf));
}

/** Returns whether each story has passed. */
async function search(seed: number, count: number, shrinksKnown: boolean): Promise<boolean[]> {
	const [known, workers, startMs] = [knownCases(), new Workers(), performance.now()];
	const isKnown = (one: Case) => known.some((cause) => explains(cause, one));
	const [results, excused, found]: [boolean[], Excuse[], Case[]] = [[], [], []];
	for await (const { story, played } of explore(seed, count, (one) => workers.run(one))) {
		const cases = played.violations.map(({ harm }) => ({ story, harm }));
		results.push(cases.every(isKnown));
		excused.push(...played.excused);
		found.push(...cases);
	}
	const perSecond = (1000 * count) / (performance.now() - startMs);
	await printCauses(seed, shrinksKnown ? found : found.filter((one) => !isKnown(one)), workers);
	await workers.close();
	printCounts('Stories by excuse:', excused, (name) => excuses[name]);
	printCounts(
		'Stories by harm:',
		found.map(({ harm }) => harm),
		(harm) => `${found.filter((one) => one.harm === harm && isKnown(one)).length} known`,
	);
	console.log(`${perSecond.toFixed(1)} stories a second`);
	return results;
}

async function replay(files: readonly string[], isExact: boolean): Promise<boolean[]> {
	const results: boolean[] = [];
	for (const file of files) {
		const { known = [], ...story } = readStory(file);
		const { violations, log } = await play(story, { isExact });
		const isAsKnown = isDeepStrictEqual(
			violations.map(({ harm }) => harm).sort(),
			known.toSorted(),
		);
		console.log(
			`${isAsKnown ? '✔' : '✖'} ${file}${known.length > 0 ? `, known: ${known.join(', ')}` : ''}`,
		);
		if (files.length === 1) print([...storyLines(story), '', ...log, '']);
		if (files.length === 1 || !isAsKnown)
			print(violations.length > 0 ? violations.map(violationLine) : ['no harm']);
		results.push(isAsKnown);
	}
	return results;
}

function parseCount(option: string, text: string): number {
	if (!/^\d+$/.test(text)) throw new Error(`--${option} ${text}: expected a whole number`);
	return Number(text);
}

async function main(): Promise<void> {
	const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const;
	const options = { seed: text, stories: text, known: flag, kept: flag, exact: flag };
	const { values, positionals } = parseArgs({ options, allowPositionals: true });
	const { seed = '1', stories = '1000', known = false, exact = false } = values;
	const files = [...(values.kept ? keptFiles() : []), ...positionals];
	const results =
		files.length > 0
			? await replay(files, exact)
			: await search(parseCount('seed', seed), parseCount('stories', stories), known);
	const passed = results.filter(Boolean).length;
	console.log(`${passed} passed, ${results.length - passed} failed`);
	if (passed < results.length) process.exitCode = 1;
}

if (isMainThread) await main();
