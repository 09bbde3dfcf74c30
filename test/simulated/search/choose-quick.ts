/**
 * Chooses the kept stories of the tier `quick`: the quarter that takes the most branches of the product for
 * its CPU time. It runs as one bundle, in which V8 counts the blocks that each story enters.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import { type Profiler, Session } from 'node:inspector/promises';
import { basename } from 'node:path';
import { keptFiles, quickList, readStory } from './kept.ts';
import { play } from './play.ts';

/** Has a 1 for each character of the bundle that comes from the product. esbuild names each source file in a comment. */
function productMaskOf(bundle: string): Uint8Array {
	const mask = new Uint8Array(bundle.length);
	for (const { index, 1: file = '' } of bundle.matchAll(
		/^\/\/ (?:plain:\S*?)?((?:handlers|checks|scripts|test|node_modules)\/\S+)$/gm,
	))
		mask.fill(Number(/^(handlers|checks|scripts\/lib\/operate)\//.test(file)), index);
	return mask;
}

/** Plays each story, and returns the ranges of the bundle that V8 has counted in it, the outer ones first. */
async function playAll() {
	const session = new Session();
	session.connect();
	await session.post('Profiler.enable');
	await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
	const plays: { file: string; seconds: number; ranges: Profiler.CoverageRange[] }[] = [];
	for (const file of keptFiles()) {
		const before = process.threadCpuUsage();
		await play(readStory(file));
		const seconds = process.threadCpuUsage(before).user / 1e6;
		const { result } = await session.post('Profiler.takePreciseCoverage');
		const { functions = [] } = result.find(({ url }) => url === import.meta.url) ?? {};
		plays.push({ file, seconds, ranges: functions.flatMap(({ ranges }) => ranges) });
	}
	return plays;
}

const mask = productMaskOf(readFileSync(import.meta.filename, 'utf8'));
const plays = await playAll();
// V8 reports a block only if its count differs from that around it, so the blocks are those of all stories.
const blocks = [
	...new Set(plays.flatMap(({ ranges }) => ranges.map(({ startOffset }) => startOffset))),
].filter((offset) => mask[offset]);
const stories = plays.map(({ ranges, ...story }) => {
	const isEntered = new Uint8Array(mask.length);
	for (const { count, startOffset, endOffset } of ranges)
		isEntered.fill(Math.sign(count), startOffset, endOffset);
	return { ...story, blocks: new Set(blocks.filter((offset) => isEntered[offset])) };
});

const all = new Set(stories.flatMap((story) => [...story.blocks]));
const [missing, rest] = [new Set(all), new Set(stories)];
const gainOf = ({ blocks, seconds }: (typeof stories)[number]) =>
	blocks.intersection(missing).size / seconds;
while (rest.size > 0.75 * stories.length) {
	const best = [...rest]
		.map((story) => ({ story, gain: gainOf(story) }))
		.reduce((a, b) => (b.gain > a.gain ? b : a)).story;
	rest.delete(best);
	for (const block of best.blocks) missing.delete(block);
}

const chosen = stories.filter((story) => !rest.has(story));
writeFileSync(quickList, chosen.map(({ file }) => `${basename(file)}\n`).join(''));
const secondsOf = (some: typeof stories) => some.reduce((sum, { seconds }) => sum + seconds, 0);
const percent = (share: number) => `${(100 * share).toFixed(1)} %`;
console.log(
	`${chosen.length} of ${stories.length} stories take ${percent(1 - missing.size / all.size)} of the ${all.size} branches, in ${percent(secondsOf(chosen) / secondsOf(stories))} of the CPU time.`,
);
