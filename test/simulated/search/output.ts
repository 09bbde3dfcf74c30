/** How the search prints stories and counts, and where it stores the stories that failed. */

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { isSerious } from './causes.ts';
import { type Excuse, excuses } from './oracles/excuses.ts';
import type { Harm, Violation } from './oracles/verdicts.ts';
import { type Story, storyLines } from './story.ts';
import type { Outcome } from './workers.ts';

export const outputFolder = '.cache/search';

export const print = (lines: readonly string[]) =>
	console.log(lines.map((line) => `    ${line}`).join('\n'));
export const violationLine = ({ harm, at, text }: Violation) => `=> ${harm} at ${at} s: ${text}`;

export function printCounts<Name extends string>(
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

export function storeStory(file: string, story: Story): void {
	mkdirSync(dirname(file), { recursive: true });
	writeFileSync(file, `${JSON.stringify(story)}\n`);
}

/** Prints a story with its violations, and the command that replays its file. */
export function printFound(file: string, { story, played }: Outcome, harm: Harm): void {
	console.log(`${harm}: npm run search -- ${file}`);
	print([...storyLines(story), ...played.violations.map(violationLine)]);
}

/** Counts what the stories of one run have shown. */
export class Totals {
	/** Whether each story has passed. */
	readonly results: boolean[] = [];
	readonly openFaults: string[] = [];
	readonly #harms: Harm[] = [];
	readonly #excused: Excuse[] = [];
	#harmful = 0;
	readonly #startMs = performance.now();

	add({ played }: Outcome, hasPassed: boolean): void {
		this.results.push(hasPassed);
		this.#harms.push(...played.violations.map(({ harm }) => harm));
		if (played.violations.length > 0) this.#harmful++;
		this.#excused.push(...played.excused);
	}

	print(): void {
		const count = this.results.length;
		printCounts('Stories by excuse:', this.#excused, (name) => excuses[name]);
		printCounts(
			'Stories by harm:',
			this.#harms,
			(harm, stories) => `1 in ${Math.round(count / stories)}${isSerious(harm) ? ', serious' : ''}`,
		);
		printCounts('Of these, by open fault:', this.openFaults);
		const perSecond = (1000 * count) / (performance.now() - this.#startMs);
		console.log(`${count} stories, ${this.#harmful} with harm, ${perSecond.toFixed(1)} a second`);
	}
}
