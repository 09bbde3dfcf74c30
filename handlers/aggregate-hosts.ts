#!/usr/bin/env tsx
/**
 * Watch handler, `type=keyprefix prefix=<kv_prefix>/networks/` at the hub: decides which hosts to recover, and tells
 * Masakari. Reads everything under the prefix and every network, writes this controller's view and the incidents. Safe
 * to run late, twice, or beside another run.
 */
import { openContext } from './lib/context.ts';
import { runUntilQuiet } from './lib/cycle.ts';
import { aggregateWatch } from './lib/decide/watches.ts';
import { drainStdin, runHandler } from './lib/run.ts';
import { parseKv } from './lib/schema/answers/consul-answers.ts';
import { recordHandlerRun } from './lib/store.ts';

/** How long it waits in all; a POST or a fence agent may take the run longer. */
const waitSeconds = 60;
const limits = { lastPostSeconds: waitSeconds, fenceSeconds: 85, masakariMs: 10_000 };

void runHandler('aggregate-hosts', 90, async (run) => {
	// Validated, but only a hint: the state is read below.
	parseKv(await drainStdin(process.stdin), 'stdin');
	const context = await openContext(run, limits);
	const { said, saw } = await runUntilQuiet(context, waitSeconds);
	await recordHandlerRun(context, aggregateWatch, saw);
	return said;
});
