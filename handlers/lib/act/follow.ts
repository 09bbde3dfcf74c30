/**
 * Follows a recovery: reads its status from Masakari, counts in Nova how many VMs run again, and
 * stores both in the incident. It also saves the baseline that the count is compared with.
 */

import type { Context } from '../context.ts';
import {
	decideBaseline,
	isBaselineReadDue,
	vmsRunningBefore,
} from '../decide/recovery/baseline.ts';
import { withHeartbeats } from '../decide/recovery/compute-service.ts';
import {
	currentEvacuations,
	isAnyVmMoving,
	statusWith,
	successfulEvacuations,
} from '../decide/recovery/evacuations.ts';
import { watchedVms } from '../decide/recovery/vm-watch.ts';
import {
	countVms,
	type VmLocations,
	vmsStoppedEarlier,
	withMasakariStatus,
} from '../decide/recovery/vms.ts';
import type { RecoveryStep, StepOf } from '../decide/steps.ts';
import { MasakariError } from '../errors.ts';
import { journalTexts } from '../messages/journal.ts';
import { vmRecoveryText } from '../messages/text.ts';
import {
	finalStatuses,
	hasMovedAllVms,
	type Incident,
	isEvacuationOver,
} from '../model/incident.ts';
import { correctedWallTime, isSameJson, type World } from '../model/world.ts';
import { readEvacuationsCheckingCell, readVmsCheckingCell } from '../observe.ts';
import { putAnnotation, updateClosedIncident, updateIncident } from '../store.ts';

/**
 * Saves the baseline of a host that is about to be recovered. If Nova does not answer, the recovery
 * proceeds without one.
 */
export async function recordBaseline(
	{ host: { host, name } }: RecoveryStep,
	world: World,
	context: Context,
): Promise<void> {
	const { nova } = context;
	if (nova === null || !isBaselineReadDue(host, world)) return;
	const [service, vms] = await Promise.all([nova.readService(name), nova.readVms(name)]);
	if (!service.ok || service.value === null) return;
	const { stored, now } = world;
	const baseline = decideBaseline(
		service.value,
		vms.ok ? vms.value : null,
		stored.annotations.before[host]?.value,
		now,
		vmsStoppedEarlier(host, world),
	);
	await putAnnotation(context, stored, 'before', host, baseline);
}

/** Reads where the VMs of a failed host are. Null if Nova does not answer, which is not an error. */
async function readVmLocations(
	incident: Incident,
	runningBefore: readonly string[] | undefined,
	{ nova }: Context,
): Promise<VmLocations | null> {
	const { name } = incident;
	if (incident.vms?.total && hasMovedAllVms(incident)) return null;
	// The VMs are read before the evacuations. In this order every VM that has left the host has an
	// evacuation, and is not mistaken for a deleted one.
	const onSource = nova && (await readVmsCheckingCell(name, nova));
	if (!nova || !onSource?.ok) return null;
	const records = await readEvacuationsCheckingCell(name, nova);
	if (!records.ok) return null;
	const evacuations = currentEvacuations(records.value, onSource.value);
	const moves = successfulEvacuations(evacuations, runningBefore);
	const targets = moves.flatMap(({ to }) => (to && to !== name ? [to] : []));
	const targetLists = await Promise.all(
		[...new Set(targets)].map((host) => readVmsCheckingCell(host, nova)),
	);
	if (targetLists.some(({ ok }) => !ok)) return null;
	const onTargets = targetLists.flatMap((list) => (list.ok ? list.value : []));
	return { evacuations, onSource: onSource.value, onTargets };
}

/**
 * Reads the progress of a recovery, and stores it in the open incident. If the host is back, the
 * step has the key of its history record, and the progress is stored there.
 */
export async function followRecovery(
	{ host, uuid, key: historyKey }: StepOf<'follow'>,
	world: World,
	context: Context,
): Promise<void> {
	const { masakari, clock, kv, log } = context;
	const { stored } = world;
	const now = () => correctedWallTime(clock.now(), world.masakari);
	const incident = (historyKey ? stored.history[historyKey] : stored.incidents[host])?.value;
	if (incident === undefined) return;
	const lastStatus = incident.masakari_status;
	const isFinal = lastStatus !== undefined && finalStatuses.includes(lastStatus);
	const statusRead = isFinal
		? { ok: true as const, status: lastStatus }
		: await masakari.readNotificationStatus(uuid);
	// For a host that is back this is no error. If it persists, the recovery is reported as stalled.
	if (!statusRead.ok && historyKey) return;
	if (!statusRead.ok)
		throw new MasakariError(
			`${host}: cannot read the status of notification ${uuid}: ${statusRead.error}`,
		);
	const runningBefore = vmsRunningBefore(host, incident, stored);
	const locations = await readVmLocations(incident, runningBefore, context);
	const watched = watchedVms(stored.annotations['vm-watch'][host]?.value);
	const vms = locations && countVms(incident, locations, now(), runningBefore, watched);
	// An evacuation after Masakari has failed is an operator's.
	const isOurs = !isFinal || lastStatus === 'finished';
	const isMoving = locations !== null && isAnyVmMoving(locations.evacuations, locations.onSource);
	const status = statusWith(statusRead.status, isOurs && isMoving);
	let [hasNewStatus, hasNewCount] = [false, false];
	const withProgress = (previous: Incident): Incident => {
		if (previous.uuid !== uuid) return previous;
		// With a slow Nova, another run may have stored the end meanwhile.
		if (!isFinal && isEvacuationOver(previous)) return previous;
		// After another power-off, the heartbeats of this observation are outdated.
		const current =
			historyKey || !isSameJson(previous, incident)
				? previous
				: withHeartbeats(previous, host, world);
		hasNewStatus = current.masakari_status !== status;
		hasNewCount = vms !== null && !isSameJson(vms, current.vms);
		if (!hasNewStatus && !hasNewCount) return current;
		const next = hasNewStatus ? withMasakariStatus(current, status, now()) : current;
		if (vms) return { ...next, vms };
		// A count from before the end must not contradict it. Masakari may have moved the last VMs since,
		// or have stopped one that it had moved.
		const { vms: outdated, ...uncounted } = next;
		const wereAllRunning = outdated?.running === outdated?.total;
		const contradictsEnd =
			status === 'finished' ? !wereAllRunning && outdated?.failed === 0 : hasMovedAllVms(next);
		return contradictsEnd ? uncounted : next;
	};
	if (historyKey) {
		await updateClosedIncident(kv, historyKey, (closed) => {
			const next = withProgress(closed);
			const { closed_at, reason } = closed;
			return next === closed ? closed : { ...next, closed_at, reason };
		});
	} else await updateIncident(kv, host, withProgress);
	const hasFailed = ['error', 'failed', 'ignored'].includes(status);
	if (hasNewStatus)
		log(hasFailed ? 'warn' : 'info', journalTexts.recoveryStatus(status), {
			host,
			notification: uuid,
		});
	if (vms && hasNewCount) log('info', vmRecoveryText(vms), { host });
}
