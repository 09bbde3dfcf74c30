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

import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { isDeepStrictEqual, parseArgs } from 'node:util';
import { isMainThread, parentPort, Worker } from 'node:worker_threads';
import { explore } from './explore.ts';
import { keptFiles, knownHarms, readStory } from './kept.ts';
import { type Excuse, excuses } from './oracles/excuses.ts';
import type { Harm, Violation } from './oracles/verdicts.ts';
import { play } from './play.ts';
import { shrink } from './shrink.ts';
import { type Story, storyLines } from './story.ts';

/** Larger batches grow deeper stories. Smaller ones keep all cores busy to the end. */
const batchSize = 200;
const outputFolder = '.cache/search';

interface Outcome {
	readonly story: Story;
	readonly violations: readonly Violation[];
	readonly excused: readonly Excuse[];
}

type Job =
	| {
			readonly kind: 'explore';
			readonly seed: number;
			readonly batch: number;
			readonly count: number;
	  }
	| { readonly kind: 'shrink'; readonly story: Story; readonly harm: Harm };

async function work(job: Job): Promise<Outcome[]> {
	const plays =
		job.kind === 'explore'
			? explore(job.seed, job.batch, job.count)
			: [await shrink(job.story, job.harm)];
	const outcomes: Outcome[] = [];
	for await (const { story, played } of plays)
		outcomes.push({ story, violations: played.violations, excused: [...played.excused] });
	return outcomes;
}

/** Returns the outcomes of each job, in the order of the jobs. */
async function onAllCores(jobs: readonly Job[]): Promise<Outcome[][]> {
	const results: Outcome[][] = [];
	const waiting = jobs.entries();
	const serve = async () => {
		const worker = new Worker(new URL(import.meta.url));
		for (const [i, job] of waiting) {
			worker.postMessage(job);
			[results[i]] = await once(worker, 'message');
		}
		await worker.terminate();
	};
	await Promise.all(jobs.slice(0, availableParallelism()).map(serve));
	return results;
}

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

/** Returns whether each story has passed. */
async function search(seed: number, count: number, shrinksKnown: boolean): Promise<boolean[]> {
	const [known, startMs] = [knownHarms(), performance.now()];
	const batches = Array.from({ length: Math.ceil(count / batchSize) }, (_, batch): Job => {
		return { kind: 'explore', seed, batch, count: Math.min(batchSize, count - batch * batchSize) };
	});
	const outcomes = (await onAllCores(batches)).flat();
	const perSecond = (1000 * count) / (performance.now() - startMs);
	const found = outcomes.flatMap(({ story, violations }) =>
		violations.map(({ harm }) => ({ story, harm })),
	);
	// The story with the fewest steps comes last, and so stays in the map.
	const byHarm = new Map(
		found
			.toSorted((a, b) => b.story.steps.length - a.story.steps.length)
			.map((one) => [one.harm, one]),
	);
	const toShrink = [...byHarm.values()].filter(({ harm }) => shrinksKnown || !known.has(harm));
	const shrunk = await onAllCores(toShrink.map((one) => ({ kind: 'shrink', ...one })));
	mkdirSync(outputFolder, { recursive: true });
	for (const [i, { story, violations }] of shrunk.flat().entries()) {
		const harm = toShrink[i]?.harm ?? '';
		const file = `${outputFolder}/${seed}-${harm.replace('/', '-')}.json`;
		writeFileSync(file, `${JSON.stringify(story)}\n`);
		console.log(`${harm}: npm run search -- ${file}`);
		print([...storyLines(story), ...violations.map(violationLine)]);
	}
	printCounts(
		'Stories by excuse:',
		outcomes.flatMap(({ excused }) => excused),
		(name) => excuses[name],
	);
	printCounts(
		'Stories by harm:',
		found.map(({ harm }) => harm),
		(harm) => (known.has(harm) ? 'known' : ''),
	);
	console.log(`${perSecond.toFixed(1)} stories a second`);
	return outcomes.map(({ violations }) => violations.every(({ harm }) => known.has(harm)));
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
else parentPort?.on('message', async (job: Job) => parentPort?.postMessage(await work(job)));
