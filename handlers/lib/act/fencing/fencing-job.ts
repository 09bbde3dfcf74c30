/**
 * The work of the executable `fence-host`. A cycle has committed a job to KV, and has started this
 * process because the job can take longer than a cycle may.
 */

import type { Context } from '../../context.ts';
import type { FencingJob } from '../../model/fencing-job.ts';
import { runBlockRound } from './block.ts';
import { runFencingRound } from './fencing-round.ts';
import { runForceDownJob } from './force-down.ts';
import { runPendingPowerOff } from './pending-power-off.ts';
import { recordUnlessRefuted, roundBeforeRecord } from './record-return.ts';
import { runRefenceRound } from './refence.ts';
import { runStormRound } from './storm-round.ts';

export function runFencingJob(job: FencingJob, context: Context): Promise<void> {
	if (job.kind === 'force-down') return runForceDownJob(job, context);
	if (job.kind === 'finish-power-off') return runPendingPowerOff(job, context);
	if (job.kind === 'refence' && job.round === roundBeforeRecord)
		return recordUnlessRefuted(job, context, (round, reading) =>
			runRefenceRound(round, context, reading),
		);
	if (job.kind === 'refence') return runRefenceRound(job, context);
	if (job.action === 'block') return runBlockRound(job, context);
	// Only a job for hosts that failed together (a storm) has `alongWith`, even if that list is
	// empty.
	return job.alongWith ? runStormRound(job, context) : runFencingRound(job, context);
}
