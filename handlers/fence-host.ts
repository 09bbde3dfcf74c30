#!/usr/bin/env tsx

/**
 * Runs one round of fencing that `aggregate-hosts` or `checks/pipeline` has committed to KV. They
 * start it, and pass the round on stdin. It switches nothing unless KV has that round as the host's
 * current one.
 */

import { runFencingJob } from './lib/act/fencing/fencing-job.ts';
import { handlerLimits } from './lib/model/time-limits.ts';
import { openContext } from './lib/process/open-context.ts';
import { parseOptions, readStdinJson, runHandler } from './lib/process/run.ts';
import { parseFencingInput } from './lib/schema/fencing-job.ts';

const limits = handlerLimits.fenceHost;

void runHandler('fence-host', limits.deadlineSeconds, async (run) => {
	const { job, ...known } = parseFencingInput(await readStdinJson(process.stdin), 'stdin');
	const { values } = parseOptions(run.argv, {});
	await runFencingJob(job, await openContext(run, limits, values, known));
	const work = 'round' in job ? `round ${job.round} of fencing` : `the job ${job.kind}`;
	return `${job.host}: ${work} has ended`;
});
