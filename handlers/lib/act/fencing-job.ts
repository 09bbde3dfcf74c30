/** The work of the executable `fence-host`. */

import type { Context } from '../context.ts';
import type { FencingJob } from '../schema/fencing-job.ts';
import { runBlockRound } from './block.ts';
import { runFencingRound } from './fencing-round.ts';
import { runForceDownRound } from './force-down.ts';
import { runRefenceRound } from './refence.ts';
import { runStormRound } from './storm-round.ts';

const runners = {
	fence: (job: FencingJob, context: Context) =>
		(job.alongWith ? runStormRound : runFencingRound)(job, context),
	refence: runRefenceRound,
	block: runBlockRound,
	'force-down': runForceDownRound,
};

export const runFencingJob = (job: FencingJob, context: Context): Promise<void> =>
	runners[job.kind](job, context);
