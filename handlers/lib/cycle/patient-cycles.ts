/**
 * Recovers hosts while Masakari or Nova is slow. An ordinary cycle waits only a few seconds for
 * each answer, because it has to date failures, vote and report on time. If that was not enough,
 * the cycle starts one "patient" process on its controller, which waits `timers.busyNovaResponse`
 * for each answer.
 *
 * The patient process reads OpenStack first, and only then KV, the networks and the probes, so its
 * observations of the hosts are as fresh as those of an ordinary cycle. It takes the same steps
 * under the same lock. The routine updates of this controller's view (its assessment of all hosts
 * in KV) stay with the ordinary cycles.
 *
 * The process locks one KV key to show that it runs. While an API answers it slowly, it also locks
 * a key for that API, and the ordinary cycles of this controller then leave that API alone.
 */

import { type Context, withLongNovaTimeout } from '../context.ts';
import { pendingStartedNotifications } from '../decide/closing.ts';
import { gates } from '../decide/gates/gates.ts';
import { ownView } from '../decide/host/state.ts';
import { type Plan, plan } from '../decide/plan.ts';
import { openDeviceLocks } from '../kv/device-lock.ts';
import { readStored } from '../kv/store.ts';
import type { Hold } from '../model/hold.ts';
import { isEvacuationOver } from '../model/incident.ts';
import type { MasakariFacts } from '../model/openstack.ts';
import { handlerLimits } from '../model/time-limits.ts';
import { timers } from '../model/timers.ts';
import type { World } from '../model/world.ts';
import { hostsInQuestion, observe, readMasakari, refreshHeartbeats } from '../observe/observe.ts';
import { isPatientLockTaken, patientLock, type SlowApi } from '../schema/kv/patient-locks.ts';
import { trackVms } from '../vms/track/track-vms.ts';
import { act } from './act.ts';

/**
 * Whether a gate may be holding a host only because answers of Masakari or Nova are missing, on
 * this controller or on those that vote against it.
 */
const mayEndWithAnswers = ({ gate, kind }: Hold): boolean =>
	['outvoted', 'heartbeat', 'nova'].includes(gate) ||
	['masakari-unreadable', 'disks-unknown'].includes(kind);

/**
 * Whether any work is waiting for OpenStack's answers: a failed host that nothing else holds, an
 * evacuation that is not over, or a `STARTED` notification for a host that is back.
 */
function dependsOnOpenStack({ holds, world, stormHoldEnds }: Plan): boolean {
	// A hold ends by time only after a notice, which is given only with those answers.
	const mayEndByTime = (host: string, { gate }: Hold) =>
		gates[gate].isOpenedByTime && stormHoldEnds.byHost.get(host)?.objection === null;
	return (
		[...holds].some(([host, closedGates]) =>
			closedGates.every((hold) => mayEndWithAnswers(hold) || mayEndByTime(host, hold)),
		) ||
		Object.values(world.stored.incidents).some(({ value }) => !isEvacuationOver(value)) ||
		pendingStartedNotifications(world).length > 0
	);
}

/**
 * Starts the patient process if OpenStack was slow in this cycle, work is waiting for its answers,
 * and the process is not running yet. An ordinary cycle gives up before a slow API answers. So
 * without that process, a dead host would be reported late, or not at all while the API stays slow.
 */
export async function handOverIfSlow(current: Plan, context: Context): Promise<void> {
	const { world } = current;
	if (world.isOpenStackSlow && !isPatientLockTaken(world) && dependsOnOpenStack(current))
		await context.startPatientCycles?.();
}

/**
 * Returns an ordinary cycle's plan without the steps that would ask an API for which the patient
 * process is waiting. The patient process takes those steps.
 */
export function withoutSlowSteps(current: Plan): Plan {
	const { world, steps } = current;
	const isMasakariSlow = isPatientLockTaken(world, 'masakari');
	if (!isMasakariSlow && !isPatientLockTaken(world, 'nova')) return current;
	const slowKinds = isMasakariSlow ? ['follow', 'look-up'] : ['follow'];
	return { ...current, steps: steps.filter(({ kind }) => !slowKinds.includes(kind)) };
}

/**
 * Locks the key of one API, or without `api` the key of the patient process itself. It does not
 * wait. Returns the function that unlocks the key, or null if another process has locked it.
 */
const takeLock = (context: Context, api?: SlowApi) =>
	openDeviceLocks(context)(patientLock(context.self, api), { isRoutine: true, until: 0 });

/**
 * Measures how long the readings of one API take, and keeps that API's key locked for as long as
 * they succeed and are slow.
 */
function openReader(api: SlowApi, context: Context) {
	let release: (() => Promise<void>) | null = null;
	let [lastSeconds, isClosed] = [0, false];
	const unlock = async () => {
		await release?.();
		release = null;
	};
	return {
		lastSeconds: () => lastSeconds,
		async read<T extends { readonly ok: boolean } | null>(ask: () => Promise<T>): Promise<T> {
			const startedAt = context.clock.uptime();
			const answer = await ask();
			lastSeconds = context.clock.uptime() - startedAt;
			if (answer?.ok && lastSeconds >= timers.slowOpenStack && !isClosed)
				release ??= await takeLock(context, api);
			else await unlock();
			return answer;
		},
		close(): Promise<void> {
			isClosed = true;
			return unlock();
		},
	};
}

type Readers = Readonly<Record<SlowApi, ReturnType<typeof openReader>>>;

/**
 * Returns a function that starts work without waiting for it. The function does nothing if the work
 * of an earlier call is still under way. Errors of the work are ignored.
 */
function oneAtATime(): (work: () => Promise<unknown>) => void {
	let isBusy = false;
	const end = () => {
		isBusy = false;
	};
	return (work) => {
		if (isBusy) return;
		isBusy = true;
		work().then(end, end);
	};
}

/**
 * Whether the configuration has changed since this process started. The ordinary cycles run in
 * short-lived processes, so their view shows the current digest and mode. This process must then
 * end: above all, it must not go on acting after a change to `mode: observe`.
 */
function hasOutdatedSettings(world: World, { settings }: Context): boolean {
	const view = ownView(world);
	return !!view && (view.digest !== world.digest || view.mode !== settings.mode);
}

/**
 * Repeats cycles until OpenStack is fast again or no longer needed, the configuration changes, or
 * the time is up. Each cycle plans right after Nova has listed its services, so that the heartbeats
 * are fresh.
 *
 * Masakari's lists take several slow answers in a row, and the proof that a host is off would
 * expire meanwhile. So those lists are read in the background, and each cycle uses the latest
 * result.
 */
async function repeatPatientCycles(readers: Readers, context: Context): Promise<void> {
	const { clock } = context;
	const [listHosts, listVms] = [oneAtATime(), oneAtATime()];
	const latest: { masakari?: MasakariFacts } = {};
	for (let endsAt = context.requestStartDeadline; clock.uptime() < endsAt;) {
		const nextCycleAt = clock.uptime() + timers.checkInterval;
		listHosts(async () => {
			const maybeUnhealthy = hostsInQuestion(await readStored(context));
			latest.masakari = await readers.masakari.read(() => readMasakari(context, maybeUnhealthy));
		});
		const services = await readers.nova.read(
			async () => (await refreshHeartbeats(context)).services,
		);
		const { masakari } = latest;
		if (masakari) {
			// The lifetime of this process counts from Masakari's first result.
			endsAt = Math.min(endsAt, clock.uptime() + handlerLimits.patientCycles.lifetimeSeconds);
			const withAnswers = {
				...withLongNovaTimeout(context),
				earlierAnswers: { masakari, services },
			};
			const current = plan(await observe(withAnswers));
			if (hasOutdatedSettings(current.world, context)) return;
			const { attemptedFenceOrForceDown } = await act(current, withAnswers);
			// After a round of fencing or a force-down, the host's next step may be due at once.
			if (attemptedFenceOrForceDown.length > 0) continue;
			const answerSeconds = readers.masakari.lastSeconds() + readers.nova.lastSeconds();
			if (answerSeconds < timers.slowOpenStack || !dependsOnOpenStack(current)) return;
			if (isPatientLockTaken(current.world, 'nova'))
				listVms(() => trackVms(current, withAnswers, 'urgent'));
		}
		await clock.sleep(Math.max(0, nextCycleAt - clock.uptime()) * 1000);
	}
}

/**
 * The work of `aggregate-hosts patient`. It ends once OpenStack is fast again, or no longer needed.
 */
export async function runPatientCycles(context: Context): Promise<void> {
	const release = await takeLock(context);
	if (release === null) return;
	const readers = { masakari: openReader('masakari', context), nova: openReader('nova', context) };
	try {
		await repeatPatientCycles(readers, context);
	} finally {
		await Promise.all([readers.masakari.close(), readers.nova.close(), release()]);
	}
}
