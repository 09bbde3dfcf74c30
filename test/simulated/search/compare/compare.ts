/** Plays the same stories on a base and on the working tree, and lists those that have got worse. */

import { createHash } from 'node:crypto';
import { rmSync } from 'node:fs';
import { outputFolder, print, printCounts, storeStory } from '../output.ts';
import { storyLines } from '../story.ts';
import { inOrder, type Workers } from '../workers.ts';
import { type Base, playBase, type Selection } from './base.ts';
import { type Difference, differencesOf } from './differences.ts';
import type { VmSeconds } from './impact.ts';
import { type RecordedPlay, recordOf } from './record.ts';

/** Each selection has its own folder, so that a closer look at one story does not replace the list. */
const folderOf = (selection: Selection) =>
	`${outputFolder}/compare-${createHash('sha256').update(JSON.stringify(selection)).digest('hex').slice(0, 6)}`;

/** The stories with these differences come first, in this order. */
const worstKinds = ['new harm', 'new critical', 'lost critical', 'more two-writers', 'more down'];

function rankOf(differences: readonly Difference[]): number {
	const rank = worstKinds.findIndex((worst) =>
		differences.some(({ kind }) => kind.startsWith(worst)),
	);
	return rank < 0 ? worstKinds.length : rank;
}

function printTotals(base: readonly RecordedPlay[], change: readonly RecordedPlay[]): void {
	const names = Object.keys(base[0]?.impact.vmSeconds ?? {}) as (keyof VmSeconds)[];
	const minutesOf = (plays: readonly RecordedPlay[], name: keyof VmSeconds) =>
		Math.round(plays.reduce((sum, { impact }) => sum + impact.vmSeconds[name], 0) / 60);
	console.log('VM-minutes:');
	print(names.map((name) => `${name}: ${minutesOf(base, name)} -> ${minutesOf(change, name)}`));
}

export async function compare(workers: Workers, base: Base, selection: Selection): Promise<void> {
	console.log(`Playing ${base.revision}`);
	const before = playBase(base, selection);
	console.log(`Playing its ${before.length} stories on the working tree`);
	const after = await recordOf(inOrder(before, ({ story }) => workers.run(story)));
	const all = before.map((play, index) => ({
		index,
		story: play.story,
		differences: differencesOf(play, after[index] ?? play),
	}));
	const worse = all
		.filter(({ differences }) => differences.some(({ isWorse }) => isWorse))
		.sort((a, b) => rankOf(a.differences) - rankOf(b.differences));
	const folder = folderOf(selection);
	rmSync(folder, { recursive: true, force: true });
	for (const { index, story, differences } of worse) {
		const file = `${folder}/${index + 1}.json`;
		storeStory(file, story);
		console.log(`npm run search -- ${file}`);
		const lines = differences.map(({ text, isWorse }) => `${isWorse ? '=>' : '  '} ${text}`);
		print([...storyLines(story), ...lines]);
	}
	const kinds = all.flatMap(({ differences }) => [...new Set(differences.map(({ kind }) => kind))]);
	printCounts('Stories by difference:', kinds);
	printTotals(before, after);
	const differing = all.filter(({ differences }) => differences.length > 0);
	console.log(`${all.length} stories: ${differing.length} differ, ${worse.length} for the worse`);
}
