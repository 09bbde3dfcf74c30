/** The work of the executable `fence-host`. */

import type { Context } from '../context.ts';
import type { FencingJob } from '../model/fencing-job.ts';
import { runBlockRound } from './block.ts';
import { runFencingRound } from './fencing-round.ts';
import { runForceDownJob } from './force-down.ts';
import { runRefenceRound } from './refence.ts';
import { runStormRound } from './storm-round.ts';

export function runFencingJob(job: FencingJob, context: Context): Promise<void> {
	if (job.kind === 'force-down') return runForceDownJob(job, context);
	if (job.kind === 'refence') return runRefenceRound(job, context);
	if (job.action === 'block') return runBlockRound(job, context);
	return job.alongWith ? runStormRound(job, context) : runFencingRound(job, context);
}
