/**
 * `npm run trace` records the golden trace and the trace of the alerts anew, after an intended change
 * of behaviour.
 * `npm run trace -- TEXT` records nothing, and prints every event of the scenarios that have TEXT
 * in their names. With `--hashes` it prints a hash of those events instead, to compare two commits.
 */

import { writeFile } from 'node:fs/promises';
import { runBundled } from '#test/support/simulator/bundle.ts';
import { goldenFile, runTrace } from './golden-trace.ts';

const args = process.argv.slice(2);
const trace = await runTrace(args);
if (args.length > 0) process.stdout.write(trace);
else {
	await writeFile(goldenFile, trace);
	process.exitCode = await runBundled('test/simulated/search/search.ts', [
		'--kept',
		'--record-trace',
	]);
}
