/**
 * The real cycle and the real effects of three controllers, on a KV, networks and a Masakari in memory: random schedules
 * of faults, in virtual time. SCHEDULES says how many. A failure prints how to play that schedule again, and a replay
 * prints what happened in it.
 */
import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import { type Bundled, bundlePlayer } from '../fixtures/simulator/bundle.ts';
import { type Coverage, isNoted, leastPerThousand } from './schedule.ts';

const replay = process.env['REPLAY'];
const workers = replay === undefined ? Number(process.env['WORKERS'] ?? availableParallelism()) : 1;
const schedules = Number(process.env['SCHEDULES'] ?? 100);
const seed = Number(process.env['SEED'] ?? Math.floor(Math.random() * 0x7fffffff));
/** Among fewer schedules, how often something was met says nothing. */
const enough = 20_000;

/** What one worker says in its last line. */
interface Played {
	readonly coverage: Coverage;
	readonly broken: {
		readonly seed: number;
		readonly path: string | null;
		/** Whether an assertion failed: anything else is the model's own mistake. */
		readonly isAsserted: boolean;
		readonly report: string;
	} | null;
}

let bundled: Bundled;
before(async () => {
	bundled = await bundlePlayer('model/play.ts');
});
after(() => bundled.remove());

/** Plays a share of the schedules in a process of its own. */
async function play(count: number, from: number): Promise<Coverage> {
	const traces = replay === undefined ? '--stack-trace-limit=0' : '--enable-source-maps';
	const { stdout } = await execa('node', [traces, '--max-semi-space-size=32', bundled.file], {
		env: { SCHEDULES: String(count), SEED: String(from) },
	});
	const lines = stdout.split('\n');
	const { coverage, broken }: Played = JSON.parse(lines.pop() ?? '');
	if (lines.length > 0) console.log(lines.join('\n'));
	if (broken === null) return coverage;
	const again = `SEED=${broken.seed} REPLAY=${broken.path} npm run -s test:model`;
	const text = `${broken.report}\nplay it again: ${again}`;
	if (!broken.isAsserted) throw new Error(text);
	return assert.fail(text);
}

test(`I1 to I9 hold in ${schedules} schedules, seed ${seed}`, async (t) => {
	const begun = performance.now();
	const share = Math.ceil(schedules / workers);
	const all = await Promise.all(Array.from({ length: workers }, (_, i) => play(share, seed + i)));
	const seconds = (performance.now() - begun) / 1000;
	t.diagnostic(`${(schedules / seconds).toFixed(0)} schedules a second`);
	for (const what of Object.keys(leastPerThousand).filter(isNoted)) {
		const met = all.reduce((sum, coverage) => sum + (coverage[what] ?? 0), 0);
		t.diagnostic(`${met} ${what}`);
		if (replay !== undefined || schedules < enough) continue;
		const least = Math.floor((leastPerThousand[what] * schedules) / 1000);
		assert.ok(met >= least, `${what}: ${met}, and at least ${least} are expected`);
	}
});
