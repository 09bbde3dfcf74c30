/**
 * Stores that a fenced host runs again during its evacuation, which raises an alert, and lets
 * `refence.ts` power it off (I12).
 *
 * If only gossip shows that, the gossip may be old, so the BMC is asked first. That reading is also the
 * one that the power-off needs. A slow BMC is therefore not asked twice: the return is stored while its
 * answer is still on the way.
 */

import { waitAtMost } from '../../base/wait.ts';
import type { Context } from '../../context.ts';
import {
	earlyReturnOf,
	newEarlyReturn,
	withFurtherRun,
	withRefenceBegun,
	withRefenceReading,
} from '../../decide/fencing/early-return.ts';
import { isAnyVmMoving, statusWith } from '../../decide/incident/evacuations.ts';
import type { StepOf } from '../../decide/steps.ts';
import { putAnnotation, readStored } from '../../kv/store.ts';
import { journalTexts } from '../../messages/journal.ts';
import type { EarlyReturn } from '../../model/annotations.ts';
import type { RefenceJob } from '../../model/fencing-job.ts';
import { finalStatuses, type Incident, isEvacuating } from '../../model/incident.ts';
import type { PowerReading } from '../../model/power.ts';
import { timersMs } from '../../model/timers.ts';
import type { Stored, World } from '../../model/world.ts';
import { alreadyExpired } from '../commit.ts';
import { takeSeriesLock } from './read-bmc.ts';

/**
 * Returns the current status of the host's notification in Masakari, or null if it cannot be read.
 * If Masakari has ended the recovery while Nova is still moving a VM, the status is `running`. So it is
 * for as long as `evacuate_vms` takes Masakari's place, also between two of its moves.
 */
export async function readStatus(incident: Incident, { masakari, nova }: Context) {
	const { uuid, name, keeps_disks } = incident;
	if (keeps_disks && isEvacuating(incident)) return 'running';
	const answer = uuid === undefined ? null : await masakari.readNotificationStatus(uuid);
	if (!answer?.ok) return null;
	if (!finalStatuses.includes(answer.status)) return answer.status;
	const evacuations = await nova?.readEvacuations(name);
	return statusWith(answer.status, evacuations?.ok === true && isAnyVmMoving(evacuations.value));
}

const hasEvacuationEnded = async (incident: Incident, context: Context): Promise<boolean> =>
	finalStatuses.includes((await readStatus(incident, context)) ?? 'running');

function foundReturn(host: string, incident: Incident, stored: Stored, now: number): EarlyReturn {
	const known = earlyReturnOf(host, incident, stored);
	return known ? withFurtherRun(known, now) : newEarlyReturn(incident, now);
}

/** Returns false if another run has stored the return since `stored` was read. */
async function storeReturn(
	host: string,
	{ name }: Incident,
	earlyReturn: EarlyReturn,
	stored: Stored,
	context: Context,
) {
	const isStored = await putAnnotation(context, stored, 'early-return', host, earlyReturn);
	context.log('warn', journalTexts.returnedEarly(name), { host });
	return isStored;
}

/** The round of a job that is to find out whether there is a return. Committed rounds count from 1. */
export const roundBeforeRecord = 0;

/** Stores nothing if Masakari shows that the evacuation has ended meanwhile. */
export async function recordEarlyReturn(
	{ host, incident, needsReading }: StepOf<'record-return'>,
	{ stored, now }: World,
	context: Context,
): Promise<void> {
	if (needsReading) {
		const round = { openedAt: incident.opened_at, round: roundBeforeRecord };
		const job = {
			kind: 'refence',
			action: 'read',
			host,
			...round,
			commitExpiresAt: alreadyExpired,
		} as const;
		return await context.startFencingProcess(job, timersMs.bmcResponse);
	}
	if (await hasEvacuationEnded(incident, context)) return;
	await storeReturn(host, incident, foundReturn(host, incident, stored, now), stored, context);
}

/**
 * The alert waits this long for the BMC, because the check `fencing` may be at the device before us. A slower
 * BMC is not awaited, because the host may really have booted.
 */
const primaryMs = 2 * timersMs.bmcResponse;
/** Then a PDU gets its turn. */
const maxRefutationMs = primaryMs + timersMs.bmcResponse / 2;

/**
 * Reads the BMC, and stores the return unless the BMC says in time that the host is off. If it has not
 * answered by then, the reading becomes a committed round, which `finishRound` takes over.
 */
export async function recordUnlessRefuted(
	job: RefenceJob,
	context: Context,
	finishRound: (job: RefenceJob, reading: Promise<PowerReading>) => Promise<void>,
): Promise<void> {
	const [{ host }, { clock, fence }] = [job, context];
	const stored = await readStored(context);
	const incident = stored.incidents[host]?.value;
	if (incident?.opened_at !== job.openedAt) return;
	const known = earlyReturnOf(host, incident, stored);
	if (known && known.unmoved_at === undefined) return;
	// Each controller starts this job. The one that has the lock stores the return for all.
	const release = await takeSeriesLock(host, 0, context);
	if (!release) return;
	try {
		const reading = fence.readPower(host, undefined, { primaryMs });
		const [hasEnded, answer] = await Promise.all([
			hasEvacuationEnded(incident, context),
			waitAtMost(maxRefutationMs, reading, clock),
		]);
		const now = clock.now();
		if (hasEnded || answer?.kind === 'off') return;
		const found = foundReturn(host, incident, stored, now);
		const next = answer
			? withRefenceReading(found, answer, now)
			: withRefenceBegun(found, 'read', now, timersMs.fencingLease);
		if ((await storeReturn(host, incident, next, stored, context)) && !answer)
			await finishRound({ ...job, round: next.round }, reading);
	} finally {
		await release();
	}
}
