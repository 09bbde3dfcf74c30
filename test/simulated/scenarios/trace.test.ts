/** Detects any change in what the controllers do in the scenarios, or in when they do it. */

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { slowIf } from '#test/support/suites/slow.ts';
import { goldenFile, runTrace } from './golden-trace.ts';

/** Splits a trace into one entry for each scenario: its name and the indented lines below it. */
const entriesOf = (trace: string): string[] => trace.split(/^(?=\S)/m);

for (const run of [1, 2, 3, 20]) {
	const title = `run ${run} of every scenario is right, and has the trace that \`npm run trace\` has recorded`;
	test(title, slowIf(run !== 1), async () => {
		const otherRuns = new RegExp(`^\\trun (?!${run}:).*\\n`, 'gm');
		const golden = entriesOf((await readFile(goldenFile, 'utf8')).replace(otherRuns, ''));
		const current = entriesOf(await runTrace(['--runs', String(run)]));
		assert.equal(
			current.filter((entry) => !golden.includes(entry)).join(''),
			golden.filter((entry) => !current.includes(entry)).join(''),
		);
	});
}
