/**
 * Compares Nova with our records (I16). It starts from Nova's list of services, so it also finds
 * what KV has lost or others have done: a host that runs old copies of its VMs, and one that has removed them.
 */

import { unaccountedVmObjection } from '../../act/fencing/block.ts';
import type { EpochMs } from '../../base/time.ts';
import type { Context } from '../../context.ts';
import { earlyReturnOf, newEarlyReturn } from '../../decide/fencing/early-return.ts';
import { stoppedNotifications } from '../../decide/gates/masakari.ts';
import { isComputeAlive, sendsHeartbeats, servicesOf } from '../../decide/host/heartbeats.ts';
import { isLastKnownFailed, liveViews } from '../../decide/host/state.ts';
import { countOldCopies, hasMoveWithoutCleanUp } from '../../decide/incident/evacuations.ts';
import { unreturnedIncident } from '../../decide/incident/return-to-service.ts';
import type { NovaResult } from '../../io/openstack/nova-result.ts';
import { deleteAnnotation, putAnnotation, readStored } from '../../kv/store.ts';
import { journalTexts } from '../../messages/journal.ts';
import {
	finalStatuses,
	type Incident,
	isEvacuationOver,
	proofSourceOf,
} from '../../model/incident.ts';
import { type ComputeService, type Evacuation, isSchedulable } from '../../model/openstack.ts';
import { fromRandomStart } from '../../model/selection.ts';
import type { Settings } from '../../model/settings.ts';
import { singleStoragePath } from '../../model/storage-paths.ts';
import { vmListOf } from '../../model/stored-vm-lists.ts';
import { timersMs } from '../../model/timers.ts';
import { movedVmsOf, mustRun, showsEmptyHost, type VmList } from '../../model/vm-list.ts';
import { isSameJson, type Stored, type World } from '../../model/world.ts';
import { isBlockNeeded } from '../decide/needed-blocks.ts';
import { nextNote, noteKeyOf, noteOn, recordsOfService } from '../decide/old-copies.ts';

type Observed = Pick<World, 'stored' | 'services' | 'heartbeats' | 'masakari' | 'now'>;

type EvacuatedHosts = ReadonlyMap<string, EpochMs>;

/** The evacuations of at most this many hosts are read in one run. Later runs take the others. */
const maxQueriedHosts = 16;

/** Any other incident knows of no evacuation, although one may have been started all the same. */
function notifiedIncident(host: string, stored: Stored) {
	const incident = unreturnedIncident(host, stored);
	return incident?.state === 'notified' ? incident : undefined;
}

/** Whether a failed host has never lost its storage. A custom matrix can call for its recovery all the same. */
function hasKeptItsDisks(
	host: string,
	stored: Stored,
	{ storagePaths = singleStoragePath }: Settings,
) {
	const states = liveViews({ stored }).flatMap(([, { hosts }]) => hosts.get(host) ?? []);
	const isKept = (network: string) =>
		stored.snapshots[network]?.value.up[host] !== undefined &&
		states.every(({ outages }) => outages[network] === undefined);
	return states.some(isLastKnownFailed) && storagePaths.all.some(isKept);
}

/**
 * Whether a host that was not proven off can reach its disks, and its nova-compute is not about to
 * remove the old copies: it lacks the network for that, or has had the time.
 */
function runsWithoutCompute(
	host: string,
	service: ComputeService,
	{ stored, now }: Observed,
	settings: Settings,
) {
	const [incident, list] = [notifiedIncident(host, stored), vmListOf(host, stored)];
	if (incident && proofSourceOf(incident)) return false;
	if (stored.incidents[host] || (list && list.back_at === undefined))
		return hasKeptItsDisks(host, stored, settings);
	const { [settings.heartbeatNetwork ?? '']: management } = stored.snapshots;
	const isUp = Object.values(stored.snapshots).some(({ value }) => value.up[host] !== undefined);
	const isCutOff = management !== undefined && management.value.up[host] === undefined;
	// A booting host joins its networks one by one.
	const waitMs = isCutOff ? timersMs.detectionSkew : timersMs.computeStart;
	const backAt = list?.back_at ?? noteOn(service, stored)?.back_at ?? 0;
	return isUp && Math.abs(now - backAt) >= waitMs;
}

/** Whether a host runs whose VMs may have been evacuated, and Nova's records could change its alert. */
function needsEvacuationsRead(
	host: string,
	service: ComputeService,
	observed: Observed,
	settings: Settings,
): boolean {
	const { stored } = observed;
	// Nova has a dead host up for a minute if `forced_down` is cleared, so that takes a heartbeat.
	const beats = observed.heartbeats.get(host);
	const isComputeUp = beats ? sendsHeartbeats(beats) : service.isUp;
	if (!isComputeUp && !runsWithoutCompute(host, service, observed, settings)) return false;
	// Such a host has the finding `host-blocked` or `block-missing`.
	const block = stored.annotations.blocked[host]?.value;
	if (block && (block.listed !== false || isBlockNeeded(host, stored))) return false;
	const incident = notifiedIncident(host, stored);
	if (incident === undefined)
		return (
			noteOn(service, stored)?.service === service.id ||
			movedVmsOf(vmListOf(host, stored)).length > 0 ||
			service.isForcedDown ||
			host in stored.annotations['old-copies']
		);
	const earlyReturn = earlyReturnOf(host, incident, stored);
	if (earlyReturn === undefined) return true;
	// Its last page may say that it is off. Heartbeats right after a power-off may be from before it.
	const { offs, off_at = 0, copies_at } = earlyReturn;
	const isSettled = observed.now - off_at >= timersMs.powerOffDetection;
	return offs > 0 && isSettled && copies_at === undefined;
}

/** Stores or ends the alarm for a host that has no incident to hold it. */
async function setAlarm(host: string, name: string | null, observed: Observed, context: Context) {
	const { stored, now: at } = observed;
	const entry = stored.annotations['old-copies'][host];
	if (entry && !name) await deleteAnnotation(context.kv, 'old-copies', host, entry.index);
	if (entry || !name) return;
	await putAnnotation(context, stored, 'old-copies', host, { version: 1, name, at });
	context.log('warn', journalTexts.returnedEarly(name), { host });
}

/**
 * nova-compute removes old copies when it starts, before its first heartbeat, and their evacuations
 * are then no longer `done`. Without an incident no cycle keeps the host off, so an evacuation that
 * is still to come counts too, if `forced_down` keeps Nova from refusing it.
 */
async function checkSuspect(
	host: string,
	service: ComputeService,
	observed: Observed,
	context: Context,
) {
	const [{ stored, masakari, now }, { host: name, isForcedDown }] = [observed, service];
	const evacuations = await context.nova?.readEvacuations(name);
	if (!evacuations?.ok) return;
	const records = recordsOfService(evacuations.value, service, stored);
	const incident = notifiedIncident(host, stored);
	if (incident === undefined) {
		const status = stoppedNotifications(observed, host)[0]?.status ?? 'finished';
		const isToCome = !finalStatuses.includes(status) || countOldCopies(records) > 0;
		const isInDanger = hasMoveWithoutCleanUp(records) || (isForcedDown && isToCome);
		if (isInDanger || masakari?.ok || !isForcedDown)
			await setAlarm(host, isInDanger ? name : null, observed, context);
	} else if (hasMoveWithoutCleanUp(records)) {
		const last = earlyReturnOf(host, incident, stored);
		const next = last ? { ...last, copies_at: now } : newEarlyReturn(incident, now);
		await putAnnotation(context, stored, 'early-return', host, next);
		context.log('warn', journalTexts.returnedEarly(name), { host });
	}
}

/** Stores a note on each host that Nova has evacuated, whoever has asked it to. Returns KV with those notes. */
async function noteEvacuatedHosts(evacuated: EvacuatedHosts, observed: Observed, context: Context) {
	const { stored, services } = observed;
	// Nova lists neither the services nor the records of a cell that is down, and a cell may be back for only one of them.
	const outdated = servicesOf(services).flatMap(([host, service]) => {
		const note = stored.annotations.evacuated[noteKeyOf(service)];
		const isNeeded = evacuated.has(service.host) || host in stored.annotations['old-copies'];
		return note && !isNeeded ? { key: noteKeyOf(service), index: note.index } : [];
	});
	const changed = servicesOf(services).flatMap(([host, service]) => {
		const until = evacuated.get(service.host);
		const note = until === undefined ? null : nextNote(host, service, until, observed);
		return note && !isSameJson(note, noteOn(service, stored)) ? { service, note } : [];
	});
	if (outdated.length + changed.length === 0) return stored;
	await Promise.all([
		...outdated.map(({ key, index }) => deleteAnnotation(context.kv, 'evacuated', key, index)),
		...changed.map(({ service, note }) =>
			putAnnotation(context, stored, 'evacuated', noteKeyOf(service), note),
		),
	]);
	const { evacuated: notes } = (await readStored(context)).annotations;
	return { ...stored, annotations: { ...stored.annotations, evacuated: notes } };
}

/** Raises the alarm for hosts that run old copies (I17). A failed reading ends none. */
export async function findOldCopies(
	before: Observed,
	context: Context,
	evacuated?: NovaResult<EvacuatedHosts>,
): Promise<void> {
	const { services } = before;
	if (!services?.ok) return;
	const stored = evacuated?.ok
		? await noteEvacuatedHosts(evacuated.value, before, context)
		: before.stored;
	const observed = { ...before, stored };
	const suspects = servicesOf(services).filter(([host, service]) =>
		needsEvacuationsRead(host, service, observed, context.settings),
	);
	const suspected = new Set(suspects.map(([host]) => host));
	const cleared = Object.keys(stored.annotations['old-copies']).filter(
		(host) => notifiedIncident(host, stored) || !suspected.has(host),
	);
	await Promise.all([
		...fromRandomStart(maxQueriedHosts, suspects, context.clock.random)
			.slice(0, maxQueriedHosts)
			.map(([host, service]) => checkSuspect(host, service, observed, context)),
		...cleared.map((host) => setAlarm(host, null, observed, context)),
	]);
}

/** A deleted VM takes its records with it, so each VM that has left needs a `completed` one. */
function areAllOldCopiesRemoved(
	evacuations: readonly Evacuation[],
	incident: Incident | undefined,
	list: VmList | undefined,
): boolean {
	if (countOldCopies(evacuations) > 0) return false;
	// Without an incident nothing says how many VMs have left. Lifting the block asks Ceph, too.
	if (!incident) return showsEmptyHost(list);
	const { opened_at, vms } = incident;
	const completed = evacuations.filter(
		({ status, createdAt = opened_at }) =>
			status === 'completed' && createdAt >= opened_at - timersMs.maxFutureTime,
	);
	const staying = isEvacuationOver(incident) && list?.vms?.filter((vm) => mustRun(vm) && !vm.on);
	return completed.length + (staying || []).length >= (vms?.total ?? Infinity);
}

/** An old copy that has lost its session with its link is back among Ceph's clients within this time. */
const reconnectMs = 60_000;

function mayBeReconnecting(host: string, { stored, now }: Observed): boolean {
	const list = vmListOf(host, stored);
	return !!stored.incidents[host] || (!!list && now - (list.back_at ?? now) < reconnectMs);
}

/**
 * Records for each blocked host whether Nova may send it VMs, and whether all its old copies are gone. If
 * Nova's records leave that open, Ceph's clients decide, as they do for `return`.
 */
export async function recordCleanUps(observed: Observed, context: Context): Promise<void> {
	const { stored, services, heartbeats } = observed;
	const due = servicesOf(services).flatMap(([host, service]) => {
		const block = stored.annotations.blocked[host]?.value;
		if (!block) return [];
		const isAlive = isComputeAlive(service, heartbeats.get(host));
		const isDue = block.is_cleaned_up
			? isSchedulable(service) !== !!block.is_schedulable
			: isAlive || block.is_cleaned_up !== undefined;
		return isDue ? { host, service, block, isAlive } : [];
	});
	const readCleanUp = async ({ host, service, block, isAlive }: (typeof due)[number]) => {
		if (block.is_cleaned_up) return true;
		// It may be rebooting, as its page has asked.
		if (!isAlive) return undefined;
		const evacuations = await context.nova?.readEvacuations(service.host);
		if (!evacuations?.ok) return block.is_cleaned_up;
		const records = recordsOfService(evacuations.value, service, stored);
		const incident = notifiedIncident(host, stored);
		if (areAllOldCopiesRemoved(records, incident, vmListOf(host, stored))) return true;
		if (!incident || !isEvacuationOver(incident) || countOldCopies(records) > 0) return false;
		if (mayBeReconnecting(host, observed)) return block.is_cleaned_up;
		return !(await unaccountedVmObjection(host, block, stored, records, context));
	};
	const record = async (one: (typeof due)[number]) => {
		const { is_cleaned_up: _, is_schedulable: __, ...rest } = one.block;
		const is_cleaned_up = await readCleanUp(one);
		const next = {
			...rest,
			...(is_cleaned_up !== undefined && { is_cleaned_up }),
			...(is_cleaned_up && isSchedulable(one.service) && { is_schedulable: true }),
		};
		if (
			is_cleaned_up !== one.block.is_cleaned_up ||
			next.is_schedulable !== one.block.is_schedulable
		)
			await putAnnotation(context, stored, 'blocked', one.host, next);
	};
	const inTurn = fromRandomStart(maxQueriedHosts, due, context.clock.random);
	await Promise.all(inTurn.slice(0, maxQueriedHosts).map(record));
}
