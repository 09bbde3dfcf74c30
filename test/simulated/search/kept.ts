/** The stories that once failed, each in a file of `stories/`. */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Story } from './story.ts';

export interface StoryFile extends Story {
	/** The mutant under which it has failed. */
	readonly kills?: string;
}

/** Relative to the repository's root, where the search runs. */
const folder = 'test/simulated/search/stories';

export const readStory = (file: string): StoryFile => JSON.parse(readFileSync(file, 'utf8'));

export const keptFiles = (): string[] => readdirSync(folder).map((name) => join(folder, name));
