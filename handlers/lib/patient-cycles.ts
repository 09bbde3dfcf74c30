/**
 * Recovers hosts while Masakari or Nova is slow. A cycle gives each answer a few seconds, so that it
 * dates failures, votes and reports on time. If that was too little, it starts one process on its
 * controller that waits for `timers.busyNovaResponse`.
 *
 * That process reads OpenStack first, and only then KV, the networks and the probes. So its observations
 * are as fresh as any. It takes the same steps under the same lock, and leaves the view to the cycles.
 */

import { act } from './act/act.ts';
import { takeDueSteps } from './act/due-steps.ts';
import { type Context, withPatientNova } from './context.ts';
import { type Plan, plan } from './decide/plan.ts';
import { pendingStartedNotifications } from './decide/recovery/closing.ts';
import { deviceLockFolder, openDeviceLocks } from './device-lock.ts';
import type { Hold } from './model/hold.ts';
import { isEvacuationOver } from './model/incident.ts';
import { escapeForKey } from './model/names.ts';
import { timers } from './model/timers.ts';
import { observe, readMasakari, refreshHeartbeats } from './observe.ts';

/**
 * The time limits of the process, in seconds from its start. It begins no round of readings after
 * `loop`, and the rest leaves time for the lists of a slow Masakari and the steps that follow.
 */
export const patientLimits = { loop: 240, lastPost: 540, fence: 580, timeout: 600 };

const lockOf = (self: string) => `patient-${escapeForKey(self)}`;

const mayEndWithAnswers = ({ gate, kind }: Hold): boolean =>
	gate === 'outvoted' || kind === 'masakari-unreadable' || kind === 'disks-unknown';

/** Whether a host could be recovered, or its recovery be followed, if OpenStack's answers were there. */
function dependsOnOpenStack({ holds, world }: Plan): boolean {
	return (
		[...holds.values()].some((closedGates) => closedGates.every(mayEndWithAnswers)) ||
		Object.values(world.stored.incidents).some(({ value }) => !isEvacuationOver(value)) ||
		pendingStartedNotifications(world).length > 0
	);
}

/** Starts the process if this cycle needs it, and it is not running yet. */
export async function handOverIfSlow(current: Plan, context: Context): Promise<void> {
	const { kv, self, startPatientCycles } = context;
	if (!startPatientCycles || !current.world.isOpenStackSlow || !dependsOnOpenStack(current)) return;
	const lock = await kv.read(`${deviceLockFolder}${lockOf(self)}/`);
	if (!lock?.Session) await startPatientCycles();
}

/** Returns whether another round is needed. */
async function readAndAct(context: Context): Promise<boolean> {
	const { clock } = context;
	const startedAt = clock.uptime();
	const [masakari, { services }] = await Promise.all([
		readMasakari(context),
		refreshHeartbeats(context),
	]);
	const isSlow = clock.uptime() - startedAt >= timers.slowOpenStack;
	const informed = { ...withPatientNova(context), earlierAnswers: { masakari, services } };
	const current = plan(await observe(informed));
	const { attemptedFenceOrForceDown } = await act(current, informed);
	if (attemptedFenceOrForceDown.length > 0) await takeDueSteps(informed, current.world);
	return isSlow && dependsOnOpenStack(current);
}

/** The work of `aggregate-hosts patient`. It ends once OpenStack is fast again, or no longer needed. */
export async function runPatientCycles(context: Context): Promise<void> {
	const { clock, self } = context;
	const end = clock.uptime() + patientLimits.loop;
	const release = await openDeviceLocks(context)(lockOf(self), { isRoutine: true, until: 0 });
	if (release === null) return;
	try {
		for (;;) {
			const nextAt = clock.uptime() + timers.checkInterval;
			if (!(await readAndAct(context)) || clock.uptime() >= end) return;
			await clock.sleep(Math.max(0, nextAt - clock.uptime()) * 1000);
		}
	} finally {
		await release();
	}
}
