/** The work of the executable `fence-host`. */

import type { Context } from '../context.ts';
import type { FencingJob } from '../schema/fencing-job.ts';
import { runFencingRound } from './fencing-round.ts';
import { runRefenceRound } from './refence.ts';

export const runFencingJob = (job: FencingJob, context: Context): Promise<void> =>
	job.kind === 'fence' ? runFencingRound(job, context) : runRefenceRound(job, context);
