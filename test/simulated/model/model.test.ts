/**
 * The model test does what the search cannot: it kills and suspends the controllers' processes at
 * single effects, and loses or delays single requests. It then checks the invariants of a
 * notification. SCHEDULES sets the number of its random schedules. A failure prints the command that
 * replays its schedule, and the replay prints every event.
 */

import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { test } from 'node:test';
import { execa } from 'execa';
import { bundleRunner } from '#test/support/simulator/bundle.ts';
import { type Coverage, isCoverageEvent, minCoveragePerThousand } from './schedule.ts';

const replay = process.env['REPLAY'];
const workers = replay === undefined ? Number(process.env['WORKERS'] ?? availableParallelism()) : 1;
const schedules = Number(process.env['SCHEDULES'] ?? 100);
const seed = Number(process.env['SEED'] ?? 1);
/** With fewer schedules than this, the coverage counts are too random to be checked. */
const minSchedulesForCoverage = 20_000;

/** The last line of a worker's output, which `run-schedules.ts` writes. */
interface WorkerResult {
	readonly coverage: Coverage;
	readonly failure: {
		readonly seed: number;
		readonly path: string | null;
		/** Whether an assertion failed. Any other error is a bug in the model. */
		readonly isAssertionFailure: boolean;
		readonly report: string;
	} | null;
}

/** Runs a share of the schedules in a worker process. */
async function runWorker(bundle: string, count: number, firstSeed: number): Promise<Coverage> {
	const stackTraceOption = replay === undefined ? '--stack-trace-limit=0' : '--enable-source-maps';
	const { stdout } = await execa('node', [stackTraceOption, '--max-semi-space-size=32', bundle], {
		env: { SCHEDULES: String(count), SEED: String(firstSeed) },
	});
	const lines = stdout.split('\n');
	const { coverage, failure }: WorkerResult = JSON.parse(lines.pop() ?? '');
	if (lines.length > 0) console.log(lines.join('\n'));
	if (failure === null) return coverage;
	const replayCommand = `SEED=${failure.seed} REPLAY=${failure.path} npm test -- model`;
	const text = `${failure.report}\nreplay it with: ${replayCommand}`;
	if (!failure.isAssertionFailure) throw new Error(text);
	return assert.fail(text);
}

test(`notifications keep their invariants in ${schedules} schedules, seed ${seed}`, async (t) => {
	const { file, remove } = await bundleRunner('test/simulated/model/run-schedules.ts');
	t.after(remove);
	const startedAt = performance.now();
	const share = Math.ceil(schedules / workers);
	const coverages = await Promise.all(
		Array.from({ length: workers }, (_, i) => runWorker(file, share, seed + i)),
	);
	const seconds = (performance.now() - startedAt) / 1000;
	t.diagnostic(`${(schedules / seconds).toFixed(0)} schedules a second`);
	for (const event of Object.keys(minCoveragePerThousand).filter(isCoverageEvent)) {
		const count = coverages.reduce((sum, coverage) => sum + (coverage[event] ?? 0), 0);
		t.diagnostic(`${count} ${event}`);
		if (replay !== undefined || schedules < minSchedulesForCoverage) continue;
		const minimum = Math.floor((minCoveragePerThousand[event] * schedules) / 1000);
		assert.ok(count >= minimum, `${event}: ${count}, and at least ${minimum} are expected`);
	}
});
