/**
 * Reads from Nova all that is needed to update a host's list of the VMs that must run. It stores
 * nothing, so commands use it too.
 */

import type { Context } from '../../context.ts';
import { currentEvacuations, withHarmlessMarked } from '../../decide/incident/evacuations.ts';
import type { Nova } from '../../io/openstack/nova-client.ts';
import type { NovaFailure, NovaResult } from '../../io/openstack/nova-result.ts';
import { reasons } from '../../messages/reasons.ts';
import type { ActionEvent, ComputeService, Evacuation, Vm } from '../../model/openstack.ts';
import { mapWithLimit, maxParallelRequests } from '../../model/selection.ts';
import { vmConditionOf } from '../../model/vm-condition.ts';
import { awaitsListing, isUnsettled, type VmList } from '../../model/vm-list.ts';
import { failureReasonOf, readOmission } from '../../observe/nova.ts';
import { isStartEnabled, isStoppedByOutage } from '../decide/auto-start.ts';
import { searchesLocks } from '../decide/masakari-activity.ts';
import {
	departuresIn,
	mayHaveOldRequests,
	mayShowReplay,
	replayedActionOf,
	vanishedVms,
} from '../decide/old-requests.ts';
import { type Circumstances, type VmReading, withNovaDate } from '../decide/reading.ts';
import { mayBeRefused, requestsOf, withReason } from '../decide/refusals.ts';
import { sharedRecordOf, withHiddenFailure } from '../decide/shared-records.ts';
import { harmlessRecords } from '../decide/stray-guests.ts';
import { logsToRead } from '../decide/update.ts';
import { needsMigrations, readMigrations } from './read-migrations.ts';

/**
 * A reading of Nova, or why there is none. `service` is the host's service, if that could be read.
 *
 * - `slow`: a request has timed out.
 * - `refused`: Nova does not accept our credentials, or is not in the catalog.
 * - `unlisted`: Nova has no such host, or cannot reach its cell, and then lists no VMs for it.
 * - `away`: any other failure.
 */
export type VmReadResult =
	| { readonly ok: true; readonly value: VmReading }
	| {
			readonly ok: false;
			readonly reason: 'away' | 'slow' | 'refused' | 'unlisted';
			readonly error: string;
			readonly service?: ComputeService;
	  };

type ReadContext = Pick<Context, 'clock' | 'settings' | 'requestStartDeadline'> & {
	readonly nova: Nova;
};

/**
 * Calls `read` for each key, a few at a time, and returns the answers that came. No further call
 * begins after one has failed, or after the run's deadline for requests.
 */
async function readEach<T>(
	keys: readonly string[],
	read: (key: string) => Promise<NovaResult<T>>,
	{ clock, requestStartDeadline }: ReadContext,
): Promise<Map<string, T>> {
	const answers = new Map<string, T>();
	let isOver = false;
	await mapWithLimit(keys, maxParallelRequests, async (key) => {
		if (isOver) return;
		const answer = await read(key);
		if (answer.ok) answers.set(key, answer.value);
		isOver ||= !answer.ok || clock.uptime() > requestStartDeadline;
	});
	return answers;
}

/** Finds VMs that have left their host: on the destinations of their evacuations, or one by one. */
async function readElsewhere(
	ids: readonly string[],
	evacuations: readonly Evacuation[],
	context: ReadContext,
): Promise<Map<string, Vm | null>> {
	const { nova } = context;
	const wanted = new Set(ids);
	const targets = new Set(evacuations.flatMap(({ vm, to }) => (to && wanted.has(vm) ? to : [])));
	const onTargets = await readEach([...targets], nova.readVms, context);
	const found = new Map<string, Vm | null>();
	for (const [host, vms] of onTargets)
		for (const vm of vms) if (wanted.has(vm.id)) found.set(vm.id, { ...vm, host });
	const missing = onTargets.size < targets.size ? [] : ids.filter((id) => !found.has(id));
	return new Map([...found, ...(await readEach(missing, nova.readVm, context))]);
}

/** Returns null if Nova may answer later, and no event if it will never show them to us. */
export async function readEventsOf(record: Evacuation, nova: Nova): Promise<ActionEvent[] | null> {
	const afterFailure = ({ status = 500 }: NovaFailure) => (status < 500 ? [] : null);
	const log = await nova.readActions(record.vm);
	if (!log.ok) return afterFailure(log);
	const reads = requestsOf(record, log.value).map((id) => nova.readActionEvents(record.vm, id));
	const answers = await Promise.all(reads);
	const failure = answers.find((answer) => !answer.ok);
	return failure ? afterFailure(failure) : answers.flatMap((one) => (one.ok ? one.value : []));
}

/** Returns the records of this outage, with a mark on those that cannot have left a stray guest. */
async function readCurrentRecords(
	all: readonly Evacuation[],
	list: VmList,
	{ isHostOff, now }: Circumstances,
	{ nova, clock, requestStartDeadline }: ReadContext,
): Promise<Evacuation[]> {
	const current = currentEvacuations(all, list);
	const explained = await mapWithLimit(current, maxParallelRequests, async (record) => {
		if (!mayBeRefused(record, list)) return record;
		const hasTime = clock.uptime() <= requestStartDeadline;
		return withReason(record, hasTime ? await readEventsOf(record, nova) : null, now);
	});
	return withHarmlessMarked(explained, harmlessRecords(explained, isHostOff));
}

/** Returns the records with the failures that a shared record hides. */
const readHiddenFailures = (
	evacuations: readonly Evacuation[],
	elsewhere: ReadonlyMap<string, Vm | null>,
	{ nova, clock, requestStartDeadline }: ReadContext,
): Promise<Evacuation[]> =>
	mapWithLimit(evacuations, maxParallelRequests, async (record) => {
		const vm = elsewhere.get(record.vm);
		const shared = vm && sharedRecordOf(record, evacuations, vm);
		if (!shared || clock.uptime() > requestStartDeadline) return record;
		return withHiddenFailure(record, (await readEventsOf(shared, nova)) ?? [], evacuations, vm);
	});

/** A VM that is being deleted need not run again, so a list that lacks it does no harm. */
const isStillOn = (host: string, vm: Vm | null): boolean =>
	vm?.host === host && vmConditionOf(vm) !== 'deleted';

/** Fewer VMs than this are started in one run, so the action logs of the others can wait. */
const maxRereadLogs = 16;

/**
 * Returns the VMs that `start_vms` may start next. Their action logs are read again, because an
 * owner may have asked for a stop meanwhile.
 */
const nextToStart = (
	list: VmList,
	{ settings }: ReadContext,
	{ keepsDisks }: Circumstances,
): string[] =>
	(list.vms ?? [])
		.filter((vm) => isStartEnabled(vm, list, settings, keepsDisks) && isStoppedByOutage(vm))
		.sort((a, b) => (a.tries ?? 0) - (b.tries ?? 0))
		.slice(0, maxRereadLogs)
		.map(({ id }) => id);

/**
 * Whether Nova may have records of evacuations although we have not notified Masakari. An operator
 * can evacuate a host by hand.
 */
function mayBeEvacuated(
	{ vms = [], moves, queued_requests }: VmList,
	onHost: readonly Vm[],
): boolean {
	const isUntouched = (vm: Vm) => !['moving', 'broken'].includes(vmConditionOf(vm));
	const untouched = new Set(onHost.filter(isUntouched).map(({ id }) => id));
	if (moves || queued_requests) return true;
	return vms.some((vm) => isUnsettled(vm) && !untouched.has(vm.id));
}

/** Reads the host's service, its VMs, their evacuations, the VMs that have moved or are moving, and action logs. */
export async function readVms(
	last: VmList,
	circumstances: Circumstances,
	context: ReadContext,
): Promise<VmReadResult> {
	const { nova } = context;
	const { name, vms = [] } = last;
	const [service, onHost, recordsOfRecovery, allRecords] = await Promise.all([
		nova.readService(name),
		nova.readVms(name),
		circumstances.recovery !== 'none' && nova.readEvacuations(name),
		needsMigrations(last) && nova.readMigrations({ host: name }),
	]);
	if (!service.ok) return { ok: false, reason: failureReasonOf(service), error: service.error };
	const error = `Nova lists no nova-compute service on ${name}`;
	const unlisted = { ok: false, reason: 'unlisted', error } as const;
	if (service.value === null) return unlisted;
	const [found, list] = [{ service: service.value }, withNovaDate(last, service.value)];
	const failed = (failure: NovaFailure): VmReadResult => {
		return { ok: false, reason: failureReasonOf(failure), error: failure.error, ...found };
	};
	const isFirstReading = awaitsListing(list);
	if (!onHost.ok) return failed(onHost);
	const isEvacuated = recordsOfRecovery !== false || mayBeEvacuated(list, onHost.value);
	// Its VMs may have left before this list was made, as when KV has lost the last one.
	const mayHaveLeft = isFirstReading && !service.value.isUp;
	const needsRecords = isEvacuated || list.has_unread_queue || mayHaveLeft;
	const records = recordsOfRecovery || (needsRecords && (await nova.readEvacuations(name)));
	if (records && !records.ok) return failed(records);
	// The queue may still be that of the host's previous outage, whose records are not this one's.
	const evacuations =
		records && isEvacuated
			? await readCurrentRecords(records.value, list, circumstances, context)
			: [];
	const needsAllMoved = isFirstReading || searchesLocks(list, circumstances);
	const wanted = new Set([
		...[...vms.filter(isUnsettled), ...(list.locked ?? [])].map(({ id }) => id),
		// A `completed` record without a date may belong to an earlier outage.
		...evacuations.flatMap(({ vm, status, createdAt }) =>
			needsAllMoved && (status !== 'completed' || createdAt) ? vm : [],
		),
	]);
	for (const { id } of onHost.value) wanted.delete(id);
	const elsewhere = await readElsewhere([...wanted], evacuations, context);
	// If a VM was missing from the host's list and is still there, the host's cell was down for that
	// request. The VM would otherwise count as evacuated, and Nova's outdated `ACTIVE` as true.
	if ([...elsewhere.values()].some((vm) => isStillOn(found.service.host, vm)))
		return failed({ ok: false, error: reasons.vmsOmitted(name) });
	const departures = records && mayHaveOldRequests(list) ? departuresIn(records.value, list) : [];
	const reading = {
		...found,
		onHost: onHost.value,
		evacuations: await readHiddenFailures(evacuations, elsewhere, context),
		departures,
		elsewhere,
	};
	const logged = new Set([
		...nextToStart(list, context, circumstances),
		...logsToRead(list, reading, circumstances),
		...departures.filter(mayShowReplay(list, found.service, circumstances)).map(({ vm }) => vm),
	]);
	// Nova keeps the action log of a deleted VM.
	const vanished = records && mayHaveOldRequests(list) ? vanishedVms(list, departures) : [];
	const logs = await readEach(
		[...new Set([...[...logged].filter((id) => elsewhere.get(id) !== null), ...vanished])],
		nova.readActions,
		context,
	);
	// An empty list or a missing VM can also mean that a query of the host's cell has failed. The host
	// would then count as empty, or the VM as deleted.
	const isEmpty = isFirstReading && onHost.value.length === 0;
	const hasLostVm = [...elsewhere.values()].includes(null);
	const omission = (isEmpty || hasLostVm) && (await readOmission(name, onHost.value, nova));
	if (omission) return failed(omission);
	// If the whole cell is lost since the first answer, the host's service is missing too.
	if (hasLostVm) {
		const again = await nova.readService(name);
		if (!again.ok) return failed(again);
		if (again.value === null) return unlisted;
	}
	// A first reading that lacks a VM would leave it off the list for good.
	if (isFirstReading && elsewhere.size < wanted.size)
		return failed({ ok: false, error: `Nova does not list the VMs that have left ${name}` });
	// A VM that was stopped when the host failed is on no list, and its alert needs its name.
	const replayed = departures.flatMap((record) =>
		replayedActionOf(record, logs.get(record.vm) ?? [], list) && !elsewhere.has(record.vm)
			? record.vm
			: [],
	);
	for (const [id, vm] of await readEach(replayed, nova.readVm, context))
		if (vm) elsewhere.set(id, vm);
	const migrations = await readMigrations(list, onHost.value, allRecords, context);
	// Only a first reading takes a record of a boot for an interrupted migration.
	if (isFirstReading && list.back_at !== undefined && migrations?.isComplete === false)
		return failed({ ok: false, error: `Nova does not list the migrations of ${name}` });
	return { ok: true, value: { ...reading, logs, ...(migrations && { migrations }) } };
}
