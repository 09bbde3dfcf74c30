/**
 * The record of many plays, one on each line. Two versions of the search exchange it, so a later
 * version must still read what an earlier one has written.
 */

import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import type { Harm } from '../oracles/verdicts.ts';
import type { Story } from '../story.ts';
import type { Outcome } from '../workers.ts';
import type { Impact } from './impact.ts';

export interface RecordedPlay {
	/** It has its `tailAt`, so that each further play of it lasts equally long. */
	readonly story: Story;
	readonly impact: Impact;
	readonly harms: readonly Harm[];
}

export const readLines = <T>(file: string): T[] =>
	readFileSync(file, 'utf8')
		.split('\n')
		.flatMap((line) => (line ? JSON.parse(line) : []));

/** An interrupted run leaves no file that could pass for a whole one. */
export function writeLines(file: string, values: readonly object[]): void {
	writeFileSync(`${file}.new`, values.map((value) => `${JSON.stringify(value)}\n`).join(''));
	renameSync(`${file}.new`, file);
}

/** Its first play chooses the times of its phases. */
export const timed = (story: Story): Story => ({ tailAt: 0, ...story });

export async function recordOf(outcomes: AsyncIterable<Outcome>): Promise<RecordedPlay[]> {
	const plays: RecordedPlay[] = [];
	for await (const { story, played } of outcomes) {
		const { tailAt, impact, violations } = played;
		plays.push({ story: { ...story, tailAt }, impact, harms: violations.map(({ harm }) => harm) });
	}
	return plays;
}
