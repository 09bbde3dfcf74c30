/**
 * The figures of the year that the manual shows. A row takes many minutes, so they are kept in a
 * file, in which `--publish` replaces only the rows that it has run.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import { chartFile, drawChart } from './chart.ts';
import type { Wiring } from './faults.ts';
import { figuresOf, type Published, type Year } from './figures.ts';

export const publishedSeeds = [1];

/** The paths are relative, because the bundle of this file lies elsewhere. It runs in the repository's root. */
const figuresFile = 'scripts/dev/bench/year/published.json';

export const readPublished = (): Published => JSON.parse(readFileSync(figuresFile, 'utf8'));

export function publish(row: string, wiring: Wiring, year: Year): void {
	const published = readPublished();
	published[row] = { ...published[row], [wiring]: figuresOf(year) };
	writeFileSync(figuresFile, `${JSON.stringify(published, null, '\t')}\n`);
	writeFileSync(chartFile, drawChart(published));
}
