/** The stories in files: `stories/` once failed, and `open-faults/` still do. */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { KnownCase } from './causes.ts';
import { openFaults } from './open-faults.ts';
import type { Story } from './story.ts';

export interface StoryFile extends Story {
	/** The mutant under which it has failed. */
	readonly kills?: string;
}

/** Relative to the repository's root, where the search runs. */
const folder = 'test/simulated/search/stories';

export const readStory = (file: string): StoryFile => JSON.parse(readFileSync(file, 'utf8'));

export const keptFiles = (): string[] =>
	readdirSync(folder)
		.sort()
		.map((name) => join(folder, name));

/** Names the kept stories of the tier `quick`. `choose-quick.ts` writes it. */
export const quickList = join(folder, '../quick-stories.txt');

export const quickFiles = (): string[] =>
	readFileSync(quickList, 'utf8')
		.trimEnd()
		.split('\n')
		.map((name) => join(folder, name));

export type OpenCase = KnownCase & { readonly name: string; readonly file: string };

export const readOpenCases = (): OpenCase[] =>
	Object.entries(openFaults).map(([name, fault]) => {
		const file = join(folder, `../open-faults/${name}.json`);
		return { ...fault, name, file, story: readStory(file) };
	});
