/**
 * A host that was proven off has to stay off until its evacuation is over (I12). Nova evacuates a
 * host that is forced down even if it runs again, so the VMs of a host that boots early can run
 * twice. This file detects such an "early return", and records what is done about it in the KV key
 * `early-return/<host>/`. `decide/refence.ts` decides whether the host may be powered off again,
 * which is called a refence. Only where that cannot be done is `forced_down` cleared, because Nova
 * refuses that once a VM has moved, and before that, it makes the evacuation fail.
 */

import type { EpochMs } from '../../base/time.ts';
import { reasons } from '../../messages/reasons.ts';
import { shorten } from '../../messages/text.ts';
import type { EarlyReturn } from '../../model/annotations.ts';
import { isPoweredOffAfterBlock } from '../../model/block.ts';
import type { FenceAction } from '../../model/fencing-job.ts';
import {
	finalStatuses,
	type Incident,
	isEvacuationOver,
	type NotificationStatus,
	nonPowerProofOf,
	proofSourceOf,
} from '../../model/incident.ts';
import type { ComputeService } from '../../model/openstack.ts';
import type { PowerOffResult, PowerReading } from '../../model/power.ts';
import { losesDisks } from '../../model/storage-paths.ts';
import { timers, timersMs } from '../../model/timers.ts';
import type { HostFacts, Stored, World } from '../../model/world.ts';
import { keepsSendingHeartbeats } from '../host/heartbeats.ts';
import { isUpInCatalog } from '../host/signs-of-life.ts';
import { returnedAt } from '../host/state.ts';
import { unreturnedIncident } from '../incident/return-to-service.ts';

/** Whether the host was proven off, and Masakari may still move its VMs. This has no time limit. */
export function mustStayOff(incident: Incident): boolean {
	const { state, fencing, forgotten, vms } = incident;
	if (state !== 'notified' || fencing?.proven_at === undefined || forgotten) return false;
	// A host that is blocked in Ceph need not stay off, because its VMs cannot write even if it runs.
	if (nonPowerProofOf(incident) === 'block') return false;
	// `vms.running` also counts the VMs that are known to run on this host again, after it came back.
	const areAllRunning = vms !== undefined && vms.total > 0 && vms.running === vms.total;
	return !isEvacuationOver(incident) && !areAllRunning;
}

/** Whether a reported host is up on a network, or sends heartbeats to Nova. */
export function isRunningAgain(host: string, incident: Incident, world: World): boolean {
	const { now } = world;
	// Right after a proof, `up` may mean that gossip has not detected the power-off yet.
	const isSettled =
		Math.abs(now - (incident.fencing?.proven_at ?? -Infinity)) >= timersMs.detectionSkew;
	return (isSettled && isUpInCatalog(host, world)) || keepsSendingHeartbeats(host, world);
}

/**
 * Whether nothing but gossip contradicts a BMC that has shown the host off. An agent that thaws spreads its
 * old view, in which a host that has died meanwhile is alive, and Consul needs some seconds to correct that.
 * So the BMC is asked again. If the host can reach its disks for longer, its BMC may be another host's.
 * After a crash dump the BMC is not asked, because such a host boots by itself.
 */
export function mayBeOldGossip({ host, incident, verdict, vector, last }: HostFacts, world: World) {
	const { settings, uptime } = world;
	if (!incident || proofSourceOf(incident) !== 'bmc' || keepsSendingHeartbeats(host, world))
		return false;
	// The view has yet to record this return, and may have an earlier one.
	const upSince = last?.status.kind === 'failed' ? uptime : (returnedAt(last) ?? uptime);
	if (verdict === 'none') return uptime - upSince < timers.detectionSkew;
	const lost = Object.keys(vector).filter((network) => vector[network] === 'down');
	return losesDisks(lost, settings.storagePaths);
}

/** Returns the early return that belongs to this incident, if there is one. */
export function earlyReturnOf(
	host: string,
	{ opened_at }: Incident,
	{ annotations }: Stored,
): EarlyReturn | undefined {
	const earlyReturn = annotations['early-return'][host]?.value;
	return earlyReturn?.opened_at === opened_at ? earlyReturn : undefined;
}

/** Returns the incident with the power-offs that were sent after its notification. */
export const withLaterPowerOffs = <T extends Incident>(
	host: string,
	incident: T,
	stored: Stored,
) => ({
	...incident,
	refences: earlyReturnOf(host, incident, stored)?.offs ?? 0,
	isPoweredOffAfterBlock: isPoweredOffAfterBlock(stored.annotations.blocked[host]?.value, incident),
});

export const newEarlyReturn = ({ opened_at }: Incident, now: EpochMs): EarlyReturn => ({
	version: 1,
	opened_at,
	at: now,
	round: 0,
	offs: 0,
	next_try: 0,
});

/**
 * Whether the incident must stay open although its host is up. It stays open while the host must
 * stay off, unless an operator has acknowledged the problem. It also stays open just after a
 * refence, because the networks have yet to detect that power-off.
 */
export function keepsIncidentOpen(host: string, incident: Incident, stored: Stored, now: EpochMs) {
	const { off_at = -Infinity, acknowledged } = earlyReturnOf(host, incident, stored) ?? {};
	if (Math.abs(now - off_at) < timersMs.powerOffDetection) return true;
	return mustStayOff(incident) && !acknowledged && !incident.acknowledged;
}

/**
 * Returns the early returns with their incidents. The incident may be a closed one, because old
 * copies of the evacuated VMs may run on the host until it has returned to service.
 */
export function currentEarlyReturns({ stored }: Pick<World, 'stored'>) {
	return Object.keys(stored.annotations['early-return']).flatMap((host) => {
		const incident = unreturnedIncident(host, stored);
		const earlyReturn = incident && earlyReturnOf(host, incident, stored);
		return incident && earlyReturn ? [{ host, incident, earlyReturn }] : [];
	});
}

/**
 * Whether the early return was harmless: the host was off again before any VM began to move
 * (`unmoved_at`), and Nova has shown no old copies on it (`copies_at`). So no VM can have run
 * twice.
 */
const wasHarmless = ({ unmoved_at, off_at = 0, copies_at }: EarlyReturn): boolean =>
	unmoved_at !== undefined && unmoved_at >= off_at && copies_at === undefined;

export const needsAlert = (earlyReturn: EarlyReturn): boolean =>
	!earlyReturn.acknowledged && !wasHarmless(earlyReturn);

/**
 * Returns the early return of a host that is found running. If the host was off again before any VM
 * moved (`unmoved_at`), this is a new run, so the record loses that mark and is dated now.
 */
export const withFurtherRun = ({ unmoved_at, ...rest }: EarlyReturn, now: EpochMs): EarlyReturn =>
	unmoved_at === undefined ? rest : { ...rest, at: now };

/** Returns the early returns that may do harm, and that no operator has acknowledged. */
export const unacknowledgedEarlyReturns = (world: Pick<World, 'stored'>) =>
	currentEarlyReturns(world).filter(({ earlyReturn }) => needsAlert(earlyReturn));

/**
 * Returns why Masakari's and Nova's latest answers forbid the power-off, or null if they do not.
 * `status` and `service` are null if they could not be read.
 *
 * The evacuation must be unfinished. And Nova must not be giving the host new VMs, because the
 * power-off would kill them. If Nova does not answer, the power-off is allowed only if Masakari has
 * begun the recovery, and we did not force the host down.
 *
 * `wasLeftOn` means that an earlier objection has left the host running, so that it may have got
 * VMs meanwhile.
 */
export function powerOffObjection(
	{ nova, keeps_disks }: Incident,
	status: NotificationStatus | null,
	service: ComputeService | null,
	wasLeftOn = false,
): string | null {
	if (status === null) return reasons.evacuationUnknown;
	if (finalStatuses.includes(status)) return reasons.evacuationOver;
	// We have forced the host down. If Nova no longer shows that, someone has returned it to service.
	if (nova?.down_at !== undefined && nova.up_at === undefined) {
		if (service === null) return reasons.serviceUnknown;
		return service.isForcedDown ? null : reasons.inServiceAgain;
	}
	// Masakari disables the host as soon as it takes up the notification, unless that keeps the disks.
	if (service === null) return status === 'new' || keeps_disks ? reasons.serviceUnknown : null;
	// A host that is disabled or forced down gets no VMs. Any other host may be powered off only if
	// Masakari has yet to begin, Nova still has the host down, and no earlier objection has left it
	// running.
	const mayHaveVms = service.isEnabled && (service.isUp || status !== 'new' || wasLeftOn);
	return mayHaveVms && !service.isForcedDown ? reasons.inServiceAgain : null;
}

/**
 * Whether a power-off needs Nova's answer about the host's service, judged by the last known status
 * in Masakari.
 */
export const needsServiceForPowerOff = (incident: Incident): boolean =>
	powerOffObjection(incident, incident.masakari_status ?? 'new', null) !== null;

/**
 * Returns the early return to commit before a fence agent runs. No other controller begins an
 * attempt for `leaseMs`. A power-off is not counted in `offs` until right before it is sent.
 */
export function withRefenceBegun(
	earlyReturn: EarlyReturn,
	action: FenceAction,
	now: EpochMs,
	leaseMs: number,
): EarlyReturn {
	// A reading of `on` allows only one power-off.
	const { on_at: _, ...rest } = earlyReturn;
	const { objection: __, ...allowed } = rest;
	const round = rest.round + 1;
	const begun = {
		read: rest,
		'power-off': { ...allowed, off_at: now },
		block: { ...allowed, block_round: round },
	}[action];
	return { ...begun, round, next_try: now + leaseMs };
}

/**
 * Returns the incident without its recorded outages and heartbeats. Otherwise our own power-off
 * would count as a second failure, and the heartbeats before it as a sign that the host still runs.
 */
export function withoutSignsOfReturn(incident: Incident): Incident {
	const { outages: _, ...rest } = incident;
	if (incident.nova === undefined) return rest;
	const { heard_at: __, reports: ___, ...nova } = incident.nova;
	return { ...rest, nova };
}

/** Returns the early return with the result of `powerOffObjection`, and a pause before the next. */
export const withRefenceObjection = (
	earlyReturn: EarlyReturn,
	objection: string,
	now: EpochMs,
): EarlyReturn => ({ ...earlyReturn, objection, next_try: now + timersMs.firstRetry });

/**
 * Returns the early return with the reason why this attempt failed, and a pause before the next
 * attempt.
 */
const withRefenceError = (earlyReturn: EarlyReturn, error: string, now: EpochMs): EarlyReturn => ({
	...earlyReturn,
	error: shorten(error, 300),
	next_try: now + timersMs.firstRetry,
});

/**
 * Returns the early return with a reading of the BMC, taken while the host seems to run. A reading
 * of `on` allows the power-off. A reading of `off` may mean that the host has just lost its power.
 * But if the BMC keeps reporting off for as long as the networks need to detect that, it must be
 * another host's BMC. It is then marked with `doubt`, and not used again (I15).
 */
export function withRefenceReading(
	earlyReturn: EarlyReturn,
	reading: PowerReading,
	now: EpochMs,
): EarlyReturn {
	if (reading.kind === 'error')
		return withRefenceError(earlyReturn, reasons.bmcUnreadable(reading.error), now);
	const { error: _, read_off, ...rest } = earlyReturn;
	if (reading.kind === 'on') return { ...withFurtherRun(rest, now), on_at: now, next_try: 0 };
	const isConsecutive = read_off && Math.abs(now - read_off.last) < 3 * timersMs.firstRetry;
	const first = isConsecutive ? read_off.first : now;
	return now - first >= timersMs.powerOffDetection
		? { ...rest, doubt: true }
		: { ...rest, read_off: { first, last: now }, next_try: now + timersMs.firstRetry };
}

/**
 * Returns the early return with the result of an attempt to block the host in Ceph. `error` is null
 * if the host is blocked.
 */
export function withBlockResult(
	earlyReturn: EarlyReturn,
	error: string | null,
	now: EpochMs,
): EarlyReturn {
	const { block_error: _, ...rest } = { ...earlyReturn, next_try: now + timersMs.firstRetry };
	return error === null ? rest : { ...rest, block_error: shorten(error, 300) };
}

/** Returns the early return with the result of a power-off. The networks show whether it worked. */
export function withRefenceResult(
	earlyReturn: EarlyReturn,
	result: PowerOffResult,
	now: EpochMs,
): EarlyReturn {
	const { error: _, ...rest } = { ...earlyReturn, off_at: now };
	return result.ok
		? { ...rest, next_try: now + timersMs.detectionSkew }
		: withRefenceError(rest, result.error, now);
}
