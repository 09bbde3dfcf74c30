/** Keeps the records in `downtime/` up to date with the lists of VMs, and with Nova's action logs. */

import type { Context } from '#core/context.ts';
import { changeLastingKey } from '#core/kv/reports.ts';
import { mapWithLimit, maxParallelRequests } from '#core/model/selection.ts';
import { isSameJson, type World } from '#core/model/world.ts';
import { readAllVms, readServices } from '#core/observe/nova.ts';
import { downtimeFolder } from '#core/schema/kv/report-keys.ts';
import type { DowntimeRecord, RecordedVm } from '../model/downtime.ts';
import { awaitsActor, withActor } from '../report/downtime/actors.ts';
import {
	type CutOffHosts,
	currentCutOffRecords,
	type HostListing,
	isListingDue,
	withListing,
} from '../report/downtime/cut-off.ts';
import { outdatedRecords, withCurrentLists } from '../report/downtime/records.ts';
import { parseDowntimeRecord, readDowntime } from '../stored-downtime.ts';

/** An action log that Nova has not shown for this long is given up. */
const maxLogWaitMs = 3_600_000;

interface Limits {
	/** No further request begins once this is false. */
	readonly hasTime: () => boolean;
	readonly mayAskNova: boolean;
}

/** Returns a function that adds to a record what the logs show. It asks no more once Nova has failed. */
function openLogReader(world: World, { nova }: Context, { hasTime, mayAskNova }: Limits) {
	let mayAsk = mayAskNova;
	const complete = async (vm: RecordedVm, record: DowntimeRecord): Promise<RecordedVm> => {
		if (!awaitsActor(vm, record)) return vm;
		if (!nova || world.now - vm.end.at > maxLogWaitMs) return withActor(vm, null, record, world);
		if (!mayAsk || !hasTime()) return vm;
		const log = await nova.readActions(vm.id);
		if (log.ok) return withActor(vm, log.value, record, world);
		// The credential may lack the access rule for action logs.
		if ([401, 403, 404].includes(log.status ?? 0)) return withActor(vm, null, record, world);
		mayAsk = false;
		return vm;
	};
	return async (record: DowntimeRecord): Promise<DowntimeRecord> => ({
		...record,
		vms: await mapWithLimit(record.vms, maxParallelRequests, (vm) => complete(vm, record)),
	});
}

const awaitsLogs = (record: DowntimeRecord) => record.vms.some((vm) => awaitsActor(vm, record));

/** Returns a function that lists a host's VMs and their moves, or gives null. It asks no more once Nova has failed. */
function openHostLister(world: World, { nova }: Context) {
	let [services, hasFailed] = [world.services, false];
	return async (host: string): Promise<HostListing | null> => {
		if (!nova || hasFailed) return null;
		services ??= await readServices(nova, world);
		const name = services.ok && services.byHost.get(host)?.host;
		if (!name) return null;
		const vms = await readAllVms(name, nova);
		const moves = vms.ok ? await nova.readMigrations({ host: name }) : vms;
		hasFailed = !moves.ok;
		return vms.ok && moves.ok ? { name, vms: vms.value, moves: moves.value } : null;
	};
}

/** Returns whether the records are complete. If not, a later cycle goes on. */
export async function recordDowntime(
	world: World,
	context: Context,
	limits: Limits,
	cutOffHosts: CutOffHosts,
): Promise<boolean> {
	const { entries, records } = await readDowntime(context.kv);
	const updated = withCurrentLists(records, world);
	const outdated = outdatedRecords(updated, world.now);
	const withLogs = openLogReader(world, context, limits);
	const store = async (name: string, copied: DowntimeRecord): Promise<boolean> => {
		const [before, last] = [entries.get(name), records.get(name)];
		// A value that does not parse may be a later release's, and is never overwritten.
		if (before && !last) return true;
		const key = downtimeFolder + name;
		if (outdated.has(name))
			return limits.hasTime() && changeLastingKey(context.kv, { key, value: null, before });
		if (!awaitsLogs(copied) && (copied === last || isSameJson(copied, last))) return true;
		if (!limits.hasTime()) return false;
		const record = await withLogs(copied);
		const value = parseDowntimeRecord.stringify(record, last);
		const isStored =
			isSameJson(record, last) || (await changeLastingKey(context.kv, { key, value, before }));
		return isStored && !awaitsLogs(record);
	};
	// A list can be replaced at any moment, so the records that need no answer from Nova come first.
	const inOrder = [...updated].sort(
		([, a], [, b]) => Number(awaitsLogs(a)) - Number(awaitsLogs(b)),
	);
	let isComplete = true;
	for (const [name, record] of inOrder) isComplete = (await store(name, record)) && isComplete;
	const list = openHostLister(world, context);
	for (const [name, record] of currentCutOffRecords(records, cutOffHosts, world.now)) {
		if (!isListingDue(record, world.now)) continue;
		if (!limits.hasTime()) return false;
		const listing = limits.mayAskNova ? await list(record.host) : null;
		const listed = listing ? withListing(record, listing, world.now) : record;
		isComplete = (await store(name, listed)) && isComplete;
	}
	return isComplete;
}
