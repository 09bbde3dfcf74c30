/** Detects any change in what the controllers do in the scenarios, or in when they do it. */

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { goldenFile, runTrace } from './golden-trace.ts';

/** Splits a trace into one entry for each scenario: its name and the indented lines below it. */
const entriesOf = (trace: string): string[] => trace.split(/^(?=\S)/m);

test('every scenario has the recorded trace (`npm run trace` records an intended change)', async () => {
	const golden = entriesOf(await readFile(goldenFile, 'utf8'));
	const current = entriesOf(await runTrace());
	assert.equal(
		current.filter((entry) => !golden.includes(entry)).join(''),
		golden.filter((entry) => !current.includes(entry)).join(''),
	);
});
