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
import { isVerifyingForceDown, withHeartbeat } from '../decide/recovery/compute-service.ts';
import { mustStayOff } from '../decide/recovery/early-return.ts';
import { countVms, successfulEvacuations, withMasakariStatus } from '../decide/recovery/vms.ts';
import type { RecoveryStep, StepOf } from '../decide/steps.ts';
import { MasakariError } from '../errors.ts';
import { vmRecoveryText } from '../messages/text.ts';
import { finalStatuses, type Incident, type VmCount } from '../model/incident.ts';
import { isSameJson, type World } from '../model/world.ts';
import { readEvacuationsCheckingCell, readVmsCheckingCell } from '../observe.ts';
import { journalTexts } from '../report/journal.ts';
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
	);
	await putAnnotation(context, stored, 'before', host, baseline);
}

/**
 * Counts the VMs of a failed host in Nova. Returns null if Nova does not answer, which is not an
 * error.
 */
async function readVmCount(
	{ name, vms: previousCount }: Incident,
	runningBefore: readonly string[] | undefined,
	{ nova, clock }: Context,
): Promise<VmCount | null> {
	// The VMs are read before the evacuations. In this order every VM that has left the host has an
	// evacuation, and is not mistaken for a deleted one.
	const onSource = nova && (await readVmsCheckingCell(name, nova));
	if (!nova || !onSource?.ok) return null;
	const evacuations = await readEvacuationsCheckingCell(name, nova);
	if (!evacuations.ok) return null;
	const targets = successfulEvacuations(evacuations.value, runningBefore).flatMap(({ to }) =>
		to && to !== name ? [to] : [],
	);
	const targetLists = await Promise.all(
		[...new Set(targets)].map((host) => readVmsCheckingCell(host, nova)),
	);
	if (targetLists.some(({ ok }) => !ok)) return null;
	const onTargets = targetLists.flatMap((list) => (list.ok ? list.value : []));
	const stayed = onSource.value.filter(({ id }) => !onTargets.some((vm) => vm.id === id));
	return countVms(previousCount, evacuations.value, stayed, onTargets, clock.now(), runningBefore);
}

/**
 * Reads the progress of a recovery, and stores it in the open incident. If the host is back, the
 * step has the key of its history record, and the progress is stored there.
 */
export async function followRecovery(
	{ host, uuid, key: historyKey }: StepOf<'follow'>,
	{ stored }: World,
	context: Context,
): Promise<void> {
	const { masakari, nova, clock, kv, log } = context;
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
	const { status } = statusRead;
	const needsHeartbeat =
		isVerifyingForceDown(incident, clock.now()) ||
		(incident.nova !== undefined &&
			mustStayOff({ ...incident, masakari_status: status }, clock.now()));
	const [vms, service] = await Promise.all([
		readVmCount(incident, vmsRunningBefore(host, incident, stored), context),
		!historyKey && needsHeartbeat ? nova?.readService(incident.name) : null,
	]);
	let [hasNewStatus, hasNewCount] = [false, false];
	const withProgress = (previous: Incident): Incident => {
		if (previous.uuid !== uuid) return previous;
		const current =
			service?.ok && service.value ? withHeartbeat(previous, service.value) : previous;
		hasNewStatus = current.masakari_status !== status;
		hasNewCount = vms !== null && !isSameJson(vms, current.vms);
		if (!hasNewStatus && !hasNewCount) return current;
		return {
			...(hasNewStatus ? withMasakariStatus(current, status, clock.now()) : current),
			...(vms && hasNewCount && { vms }),
		};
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
