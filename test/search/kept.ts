/**
 * The stories that once failed, each in a file of `stories/`. Those whose fault is not mended yet
 * list its harms as `known`. These lists may only shrink.
 */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Case } from './causes.ts';
import type { Harm } from './oracles/verdicts.ts';
import type { Story } from './story.ts';

export interface StoryFile extends Story {
	readonly known?: readonly Harm[];
	/** The mutant under which it has failed. */
	readonly kills?: string;
}

/** Relative to the repository's root, where the search runs. */
const folder = 'test/search/stories';

export const readStory = (file: string): StoryFile => JSON.parse(readFileSync(file, 'utf8'));

export const keptFiles = (): string[] => readdirSync(folder).map((name) => join(folder, name));

export const knownCases = (): Case[] =>
	keptFiles()
		.map(readStory)
		.flatMap(({ known = [], ...story }) => known.map((harm) => ({ story, harm })));
